/** The buckets as this node knows them: their properties, fences and floors, and the places of their keys. */
import { CorruptionError, HutchError } from "../../../base/errors.ts";
import {
  addressOf,
  addressOfInternalKey,
  bucketNameOf,
  partitionBitsOf,
} from "../../../ring/partition.ts";
import type { Store } from "../../../storage/store.ts";
import type { BucketStamp } from "../buckets/bucket-entry.ts";
import { BucketFences } from "../buckets/bucket-fences.ts";
import { BucketFloors } from "../buckets/bucket-floors.ts";
import { type Bucket, Buckets, type KeyPlace } from "../buckets/bucket-properties.ts";
import type { ViewHolder } from "../view/view-holder.ts";
import type { NodeIdentity } from "./node-config.ts";

interface Parts {
  readonly store: Store;
  readonly identity: Pick<NodeIdentity, "q">;
}

export class LocalBuckets extends Buckets {
  readonly fences: BucketFences;
  readonly floors: BucketFloors;
  /** A node that starts outside the layout has no table yet, and would take every bucket for an ordinary one. */
  isUnfetched: boolean;
  readonly #views: ViewHolder;
  readonly #partitionBits: number;

  constructor(
    { store, identity }: Parts,
    views: ViewHolder,
    newStamp: () => BucketStamp,
    onChange: () => void,
  ) {
    super(store, newStamp, onChange);
    this.fences = new BucketFences(store);
    this.floors = new BucketFloors(store);
    this.#views = views;
    const { self, readLayout } = views.view;
    this.isUnfetched = readLayout.members.every(({ id }) => id !== self);
    this.#partitionBits = partitionBitsOf(identity.q);
  }

  /**
   * The bucket for a request. Throws if the node is new or damage has destroyed the entry, so that the client can ask
   * another node until the entry is fetched. It also throws if a later version has set a property that this one does
   * not know, because this node would then behave differently from the others.
   */
  served(name: string): Bucket {
    const bucket = this.#readable(name);
    if (bucket.unknown === "") return bucket;
    throw new HutchError(
      "unavailable",
      `Cannot serve bucket "${name}" here: ${bucket.unknown}; use a node of the version that set it`,
    );
  }

  #readable(name: string): Bucket {
    if (this.isUnfetched)
      throw new HutchError(
        "unavailable",
        `Cannot use bucket "${name}" yet: this new node is still fetching the buckets from the others`,
      );
    try {
      return this.get(name);
    } catch (thrown) {
      if (!(thrown instanceof CorruptionError) || this.#views.view.planned.size <= 1) throw thrown;
      throw new HutchError(
        "unavailable",
        `Cannot take the request: what this node knew of bucket "${name}" is damaged and being fetched from the others`,
        { cause: thrown },
      );
    }
  }

  /** The bucket and partition of an internal key. Throws `bad-request` for an invalid key. */
  locate(internalKey: Uint8Array): KeyPlace {
    const name = bucketNameOf(internalKey);
    const bucket = name === "" ? undefined : this.get(name);
    const place = bucket && addressOfInternalKey(bucket, internalKey, this.#partitionBits);
    if (place !== undefined) return place;
    throw new HutchError("bad-request", "Cannot find the key's place: it is no internal key");
  }

  placeOf(bucket: Bucket, key: Uint8Array): KeyPlace {
    return addressOf(bucket, key, this.#partitionBits);
  }
}
