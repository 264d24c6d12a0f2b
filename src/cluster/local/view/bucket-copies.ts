/**
 * The replication factor of each bucket (`replica-count.ts`), for the Merkle trees. A tree holds the keys of all
 * buckets with one replication factor. `version` shows whether an earlier tree was computed for the same factors.
 */
import { utf8 } from "../../../base/bytes.ts";
import { hashKey } from "../../../kernels/kernels.ts";
import { DEFAULT_BUCKET_PROPERTIES } from "../../../quorum/operation.ts";
import type { BucketEntry } from "../buckets/bucket-entry.ts";
import type { Buckets } from "../buckets/bucket-properties.ts";
import type { ClusterView } from "./cluster-view.ts";
import type { ViewHolder } from "./view-holder.ts";
import type { ReplicaCount } from "../buckets/replica-count.ts";

/** The buckets whose replication factor is not the default. */
export type CopiesByBucket = ReadonlyMap<string, ReplicaCount>;

export class BucketCopies {
  private readonly buckets: Buckets;
  private readonly views: ViewHolder;
  private readonly words = new Uint32Array(4);
  /** The cached result for the bucket table with this hash, and this layout state. */
  private known: Known = { hash: -1, state: undefined, version: 0, all: [], unusual: new Map() };

  constructor(buckets: Buckets, views: ViewHolder) {
    this.buckets = buckets;
    this.views = views;
  }

  /** Throws `CorruptionError` if the bucket's entry may have been lost. */
  copiesOf(bucket: string): ReplicaCount {
    return this.views.view.copiesOf(this.buckets.get(bucket));
  }

  /**
   * A 32-bit hash of `copiesOf` for all buckets, which is the same after a restart and on other nodes. Buckets with the
   * default do not contribute, so the first write into a new bucket does not change it.
   */
  version(): number {
    return this.now().version;
  }

  /** All replication factors in use, including the default. Each has its own replica sets. */
  all(): readonly ReplicaCount[] {
    return this.now().all;
  }

  /**
   * True until the healer has fetched a damaged bucket table. `all` may lack a factor meanwhile, so the node does not
   * know which partitions it replicates. A single node has all of them, and no peer to wait for.
   */
  get isIncomplete(): boolean {
    return this.buckets.isDamaged && this.views.view.planned.size > 1;
  }

  unusual(): CopiesByBucket {
    return this.now().unusual;
  }

  /** The partitions in which this node replicates a bucket that it did not replicate with the factors `before`. */
  gainedSince(before: CopiesByBucket): number[] {
    const { view } = this.views;
    const now = this.unusual();
    const usual = DEFAULT_BUCKET_PROPERTIES.n;
    const gained = new Set<number>();
    for (const name of new Set([...before.keys(), ...now.keys()])) {
      const [from, to] = [before.get(name) ?? usual, now.get(name) ?? usual];
      if (from === to) continue;
      const held = new Set(view.held(from));
      for (const partition of view.held(to)) if (!held.has(partition)) gained.add(partition);
    }
    return [...gained];
  }

  private now(): Known {
    const { hash } = this.buckets;
    const state = this.views.view.state;
    if (this.known.hash !== hash || this.known.state !== state)
      this.known = { hash, state, ...this.count() };
    return this.known;
  }

  /** Only these buckets can have a replication factor other than the default. */
  private unusualBuckets(): ReadonlySet<string> {
    const { table } = this.buckets;
    const inLayouts = this.views.view.layouts.flatMap(({ copies }) => copies?.bucket ?? []);
    return new Set([
      ...table.where(hasOwnCopies).keys(),
      ...inLayouts.filter((name) => table.entries.has(name)),
    ]);
  }

  private count(): Pick<Known, "version" | "all" | "unusual"> {
    const usual = DEFAULT_BUCKET_PROPERTIES.n;
    const all = new Set([usual]);
    const unusual = new Map<string, ReplicaCount>();
    let version = 0;
    for (const name of this.unusualBuckets()) {
      const copies = this.copiesOf(name);
      if (copies === usual) continue;
      all.add(copies);
      unusual.set(name, copies);
      const bytes = utf8(`${name}/${copies}`);
      hashKey(bytes, 0, bytes.length, this.words);
      version = (version ^ this.words[0]!) >>> 0;
    }
    return { version, all: [...all].sort((a, b) => a - b), unusual };
  }
}

function hasOwnCopies({ explicit: { n } }: BucketEntry): boolean {
  return n !== undefined && n !== DEFAULT_BUCKET_PROPERTIES.n;
}

interface Known {
  readonly hash: number;
  readonly state: ClusterView["state"] | undefined;
  readonly version: number;
  readonly all: readonly ReplicaCount[];
  readonly unusual: CopiesByBucket;
}
