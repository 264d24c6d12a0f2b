/** Sets what a node of a `ScriptedCluster` believes of a peer, without the traffic that would prove it. */
import type { ScriptedNode } from "./scripted-cluster.ts";

export function holdLease(
  { local, clock }: ScriptedNode,
  { id }: ScriptedNode,
  cause: string,
  forMs = 15_000,
) {
  local.cluster.aside.set(id, { untilMs: clock.monoMs() + forMs, cause });
}

/** The link takes no request, while gossip still passes. Returns what mends it. */
export function breakLink(origin: ScriptedNode, target: ScriptedNode) {
  const { peers } = origin.local;
  const { isReachable, isConnectionRefused } = peers;
  const { intercept } = origin.cluster;
  peers.forget(target.id);
  peers.isReachable = (id) => id !== target.id;
  peers.isConnectionRefused = () => false;
  origin.cluster.intercept = (sent) =>
    sent.from === origin && sent.to === target ? "refused" : intercept?.(sent);
  return () => {
    Object.assign(peers, { isReachable, isConnectionRefused });
    origin.cluster.intercept = intercept;
  };
}
