/**
 * The end of a rolling upgrade, after which records may have write ids (`causality/duplicates.ts`). The previous
 * release cannot read those. Delete this file when `VERSIONS.min` reaches `CAPABILITIES.writeIds`.
 *
 * Invariant: a node writes an id only when it has seen every member on a version that reads them, or has met a node
 * that has. It records that on disk first. From then on it refuses links of the previous release, and that release
 * refuses its data directory.
 */
import { type NodeId, announcedIn } from "../../../gossip/member.ts";
import { CAPABILITIES, has } from "../../peers/capabilities.ts";
import type { Peers } from "../../peers/peer-messages.ts";
import type { ClusterView } from "../view/cluster-view.ts";
import type { NodeDirectory } from "./node-config.ts";
import type { NodeEvents } from "./node-events.ts";
import type { NodeParameters } from "./node-parameters.ts";

interface NodeParts {
  readonly ports: { readonly directory: NodeDirectory };
  readonly parameters: NodeParameters;
  readonly peers: Peers;
  readonly events: NodeEvents;
  readonly view: ClusterView;
}

export class FinishedUpgrade {
  readonly #node: NodeParts;

  constructor(node: NodeParts) {
    this.#node = node;
    // A single node can go back until it meets another one.
    node.events.viewChanged.on(() => node.view.others.length > 0 && this.finishIfPossible());
  }

  get isFinished(): boolean {
    return has(this.#node.ports.directory.identity.peerVersionMin, "writeIds");
  }

  /** Returns `isFinished`. */
  finishIfPossible(): boolean {
    if (!this.isFinished && this.#areAllUpgraded())
      this.#node.ports.directory.refusePeersBefore(CAPABILITIES.writeIds);
    return this.isFinished;
  }

  /** The version of a member that has been down since all others started is not known. */
  #areAllUpgraded(): boolean {
    const { parameters, peers, view } = this.#node;
    const isUpgraded = (member: NodeId): boolean => {
      const record = view.members.get(member)?.record;
      return has((record && announcedIn(record)) ?? 0, "writeIds");
    };
    const hasFinished = (member: NodeId): boolean =>
      has(peers.versionsOf(member)?.min ?? 0, "writeIds");
    if (!has(parameters.announcedVersion, "writeIds")) return false;
    return view.others.every(isUpgraded) || view.others.some(hasFinished);
  }
}
