/** The initial view of a node. In a single-node cluster the view never changes, and there are no peers. */
import { rejectLater } from "../../../base/concurrency/waiter.ts";
import { LayoutState } from "../../../ring/layout-state.ts";
import type { LayoutMember } from "../../../ring/layout.ts";
import { ClusterView } from "./cluster-view.ts";
import { type PeerReply, PeerError, type Peers } from "../../peers/peer-messages.ts";

/** The view at startup, when the layouts are the only information about the other nodes. */
export function firstView(
  state: LayoutState,
  self: LayoutMember,
  clientAddress: string,
  incarnation: number,
  phase: "syncing" | "serving" = "syncing",
): ClusterView {
  const layoutVersion = state.newest.version;
  const about = { clientAddress, incarnation, version: 1, phase, layoutVersion };
  const record = { ...self, ...about, layoutHash: state.hash, bucketsHash: 0 };
  return new ClusterView(state, self.id, new Map([[self.id, { record, liveness: "alive" }]]));
}

/** The view of a node that serves all partitions alone. */
export function viewOfOne(self: LayoutMember, clientAddress: string, q: number): ClusterView {
  const layout = { version: 1, q, n: 1, members: [self], owners: new Uint16Array(q) };
  return firstView(LayoutState.first(layout), self, clientAddress, 0, "serving");
}

export const NO_PEERS: Peers = {
  send: (node, _request, _timeoutMs, _priority, waiter) =>
    rejectLater(waiter, new PeerError("not-sent", "unreachable", node)),
  call: (node): Promise<PeerReply> =>
    Promise.reject(new PeerError("not-sent", "unreachable", node)),
  isReachable: () => false,
  isConnectionRefused: () => true,
  versionsOf: () => undefined,
  latencyP95Ms: () => undefined,
  latencyMeanMs: () => 0,
  delayOf: () => undefined,
};
