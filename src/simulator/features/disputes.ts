/** Observes whether the nodes disagree about who is up. Two of them may then run the Redis commands of one key. */
import type { LocalNode } from "../../cluster/local/node/local-node.ts";
import type { SimCluster } from "../cluster.ts";

/** A shorter dispute can go unnoticed, and then excuses nothing. */
const SAMPLE_EVERY_MS = 5;

/** Call it at rest, when the outcome of each wait is known. */
export type Dispute = () => boolean;

/** Samples from now until the call ends, because a suspicion can arise and be refuted while a command waits. */
export function disputeDuring(cluster: SimCluster, call: Promise<unknown>): Dispute {
  const samples: Dispute[] = [];
  let hasEnded = false;
  const sample = (): void => {
    if (hasEnded) return;
    samples.push(disputeIn(cluster));
    cluster.after(SAMPLE_EVERY_MS, sample);
  };
  const end = (): void => {
    samples.push(disputeIn(cluster));
    hasEnded = true;
  };
  sample();
  call.then(end, end);
  return () => samples.some((isDisputed) => isDisputed());
}

/** It is no dispute that some nodes have not heard of a restarted one yet, while that one waits for them. */
function disputeIn(cluster: SimCluster): Dispute {
  const nodes = cluster.present
    .filter((index) => cluster.isStarted(index))
    .map((index) => cluster.clusterOf(index).local);
  if (!disagreeOnMembers(nodes, [])) return () => false;
  const returning = nodes.filter(({ work }) => work.restart.returning !== undefined);
  if (disagreeOnMembers(nodes, returning)) return () => true;
  const waits = returning.map(({ work }) => work.restart);
  return () => waits.some(({ isReturnConfirmed }) => !isReturnConfirmed);
}

/** Does one node take a member for alive and serving, while another one does not? The `returning` count as serving. */
function disagreeOnMembers(nodes: readonly LocalNode[], returning: readonly LocalNode[]): boolean {
  const opinions = nodes.map(({ view }) => {
    const serves = (id: string): boolean =>
      view.isServing(id) || returning.some((node) => node.id === id);
    const fit = [...view.planned.keys()].filter(
      (id) => view.members.get(id)?.liveness === "alive" && serves(id),
    );
    return fit.sort().join();
  });
  return new Set(opinions).size > 1;
}
