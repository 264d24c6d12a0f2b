/**
 * One real node with a view of 1,000 members and 16,384 partitions: its longest turn of the event loop while it is
 * idle, and its memory. The other members are mocks in this process. For `down`, the node restarts after all mocks have
 * stopped responding.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { ClusterSummary, Job } from "../../src/administration/reports.ts";
import { removeDirectory, temporaryDirectory } from "../support/cleanup.ts";
import { asks } from "../support/clusters.ts";
import { freePorts } from "../../test/harness/free-port.ts";
import { inMs, printTable, rangeText } from "../support/figures.ts";
import { MockMembers } from "./real-mocks.ts";
import type { ProbedSecond } from "./real-probe.ts";
import { RealNode } from "./real-process.ts";

const MEMBERS = 1000;
const PARTITIONS = 16_384;
const TURN_GOAL_MS = 20;
const SETTLE_MS = 3000;
const SECOND_MS = 1000;
const MIB = 2 ** 20;

export interface ViewOptions {
  readonly others: "up" | "down";
  readonly rounds: number;
  /** The length of a round. */
  readonly seconds: number;
  /** The directory for a CPU profile of the node. */
  readonly profile: string | undefined;
}

export async function printLargeView(options: ViewOptions): Promise<void> {
  const { others, rounds, seconds, profile } = options;
  const directory = temporaryDirectory("view");
  const mocks = await MockMembers.start(MEMBERS - 1, PARTITIONS);
  const [ports] = freePorts(1);
  const runtime = ["--preload", join(import.meta.dir, "real-probe.ts")];
  if (profile !== undefined) runtime.push("--cpu-prof", `--cpu-prof-dir=${profile}`);
  let startMs = Date.now();
  const node = new RealNode({
    name: "real",
    directory,
    ports: ports!,
    seeds: [mocks.seed],
    runtime,
  });
  await node.untilReady();
  if (others === "down") {
    await node.kill();
    mocks.isDown = true;
    startMs = Date.now();
    node.restart();
    await node.until(
      "see the others down",
      async () => (await node.get<ClusterSummary>("/v1/cluster"))?.nodes.down === MEMBERS - 1,
    );
    await node.until("end syncing", async () =>
      /^hutch_syncing(\{.*\})? 0$/m.test((await (await asks(`${node.url}/metrics`))?.text()) ?? ""),
    );
  }
  const upCount = others === "up" ? MEMBERS : 1;
  const countUp = async (): Promise<number | undefined> =>
    (await node.get<ClusterSummary>("/v1/cluster"))?.nodes.up;
  await node.until(`see ${upCount} members up`, async () => (await countUp()) === upCount);
  await Bun.sleep(SETTLE_MS);
  const fromMs = Date.now();
  const idle = await probeIdle(node, fromMs, rounds * seconds);
  await runRepairRound(node);
  const probed = readProbe(node);
  printTable(
    `one real node among ${MEMBERS} members, the others ${others}, ${PARTITIONS} partitions`,
    [
      rowOf(
        "start",
        probed.filter((second) => second.startMs >= startMs && second.startMs < fromMs),
      ),
      rowOf("idle", idle),
      rowOf(
        "anti-entropy round",
        probed.filter((second) => second.startMs > idle.at(-1)!.startMs),
      ),
    ],
  );
  printRounds(idle, options);
  const isReached = idle.every(({ longestMs }) => longestMs <= TURN_GOAL_MS);
  console.log(`goal, no idle turn above ${TURN_GOAL_MS} ms: ${isReached ? "reached" : "missed"}`);
  console.log(`members up at the end: ${await countUp()}`);
  console.log(
    `requests that the mocks refused: ${JSON.stringify(Object.fromEntries(mocks.refused))}`,
  );
  await node.kill(profile === undefined ? "SIGKILL" : "SIGTERM");
  await mocks.close();
  removeDirectory(directory);
}

function readProbe(node: RealNode): ProbedSecond[] {
  const lines = readFileSync(`${node.dataDir}.turns`, "utf8").split("\n").slice(0, -1);
  return lines.map((line) => JSON.parse(line) as ProbedSecond);
}

/** Waits for `count` whole seconds of the probe from `fromMs` on, without a request to the node. */
async function probeIdle(node: RealNode, fromMs: number, count: number): Promise<ProbedSecond[]> {
  const recorded = (): ProbedSecond[] => readProbe(node).filter(({ startMs }) => startMs >= fromMs);
  await Bun.sleep(count * SECOND_MS);
  await node.until(`record ${count} idle seconds`, async () => recorded().length >= count);
  return recorded().slice(0, count);
}

function printRounds(idle: readonly ProbedSecond[], { rounds, seconds }: ViewOptions): void {
  const highest = (field: keyof ProbedSecond): number[] =>
    Array.from({ length: rounds }, (_, round) =>
      Math.max(...idle.slice(round * seconds, (round + 1) * seconds).map((one) => one[field])),
    );
  printTable(`idle: the highest figure of each of ${rounds} rounds of ${seconds} s`, [
    {
      "longest turn, ms": rangeText(highest("longestMs"), inMs),
      "longest turn, CPU time, ms": rangeText(highest("longestCpuMs"), inMs),
      "resident MiB": rangeText(highest("residentBytes"), (bytes) => (bytes / MIB).toFixed(0)),
    },
  ]);
}

/** An idle node runs such a round once an hour. Resolves when the probe has recorded its end. */
async function runRepairRound(node: RealNode): Promise<void> {
  const response = await fetch(`${node.url}/v1/admin/repair`, { method: "POST" });
  const job = response.headers.get("location");
  if (job === null) throw new Error(`Cannot start anti-entropy: ${await response.text()}`);
  await node.until("finish anti-entropy", async () => (await node.get<Job>(job))?.state === "done");
  await Bun.sleep(1.5 * SECOND_MS);
}

function rowOf(phase: string, seconds: readonly ProbedSecond[]): object {
  const turns = seconds.map(({ longestMs }) => longestMs);
  return {
    phase,
    seconds: seconds.length,
    "longest turn of each second, ms": rangeText(turns, inMs),
    "its CPU time, ms": rangeText(
      seconds.map(({ longestCpuMs }) => longestCpuMs),
      inMs,
    ),
    [`seconds with more than ${TURN_GOAL_MS} ms`]: turns.filter((ms) => ms > TURN_GOAL_MS).length,
    "resident MiB": rangeText(
      seconds.map(({ residentBytes }) => residentBytes / MIB),
      (mib) => mib.toFixed(0),
    ),
  };
}
