/** The closed loops that the rows share. */
import { Prng } from "../../src/base/prng.ts";
import { uniform } from "../../src/load/key-choice.ts";
import { Load, type LoadOptions } from "../../src/load/load-generator.ts";
import { type Protocol, hutchProtocol } from "../../src/load/protocol.ts";
import { eachKeyOnce } from "../../src/load/workload.ts";
import type { Cluster } from "../support/clusters.ts";
import { only, runThrough } from "../support/run-load.ts";
import type { Pair, Plan } from "./comparison.ts";

export const CONNECTIONS = 63;
export const VALUE_BYTES = 100;
export const PLAIN = hutchProtocol("bench", VALUE_BYTES);
export const prng = new Prng("bench/request-path");

export function closedLoop(
  { keyCount }: Plan,
  kind: "read" | "write",
  options: Partial<LoadOptions> = {},
): (nodes: Pick<Cluster, "targets">) => Load {
  const workload = only(kind, uniform(prng, keyCount));
  return ({ targets }) =>
    new Load({ targets, protocol: PLAIN, workload, connections: CONNECTIONS, ...options });
}

/** Writes each key once, to both clusters at the same time. */
export async function fill(plan: Plan, clusters: Pair<Cluster>, protocol = PLAIN): Promise<void> {
  await Promise.all(clusters.map(({ targets }) => writeEachKey(targets, protocol, plan.keyCount)));
}

/** Cold nodes on a busy machine can miss a deadline, so a pass with failures is shown and repeated once. */
async function writeEachKey(
  targets: Cluster["targets"],
  protocol: Protocol,
  keyCount: number,
): Promise<void> {
  const pass = (): Promise<unknown> =>
    runThrough({
      targets,
      protocol,
      workload: eachKeyOnce("write", keyCount),
      connections: CONNECTIONS,
    });
  await pass().catch((error: unknown) => {
    console.log(`PROBLEMS ${String(error)}; trying again`);
    return pass();
  });
}
