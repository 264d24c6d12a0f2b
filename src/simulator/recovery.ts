/** L8: when the faults are over, no node stays slow or overloaded, and each takes a write at `ALL` again. */
import type { Violation } from "../checkers/history.ts";
import type { SimCluster } from "./cluster.ts";

/** A delay is remembered for up to fifteen seconds, and the last lease lasts fifteen more. */
const RETURN_MS_MAX = 30_000;
const LOOK_EVERY_MS = 1000;
const IDLE = /^hutch_admission_waiting 0$/m;

/** Call this when the cluster is quiescent. */
export function checkRecovered(cluster: SimCluster): Violation[] {
  const untilMs = cluster.nowMs + RETURN_MS_MAX;
  const aside = (): readonly number[] =>
    cluster.present.filter((index) => {
      const { local } = cluster.clusterOf(index);
      return local.cluster.aside.has(local.id);
    });
  const complaints: string[] = [];
  // Between distant nodes, these writes prompt verdicts on delays that are still remembered. The deadline stays.
  // Seeds 935780010 and 935780011 do so at a distance of 20 ms.
  do {
    while (aside().length > 0 && cluster.nowMs < untilMs) cluster.world.run(LOOK_EVERY_MS);
    complaints.push(...cluster.present.flatMap((index) => complaintsOfWrite(cluster, index)));
  } while (aside().length > 0 && cluster.nowMs < untilMs);
  complaints.push(...aside().map((index) => `${cluster.names[index]} still stands aside`));
  return complaints.map((message) => ({ invariant: "L8", message, key: "" }));
}

function complaintsOfWrite(cluster: SimCluster, index: number): string[] {
  const name = cluster.names[index]!;
  const init = { method: "PUT", body: name, headers: { "X-Consistency": "ALL" } };
  const { status, text } = cluster.request(index, `/v1/kv/recovered/${name}`, init);
  const isIdle = IDLE.test(cluster.request(index, "/metrics").text);
  return [
    ...(isIdle ? [] : [`${name} still has requests in its queue`]),
    ...(status === 204 ? [] : [`${name} responds to a write with ${status} ${text}`]),
  ];
}
