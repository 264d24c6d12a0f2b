/**
 * Tracks the ids that are not members: nodes that have left permanently, and *candidates*, which use this cluster's id
 * but are in no layout yet. Candidates are only shown to the operator, and their number is limited.
 */
import { isLater, type MemberRecord, type NodeId } from "./member.ts";

export const CANDIDATES_MAX = 1024;
/** In a full table, a new candidate replaces one that has been silent for this long. */
const CANDIDATE_SILENCE_MS_MAX = 60_000;

interface Candidate {
  readonly record: MemberRecord;
  readonly heardMs: number;
}

export class UnknownNodes {
  readonly #left: Set<NodeId>;
  /** Ordered by the time at which they were last heard from. */
  readonly #candidates = new Map<NodeId, Candidate>();

  constructor(left: Iterable<NodeId>) {
    this.#left = new Set(left);
  }

  hasLeft(id: NodeId): boolean {
    return this.#left.has(id);
  }

  markLeft(id: NodeId): void {
    this.#left.add(id);
    this.#candidates.delete(id);
  }

  left(): NodeId[] {
    return [...this.#left];
  }

  candidates(): MemberRecord[] {
    return [...this.#candidates.values()].map(({ record }) => record);
  }

  /** Returns false if the table is full. */
  hear(record: MemberRecord, nowMs: number): boolean {
    const { id } = record;
    const known = this.#candidates.get(id);
    if (known === undefined && !this.#makeRoom(nowMs)) return false;
    const latest = known === undefined || isLater(record, known.record) ? record : known.record;
    this.#candidates.delete(id);
    this.#candidates.set(id, { record: latest, heardMs: nowMs });
    return true;
  }

  /** Removes a candidate that the layout now names, and returns its latest record. */
  take(id: NodeId): MemberRecord | undefined {
    const record = this.#candidates.get(id)?.record;
    this.#candidates.delete(id);
    return record;
  }

  #makeRoom(nowMs: number): boolean {
    if (this.#candidates.size < CANDIDATES_MAX) return true;
    const [id, { heardMs }] = this.#candidates.entries().next().value!; // it is full
    if (nowMs - heardMs < CANDIDATE_SILENCE_MS_MAX) return false;
    return this.#candidates.delete(id);
  }
}
