/** The heavy inputs on a real node with a memory limit, with fewer keys than a bench uses. */
import { expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  MEMORY_LIMIT,
  REFUSED_PREFIX,
  fillingCommands,
  heavyInputs,
} from "../redis/heavy-commands.ts";
import { errorsOf } from "../support/raw-redis.ts";
import { NodeProcess, freePort } from "./node-process.ts";

const KEY_COUNT = 80;
const SET_COUNT = 20;
const LIMIT_KIB = 512 * 1024;

test.if(process.platform === "linux")(
  "no heavy input takes a node above its memory limit, and a refused one stores nothing (needs Linux)",
  async () => {
    const [directory, port] = [mkdtempSync(join(tmpdir(), "hutch-redis-memory-")), freePort()];
    const args = ["--redis-port", `${port}`, "--memory-limit", MEMORY_LIMIT];
    const node = await NodeProcess.start(directory, { args });
    let peakKiB = 0;
    const sampling = setInterval(() => {
      const status = readFileSync(`/proc/${node.child.pid}/status`, "utf8");
      peakKiB = Math.max(peakKiB, Number(/RssAnon:\s+(\d+)/.exec(status)![1]));
    }, 5);
    try {
      for (const words of fillingCommands(KEY_COUNT, SET_COUNT))
        expect(await errorsOf(port, [words])).toEqual([]);
      for (const { name, connections, commands, outcome } of heavyInputs(KEY_COUNT)) {
        // These take the time of the whole test.
        if (outcome === "either" || (connections > 1 && name.includes("SETs"))) continue;
        const heard = Array.from({ length: connections }, () => errorsOf(port, commands));
        for (const errors of await Promise.all(heard))
          expect([name, errors.length > 0]).toEqual([name, outcome === "refused"]);
        expect([name, Math.max(peakKiB, LIMIT_KIB)]).toEqual([name, LIMIT_KIB]);
      }
      const stored = await fetch(`${node.url}/redis/app/keys/${REFUSED_PREFIX}*`);
      expect(await stored.json()).toEqual({ result: [] });
    } finally {
      clearInterval(sampling);
      await node.end("SIGKILL");
      rmSync(directory, { recursive: true, force: true });
    }
  },
);
