/** Holds the current `ClusterView`. Gossip replaces it, and each operation reads it from here. */
import type { ClusterView } from "./cluster-view.ts";

export class ViewHolder {
  view: ClusterView;

  constructor(view: ClusterView) {
    this.view = view;
  }
}
