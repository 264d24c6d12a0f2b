/**
 * The CPU time of one idle real node among 10, 100 and 1,000 members. The three nodes run side by side, each in its own
 * process and its own cluster, whose other members are mocks in this process.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { ClusterSummary } from "../../src/administration/reports.ts";
import { removeDirectory, temporaryDirectory } from "../support/cleanup.ts";
import { freePorts } from "../../test/harness/free-port.ts";
import { printTable, rangeText } from "../support/figures.ts";
import { partitionsFor } from "../../test/harness/scale/measured-cluster.ts";
import { MockMembers } from "./real-mocks.ts";
import { RealNode } from "./real-process.ts";

const SIZES = [10, 100, 1000];
/** The JIT compiler and the garbage collector are busy with the start for about this long. */
const SETTLE_MS = 60_000;

interface Idler {
  readonly members: number;
  readonly mocks: MockMembers;
  readonly node: RealNode;
}

export async function printRealIdleCpu(rounds: number, seconds: number): Promise<void> {
  const directory = temporaryDirectory("idle");
  const idlers: Idler[] = [];
  // The largest cluster starts first. Its layout blocks all mocks for seconds, and a mock never refutes a suspicion.
  for (const members of SIZES.toReversed()) idlers.unshift(await startIdler(members, directory));
  await Bun.sleep(SETTLE_MS);
  for (let round = 0; round <= rounds; round++) {
    if (round > 0) await Bun.sleep(seconds * 1000);
    for (const { node } of idlers) node.signal("SIGUSR2");
  }
  const rows: number[][] = [];
  for (const idler of idlers) {
    await untilAllUp(idler);
    await idler.node.until("record its CPU time", async () => cpuUsOf(idler).length > rounds);
    const readings = cpuUsOf(idler);
    rows.push(readings.slice(1).map((cpuUs, round) => (cpuUs - readings[round]!) / seconds));
    await idler.node.kill();
    await idler.mocks.close();
  }
  removeDirectory(directory);
  printTable(
    `One idle real node among mock members, ${rounds} rounds of ${seconds} s`,
    rows.map((row, at) => ({
      members: SIZES[at],
      "CPU ms a second": rangeText(row, (us) => (us / 1000).toFixed(2)),
      [`against ${SIZES[0]} members`]: rangeText(
        row.map((us, round) => us / rows[0]![round]!),
        (ratio) => ratio.toFixed(2),
      ),
    })),
  );
}

async function startIdler(members: number, directory: string): Promise<Idler> {
  const mocks = await MockMembers.start(members - 1, partitionsFor(members));
  const [ports] = freePorts(1);
  const node = new RealNode({
    name: `among${members}`,
    directory,
    ports: ports!,
    seeds: [mocks.seed],
    runtime: ["--preload", join(import.meta.dir, "real-cpu-probe.ts")],
  });
  await node.untilReady();
  const idler = { members, mocks, node };
  await untilAllUp(idler);
  return idler;
}

function untilAllUp({ members, node }: Idler): Promise<void> {
  return node.until(
    `see ${members} members up`,
    async () => (await node.get<ClusterSummary>("/v1/cluster"))?.nodes.up === members,
  );
}

function cpuUsOf({ node }: Idler): number[] {
  return readFileSync(`${node.dataDir}.cpu`, "utf8").split("\n").slice(0, -1).map(Number);
}
