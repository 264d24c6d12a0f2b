/**
 * A watcher's resume position, as a string that any node understands, even an hour later:
 *
 *   1770091506789                                  Unix ms: every node's changes before this time, by its clock
 *   1770091506789;5f0c2b7d90a1e344=1770091400000   except this unreachable node's, which end at that time
 *   1770091506789@3fa85f64                         either form, with the tag of the cluster that has issued it
 *
 * A time says nothing about the changes of another cluster. One that was filled from a backup has no record of the
 * later deletes and writes that the watcher has seen, and a linked one may have had changes that had not crossed yet.
 */
import { HutchError } from "../../../base/errors.ts";
import type { NodeId } from "../../../gossip/member.ts";

/** If more nodes are unreachable, all nodes resume at the earliest time. */
export const EXCEPTIONS_MAX = 16;
const MARKER = /^\d{1,15}(;[0-9a-f]{16}=\d{1,15}){0,16}(@[0-9a-f]{8})?$/;

export class Marker {
  readonly ms: number;
  /** Nodes whose changes were delivered only up to an earlier time. */
  readonly exceptions: ReadonlyMap<NodeId, number>;
  /** The tag of its cluster (`cluster-tag.ts`), or "" if any cluster takes it. */
  readonly cluster: string;

  constructor(ms: number, exceptions: ReadonlyMap<NodeId, number>, cluster = "") {
    const isShort = exceptions.size <= EXCEPTIONS_MAX;
    this.ms = isShort ? ms : Math.min(ms, ...exceptions.values());
    this.exceptions = isShort ? exceptions : new Map();
    this.cluster = cluster;
  }

  /** Throws `bad-request`. */
  static parse(text: string): Marker {
    if (!MARKER.test(text))
      throw new HutchError(
        "bad-request",
        `Cannot watch since "${text.slice(0, 64)}": want 0, a time, or the id of an event`,
      );
    const [times = "", cluster] = text.split("@");
    const [ms, ...others] = times.split(";");
    const exceptions = others.map((one) => one.split("=") as [NodeId, string]); // guaranteed by the pattern
    const behind = new Map(exceptions.map(([node, at]) => [node, Number(at)]));
    return new Marker(Number(ms), behind, cluster);
  }

  of(node: NodeId): number {
    return this.exceptions.get(node) ?? this.ms;
  }

  toString(): string {
    const behind = this.exceptions.entries().map(([node, ms]) => `${node}=${ms}`);
    return [this.ms, ...behind].join(";") + (this.cluster && `@${this.cluster}`);
  }
}
