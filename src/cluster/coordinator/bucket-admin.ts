/**
 * Properties of buckets as clients ask for them and change them. All but one take effect at each node when it hears of
 * them; the number of copies comes with a layout version (docs/decisions/bucket-copies.md), unless nothing can be in
 * the bucket yet.
 */
import { HutchError } from "../../base/errors.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { formatSizeBytes } from "../../base/spellings.ts";
import { hlcOfWallMs } from "../../causality/hlc.ts";
import {
  type BucketProperties,
  type CacheProperties,
  DEFAULT_BUCKET_PROPERTIES,
} from "../../quorum/operation.ts";
import { type BucketStamp, FIRST_STAMP, isCache } from "../buckets/bucket-entry.ts";
import type { Bucket } from "../buckets/bucket-properties.ts";
import { badProperty, checkProperties } from "../buckets/property-rules.ts";
import type { CacheReports } from "../cache/cache-reports.ts";
import type { Caches } from "../cache/caches.ts";
import type { LayoutManager } from "../layout/layout-manager.ts";
import type { BucketExchange } from "../node/bucket-exchange.ts";
import type { LocalNode } from "../node/local-node.ts";
import { expectMembers } from "../node/member-versions.ts";
import {
  CACHE_VERSION,
  LARGE_VERSION,
  LINK_VERSION,
  STRONG_VERSION,
} from "../peers/peer-protocol.ts";
import type { Listing } from "../listing/listing.ts";
import { wholeBytesMax } from "../../quorum/whole-value.ts";
import { isProvenEmpty } from "../listing/proven-empty.ts";

/** A term of strong keys is a second long, and counters lag behind the clock by a part of gc-delay. */
const STRONG_GC_DELAY_MS_MIN = 10_000;

export class BucketAdmin {
  private readonly node: LocalNode;
  private readonly listing: Listing;
  private readonly caches: Caches;
  private readonly reports: CacheReports;
  private readonly exchange: BucketExchange;
  private readonly layouts: LayoutManager | undefined;

  /** @param layouts left out where nobody else has copies */
  constructor(
    node: LocalNode,
    listing: Listing,
    { caches, reports }: { readonly caches: Caches; readonly reports: CacheReports },
    exchange: BucketExchange,
    layouts: LayoutManager | undefined,
  ) {
    this.node = node;
    this.listing = listing;
    this.caches = caches;
    this.reports = reports;
    this.exchange = exchange;
    this.layouts = layouts;
  }

  /** As people see them. */
  shownOf(name: string): BucketProperties {
    const { properties, shown } = this.node.bucket(name);
    return properties.cache === null ? this.propertiesOf(name) : shown;
  }

  /** With the n that is wanted, also while it is on its way. */
  private propertiesOf(name: string): BucketProperties {
    const bucket = this.node.bucket(name);
    const n = this.node.view.wantedN(bucket);
    return n === bucket.properties.n ? bucket.properties : { ...bucket.properties, n };
  }

  /** Sets the properties of a backup where the bucket takes them; returns whether it did. */
  async restore(
    name: string,
    saved: Partial<BucketProperties>,
    savedHlc: number,
  ): Promise<boolean> {
    if (!this.node.buckets.takesSaved(name, savedHlc)) return false;
    // A bucket beyond the list has the defaults already.
    if (!this.node.buckets.hasRoomFor(name, saved)) return true;
    const stamp = { ...FIRST_STAMP, hlc: Math.min(savedHlc, this.node.tick()) };
    await this.set(name, "patch", saved, stamp);
    return true;
  }

  /** @param stamp of the change; now, unless given */
  async set(
    name: string,
    mode: "put" | "patch",
    properties: Partial<BucketProperties>,
    stamp?: BucketStamp,
  ): Promise<void> {
    const before = this.propertiesOf(name);
    const base = mode === "put" ? DEFAULT_BUCKET_PROPERTIES : before;
    const wanted = { ...base, ...properties };
    checkProperties(wanted);
    this.node.buckets.expectRoom(name, wanted);
    await this.exchange.expectRoomEverywhere(name);
    await this.expectLinkable(name, before, wanted, mode === "put" ? properties : wanted);
    if (wholeBytesMax(wanted) < wanted.valueBytesMax)
      await expectMembers(this.node, LARGE_VERSION, "let the bucket take larger values");
    if (wanted.strong || before.strong) await this.expectStrong(name, before, wanted);
    if (namesClusters(wanted.consistency) && wanted.consistency !== before.consistency)
      await expectMembers(this.node, LINK_VERSION, `make ${wanted.consistency} the default`);
    if (wanted.cache !== null) return this.setCache(name, mode, properties, wanted.cache, stamp);
    if (before.cache !== null) await this.expectNothingCached(name);
    const isAtOnce = await this.changeCopies(name, wanted.n);
    const rest = isAtOnce ? properties : withN(properties, this.node.buckets.get(name));
    await this.exchange.spread([await this.node.buckets.set(name, mode, rest, stamp)]);
  }

  /** It has one copy of each key; the number that the bucket has without the cache stays written down. */
  private async setCache(
    name: string,
    mode: "put" | "patch",
    properties: Partial<BucketProperties>,
    wanted: CacheProperties,
    stamp: BucketStamp | undefined,
  ): Promise<void> {
    if ((properties.n ?? 1) !== 1) throw badProperty("n", "1, as a cache has one copy of each key");
    const bucket = this.node.bucket(name);
    const isNew = bucket.properties.cache === null;
    if (isNew) await expectMembers(this.node, CACHE_VERSION, "make the bucket a cache");
    if (isNew && !(await isProvenEmpty(this.listing, bucket)))
      throw notEmpty(`make bucket "${name}" a cache: it holds keys, want a new bucket`);
    this.expectRoom(name, wanted);
    const since = bucket.properties.cache?.since ?? this.node.tick();
    const rest = withN({ ...properties, cache: { ...wanted, since } }, bucket);
    await this.exchange.spread([await this.node.buckets.set(name, mode, rest, stamp)]);
    // Caches are often made when the nodes have just started, and what comes next is to be found.
    if (isNew) await this.caches.line.settled();
  }

  private expectRoom(name: string, { bytesMax }: CacheProperties): void {
    const { cacheBytes } = this.node.config;
    let takenBytes = 0;
    for (const { name: other, explicit } of this.node.buckets.table.where(isCache).values())
      if (other !== name) takenBytes += explicit.cache?.bytesMax ?? 0;
    const leftBytes = Math.max(0, cacheBytes - takenBytes);
    if (bytesMax <= leftBytes) return;
    throw badProperty(
      "cache",
      `${formatSizeBytes(leftBytes)} or less, which other caches leave of ` +
        `${formatSizeBytes(cacheBytes)}, or nodes with a larger cache-bytes`,
    );
  }

  private async expectNothingCached(name: string): Promise<void> {
    const { caches, silent } = await this.reports.all();
    if (silent.length > 0)
      throw new HutchError(
        "unavailable",
        `Cannot tell whether the cache is empty: node "${silent[0]}" does not answer`,
      );
    if (caches.some(({ bucket, keys }) => bucket === name && keys > 0))
      throw notEmpty(
        `make the cache "${name}" a bucket that keeps its keys: it holds some, want it deleted ` +
          "first, which empties it",
      );
  }

  /** @param said of the properties: what is left out of a PUT would end links in silence */
  private async expectLinkable(
    name: string,
    before: BucketProperties,
    wanted: BucketProperties,
    said: Partial<BucketProperties>,
  ): Promise<void> {
    const isForgotten =
      (before.links.length > 0 && said.links === undefined) ||
      (before.readOnly && said.readOnly === undefined);
    if (isForgotten)
      throw new HutchError(
        "link-conflict",
        `Cannot replace the properties of bucket "${name}": it is linked to other clusters; ` +
          'say "links" and "readOnly" too, or change some properties with PATCH',
      );
    const isNew =
      `${wanted.links.join()} ${wanted.readOnly}` !== `${before.links.join()} ${before.readOnly}`;
    if (isNew && (wanted.links.length > 0 || wanted.readOnly))
      await expectMembers(this.node, LINK_VERSION, "link the bucket");
  }

  /**
   * A strong bucket holds one timeline from its first write on, and its keys stay where they are: it becomes one, or
   * ceases to be one, while nothing is in it, deletions included.
   */
  private async expectStrong(
    name: string,
    before: BucketProperties,
    wanted: BucketProperties,
  ): Promise<void> {
    if (wanted.strong === before.strong && wanted.n === before.n) return;
    if (wanted.strong) {
      const { config } = this.node;
      if (!config.isDurable) throw notStrong("this node runs with fsync=os, and promises nothing");
      if (config.gcDelayMs < STRONG_GC_DELAY_MS_MIN) throw notStrong("gc-delay is less than 10s");
      await expectMembers(this.node, STRONG_VERSION, "make the bucket strong");
    }
    if (await this.isUntouched(name)) return;
    throw new HutchError(
      "bucket-not-empty",
      `Cannot change "strong", or "n" of a strong bucket: bucket "${name}" holds keys, or deleted ` +
        "ones that are not forgotten yet (gc-delay); want a new bucket",
    );
  }

  /** Nobody has written anything to it that somebody remembers: deletions count as well. */
  async isUntouched(name: string): Promise<boolean> {
    for await (const _ of this.listing.export(this.node.bucket(name), EMPTY_BYTES)) return false;
    return true;
  }

  /** What comes into the bucket later has as many copies as in any new one. A cache need not be empty. */
  async delete(name: string): Promise<void> {
    const bucket = this.node.bucket(name);
    if (bucket.properties.links.length > 0)
      throw new HutchError(
        "link-conflict",
        `Cannot delete bucket "${name}": it is linked to other clusters, want "links" set to []`,
      );
    if (bucket.properties.cache === null && !(await isProvenEmpty(this.listing, bucket)))
      throw notEmpty(`delete bucket "${name}": it holds keys, want them deleted first`);
    const { buckets, config } = this.node;
    buckets.expectRoomForDeletion(
      name,
      hlcOfWallMs(Math.max(0, this.node.nowMs() - config.gcDelayMs)),
    );
    await this.exchange.expectRoomEverywhere(name);
    const isAtOnce = await this.changeCopies(name, DEFAULT_BUCKET_PROPERTIES.n);
    await this.exchange.spread([await this.node.buckets.delete(name, !isAtOnce)]);
  }

  /**
   * True where n may simply be set: nobody else has copies, or nobody has heard of the bucket. False where layouts say
   * it from now on.
   */
  private async changeCopies(name: string, n: number): Promise<boolean> {
    const { layouts } = this;
    const { buckets } = this.node;
    if (layouts === undefined) return true;
    if (n === this.propertiesOf(name).n) return false;
    if (!buckets.isKnown(name)) await this.exchange.learnFromAll();
    if (!buckets.isKnown(name)) return true;
    const before = this.propertiesOf(name).n;
    if (n !== before) await layouts.changeCopies({ bucket: name, n, before });
    return false;
  }
}

/** Levels that older programs do not know; they would serve nobody in a bucket that has one as its default. */
const namesClusters = (consistency: string): boolean => /^(local|each)_/i.test(consistency.trim());

function notStrong(why: string): HutchError {
  return new HutchError("bad-property", `Cannot make the bucket strong: ${why}`, {
    data: { property: "strong" },
  });
}

function notEmpty(what: string): HutchError {
  return new HutchError("bucket-not-empty", `Cannot ${what}`);
}

/** As it is written down now: what layouts say is written down when all nodes follow it. */
function withN(
  { n: _, ...rest }: Partial<BucketProperties>,
  { explicit }: Bucket,
): Partial<BucketProperties> {
  return explicit.n === undefined ? rest : { ...rest, n: explicit.n };
}
