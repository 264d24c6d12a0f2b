/** The initial view of a node. */
import type { LayoutState } from "../../../ring/layout-state.ts";
import type { LayoutMember } from "../../../ring/layout.ts";
import { ClusterView } from "./cluster-view.ts";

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
