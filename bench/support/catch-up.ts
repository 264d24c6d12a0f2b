/** How long a node that was killed takes to catch up with the writes that it missed. */
import { eachKeyOnce } from "../../src/load/workload.ts";
import type { StoreCluster } from "./clusters.ts";
import { runLoad, throughputOf } from "./run-load.ts";
import type { Row } from "./stores.ts";

const VALUE_BYTES = 1000;
const CONNECTIONS = 64;
const WARMUP_SECONDS = 2;
const READY_MS_MAX = 120_000;
const POLL_MS = 20;
/** Not the leader of etcd, so that no election is measured. */
const VICTIM = 2;

export interface CatchUp {
  readonly missedWrites: number;
  readonly cpuUs: number;
  readonly writingSeconds: number;
  /** From the start of the process. */
  readonly readySeconds: number;
  readonly ratio: number;
}

export const CATCH_UP_ROWS: readonly Row<keyof CatchUp>[] = [
  ["missedWrites", "writes of 1,000 bytes that the node missed"],
  ["cpuUs", "the two servers' CPU time for each, µs"],
  ["writingSeconds", "time that they took, s"],
  ["readySeconds", "from its start until it is ready, s"],
  ["ratio", "ready, in times the missed writes took", "2 or less"],
];

/**
 * Kills one of three nodes, writes new keys through the others at full speed, and starts the node again. The health
 * check of etcd is a linearizable read, so a member that passes it has applied all that it missed.
 */
export async function measureCatchUp(
  cluster: StoreCluster,
  writingSeconds: number,
): Promise<CatchUp> {
  const targets = cluster.targets.filter((_, index) => index !== VICTIM);
  const workload = eachKeyOnce("write", Number.MAX_SAFE_INTEGER);
  const options = { targets, valueBytes: VALUE_BYTES, workload, connections: CONNECTIONS };
  await runLoad(cluster.load(options), { warmupSeconds: 0, seconds: WARMUP_SECONDS });
  await cluster.kill(VICTIM);
  const { tally: missed, cpuUs } = await throughputOf(
    cluster,
    cluster.load(options),
    writingSeconds,
  );
  if (missed.failed > 0) console.log(`  ${cluster.name}: while writing${missed.problemText()}`);
  const startMs = performance.now();
  cluster.restart(VICTIM);
  while (!(await cluster.isReady(VICTIM))) {
    if (performance.now() - startMs > READY_MS_MAX)
      throw new Error(`Cannot measure ${cluster.name}: not ready after ${READY_MS_MAX} ms`);
    await Bun.sleep(POLL_MS);
  }
  const readySeconds = (performance.now() - startMs) / 1000;
  return {
    missedWrites: missed.succeeded,
    cpuUs,
    writingSeconds,
    readySeconds,
    ratio: readySeconds / writingSeconds,
  };
}
