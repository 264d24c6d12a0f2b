/**
 * A flood: one node gets three times the PUTs that it can store, from clients that do not wait for each other.
 * Simulated work takes no time, so each record costs that node `recordMs` while the flood lasts. The PUTs go to a
 * bucket of their own and are not part of the history.
 */
import type { SimCluster } from "./cluster.ts";

const TIMES_CAPACITY = 3;
const KEYS = 64;

export async function flood(
  cluster: SimCluster,
  index: number,
  recordMs: number,
  isOver: () => boolean,
): Promise<void> {
  const machine = cluster.machines[index]!;
  const changing = (): void => {
    if (!isOver()) machine.work(recordMs);
  };
  cluster.clusterOf(index).local.data.replica.writer.observers.push({ changing });
  for (let sent = 0; !isOver(); sent++) {
    const path = `/v1/kv/flood/k${sent % KEYS}`;
    void cluster.send(index, path, { method: "PUT", body: "flood" });
    await cluster.sleep(Math.max(1, recordMs) / TIMES_CAPACITY);
  }
}
