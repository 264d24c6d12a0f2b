/**
 * Decides whether this node believes that the cluster has declared it down. A faulty node declares all others down, so
 * one verdict is not enough while another host could confirm it (healthy majority).
 *
 * With three or more hosts, the nodes of one host count as one member, because they share a firewall and would confirm
 * each other.
 */
import type { NodeId } from "./member.ts";
import type { MemberTable } from "./member-table.ts";

/** `alleged` is the verdict of a single host, and `confirmed` is one that this node believes. */
export type Verdict = "alleged" | "confirmed";

/** Verdicts that are further apart are about different incidents. */
const INCIDENT_INTERVALS = 10;

export class Accusers {
  readonly #self: NodeId;
  readonly #table: MemberTable;
  readonly #incidentMs: number;
  /** The newest incarnations of this node that were alleged and confirmed to be down. */
  #allegedUpTo: number;
  #confirmedUpTo: number;
  /** The latest verdict that is not confirmed. */
  #last: { readonly by: NodeId; readonly incarnation: number; readonly atMs: number } | undefined;

  constructor(self: NodeId, incarnation: number, table: MemberTable, intervalMs: number) {
    this.#self = self;
    this.#table = table;
    this.#incidentMs = INCIDENT_INTERVALS * intervalMs;
    this.#allegedUpTo = this.#confirmedUpTo = incarnation - 1;
  }

  /** Returns `undefined` if the verdict of `by` on this incarnation is no news. */
  hear(by: NodeId, incarnation: number, nowMs: number): Verdict | undefined {
    if (incarnation <= this.#confirmedUpTo) return undefined;
    const last = this.#last;
    const isRecent = last !== undefined && nowMs - last.atMs < this.#incidentMs;
    const isSecond = isRecent && this.#table.voters.areIndependent(last.by, by);
    if (isSecond || !this.#hasWitnessBeside(by)) {
      this.#last = undefined;
      this.#confirmedUpTo = Math.max(incarnation, isSecond ? last.incarnation : 0);
      return "confirmed";
    }
    this.#last = { by, incarnation, atMs: nowMs };
    if (incarnation <= this.#allegedUpTo) return undefined;
    this.#allegedUpTo = incarnation;
    return "alleged";
  }

  /** A suspicion counts only if it is this node's own, because the accuser may suspect all members. */
  #hasWitnessBeside(accuser: NodeId): boolean {
    for (const { id, liveness, suspicion } of this.#table.entries())
      if (
        this.#table.voters.areIndependent(id, accuser) &&
        liveness !== "down" &&
        suspicion?.isAccusedBy(this.#self) !== true
      )
        return true;
    return false;
  }
}
