/**
 * The nodes whose claims may be missing from the table of `claims.ts`, which is only in memory. A retry treats them as
 * *presumed* claimants (`replicated/attempt-lookup.ts`).
 *
 *   all nodes           after a restart, or after the disk has taken back a write that other replicas may have
 *   one node            after the eviction of its claim
 *   an absent member    after a layout change has passed over it, because new replicas have not heard its claims
 *
 * Invariant: a presumption lasts at least as long as the claim that it stands for.
 */
import type { NodeId } from "../../../gossip/member.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Absence } from "../../../ring/absences.ts";
import { IDEMPOTENCY_WINDOW_MS } from "./idempotency.ts";

export class MissedClaims {
  readonly #clock: Clock;
  /** All times are monotonic. */
  #allUntilMs = -Infinity;
  #anyUntilMs = -Infinity;
  /** The maps have each member at most once. */
  readonly #evictedUntilMs = new Map<NodeId, number>();
  readonly #absent = new Map<NodeId, { readonly version: number; readonly untilMs: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** True if `includes` holds for no node. */
  get isEmpty(): boolean {
    return this.#anyUntilMs <= this.#clock.monoMs();
  }

  includes(node: NodeId): boolean {
    const untilMs = Math.max(this.#allUntilMs, this.#evictedUntilMs.get(node) ?? -Infinity);
    return untilMs > this.#clock.monoMs();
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
