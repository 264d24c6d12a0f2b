/** `bench/soak.ts` runs for a few seconds on real nodes. Such a run is all warm-up, so its trends are not judged here. */
// Needs real time.
import { expect, test } from "bun:test";
import { existsSync, readdirSync, statfsSync } from "node:fs";
import { join } from "node:path";
import { WatchedOrders } from "../../bench/soak/application/watched-orders.ts";
import type { Results, Run } from "../../bench/soak/results.ts";
import { HutchClient } from "../../src/client/index.ts";
import { withDirectory, withNode } from "../harness/node-process.ts";

const SOAK = join(import.meta.dir, "..", "..", "bench", "soak.ts");
/** The three nodes share one disk. If it stalls for two seconds, Redis commands rightly time out. */
const IN_MEMORY = hasRoom("/dev/shm") ? "/dev/shm" : undefined;
const SHORT = [
  "--gb",
  "0.002",
  "--warmup",
  "1",
  "--minutes",
  "0.05",
  "--interval",
  "1",
  "--no-peer",
];

function hasRoom(path: string): boolean {
  return existsSync(path) && statfsSync(path).bavail * statfsSync(path).bsize > 4e9;
}

/** Also checks that the bench leaves no temporary directory. */
async function soak(directory: string, ...args: string[]): Promise<Run> {
  const file = join(directory, "results.json");
  const child = Bun.spawn([process.execPath, SOAK, ...SHORT, "--save", file, ...args], {
    env: { ...process.env, BUN_BE_BUN: "1", TMPDIR: directory },
    stdout: "ignore",
    stderr: "pipe",
  });
  const [errors] = await Promise.all([child.stderr.text(), child.exited]);
  expect(errors).toBe("");
  expect(readdirSync(directory).filter((name) => name.startsWith("hutch-bench"))).toEqual([]);
  const { runs }: Results = await Bun.file(file).json();
  return runs[0]!;
}

test("soak: one node on a kept store, with a terabyte mapped and its pauses logged", () =>
  withDirectory(async (directory) => {
    const keep = join(directory, "kept");
    const run = await soak(
      directory,
      "--rate",
      "max",
      "--keep",
      keep,
      "--mapped-tb",
      "1",
      "--gc-pauses",
    );
    expect(run.problems).toEqual({});
    expect(run.rows.map(({ isWarmup }) => isWarmup)).toEqual([true, false, false, false]);
    expect(run.served).toBeGreaterThan(0);
    expect(run.rows[3]!.memoryMib[0]).toBeGreaterThan(10);
    expect(run.collections?.longestMs).toBeGreaterThan(0);
    expect(readdirSync(keep)).toEqual(["hutch-2210-keys"]);
  }));

test("soak: the application reads back its writes from three nodes", () =>
  withDirectory(async (directory) => {
    const { problems, readBack } = await soak(
      directory,
      "--workload",
      "application",
      "--rate",
      "200",
      // Three cold nodes on two slow cores can miss both default timeouts.
      "--flags=--request-timeout 8s --replica-timeout 8s",
    );
    expect(problems).toEqual({});
    expect(readBack?.losses).toEqual([]);
    expect(readBack?.acknowledgedCount).toBeGreaterThan(100);
  }, IN_MEMORY));

test("soak: a watcher of another store is found to have missed the write", () =>
  withNode((written) =>
    withNode(async (watched) => {
      const orders = new WatchedOrders(new HutchClient({ urls: [written.url] }));
      await orders.watchOn(watched.url);
      await orders.write(7, 1);
      expect(await orders.losses(0)).toEqual(["a watcher missed the last write of 1 keys"]);
      orders.close();
    }),
  ));
