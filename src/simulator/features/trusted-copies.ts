/**
 * Checks each decision for which a leader of strong keys trusts its copy of an earlier term (`up-to-date.ts`).
 *
 * Invariants:
 * - The copy has every version that an earlier term has committed, unless that one is dead and may have been collected.
 * - Each replica whose root may be compared has a tree that equals its store.
 */
import { CorruptionError, attempt } from "../../base/errors.ts";
import { deathOf } from "../../causality/retention.ts";
import { termOf } from "../../causality/timeline.ts";
import type { Violation } from "../../checkers/history.ts";
import type { Basis, Proposal } from "../../cluster/keys/strong/leader.ts";
import type { KeyPlace } from "../../cluster/local/buckets/bucket-properties.ts";
import type { SimCluster } from "../cluster.ts";
import { isTreeRight, placeOf } from "../contents.ts";

interface Committed {
  readonly counter: number;
  readonly diesAtMs: number;
}

export class TrustedCopies {
  checkedCount: number = 0;
  readonly #cluster: SimCluster;
  readonly #committed: Map<string, Committed[]> = new Map();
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
    const { leader } = this.#cluster.clusterOf(index).clients.strong;
    leader.hasCommitted.on((proposal) => this.#note(proposal));
    leader.trustsCopy.on((basis) => {
      this.checkedCount++;
      this.#checkCopy(index, basis);
      this.#checkTrees(basis.key.place);
    });
  }

  #note({ key, single, record }: Proposal): void {
    const committed = { counter: single.counter, diesAtMs: deathOf(record) };
    this.#committed.getOrInsert(placeOf(key.place.internalKey), []).push(committed);
  }

  #checkCopy(index: number, { key: { place }, lead, copy }: Basis): void {
    const earlier = (this.#committed.get(placeOf(place.internalKey)) ?? []).filter(
      ({ counter }) => termOf(counter) < lead.term,
    );
    const latest = earlier.toSorted((a, b) => a.counter - b.counter).at(-1);
    if (latest === undefined || latest.counter <= copy.counter) return;
    const nowMs = this.#cluster.machines[index]!.clock.wallMs();
    if (copy.single === undefined && latest.diesAtMs < nowMs) return;
    this.#blame(index, place, `trusts version ${copy.counter}, but ${latest.counter} is committed`);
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
