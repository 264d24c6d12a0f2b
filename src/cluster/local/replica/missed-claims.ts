/**
 * The nodes whose claims may be missing from the table of `claims.ts`. A retry treats them as *presumed* claimants
 * (`replicated/attempt-lookup.ts`).
 *
 *   all nodes           after a start without saved claims, or after the disk has taken back a write or a generation;
 *                       with saved claims, until the other nodes have confirmed that these are the latest
 *   one node            after the eviction of its claim, or if it was silent when the saved claims were confirmed
 *   an absent member    after a layout change has passed over it, because new replicas have not heard its claims
 *
 * Invariant: a presumption lasts at least as long as the claim that it stands for.
 */
import type { NodeId } from "../../../gossip/member.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Absence } from "../../../ring/absences.ts";
import { IDEMPOTENCY_WINDOW_MS } from "./idempotency.ts";
import type { SavedPresumptions } from "./saved-claims.ts";

export class MissedClaims {
  readonly #clock: Clock;
  /** All times are monotonic. */
  #allUntilMs = -Infinity;
  #anyUntilMs = -Infinity;
  /** Presumes all claims too, but `confirmSaved` ends it. */
  #unconfirmedUntilMs = -Infinity;
  /** The maps have each member at most once. */
  readonly #evictedUntilMs = new Map<NodeId, number>();
  readonly #absent = new Map<NodeId, { readonly version: number; readonly untilMs: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** True if `includes` holds for no node. */
  get isEmpty(): boolean {
    return Math.max(this.#anyUntilMs, this.#unconfirmedUntilMs) <= this.#clock.monoMs();
  }

  includes(node: NodeId): boolean {
    const untilMs = Math.max(this.#everyNodeUntilMs, this.#evictedUntilMs.get(node) ?? -Infinity);
    return untilMs > this.#clock.monoMs();
  }

  get #everyNodeUntilMs(): number {
    return Math.max(this.#allUntilMs, this.#unconfirmedUntilMs);
  }

  /** The absences are left out, because each start presumes them anew. */
  saved(): SavedPresumptions {
    const leftOf = (untilMs: number): number => Math.max(0, untilMs - this.#clock.monoMs());
    return {
      allLeftMs: leftOf(this.#everyNodeUntilMs),
      evicted: [...this.#evictedUntilMs].map(([node, untilMs]) => ({
        node,
        leftMs: leftOf(untilMs),
      })),
    };
  }

  restore({ allLeftMs, evicted }: SavedPresumptions): void {
    const nowMs = this.#clock.monoMs();
    this.#unconfirmedUntilMs = nowMs + IDEMPOTENCY_WINDOW_MS;
    this.#allUntilMs = this.#anyUntilMs = nowMs + allLeftMs;
    for (const { node, leftMs } of evicted) this.noteEvicted(node, nowMs + leftMs);
  }

  /**
   * The other nodes have reported the generations that they know. A later one than the saver's takes `noteAll`.
   *
   * @param silent each of these may be the only one that has met a later generation, and has claimed a write there
   */
  confirmSaved(silent: readonly NodeId[]): void {
    if (this.#unconfirmedUntilMs > this.#clock.monoMs())
      for (const node of silent) this.noteEvicted(node, this.#unconfirmedUntilMs);
    this.#unconfirmedUntilMs = -Infinity;
  }

  noteAll(): void {
    this.#allUntilMs = this.#anyUntilMs = this.#clock.monoMs() + IDEMPOTENCY_WINDOW_MS;
  }

  noteEvicted(node: NodeId, untilMs: number): void {
    if (this.isEmpty) this.#evictedUntilMs.clear();
    this.#evictedUntilMs.set(node, Math.max(untilMs, this.#evictedUntilMs.get(node) ?? untilMs));
    this.#anyUntilMs = Math.max(this.#anyUntilMs, untilMs);
  }

  /** Call this with each new layout state. */
  noteAbsences(absences: ReadonlyMap<NodeId, Absence>): void {
    for (const node of this.#absent.keys()) if (!absences.has(node)) this.#absent.delete(node);
    for (const { id, version } of absences.values())
      if (this.#absent.get(id)?.version !== version)
        this.#absent.set(id, { version, untilMs: this.#clock.monoMs() + IDEMPOTENCY_WINDOW_MS });
  }

  wasPassedOverLately(node: NodeId): boolean {
    return (this.#absent.get(node)?.untilMs ?? -Infinity) > this.#clock.monoMs();
  }
}
