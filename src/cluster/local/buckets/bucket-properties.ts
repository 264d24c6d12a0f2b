/**
 * The list of buckets, with their properties.
 *
 * A bucket that is not listed has the default properties. Its entry, which holds the explicitly set properties, is
 * stored when it is created, when properties are set, or in the batch of its first write. The list of buckets is
 * therefore complete after a restart.
 *
 *   key     system key `bucket/<name>`        value   an entry of `bucket-entry.ts`
 *
 * Nodes exchange their entries (`bucket-exchange.ts`). Of two entries for one bucket the later one wins, and a deletion
 * is an entry like any other. The exception is n, which changes with layout versions
 * (docs/internals/decisions/buckets.md) and survives a deletion. `hash` shows whether two nodes have the same entries,
 * and `bucket-limits.ts` limits their number.
 */
import { utf8Text } from "../../../base/bytes.ts";
import { DecodeError } from "../../../base/encoding/byte-reader.ts";
import { CorruptionError } from "../../../base/errors.ts";
import { wallMsOfHlc } from "../../../causality/hlc.ts";
import { isLive } from "../../../causality/restore-plan.ts";
import { type BucketProperties, DEFAULT_BUCKET_PROPERTIES } from "../../../quorum/operation.ts";
import { COPIES_MAX as N_MAX } from "../../../ring/layout.ts";
import { type KeyAddress, bucketPrefix } from "../../../ring/partition.ts";
import { WriteBatch, type Store } from "../../../storage/store.ts";
import {
  type BucketEntry,
  type BucketStamp,
  FIRST_STAMP,
  decodeEntry,
  encodeEntry,
  isLater,
  joinEntries,
  withCopies,
} from "./bucket-entry.ts";
import {
  AUTOMATIC_BUCKETS_MAX,
  CONFIGURED_BUCKETS_MAX,
  DELETED_BUCKETS_MAX,
  LISTED_BUCKETS_MAX,
  areDefaults,
  isConfigured,
  isForgettable,
  oldestOf,
  tooManyBuckets,
} from "./bucket-limits.ts";
import { type BucketIndex, BucketTable } from "./bucket-table.ts";
import { OwnTable } from "../keyspace/own-table.ts";
import { decodeStored } from "../keyspace/replica-store.ts";
import { bucketOfChunks, chunkBucketOf } from "./chunk-bucket.ts";
import { AUTOMATICALLY_STRONG, explicitAfter, isKindChosen } from "./kind-choice.ts";
import { checkProperties } from "./property-rules.ts";
import { type BucketKind, kindOf } from "../../../quorum/bucket-kind.ts";
import { GROUPED_SUFFIX } from "../../../base/bucket-name.ts";

export const BUCKETS = new OwnTable("bucket/", { afterDamage: "rewritten", afterRestore: "kept" });
/** The maximum number of cached buckets that have never been written to. */
const UNLISTED_BUCKETS_MAX = 10_000;

/**
 * A bucket as operations use it, with its name encoded once. It is immutable, and is replaced when its properties
 * change.
 */
export interface Bucket {
  readonly name: string;
  readonly prefix: Uint8Array;
  readonly properties: BucketProperties;
  readonly kind: BucketKind;
  /** Its name ends in `:grouped`, which spares the hot paths a look at it. */
  readonly hasGroups: boolean;
  /** `properties` as users see them: a cache shows one replica, whatever n the bucket has otherwise. */
  readonly shown: BucketProperties;
  readonly explicit: Partial<BucketProperties>;
  /** Also true for a chunk bucket, which belongs to another bucket and is never listed. */
  readonly isListed: boolean;
  /**
   * Describes the properties of a later version that this one does not know; "" if there are none. Such a bucket serves
   * no clients (`LocalNode.bucket`), but its local replicas keep replicating, and `properties` has enough for that.
   */
  readonly unknown: string;
}

/** A key with its bucket and partition. */
export type KeyPlace = KeyAddress<Bucket>;

const isGrouped = ({ name }: BucketEntry): boolean => name.endsWith(GROUPED_SUFFIX);

export class Buckets {
  /** Only this class changes it. */
  readonly table = new BucketTable();
  private readonly store: Store;
  private readonly newStamp: () => BucketStamp;
  private readonly onChange: () => void;
  /** The stored entries, including deletions. */
  private readonly entries: BucketIndex = this.table.entries;
  private readonly listed = new Map<string, Bucket>();
  private readonly unlisted = new Map<string, Bucket>();

  /** Some stored entries are unreadable, so an unlisted bucket may have had properties. */
  private isIncomplete: boolean;
  /** Buckets whose own entry cannot be read. */
  private readonly damaged = new Set<string>();

  /**
   * @param newStamp returns a stamp later than all earlier ones of this node
   * @param onChange called when the entries have changed
   */
  constructor(
    store: Store,
    newStamp: () => BucketStamp = () => FIRST_STAMP,
    onChange: () => void = () => undefined,
  ) {
    this.store = store;
    this.newStamp = newStamp;
    this.onChange = onChange;
    this.isIncomplete = !BUCKETS.read(store, (rest, value) =>
      this.loadEntry(utf8Text(rest) ?? "", value),
    );
  }

  private loadEntry(name: string, value: Uint8Array): void {
    try {
      this.keep(decodeEntry(name, value));
    } catch (thrown) {
      if (!(thrown instanceof DecodeError)) throw thrown;
      this.damaged.add(name);
    }
  }

  /** A 32-bit hash of all entries. */
  get hash(): number {
    return this.table.hash;
  }

  /** Whether damage may have destroyed entries that are not in memory either. */
  get isDamaged(): boolean {
    return this.isIncomplete || this.damaged.size > 0;
  }

  /** False if no key of a grouped bucket can exist. A deleted one may have left keys, and a full list omits names. */
  get mayHaveGroups(): boolean {
    if (this.isDamaged || this.isFull) return true;
    return this.table.where(isGrouped).size > 0;
  }

  /**
   * Loads the entries behind a damaged block, at which the first reading stopped. Throws `CorruptionError` until the
   * damaged table is quarantined.
   */
  reload(): void {
    using snapshot = this.store.snapshot();
    try {
      BUCKETS.visit(snapshot.iterator(), (rest, value) => {
        const name = utf8Text(rest) ?? "";
        if (!this.entries.has(name)) this.loadEntry(name, value);
      });
    } catch (thrown) {
      this.store.reportDamage(thrown);
      throw thrown;
    } finally {
      this.onChange();
    }
  }

  /** Uses inferred entries until the node stops, without writing them to disk. */
  assume(entries: readonly BucketEntry[]): void {
    for (const entry of entries) this.keep(entry);
    this.onChange();
  }

  /** False for a new name with the default properties while the list is full. A choice of kind has more room. */
  hasRoomFor(name: string, explicit: Partial<BucketProperties>): boolean {
    const listedMax = LISTED_BUCKETS_MAX + (isKindChosen(explicit) ? CONFIGURED_BUCKETS_MAX : 0);
    return this.listed.has(name) || this.listed.size < listedMax || !areDefaults(explicit);
  }

  /** The inferred entries that have properties, and as many of the others as fit into the list. */
  thoseWithRoom(entries: readonly BucketEntry[]): readonly BucketEntry[] {
    let room = LISTED_BUCKETS_MAX - this.listed.size;
    return entries.filter(
      (entry) => isConfigured(entry) || this.listed.has(entry.name) || room-- > 0,
    );
  }

  /** The bucket's entry, which may be a deletion. */
  entryOf(name: string): BucketEntry | undefined {
    return this.entries.get(name);
  }

  /** Throws `CorruptionError` where the bucket's properties may have been lost. */
  get(name: string): Bucket {
    return this.listed.get(name) ?? this.unlisted.get(name) ?? this.addUnlisted(name);
  }

  private addUnlisted(name: string): Bucket {
    const bucket = this.chunkBucket(name) ?? this.unwrittenBucket(name);
    if (this.unlisted.size >= UNLISTED_BUCKETS_MAX) this.unlisted.clear();
    this.unlisted.set(name, bucket);
    return bucket;
  }

  /** A chunk bucket has no entry. It belongs to another bucket, and has the same replication factor. */
  private chunkBucket(name: string): Bucket | undefined {
    const owner = bucketOfChunks(name);
    return owner === undefined
      ? undefined
      : makeBucket(name, { n: this.get(owner).properties.n }, true, "");
  }

  private unwrittenBucket(name: string): Bucket {
    if (this.isIncomplete || this.damaged.has(name))
      throw new CorruptionError(
        `Cannot read the properties of bucket "${name}": their record is damaged`,
        "",
        -1,
      );
    return makeBucket(name, this.copiesLeft(name), false, "");
  }

  /** A deletion keeps n, so that any remaining keys keep their replicas. */
  private copiesLeft(name: string): Partial<BucketProperties> {
    const n = this.entries.get(name)?.explicit.n;
    return n === undefined ? {} : { n };
  }

  /** When the bucket's properties were set last, as a hybrid time; 0 for never. */
  stampOf(name: string): number {
    return this.entries.get(name)?.hlc ?? 0;
  }

  /**
   * Whether a backup of that time may set the properties: the bucket is new or deleted, or has those of an earlier
   * backup. A restore stamps them with the time of its backup and with no node, so those of an operator always win.
   */
  takesSaved(name: string, savedHlc: number): boolean {
    const entry = this.entries.get(name);
    if (entry === undefined || entry.isDeleted) return true;
    // A write lists a deleted bucket again, with the time of the deletion and with at most its n. A Redis write
    // may have made it strong, too.
    const written = [
      "n",
      ...(isKindChosen(entry.explicit) ? [] : Object.keys(AUTOMATICALLY_STRONG)),
    ];
    const isOnlyWritten = Object.keys(entry.explicit).every((property) =>
      written.includes(property),
    );
    return (
      entry.node === FIRST_STAMP.node && (isOnlyWritten || entry.hlc === 0 || entry.hlc < savedHlc)
    );
  }

  /** True if the bucket has been configured, written to, or deleted. */
  isKnown(name: string): boolean {
    return this.entries.has(name) || this.isFull;
  }

  /** True if the bucket is listed, or could have been left out. */
  mayHoldKeys(name: string): boolean {
    return this.listed.has(name) || this.isFull;
  }

  private get isFull(): boolean {
    return this.entries.size >= LISTED_BUCKETS_MAX;
  }

  names(): readonly string[] {
    return [...this.listed.keys()].sort();
  }

  /** All entries, deletions included. */
  all(): readonly BucketEntry[] {
    return [...this.entries.values()];
  }

  private keep(entry: BucketEntry): void {
    this.drop(entry.name);
    this.table.put(entry);
    this.unlisted.delete(entry.name);
    this.unlisted.delete(chunkBucketOf(entry.name));
    this.damaged.delete(entry.name);
    if (!entry.isDeleted) this.listed.set(entry.name, bucketOfEntry(entry));
  }

  private drop(name: string): void {
    this.table.remove(name);
    this.listed.delete(name);
    this.unlisted.delete(chunkBucketOf(name));
  }

  /**
   * Adds the bucket's entry to the batch of its first write, unless it has been set or listed since that write began.
   * A deleted bucket is listed again only for a record with a value that has outlived the deletion. Undo it with
   * `forget` if the batch is rolled back.
   */
  listIn(batch: WriteBatch, { name, explicit }: Bucket, record: Uint8Array): void {
    if (this.listed.has(name) || this.listed.size >= LISTED_BUCKETS_MAX) return;
    const known = this.entries.get(name);
    if (known !== undefined && !isLive(decodeStored(record), wallMsOfHlc(known.hlc))) return;
    // A deleted bucket reappears only under a later stamp. Any explicit change of its properties is later still.
    const stamp = known === undefined ? FIRST_STAMP : { ...FIRST_STAMP, hlc: known.hlc + 1 };
    const copiesSince = known?.copiesSince ?? 0;
    const entry = { ...stamp, name, explicit, isDeleted: false, copiesSince };
    batch.put(BUCKETS.key(name), encodeEntry(entry));
    this.keep(entry);
    this.onChange();
  }

  forget(bucket: Bucket): void {
    // Properties that were set since then are in a batch of their own.
    if (this.entries.get(bucket.name)?.explicit !== bucket.explicit) return;
    this.drop(bucket.name);
    this.onChange();
  }

  /** Throws as `entryAfterSet`. */
  async set(
    name: string,
    mode: "put" | "patch",
    properties: Partial<BucketProperties>,
    stamp?: BucketStamp,
  ): Promise<BucketEntry> {
    const [entry] = await this.write([this.entryAfterSet(name, mode, properties, stamp)]);
    return entry;
  }

  /** Changes nothing. Throws `bad-property` for invalid properties, and `too-many-buckets`. */
  entryAfterSet(
    name: string,
    mode: "put" | "patch",
    properties: Partial<BucketProperties>,
    stamp?: BucketStamp,
  ): BucketEntry {
    const explicit = explicitAfter(mode === "put" ? {} : this.get(name).explicit, properties);
    checkProperties({ ...DEFAULT_BUCKET_PROPERTIES, ...explicit });
    this.expectRoom(name, explicit);
    return this.nextEntry(name, explicit, false, stamp);
  }

  /** Throws `too-many-buckets` where the bucket cannot get these properties. */
  expectRoom(name: string, explicit: Partial<BucketProperties>): void {
    if (!this.hasRoomFor(name, explicit)) {
      const reason = `${LISTED_BUCKETS_MAX} buckets are listed; write its keys without this request`;
      throw tooManyBuckets("list", name, reason);
    }
    const configured = this.table.where(isConfigured);
    if (configured.size < CONFIGURED_BUCKETS_MAX || configured.has(name) || areDefaults(explicit))
      return;
    const reason = `${CONFIGURED_BUCKETS_MAX} buckets have properties; delete empty ones that are no longer used`;
    throw tooManyBuckets("set the properties of", name, reason);
  }

  /** Throws `too-many-buckets` where a Redis write may not make the bucket strong. */
  expectAutomaticRoom(name: string): void {
    const configured = this.table.where(isConfigured);
    if (configured.size < AUTOMATIC_BUCKETS_MAX || configured.has(name)) return;
    const reason =
      `${AUTOMATIC_BUCKETS_MAX} buckets have properties; delete empty ones that are no longer used, ` +
      `or run \`hutch buckets set ${name} --strong true\``;
    throw tooManyBuckets("run the first Redis write in", name, reason);
  }

  /** Throws `too-many-buckets` where one more deletion would displace one that is not older than `settledHlc`. */
  expectRoomForDeletion(name: string, settledHlc: number): void {
    const deletions = this.table.where(isForgettable);
    if (deletions.size < DELETED_BUCKETS_MAX || deletions.has(name)) return;
    if (deletions.values().some(({ hlc }) => hlc < settledHlc)) return;
    const reason = `${DELETED_BUCKETS_MAX} buckets were deleted within gc-delay or since the horizon; retry later`;
    throw tooManyBuckets("delete", name, reason);
  }

  /** @param keepsCopies keeps its n, which the layouts determine */
  async delete(name: string, keepsCopies = false): Promise<BucketEntry> {
    const [entry] = await this.write([this.entryAfterDelete(name, keepsCopies)]);
    return entry;
  }

  /** Changes nothing. */
  entryAfterDelete(name: string, keepsCopies: boolean): BucketEntry {
    return this.nextEntry(name, keepsCopies ? this.copiesLeft(name) : {}, true);
  }

  private nextEntry(
    name: string,
    explicit: Partial<BucketProperties>,
    isDeleted: boolean,
    stamp?: BucketStamp,
  ): BucketEntry {
    const copiesSince = this.entries.get(name)?.copiesSince ?? 0;
    return { ...this.stampAfter(name, stamp), name, explicit, isDeleted, copiesSince };
  }

  /** Records that the bucket has replication factor `n` since that layout version. Settles when that is on disk. */
  async adoptCopies(name: string, n: number, since: number): Promise<void> {
    const first = { ...FIRST_STAMP, name, explicit: {}, isDeleted: false, copiesSince: 0 };
    const known = this.entries.get(name) ?? first;
    await this.write(known.copiesSince < since ? [withCopies(known, n, since)] : []);
  }

  /** A stamp later than the bucket's known entry, however far ahead the clock of that entry was. */
  private stampAfter(name: string, stamp: BucketStamp = this.newStamp()): BucketStamp {
    const known = this.entries.get(name);
    if (known === undefined || isLater(stamp, known)) return stamp;
    return { node: stamp.node, hlc: known.hlc + 1 };
  }

  /** Adopts the entries that are later than the local ones. Settles when they are durable. */
  async merge(entries: readonly BucketEntry[]): Promise<void> {
    await this.write(this.newsAmong(entries));
  }

  private newsAmong(entries: readonly BucketEntry[]): readonly BucketEntry[] {
    const news: BucketEntry[] = [];
    for (const entry of entries) {
      const own = this.entries.get(entry.name);
      const joined = own === undefined ? entry : joinEntries(own, entry);
      if (joined !== own) news.push(joined);
    }
    return news;
  }

  /**
   * Stores all known entries again after damage, including those learned from other nodes, and treats them as complete.
   * Settles when they are on disk.
   */
  async rewrite(): Promise<void> {
    await this.write(this.all());
    this.isIncomplete = false;
    this.damaged.clear();
  }

  /**
   * The entries are visible at once, and are rolled back if the disk rejects them.
   *
   * Callers derive them from the table in the same turn, so no concurrent change is lost.
   */
  private async write<const Entries extends readonly BucketEntry[]>(
    entries: Entries,
  ): Promise<Entries> {
    const { store } = this;
    if (entries.length === 0) return entries;
    const batch = new WriteBatch();
    for (const entry of entries) batch.put(BUCKETS.key(entry.name), encodeEntry(entry));
    const durable = store.apply(batch);
    const before = entries.map(({ name }) => this.entries.get(name));
    for (const entry of entries) this.keep(entry);
    this.onChange();
    try {
      await durable;
    } catch (thrown) {
      entries.forEach((entry, i) => this.restore(entry, before[i]));
      this.onChange();
      throw thrown;
    }
    await this.forgetOldestDeletions();
    return entries;
  }

  /** The rule needs no clock, so nodes with the same entries forget the same ones. */
  private async forgetOldestDeletions(): Promise<void> {
    const deletions = this.table.where(isForgettable);
    if (deletions.size <= DELETED_BUCKETS_MAX) return;
    const oldest = oldestOf(deletions, deletions.size - DELETED_BUCKETS_MAX);
    const batch = new WriteBatch();
    for (const { name } of oldest) batch.delete(BUCKETS.key(name));
    // A deletion that stays on disk is loaded at the next start, and is forgotten again.
    const durable = this.store.apply(batch);
    for (const { name } of oldest) this.drop(name);
    this.onChange();
    await durable;
  }

  private restore(entry: BucketEntry, before: BucketEntry | undefined): void {
    if (this.entries.get(entry.name) !== entry) return;
    this.drop(entry.name);
    if (before !== undefined) this.keep(before);
  }
}

export function bucketOfEntry({ name, explicit, later }: BucketEntry): Bucket {
  return makeBucket(name, explicit, true, later?.unknown ?? "");
}

function makeBucket(
  name: string,
  explicit: Partial<BucketProperties>,
  isListed: boolean,
  unknown: string,
): Bucket {
  const all = { ...DEFAULT_BUCKET_PROPERTIES, ...explicit };
  const properties = { ...all, n: Math.min(all.n, N_MAX), kindChosen: isKindChosen(explicit) };
  const shown = shownOf(properties);
  const kind = kindOf(properties);
  const hasGroups = name.endsWith(GROUPED_SUFFIX);
  return {
    name,
    prefix: bucketPrefix(name),
    properties,
    kind,
    hasGroups,
    shown,
    explicit,
    isListed,
    unknown,
  };
}

function shownOf(properties: BucketProperties): BucketProperties {
  if (properties.cache === null) return properties;
  const { bytesMax, policy } = properties.cache;
  return { ...properties, n: 1, cache: { bytesMax, policy } };
}
