/**
 * The nodes that have begun to coordinate a write which must not be applied twice, by the key of its idempotency entry.
 * A coordinator that falls silent looks the same whether it has applied the write or not, so it *claims* the write
 * at the other replicas first (`replicated/recall-attempt.ts`, docs/internals/decisions/writes.md#claims).
 *
 * Invariant: once this node has heard the claim of another, no attempt that it had begun before gets a version.
 * A row stays until the entry is on the local disk, its claimants have expired, or the table is full.
 *
 * The receiver of a claim notes the sender as a claimant, cancels its own attempts that have no version yet, and
 * returns its idempotency entry and the other claimants. The coordinator needs as many replicas as its level asks for,
 * in each active layout. Without an entry, it also needs the response of every claimant that is still a member. A
 * silent claimant or a cancelled attempt gives HTTP 504, because the other attempt may be applied.
 *
 * - A claim cancels attempts, and not a node. A second attempt at the same node must not revive the first. Two attempts
 *   can cancel each other, and the next retry then succeeds.
 * - A refused connection is no response. The log of the dead node may have the write.
 * - A node forgets a claim when it has the entry on disk, or ten minutes after that claimant's last claim. A refused
 *   write leaves its claim, so the table is bounded. `missed-claims.ts` stands in for claims that are lost earlier.
 * - A clean stop saves the table for the next start (`saved-claims.ts`).
 */
import { hex } from "../../../base/bytes.ts";
import { DecodeError } from "../../../base/encoding/byte-reader.ts";
import { HutchError, attempt } from "../../../base/errors.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { Clock } from "../../../ports/clock.ts";
import { IDEMPOTENCY_WINDOW_MS } from "./idempotency.ts";
import { MissedClaims } from "./missed-claims.ts";
import { SAVED_CLAIMS } from "./saved-claims.ts";

/** A further write evicts the oldest rows. Only writes that are in flight, refused or cut short have one. */
export const CLAIMED_WRITES_MAX = 32_768;
/** Finding the oldest row of a `Map` passes all deleted ones, so several go at a time. */
const EVICTED_AT_ONCE = CLAIMED_WRITES_MAX / 64;
const SWEEP_EVERY_MS = 60_000;

interface Claimant {
  readonly node: NodeId;
  /** Monotonic. Only its own claims extend it, so retries do not keep a dead node. */
  untilMs: number;
}

interface Row {
  /** Other nodes, each at most once. */
  readonly claimants: Claimant[];
  /** Monotonic; that of the last claim, which may be this node's. */
  untilMs: number;
  /** Each increase cancels the local attempts that have begun until then. */
  epoch: number;
}

/** One attempt of a write at this node. A later attempt has a claim of its own, and does not revive this one. */
export class Claim {
  readonly entryKey: Uint8Array;
  /** The other nodes whose claims had arrived before. */
  readonly rivals: readonly NodeId[];
  readonly #row: Row;
  #epoch: number;

  constructor(entryKey: Uint8Array, row: Row, rivals: readonly NodeId[]) {
    this.entryKey = entryKey;
    this.rivals = rivals;
    this.#row = row;
    this.#epoch = row.epoch;
  }

  /** Such an attempt may only repeat the response of another. */
  get isCancelled(): boolean {
    return this.#epoch !== this.#row.epoch;
  }

  cancel(): void {
    this.#epoch = -1;
  }
}

export class Claims {
  evictedCount = 0;
  readonly missed: MissedClaims;
  readonly #clock: Clock;
  /** The oldest first. */
  readonly #rows = new Map<string, Row>();
  #sweptMs: number;
  #isClosed = false;

  constructor(clock: Clock) {
    this.missed = new MissedClaims(clock);
    this.#clock = clock;
    this.#sweptMs = clock.monoMs();
  }

  get size(): number {
    return this.#rows.size;
  }

  begin(entryKey: Uint8Array): Claim {
    const nowMs = this.#clock.monoMs();
    const row = this.#renew(entryKey, nowMs);
    return new Claim(entryKey, row, claimantsOf(row, nowMs));
  }

  /** Notes the claim of another node, and cancels the local attempts. Returns the other claimants. */
  hear(entryKey: Uint8Array, from: NodeId): readonly NodeId[] {
    if (this.#isClosed)
      throw new HutchError("shutting-down", "Cannot note the claim: this node is stopping");
    const nowMs = this.#clock.monoMs();
    const row = this.#renew(entryKey, nowMs);
    row.epoch++;
    const others = claimantsOf(row, nowMs, from);
    const known = row.claimants.find(({ node }) => node === from);
    if (known === undefined) row.claimants.push({ node: from, untilMs: row.untilMs });
    else known.untilMs = row.untilMs;
    return others;
  }

  /** The entry takes the place of its row once it is durable. If the store rolls it back, the row stays. */
  settle(entryKey: Uint8Array, durable: Promise<void> | undefined): void {
    if (this.#rows.size === 0) return;
    const name = hex(entryKey);
    if (durable === undefined) this.#drop(name);
    else if (this.#rows.has(name))
      durable.then(
        () => this.#drop(name),
        // The write of the entry reports the failure.
        () => undefined,
      );
  }

  /** Ends hearing claims, and returns them with the presumptions, for `restore`. */
  close(): Uint8Array {
    this.#isClosed = true;
    const nowMs = this.#clock.monoMs();
    const rows = [...this.#rows].flatMap(([name, row]) => {
      const claimants = row.claimants
        .map(({ node, untilMs }) => ({ node, leftMs: untilMs - nowMs }))
        .filter(({ leftMs }) => leftMs > 0);
      return claimants.length === 0 ? [] : [{ entryKey: Uint8Array.fromHex(name), claimants }];
    });
    return SAVED_CLAIMS.encode({ presumptions: this.missed.saved(), rows });
  }

  /** Call this at each start but the first. Without a readable result of `close`, all claims are presumed. */
  restore(closed: Uint8Array | undefined): void {
    const saved = closed && attempt(DecodeError, () => SAVED_CLAIMS.decode(closed));
    if (saved === undefined) return this.missed.noteAll();
    this.missed.restore(saved.presumptions);
    const nowMs = this.#clock.monoMs();
    for (const { entryKey, claimants } of saved.rows) {
      const row = this.#renew(entryKey, nowMs);
      for (const { node, leftMs } of claimants)
        row.claimants.push({ node, untilMs: nowMs + leftMs });
    }
  }

  #renew(entryKey: Uint8Array, nowMs: number): Row {
    if (nowMs - this.#sweptMs >= SWEEP_EVERY_MS) this.#sweep(nowMs);
    const name = hex(entryKey);
    let row = this.#rows.get(name);
    if (row === undefined) {
      if (this.#rows.size >= CLAIMED_WRITES_MAX) this.#evict();
      row = { claimants: [], untilMs: 0, epoch: 0 };
      this.#rows.set(name, row);
    }
    row.untilMs = nowMs + IDEMPOTENCY_WINDOW_MS;
    return row;
  }

  #sweep(nowMs: number): void {
    this.#sweptMs = nowMs;
    for (const [name, { untilMs }] of this.#rows) if (untilMs <= nowMs) this.#drop(name);
  }

  #evict(): void {
    for (const [name, { claimants }] of this.#rows.entries().take(EVICTED_AT_ONCE)) {
      for (const { node, untilMs } of claimants) this.missed.noteEvicted(node, untilMs);
      this.#drop(name);
    }
    this.evictedCount += EVICTED_AT_ONCE;
  }

  /** No later claim could reach the attempts of the row, so they end with it. */
  #drop(name: string): void {
    const row = this.#rows.get(name);
    if (row === undefined) return;
    row.epoch++;
    this.#rows.delete(name);
  }
}

const NO_NODES: readonly NodeId[] = [];

function claimantsOf({ claimants }: Row, nowMs: number, except?: NodeId): readonly NodeId[] {
  if (claimants.length === 0) return NO_NODES;
  return claimants
    .filter(({ node, untilMs }) => node !== except && untilMs > nowMs)
    .map(({ node }) => node);
}
