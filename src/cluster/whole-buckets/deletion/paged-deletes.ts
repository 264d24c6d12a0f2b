/**
 * Deletes plain keys through pages (`key-pages.ts`), with the effect of a conditional DELETE.
 *
 *   1. Read the state on which all replicas agree.
 *   2. Supersede it with a tombstone. Its actor belongs to this process, so the node need not be a replica.
 *   3. Merge the tombstone at the key's coordinator, on the condition that it covers the state there.
 *   4. Merge it at the other replicas.
 *
 * Invariant: no other replica gets a tombstone before the coordinator has taken it. A write that the coordinator has
 * made since the read therefore stops the deletion, and a later one follows the tombstone.
 */
import type { Actor } from "../../../causality/actor.ts";
import { knowsOfDuplicates } from "../../../causality/duplicates.ts";
import { hasManifest } from "../../../causality/large-value.ts";
import { tombstone } from "../../../causality/payload.ts";
import { hasPieces } from "../../../causality/pieces.ts";
import type { Record } from "../../../causality/record.ts";
import { append } from "../../../causality/siblings.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import { decodeStored } from "../../local/keyspace/replica-store.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { NativeActors } from "../../local/node/native-actors.ts";
import { encodeState } from "../../local/replica/join-states.ts";
import { newestTick } from "../../local/replica/replica-rules.ts";
import type { Coordination } from "../../keys/replicated/coordination.ts";
import { importState } from "../../keys/replicated/import-state.ts";
import type { RequestGate } from "../../keys/request/request-gate.ts";

export interface PagedDeleteParts {
  readonly shared: Coordination;
  readonly gate: RequestGate;
  /** The recent results of reads with a staleness bound. */
  readonly bounded: { written(place: KeyPlace): void };
}

export class PagedDeletes {
  readonly #parts: PagedDeleteParts;
  readonly #node: LocalNode;
  /** It writes only tombstones, so its counter in a version vector covers no value. */
  #actor: Actor | undefined;

  constructor(parts: PagedDeleteParts) {
    this.#parts = parts;
    this.#node = parts.shared.node;
  }

  /** The state of a key, or `undefined` if the key needs the requests of a client. */
  read(bucketName: string, key: Uint8Array): Promise<Record | undefined> {
    const { gate, shared } = this.#parts;
    const { buckets } = this.#node;
    return gate.counted(async () => {
      buckets.fences.expectReadable(bucketName);
      const read = await shared.pages.read(buckets.placeOf(buckets.served(bucketName), key));
      return read && (read.record.length === 0 ? [] : decodeStored(read.record));
    });
  }

  /** Returns true when a quorum has a tombstone for `held`, and false if the key needs the requests of a client. */
  async delete(bucketName: string, key: Uint8Array, held: Record): Promise<boolean> {
    const { gate, bounded } = this.#parts;
    // A CRDT leaves a memo, a large value has chunks, and a linked cluster is told of a delete at once.
    const { links, readOnly } = this.#node.buckets.served(bucketName).properties;
    if (hasPieces(held) || hasManifest(held) || links.length > 0 || readOnly) return false;
    if (knowsOfDuplicates(held)) return false;
    return gate.counted(async () => {
      const place = gate.placeForWrite(bucketName, key, "replicated");
      try {
        return await this.#spread(place, this.#tombstoneOver(held));
      } finally {
        bounded.written(place);
      }
    });
  }

  #tombstoneOver(held: Record): Record {
    const { data, time } = this.#node;
    const counter = data.replica.clock.tick(time.trusted.nowMsForWrite(), newestTick(held));
    const vector = held.map(({ actor, counterMax }) => ({ actor, counterMax, values: [] }));
    this.#actor ??= new NativeActors(this.#node).newRewriter();
    return append(vector, this.#actor, counter, tombstone(counter));
  }

  async #spread(place: KeyPlace, state: Record): Promise<boolean> {
    const { shared } = this.#parts;
    const { pages } = shared;
    const paged = pages.replicasOf(place);
    // A replica that is down needs a hint, and may be the key's coordinator.
    const replicas = paged?.down.length === 0 ? paged.up : undefined;
    const { internalKey } = place;
    const record = encodeState(state);
    const merge = { internalKey, record, isVerified: false, isConditional: true };
    if (replicas === undefined || !(await pages.merge(replicas.slice(0, 1), merge))) return false;
    if (!(await pages.merge(replicas.slice(1), merge)))
      await importState(shared, { place, record: state, isStrict: true });
    return true;
  }
}
