/**
 * Twenty real nodes on this machine under a light load of writes, each to a new key at QUORUM.
 *
 *   1. One node gets `kill -9` and stays down, unless `restartsKilled` is set.
 *   2. Another node joins. The join is complete when every running node reports the new layout and no change.
 *   3. Every acknowledged write is read back at QUORUM. A missing or different value fails the bench.
 */
import { forEachConcurrently } from "../../src/cluster/peers/pacing/for-each-concurrently.ts";
import { Tally } from "../../src/load/tally.ts";
import type { ClusterSummary, LayoutSummary } from "../../src/administration/reports.ts";
import { removeDirectory, temporaryDirectory } from "../support/cleanup.ts";
import { asks } from "../support/clusters.ts";
import { freePorts } from "../../test/harness/free-port.ts";
import { latencyText, printTable } from "../support/figures.ts";
import { HOST, RealNode } from "./real-process.ts";

const NODES = 20;
const SEEDS = 3;
const WRITERS = 8;
const WRITE_EVERY_MS = 100;
const STEADY_MS = 5000;
const READERS = 8;
const READ_ATTEMPTS_MAX = 3;
const QUORUM = { "X-Consistency": "QUORUM" };

const pathOf = (key: number): string => `/v1/kv/bench/key${key}`;
const valueOf = (key: number): string => `value of ${key}`.padEnd(100, ".");

/** Each writer sends one write at a time, through the nodes in turn. A failed write is not retried. */
class Writers {
  nodes: readonly RealNode[];
  readonly acknowledged: number[] = [];
  readonly rows: object[] = [];
  readonly #loops: readonly Promise<void>[];
  #tally = new Tally();
  #nextKey = 0;
  #isStopped = false;

  constructor(nodes: readonly RealNode[]) {
    this.nodes = nodes;
    this.#loops = Array.from({ length: WRITERS }, async () => {
      while (!this.#isStopped) await Promise.all([this.#write(), Bun.sleep(WRITE_EVERY_MS)]);
    });
  }

  /** Adds a row with the writes that ended during `step`. */
  async during(phase: string, step: () => Promise<void>): Promise<void> {
    const [startMs, before] = [performance.now(), this.acknowledged.length];
    await step();
    const tally = this.#tally;
    this.#tally = new Tally();
    this.rows.push({
      phase,
      seconds: ((performance.now() - startMs) / 1000).toFixed(1),
      acknowledged: this.acknowledged.length - before,
      failed: `${tally.failed}${tally.problemText()}`,
      "p50 / p99 / p99.9 ms": latencyText(tally.latency()),
    });
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#loops);
  }

  async #write(): Promise<void> {
    const [key, startMs] = [this.#nextKey++, performance.now()];
    const { url } = this.nodes[key % this.nodes.length]!;
    const response = await asks(url + pathOf(key), {
      method: "PUT",
      body: valueOf(key),
      headers: QUORUM,
    });
    if (response?.status !== 204)
      return this.#tally.problem(`${response?.status ?? "no response"}`);
    this.acknowledged.push(key);
    this.#tally.latencies.write.record(performance.now() - startMs);
  }
}

/** Returns false if an acknowledged write cannot be read back. Throws if a step does not end. */
export async function printRealCluster(restartsKilled: boolean): Promise<boolean> {
  const directory = temporaryDirectory("nodes");
  const ports = freePorts(NODES + 1);
  const seeds = ports.slice(0, SEEDS).map(({ peer }) => `${HOST}:${peer}`);
  const start = (index: number): RealNode =>
    new RealNode({ name: `n${index + 1}`, directory, ports: ports[index]!, seeds });
  const startMs = performance.now();
  const nodes = Array.from({ length: NODES }, (_, index) => start(index));
  await untilSettled(nodes, NODES);
  console.log(
    `\n${NODES} nodes formed a cluster in ${((performance.now() - startMs) / 1000).toFixed(1)} s`,
  );
  const writers = new Writers(nodes);
  await writers.during("all up", () => Bun.sleep(STEADY_MS));
  const [first, killed] = [nodes[0]!, nodes.at(-1)!];
  await writers.during(`kill -9, until ${first.name} reports it down`, async () => {
    writers.nodes = nodes.slice(0, -1);
    await killed.kill();
    await first.until(
      "see a node down",
      async () => (await first.get<ClusterSummary>("/v1/cluster"))?.nodes.down === 1,
    );
  });
  if (restartsKilled)
    await writers.during("the killed node restarts", async () => {
      killed.restart();
      await killed.untilReady();
      writers.nodes = [...nodes];
    });
  await writers.during("one node joins", async () => {
    const running = [...writers.nodes, start(NODES)];
    await untilSettled(running, NODES + 1);
    writers.nodes = running;
  });
  await writers.during("after the join", () => Bun.sleep(STEADY_MS).then(() => writers.stop()));
  printTable(`${NODES} real nodes, one killed, one joining`, writers.rows);
  const lost = await unreadable(writers.nodes, writers.acknowledged);
  console.log(`the join is complete on all ${writers.nodes.length} running nodes`);
  console.log(`acknowledged writes: ${writers.acknowledged.length}, lost: ${lost.length}`);
  for (const complaint of lost.slice(0, 10)) console.log(complaint);
  await Promise.all(writers.nodes.map((node) => node.kill()));
  removeDirectory(directory);
  return lost.length === 0 && writers.acknowledged.length > 0;
}

/** Waits until each node is ready, and has a layout that gives partitions to `count` members and is not changing. */
async function untilSettled(nodes: readonly RealNode[], count: number): Promise<void> {
  for (const node of nodes.toReversed()) {
    await node.until(`complete a layout of ${count} nodes`, async () => {
      const layout = await node.get<LayoutSummary>("/v1/cluster/layout");
      return (
        layout?.change === null &&
        layout.nodes.filter(({ partitions }) => partitions > 0).length === count
      );
    });
    await node.untilReady();
  }
}

/** One line for each key whose value is not returned. Only a read without a definite response is retried. */
async function unreadable(nodes: readonly RealNode[], keys: readonly number[]): Promise<string[]> {
  const complaints: string[] = [];
  await forEachConcurrently(READERS, keys, async (key) => {
    let response: Response | undefined;
    for (
      let attempt = 1;
      attempt <= READ_ATTEMPTS_MAX && (response?.status ?? 500) >= 500;
      attempt++
    )
      response = await asks(nodes[(key + attempt) % nodes.length]!.url + pathOf(key), {
        headers: QUORUM,
      });
    if (response?.status !== 200 || (await response.text()) !== valueOf(key))
      complaints.push(`${pathOf(key)}: ${response?.status ?? "no response"}`);
  });
  return complaints;
}
