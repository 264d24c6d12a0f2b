/** A cluster that grows under load and shrinks after it, by itself, while clients read and write; and `hutch scale` beside it. */
// Needs real time.
import { expect, test } from "bun:test";
import { chmodSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ScaleSummary } from "../../../src/administration/scaling.ts";
import { until } from "../../harness/until.ts";
import { freePort } from "../../harness/free-port.ts";
import { hutch, startCommand, withDirectory } from "../../harness/node-process.ts";

/** Nodes join and leave, and a calm of half a minute passes, on a machine that may be busy. */

const PER_NODE = 60;
/** Of so many nodes, which stay: a node that leaves ends, and its clients have to go elsewhere. */
const NODES = 3;
const HIGH = PER_NODE * NODES * 1.5;
const LOW = 10;
const OPEN_MAX = 32;
const TICK_MS = 20;

/** Reads and writes at a rate; what fails is kept. */
class Load {
  readonly failures: string[] = [];
  answered = 0;
  rate = HIGH;
  readonly #urls: readonly string[];
  #sent = 0;
  #open = 0;
  #isOver = false;
  readonly #ended: Promise<void>;

  constructor(urls: readonly string[]) {
    this.#urls = urls;
    this.#ended = this.#run();
  }

  stop(): Promise<void> {
    this.#isOver = true;
    return this.#ended;
  }

  async #run(): Promise<void> {
    let due = 0;
    for (let lastMs = performance.now(); !this.#isOver; await Bun.sleep(TICK_MS)) {
      const nowMs = performance.now();
      due += ((nowMs - lastMs) * this.rate) / 1000;
      lastMs = nowMs;
      for (; due >= 1; due--) if (this.#open < OPEN_MAX) void this.#send(this.#sent++);
    }
    while (this.#open > 0) await Bun.sleep(TICK_MS);
  }

  async #send(count: number): Promise<void> {
    this.#open++;
    const url = `${this.#urls[count % NODES]}/v1/kv/shop/${count % 100}`;
    try {
      const write = count % 3 === 0 ? { method: "PUT", body: `${count}` } : {};
      // With a long timeout a request waits for admission while other tests take the CPU.
      const answer = await fetch(url, { ...write, headers: { "X-Timeout": "60s" } });
      const text = await answer.text();
      // What nobody has written yet is not there.
      if (![200, 204, 300, 404].includes(answer.status)) this.failures.push(text);
      this.answered++;
    } catch (error) {
      this.failures.push(String(error));
    }
    this.#open--;
  }
}

test("hutch cluster --autoscale grows under load, shrinks after it, and fails no request", () =>
  withDirectory(async (directory) => {
    const port = freePort();
    const command = startCommand([
      ...["cluster", "--base-port", `${port}`, "--data-dir", join(directory, "data")],
      ...["--partitions", "16", "--autoscale", "3..4"],
      ...["--per-node", `${PER_NODE}`, "--window", "30s"],
    ]);
    let load: Load | undefined;
    try {
      await command.until("Ctrl-C stops it");
      const urls = Array.from({ length: NODES }, (_, index) => `http://127.0.0.1:${port + index}`);
      const limits = `min=3&max=4&perNode=${PER_NODE}&window=30s`;
      const advice = async () =>
        (await (await fetch(`${urls[0]}/v1/cluster/scale?${limits}`)).json()) as ScaleSummary;
      load = new Load(urls);
      // Each request for advice asks every node, so the command's own words are awaited first.
      expect(await command.untilNoted("n4 has joined")).toContain("n4 has joined");
      await until("4 nodes", advice, ({ nodes }) => nodes === 4);
      load.rate = LOW;
      expect(await command.untilNoted("n4 has left")).toContain("n4 has left");
      await until("3 nodes", advice, ({ nodes }) => nodes === 3);
      await load.stop();
      expect(load.failures).toEqual([]);
      expect(load.answered).toBeGreaterThan(HIGH);

      // The same advice for people, and for a program of theirs.
      const resize = join(directory, "resize");
      writeFileSync(resize, `#!/bin/sh\necho "$HUTCH_NODES $HUTCH_WANTED" >${directory}/told\n`);
      chmodSync(resize, 0o700);
      const scale = (...args: readonly string[]) => hutch(["scale", "--url", urls[1]!, ...args]);
      expect((await scale("--min", "5")).stdout).toStartWith(
        "scale from 3 to 5 nodes: the cluster is outside its size limits",
      );
      const range = ["--min", "5", "--max", "6"];
      expect(await scale(...range, "--exec", resize)).toMatchObject({ exitCode: 0, stderr: "" });
      expect(readFileSync(join(directory, "told"), "utf8")).toBe("3 5\n");
      expect((await scale("--exec", resize)).stderr).toContain("pass --min and --max");
    } finally {
      await load?.stop();
      await command.end("SIGINT");
    }
  }));
