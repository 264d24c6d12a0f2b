/** One node's trees over a real store on a simulated disk, next to a plain scan that says what the trees must be. */
import { utf8 } from "../../src/base/bytes.ts";
import { Prng } from "../../src/base/prng.ts";
import { bucketOfChunks } from "../../src/cluster/local/buckets/chunk-bucket.ts";
import { MerkleIndex } from "../../src/cluster/repair/anti-entropy/merkle-index.ts";
import { EntryHasher } from "../../src/merkle/entry-hash.ts";
import { BRANCH_COUNT } from "../../src/merkle/merkle-tree.ts";
import { bucketNameOf } from "../../src/ring/partition.ts";
import { SimDisk } from "../../src/simulated-world/disk.ts";
import { type StoreOptions, WriteBatch, type Store } from "../../src/storage/store.ts";
import { RANGE_JOBS } from "./range-jobs.ts";
import { settled } from "./hint-world.ts";
import { makeLocalNode } from "../harness/parts/local-node.ts";
import { ManualClock } from "../harness/fakes/manual-clock.ts";
import { type OpenStore, SMALL_OPTIONS, openStore } from "../harness/parts/open-store.ts";
import { StillClock } from "../harness/fakes/still-clock.ts";

export const Q = 16;
export const ALL = Array.from({ length: Q }, (_, partition) => partition);
const SECRET = new Uint8Array(16).fill(9);
/** Below it are the marks of what is the node's own. */
const BUCKETS_FROM = 0x2d;

export interface MerkleWorldOptions {
  readonly disk?: SimDisk;
  readonly clock?: ManualClock;
  readonly store?: Partial<StoreOptions>;
  readonly rest?: () => Promise<void>;
  readonly wrap?: (store: Store) => Store;
  readonly secret?: Uint8Array;
  readonly copies?: TestCopies;
  readonly isCopied?: boolean;
}

/** Three copies, unless a test says otherwise. */
export class TestCopies {
  private readonly explicit = new Map<string, number>([["two", 2]]);

  copiesOf(bucket: string): number {
    return this.explicit.get(bucketOfChunks(bucket) ?? bucket) ?? 3;
  }

  version(): number {
    return Bun.hash.crc32([...this.explicit].sort().join());
  }

  unusual(): ReadonlyMap<string, number> {
    return new Map(this.explicit);
  }

  set(bucket: string, copies: number): void {
    if (copies === 3) this.explicit.delete(bucket);
    else this.explicit.set(bucket, copies);
  }
}

export function keyIn(partition: number, name: string, bucket = "demo"): Uint8Array {
  return new Uint8Array([partition >>> 8, partition, ...utf8(`${bucket}\0${name}`)]);
}

export class MerkleWorld {
  readonly opened: OpenStore;
  readonly store: Store;
  readonly index: MerkleIndex;
  readonly disk: SimDisk;
  readonly clock: ManualClock;
  readonly copies: TestCopies;
  private readonly options: MerkleWorldOptions;

  private constructor(opened: OpenStore, disk: SimDisk, options: MerkleWorldOptions) {
    this.opened = opened;
    this.disk = disk;
    this.options = options;
    this.store = options.wrap?.(opened.store) ?? opened.store;
    this.clock = options.clock ?? new ManualClock();
    this.copies = options.copies ?? new TestCopies();
    const node = makeLocalNode({
      store: this.store,
      clock: this.clock,
      random: new Prng("merkle"),
      identity: { clusterSecret: options.secret ?? SECRET, q: Q },
    });
    // What buckets say and how long work rests is in the test's hand.
    const pace = { rest: options.rest ?? (() => Promise.resolve()) };
    if (options.isCopied === true) Object.assign(node.data.state, { causeAtStart: "restored" });
    Object.assign(node.cluster, { copies: this.copies });
    Object.assign(node.work, { pace });
    this.index = new MerkleIndex(node);
  }

  /** Trees are loaded, nothing is built: `index.start(ALL)` does that. */
  static async open(options: MerkleWorldOptions = {}): Promise<MerkleWorld> {
    const disk = options.disk ?? new SimDisk({ seed: 11 });
    const world = { disk, clock: new StillClock(), random: new Prng("node"), moreJobs: RANGE_JOBS };
    const storeOptions = { ...SMALL_OPTIONS, memtableBytes: 65_536, ...options.store };
    return new MerkleWorld(await openStore(world, storeOptions), disk, options);
  }

  static async start(options: MerkleWorldOptions = {}): Promise<MerkleWorld> {
    const world = await MerkleWorld.open(options);
    world.index.start(ALL);
    await world.idle();
    return world;
  }

  /** The next life; its trees are only loaded. */
  async restart(
    how: "clean" | "power-loss",
    changes: MerkleWorldOptions = {},
  ): Promise<MerkleWorld> {
    if (how === "clean") {
      await this.index.close();
      await this.opened.close();
    }
    const disk = how === "clean" ? this.disk : this.disk.powerLoss("strict");
    const { clock, copies } = this;
    return MerkleWorld.open({ ...this.options, clock, copies, ...changes, disk });
  }

  /** As the record writer does it. `undefined` deletes. Settles when it is durable. */
  write(key: Uint8Array, record: Uint8Array | undefined): Promise<void> {
    const partition = (key[0]! << 8) | key[1]!;
    const n = this.copies.copiesOf(bucketNameOf(key));
    const before = this.store.get(key)?.value;
    const batch = new WriteBatch();
    if (record === undefined) batch.delete(key);
    else batch.put(key, record);
    this.index.changing(batch, partition, n, key, before, record);
    this.index.applying(batch);
    try {
      const durable = this.store.apply(batch);
      durable.catch(() => this.index.takenBack());
      return durable;
    } catch (thrown) {
      this.index.takenBack();
      throw thrown;
    }
  }

  async fill(count: number, bucket = "demo"): Promise<void> {
    for (let i = 0; i < count; i++) await this.write(keyIn(i % Q, `${i}`, bucket), utf8(`v${i}`));
  }

  /** Nothing is being built any more, or the disk has died. */
  async idle(): Promise<void> {
    for (let turn = 0; turn < 1000; turn++) {
      await settled();
      if (this.index.pendingCount === 0 || this.disk.isDead) return;
    }
    throw new Error("trees are still being built");
  }

  /** What the trees of some partitions are: one line for each leaf that is not 0, sorted. */
  trees(partitions: readonly number[] = ALL): string {
    const lines: string[] = [];
    for (const { partition, n } of this.index.trees()) {
      if (!partitions.includes(partition)) continue;
      for (let branch = 0; branch < BRANCH_COUNT; branch++) {
        const words = this.index.tree(partition, n).leaves(branch);
        for (let at = 0; at < words.length; at += 2)
          if (words[at] !== 0 || words[at + 1] !== 0)
            lines.push(lineOf(partition, n, (branch * words.length + at) / 2, words, at));
      }
    }
    return lines.sort().join("\n");
  }

  /** What they must be, from everything that a reader of the store sees. */
  expected(partitions: readonly number[] = ALL): string {
    const leaves = new Map<string, Uint32Array>();
    const hasher = new EntryHasher(this.options.secret ?? SECRET, this.index.leafCount);
    const snapshot = this.store.snapshot();
    const iterator = snapshot.iterator();
    for (iterator.seekToFirst(); iterator.isValid; iterator.next()) {
      const key = iterator.keyBytes.slice(iterator.keyStart, iterator.keyEnd);
      if (key[2]! < BUCKETS_FROM) continue;
      hasher.hash(key, iterator.valueBytes.slice(iterator.valueStart, iterator.valueEnd));
      const tree = `${(key[0]! << 8) | key[1]!}/${this.copies.copiesOf(bucketNameOf(key))}`;
      const name = `${tree}/${hasher.leafOf(key)}`;
      const words = leaves.get(name) ?? new Uint32Array(2);
      words[0]! ^= hasher.low;
      words[1]! ^= hasher.high;
      leaves.set(name, words);
    }
    snapshot.close();
    return [...leaves]
      .map(([name, words]) => [...name.split("/").map(Number), words] as const)
      .filter(([partition]) => partitions.includes(partition as number))
      .map(([partition, n, leaf, words]) =>
        lineOf(partition as number, n as number, leaf as number, words as Uint32Array, 0),
      )
      .sort()
      .join("\n");
  }

  ready(): number[] {
    return ALL.filter((partition) => this.index.isReady(partition));
  }
}

function lineOf(
  partition: number,
  n: number,
  leaf: number,
  words: Uint32Array,
  at: number,
): string {
  return `${partition}/${n}/${leaf}: ${words[at]} ${words[at + 1]}`;
}
