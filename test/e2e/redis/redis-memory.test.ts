/** The heavy inputs on a real node with a memory limit, with fewer keys than a bench uses. */
// Needs real time.
import { expect } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  MEMORY_LIMIT,
  REFUSED_PREFIX,
  fillingCommands,
  heavyInputs,
} from "../../harness/inputs/heavy-commands.ts";
import { errorsOf } from "../../support/raw-redis.ts";
import { NodeProcess, withNode } from "../../harness/node-process.ts";
import { freePort } from "../../harness/free-port.ts";
import { GREEDY_SCRIPTS } from "../../harness/inputs/heavy-scripts.ts";
import { lackingProc, testUnless } from "../../harness/skips.ts";

const KEY_COUNT = 80;
const SET_COUNT = 20;
const LIMIT_KIB = 512 * 1024;

testUnless(lackingProc())(
  "no heavy input takes a node above its memory limit, and a refused one stores nothing",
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

for (const [limitMiB, valueBytesMax, scripts] of [
  [512, "1MiB", { "long separator": GREEDY_SCRIPTS["long separator"]! }],
  [256, "1MiB", GREEDY_SCRIPTS],
  [256, "16MiB", { "one string": "return string.rep('a', 9e8):byte(9)" }],
] as const)
  testUnless(lackingProc())(
    `with ${limitMiB} MiB and values of ${valueBytesMax}, a script is refused before it allocates too much`,
    async () => {
      const port = freePort();
      const args = ["--redis-port", `${port}`, "--memory-limit", `${limitMiB}MiB`];
      // A script takes seconds of CPU time to reach the limit, and may get only a fifth of a core.
      args.push("--request-timeout", "60s");
      await withNode(async (node) => {
        const body = JSON.stringify({ valueBytesMax });
        expect((await fetch(`${node.url}/v1/buckets/app`, { method: "PUT", body })).ok).toBe(true);
        const run = async (source: string): Promise<string> => {
          const words = ["EVAL", `redis.call('SET', KEYS[1], 1) ${source}`, "1", "k"];
          return (await errorsOf(port, [words])).join();
        };
        expect(
          await run("redis.call('DEL', KEYS[1]) return #table.concat({1, 2, 3}, ('a'):rep(2e7))"),
        ).toBe("");
        for (const [name, source] of Object.entries(scripts)) {
          let error = await run(source);
          // The garbage of the script before may still count against the node.
          while (error.includes("near its memory limit"))
            error = await Bun.sleep(100).then(() => run(source));
          expect(node.peakMiB(), name).toBeLessThan(limitMiB);
          expect(error, name).toContain("no memory left for it");
        }
        expect((await fetch(node.key("app", "k"))).status).toBe(404);
      }, args);
    },
  );
