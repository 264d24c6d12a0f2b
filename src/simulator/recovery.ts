/** L8: when the faults are over, no node stays slow or overloaded, and each takes a write at `ALL` again. */
import type { Violation } from "../checkers/history.ts";
import type { SimCluster } from "./cluster.ts";

/** A delay is remembered for ten seconds, and the last lease lasts fifteen more. */
const RETURN_MS_MAX = 30_000;
const LOOK_EVERY_MS = 1000;
const IDLE = /^hutch_admission_waiting 0$/m;

/** Call this when the cluster is quiescent. */
export function checkRecovered(cluster: SimCluster): Violation[] {
  const standsAside = (index: number): boolean => {
    const { local } = cluster.clusterOf(index);
    return local.cluster.aside.has(local.id);
  };
  for (let ms = 0; ms < RETURN_MS_MAX && cluster.present.some(standsAside); ms += LOOK_EVERY_MS)
    cluster.world.run(LOOK_EVERY_MS);
  return cluster.present.flatMap((index) => {
    const name = cluster.names[index]!;
    const init = { method: "PUT", body: name, headers: { "X-Consistency": "ALL" } };
    const { status, text } = cluster.request(index, `/v1/kv/recovered/${name}`, init);
    const complaints = [
      standsAside(index) && "still stands aside",
      !IDLE.test(cluster.request(index, "/metrics").text) && "still has requests in its queue",
      status !== 204 && `responds to a write with ${status} ${text}`,
    ];
    return complaints.flatMap((complaint) =>
      complaint === false ? [] : [{ invariant: "L8", message: `${name} ${complaint}`, key: "" }],
    );
  });
}
