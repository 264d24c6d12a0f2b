/**
 * Checks each decision for which a leader of strong keys trusts its copy of an earlier term (`up-to-date.ts`).
 *
 * Invariants:
 * - The copy has every version that an earlier term has committed, or a later one has been collected.
 * - Each replica whose root may be compared has a tree that equals its store.
 */
import { CorruptionError, attempt } from "../../base/errors.ts";
import { decodeRecord } from "../../causality/record.ts";
import { deathOf } from "../../causality/retention.ts";
import { termOf } from "../../causality/timeline.ts";
import type { Violation } from "../../checkers/history.ts";
import type { Basis, Proposal } from "../../cluster/keys/strong/leader.ts";
import type { KeyPlace } from "../../cluster/local/buckets/bucket-properties.ts";
import type { SimCluster } from "../cluster.ts";
import { isTreeRight, placeOf } from "../contents.ts";

export class TrustedCopies {
  checkedCount: number = 0;
  readonly #cluster: SimCluster;
  /** Counters, by key. */
  readonly #committed: Map<string, number[]> = new Map();
  /** By key, the highest dead version that a replica has dropped. Repair may have spread it uncommitted. */
  readonly #collected: Map<string, number> = new Map();
  readonly #found: { readonly atMs: number; readonly violation: Violation }[] = [];

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
    cluster.started.on((index) => this.#watch(index));
    for (const index of cluster.present) if (cluster.isStarted(index)) this.#watch(index);
  }

  /** @param untilMs from then on, a majority may have lost a committed version */
  violations(untilMs: number = Infinity): Violation[] {
    return this.#found.filter(({ atMs }) => atMs < untilMs).map(({ violation }) => violation);
  }

  #watch(index: number): void {
    const { clients, local } = this.#cluster.clusterOf(index);
    const { leader } = clients.strong;
    local.data.replica.writer.observers.push({
      changing: (_batch, _partition, _n, internalKey, before, after) => {
        if (before !== undefined && after === undefined) this.#noteDrop(internalKey, before);
      },
    });
    leader.hasCommitted.on((proposal) => this.#note(proposal));
    leader.trustsCopy.on((basis) => {
      this.checkedCount++;
      this.#checkCopy(index, basis);
      this.#checkTrees(basis.key.place);
    });
  }

  #note({ key, single }: Proposal): void {
    this.#committed.getOrInsert(placeOf(key.place.internalKey), []).push(single.counter);
  }

  #noteDrop(internalKey: Uint8Array, record: Uint8Array): void {
    const key = placeOf(internalKey);
    if (!this.#committed.has(key) || deathOf(record) === Infinity) return;
    const counters = decodeRecord(record).map(({ counterMax }) => counterMax);
    this.#collected.set(key, Math.max(this.#collected.get(key) ?? 0, ...counters));
  }

  #checkCopy(index: number, { key: { place }, lead, copy }: Basis): void {
    const key = placeOf(place.internalKey);
    const known = copy.single?.counter ?? this.#collected.get(key) ?? 0;
    const missed = this.#committed
      .get(key)
      ?.find((counter) => counter > known && termOf(counter) < lead.term);
    if (missed !== undefined)
      this.#blame(index, place, `trusts version ${copy.counter}, but ${missed} is committed`);
  }

  #checkTrees(place: KeyPlace): void {
    const cluster = this.#cluster;
    const { partition, bucket } = place;
    const { n } = bucket.properties;
    for (const index of cluster.present.filter((each) => cluster.isStarted(each))) {
      const { antiEntropy, local } = cluster.clusterOf(index);
      if (antiEntropy.trees.exactRootOf(partition, n) === undefined) continue;
      if (!local.cluster.isOwner(place)) continue;
      // A corrupt block that the node has not found yet fails its own reads too.
      if (attempt(CorruptionError, () => isTreeRight(cluster, index, partition, n)) === false)
        this.#blame(index, place, `offers a root of partition ${partition} that its store lacks`);
    }
  }

  #blame(index: number, { internalKey }: KeyPlace, what: string): void {
    const { names, nowMs } = this.#cluster;
    const message = `${names[index]} ${what}, at ${nowMs.toFixed(1)} ms`;
    const violation = { invariant: "up-to-date leader", key: placeOf(internalKey), message };
    this.#found.push({ atMs: nowMs, violation });
  }
}
