/**
 * Reads and changes bucket properties for clients. A change takes one of three paths:
 *
 *   the kind, and n of a strong bucket    an atomic commit of all members (`kind-change.ts`)
 *   n of another bucket                   a layout version (docs/internals/decisions/buckets.md),
 *                                         unless the bucket is new
 *   everything else                       takes effect on each node when it arrives there
 */
import { HutchError } from "../../../base/errors.ts";
import { EMPTY_BYTES, hex, utf8Text } from "../../../base/bytes.ts";
import { Semaphore } from "../../../base/concurrency/semaphore.ts";
import { formatSizeBytes } from "../../../base/text/spellings.ts";
import { isManifest } from "../../../causality/large-value.ts";
import { liveValues } from "../../../causality/restore-plan.ts";
import { hlcOfWallMs } from "../../../causality/hlc.ts";
import {
  type BucketProperties,
  type CacheProperties,
  DEFAULT_BUCKET_PROPERTIES,
} from "../../../quorum/operation.ts";
import {
  type BucketEntry,
  type BucketStamp,
  FIRST_STAMP,
  isCache,
} from "../../local/buckets/bucket-entry.ts";
import type { Bucket } from "../../local/buckets/bucket-properties.ts";
import { chunkBucketOf } from "../../local/buckets/chunk-bucket.ts";
import {
  AUTOMATICALLY_STRONG,
  isKindChosen,
  withKeptChoice,
} from "../../local/buckets/kind-choice.ts";
import { badProperty, checkProperties } from "../../local/buckets/property-rules.ts";
import { kindIsChanging } from "../../local/buckets/bucket-fences.ts";
import { kindOf } from "../../../quorum/bucket-kind.ts";
import { changeKind, expectAllUp } from "./kind-change.ts";
import type { KindVoter } from "./kind-voter.ts";
import { RefusedKinds } from "./refused-kinds.ts";
import type { CacheReports } from "../../keys/cache/cache-reports.ts";
import type { Caches } from "../../keys/cache/caches.ts";
import type { LayoutManager } from "../../membership/layout/layout-manager.ts";
import { shortageText, shortagesOf } from "../../membership/layout/space-estimate.ts";
import type { BucketExchange } from "../../local/node/bucket-exchange.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import type { Listing } from "../listing/listing.ts";
import { continuesTimeline } from "../../keys/strong/continues-timeline.ts";
import { firstKeyPage, holdsKeys, isProvenEmpty } from "../listing/proven-empty.ts";

/** A term of strong keys is a second long, and counters lag behind the clock by a part of gc-delay. */
export const STRONG_GC_DELAY_MS_MIN = 10_000;
/** A request that loses this often to concurrent changes of the bucket fails with `unavailable`. */
const ATTEMPTS_MAX = 8;
/**
 * The wait for a layout version that changes n of an empty bucket. After it the request fails with `layout-conflict`.
 */
const COPIES_WAIT_MS = 8000;
const COPIES_POLL_MS = 50;
/**
 * The changes of kind that this node proposes at once. Each makes every member scan and sync, and too many would let
 * healthy members miss their timeouts. The others wait; each is an admitted request, or one of `automatic-kind.ts`.
 */
export const KIND_CHANGES_MAX = 4;

/** A request to set properties. */
interface Setting {
  readonly name: string;
  readonly mode: "put" | "patch";
  readonly properties: Partial<BucketProperties>;
  /** Defaults to now. */
  readonly stamp?: BucketStamp | undefined;
  /** A higher n is accepted even if its replicas cannot fit. */
  readonly isForced?: boolean;
  /** A quorum has just shown that the bucket may become strong. */
  readonly isScanned?: boolean;
}

export class BucketAdmin {
  readonly refusedKinds: RefusedKinds;
  private readonly node: LocalNode;
  private readonly listing: Listing;
  private readonly caches: Caches;
  private readonly reports: CacheReports;
  private readonly voter: KindVoter;
  private readonly exchange: BucketExchange;
  private readonly layouts: LayoutManager | undefined;
  readonly #kindChanges = new Semaphore(KIND_CHANGES_MAX);

  /** @param layouts undefined on a node that stays alone */
  constructor(
    node: LocalNode,
    listing: Listing,
    { caches, reports }: { readonly caches: Caches; readonly reports: CacheReports },
    voter: KindVoter,
    exchange: BucketExchange,
    layouts: LayoutManager | undefined,
  ) {
    this.refusedKinds = new RefusedKinds(node);
    this.node = node;
    this.listing = listing;
    this.caches = caches;
    this.reports = reports;
    this.voter = voter;
    this.exchange = exchange;
    this.layouts = layouts;
  }

  /** The properties as users see them. */
  shownOf(name: string): BucketProperties {
    const bucket = this.node.buckets.served(name);
    return bucket.properties.cache === null ? this.propertiesOf(name, bucket) : bucket.shown;
  }

  /** The properties with the target n, even while a change of n is still running. */
  private propertiesOf(name: string, bucket = this.node.buckets.served(name)): BucketProperties {
    const n = this.node.view.wantedN(bucket);
    return n === bucket.properties.n ? bucket.properties : { ...bucket.properties, n };
  }

  /** Sets the properties from a backup if the bucket accepts them, and returns whether it did. */
  async restore(
    name: string,
    saved: Partial<BucketProperties>,
    savedHlc: number,
  ): Promise<boolean> {
    if (!this.node.buckets.takesSaved(name, savedHlc)) return false;
    // A bucket that does not fit in the bucket table already has the defaults.
    if (!this.node.buckets.hasRoomFor(name, saved)) return true;
    const stamp = { ...FIRST_STAMP, hlc: Math.min(savedHlc, this.node.tick()) };
    await this.set(name, "patch", saved, { stamp });
    return true;
  }

  /** Throws what `restore` would throw now, and changes nothing. */
  async checkRestore(
    name: string,
    saved: Partial<BucketProperties>,
    savedHlc: number,
  ): Promise<void> {
    const { buckets } = this.node;
    if (!buckets.takesSaved(name, savedHlc) || !buckets.hasRoomFor(name, saved)) return;
    const setting = { name, mode: "patch", properties: saved } as const;
    const before = this.propertiesOf(name);
    const wanted = wantedBy(setting, before);
    if (needsVote(before, wanted)) {
      await this.expectKindPossible(setting, before, wanted);
      return expectAllUp(this.node, name);
    }
    await this.expectPossible(setting, before, wanted);
    const movesCopies =
      wanted.n !== before.n && this.layouts !== undefined && buckets.isKnown(name);
    if (movesCopies) await this.expectFit(name, wanted.n);
  }

  async set(
    name: string,
    mode: "put" | "patch",
    properties: Partial<BucketProperties>,
    options: Pick<Setting, "stamp" | "isForced"> = {},
  ): Promise<void> {
    await this.retrying(name, () => {
      const { explicit } = this.node.buckets.served(name);
      const said = mode === "put" ? withKeptChoice(explicit, properties) : properties;
      return this.trySet({ name, mode, properties: said, ...options });
    });
  }

  /** Lists the bucket as a first write would. That changes no existing one, and leaves its properties to a restore. */
  async create(name: string): Promise<void> {
    const { buckets } = this.node;
    // A deletion that this node has missed would win against the entry.
    await this.exchange.learnFromAll();
    await this.retrying(name, async () => {
      await buckets.fences.hold(name, async () => {
        const listed = buckets.served(name).isListed ? buckets.entryOf(name) : undefined;
        await this.exchange.spread([listed ?? (await buckets.set(name, "patch", {}, FIRST_STAMP))]);
      });
      return true;
    });
  }

  /** The automatic change of `automatic-kind.ts`. */
  async makeStrongUnlessChosen(name: string): Promise<"decided" | "occupied"> {
    const { buckets } = this.node;
    let isOccupied = false;
    const attempt = async (): Promise<boolean> => {
      const [base, before] = [buckets.entryOf(name), this.propertiesOf(name)];
      if (before.strong || before.kindChosen === true) return true;
      const hasKeys = await this.isOccupied(name);
      // The keys may be strong already, if another node has made the change.
      if (buckets.fences.has(name) || buckets.entryOf(name) !== base) return false;
      if ((isOccupied = hasKeys)) return true;
      buckets.expectAutomaticRoom(name);
      // The change is no operator's, so the stamp keeps saying who has set the other properties (`takesSaved`).
      const stamp = buckets.takesSaved(name, 0) ? { ...FIRST_STAMP, hlc: this.node.tick() } : base;
      const setting = {
        name,
        mode: "patch",
        properties: AUTOMATICALLY_STRONG,
        stamp,
        isScanned: true,
      } as const;
      return this.setKind(setting, before, { ...before, strong: true }).catch((thrown: unknown) => {
        // A write that the listing has missed, because it is recent or has reached no quorum.
        if (thrown instanceof HutchError && thrown.code === "bucket-not-empty")
          return (isOccupied = true);
        throw thrown;
      });
    };
    await this.retrying(name, () => this.#inTurn(name, attempt));
    return isOccupied ? "occupied" : "decided";
  }

  /** Whether the bucket holds a key or a tombstone that keeps it from becoming strong. */
  async isOccupied(name: string): Promise<boolean> {
    return !(await this.mayBeStrong(name, this.propertiesOf(name).n));
  }

  /** Why this node cannot have strong buckets. */
  get strongObstacle(): string | undefined {
    const { isDurable, gcDelayMs } = this.node.config;
    if (!isDurable) return "this node runs with fsync=os, and promises nothing";
    return gcDelayMs < STRONG_GC_DELAY_MS_MIN ? "gc-delay is less than 10s" : undefined;
  }

  /** @param attempt returns false if a concurrent change of the bucket has intervened */
  private async retrying(name: string, attempt: () => Promise<boolean>): Promise<void> {
    const { fences } = this.node.buckets;
    for (let attempts = 0; attempts < ATTEMPTS_MAX; attempts++) {
      await this.voter.waitForTurn(() => !fences.has(name));
      if (!fences.has(name) && (await attempt())) return;
    }
    throw kindIsChanging(name);
  }

  /** Returns false, without the change, if another one of the bucket has come first during the wait. */
  #inTurn(name: string, change: () => Promise<boolean>): Promise<boolean> {
    const { buckets } = this.node;
    const base = buckets.entryOf(name);
    return this.#kindChanges.run(
      async () => !buckets.fences.has(name) && buckets.entryOf(name) === base && change(),
    );
  }

  private async trySet(setting: Setting): Promise<boolean> {
    const { name, mode, properties } = setting;
    const before = this.propertiesOf(name);
    const wanted = wantedBy(setting, before);
    if (needsVote(before, wanted))
      return this.#inTurn(
        name,
        async () =>
          (await this.changeNFirst(name, before, wanted)) && this.setKind(setting, before, wanted),
      );
    await this.node.buckets.fences.hold(name, async () => {
      await this.expectPossible(setting, before, wanted);
      // A concurrent request may have changed n, and a PATCH that does not name it must not undo that.
      const leavesN = mode === "patch" && properties.n === undefined;
      const isAtOnce =
        wanted.cache === null &&
        (leavesN || (await this.changeCopies(name, wanted.n, setting.isForced)));
      const rest = this.toStore(setting, wanted, isAtOnce);
      await this.exchange.spread([await this.node.buckets.set(name, mode, rest, setting.stamp)]);
    });
    return true;
  }

  /**
   * Where only a layout version can change n, an empty bucket gets its n before it becomes strong. Returns false after
   * that change, since `before` is out of date then.
   */
  private async changeNFirst(
    name: string,
    before: BucketProperties,
    wanted: BucketProperties,
  ): Promise<boolean> {
    const isWanted = wanted.strong && kindOf(before).name === "replicated" && wanted.n !== before.n;
    if (!isWanted || !this.hasLayoutN(name) || !(await this.mayBeStrong(name, wanted.n)))
      return true;
    await this.untilCopiesRest(name);
    await this.node.buckets.fences.hold(
      name,
      async () => void (await this.changeCopies(name, wanted.n)),
    );
    await this.waitFor(() => this.node.buckets.served(name).properties.n === wanted.n);
    return false;
  }

  /** A deletion and a creation in quick succession each change n, and a layout version has to wait for the last. */
  private untilCopiesRest(name: string): Promise<void> {
    return this.waitFor(() => {
      const { isChanging, layouts } = this.node.view;
      return !isChanging || !layouts.some(({ copies }) => copies?.bucket === name);
    });
  }

  /** Waits for at most `COPIES_WAIT_MS`. */
  private async waitFor(isSo: () => boolean): Promise<void> {
    const { clock } = this.node;
    const untilMs = clock.monoMs() + COPIES_WAIT_MS;
    while (!isSo() && clock.monoMs() < untilMs) await clock.sleep(COPIES_POLL_MS);
  }

  private async expectPossible(
    { name, mode, properties }: Setting,
    before: BucketProperties,
    wanted: BucketProperties,
  ): Promise<void> {
    this.node.buckets.expectRoom(name, { ...wanted, kindChosen: isKindChosen(properties) });
    await this.expectLinkable(name, before, wanted, mode === "put" ? properties : wanted);
    if (wanted.expiryEvents === true && wanted.cache !== null)
      throw new HutchError(
        "bad-property",
        'Cannot give a cache "expiryEvents": it has no watches',
        { data: { property: "expiryEvents" } },
      );
    if (wanted.cache !== null) this.expectRoom(name, wanted.cache);
  }

  /** A cache has one replica of each key. The replication factor that the bucket has without the cache stays stored. */
  private toStore(
    { name, properties }: Setting,
    { cache }: BucketProperties,
    setsN: boolean,
  ): Partial<BucketProperties> {
    const bucket = this.node.buckets.get(name);
    if (cache === null) return setsN ? properties : withN(properties, bucket);
    const since = bucket.properties.cache?.since ?? this.node.tick();
    return withN({ ...properties, cache: { ...cache, since } }, bucket);
  }

  private setKind(
    setting: Setting,
    before: BucketProperties,
    wanted: BucketProperties,
  ): Promise<boolean> {
    return this.tryKind(setting, before, wanted).catch((thrown: unknown) => {
      if (thrown instanceof HutchError && thrown.code === "unavailable")
        this.refusedKinds.note(setting.name);
      throw thrown;
    });
  }

  /** Checks before raising the fence, so that a bucket in use does not refuse writes for a change that must fail. */
  private async tryKind(
    setting: Setting,
    before: BucketProperties,
    wanted: BucketProperties,
  ): Promise<boolean> {
    const { name, mode, stamp } = setting;
    const { buckets } = this.node;
    const base = buckets.entryOf(name);
    const isStrong = wanted.strong || before.strong;
    // Caches are often created right after the nodes start. Other clients write as soon as the cache exists, and their
    // entries must not be evicted, so the wait comes before the change.
    if (wanted.cache !== null) await this.caches.line.settled();
    try {
      await this.expectKindPossible(setting, before, wanted);
      if (wanted.strong) this.expectFixedN(name, before, wanted);
    } catch (thrown) {
      // The keys may already be of the requested kind, if a concurrent request has made the change.
      if (this.node.buckets.fences.has(name) || buckets.entryOf(name) !== base) return false;
      throw thrown;
    }
    const setsN = this.layouts === undefined || (isStrong && !this.hasLayoutN(name));
    const propose = (): BucketEntry =>
      buckets.entryAfterSet(name, mode, this.toStore(setting, wanted, setsN), stamp);
    const change = { bucket: name, base, allowed: "tombstones", propose } as const;
    if (!(await changeKind(this.node, this.voter, change))) return false;
    if (wanted.cache === null && !setsN && !wanted.strong)
      await this.changeNAfterKind(name, wanted.n);
    return true;
  }

  private async expectKindPossible(
    setting: Setting,
    before: BucketProperties,
    wanted: BucketProperties,
  ): Promise<void> {
    await this.expectPossible(setting, before, wanted);
    if (wanted.strong || before.strong) await this.expectStrong(setting, wanted);
    if (wanted.cache !== null) await this.expectCacheable(setting.name);
    if (before.cache !== null) await this.expectNothingCached(setting.name);
  }

  /** Whether a layout version has set the bucket's n. Only another one can change it then. */
  private hasLayoutN(name: string): boolean {
    const { buckets, view } = this.node;
    const isInLayout = view.layouts.some(({ copies }) => copies?.bucket === name);
    return isInLayout || (buckets.entryOf(name)?.copiesSince ?? 0) > 0;
  }

  private async changeNAfterKind(name: string, n: number): Promise<void> {
    if (n === this.propertiesOf(name).n) return;
    await this.untilCopiesRest(name);
    try {
      await this.node.buckets.fences.hold(name, async () => {
        if (!this.propertiesOf(name).strong) await this.changeCopies(name, n);
      });
    } catch (cause) {
      if (!(cause instanceof HutchError)) throw cause;
      const message = `Bucket "${name}" has its new kind but its old n; retry the request`;
      throw new HutchError(cause.code, `${cause.message}. ${message}`, { cause, retry: "safe" });
    }
  }

  private async expectCacheable(name: string): Promise<void> {
    if (await holdsKeys(this.listing, this.node.buckets.served(name)))
      throw notEmpty(`make bucket "${name}" a cache: it holds keys; use a new bucket`);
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
        `Cannot tell whether the cache is empty: node "${silent[0]}" does not respond`,
      );
    if (caches.some(({ bucket, keys }) => bucket === name && keys > 0))
      throw notEmpty(
        `make the cache "${name}" a bucket that keeps its keys: it holds some; use a new bucket`,
      );
  }

  /** @param said the properties in the request; a PUT that omits the links would silently remove them */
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
    if (wanted.links.some((link) => !before.links.includes(link)))
      await this.expectNoLargeValue(name);
  }

  /** Chunks do not cross a link. The keys are read only where the bucket has chunks. */
  private async expectNoLargeValue(name: string): Promise<void> {
    if (await this.isUntouched(chunkBucketOf(name))) return;
    const key = await this.listing.firstKeyWhere(this.node.buckets.served(name), (record) =>
      liveValues(record, this.node.nowMs()).some(({ payload }) => isManifest(payload)),
    );
    if (key === undefined) return;
    throw new HutchError(
      "link-conflict",
      `Cannot link bucket "${name}": key "${utf8Text(key) ?? hex(key)}" holds a large value, whose chunks ` +
        "stay in this cluster; keep large values in a bucket that is not linked",
    );
  }

  /**
   * A strong bucket has one timeline from its first write on, and its keys are never converted. So a bucket can become
   * or cease to be strong only while it is empty, and can become strong only with the tombstones of that timeline.
   */
  private async expectStrong(
    { name, isScanned }: Setting,
    wanted: BucketProperties,
  ): Promise<void> {
    if (!wanted.strong) {
      if (!(await holdsKeys(this.listing, this.node.buckets.served(name)))) return;
      throw notEmpty(`change "strong": bucket "${name}" holds keys; use a new bucket`);
    }
    if (this.strongObstacle !== undefined) throw notStrong(this.strongObstacle);
    if (isScanned === true || (await this.mayBeStrong(name, wanted.n))) return;
    throw notEmpty(
      `change "strong", or "n" of a strong bucket: bucket "${name}" holds keys, or tombstones ` +
        "that are not garbage-collected yet (gc-delay); use a new bucket",
    );
  }

  private async mayBeStrong(name: string, n: number): Promise<boolean> {
    const continues = continuesTimeline(this.node, n);
    const bucket = this.node.buckets.served(name);
    return (await this.listing.firstKeyWhere(bucket, (one) => !continues(one))) === undefined;
  }

  /** The timeline of a strong key contains n, so a write during a change of n would be hidden afterwards. */
  private expectFixedN(name: string, before: BucketProperties, wanted: BucketProperties): void {
    if (this.layouts === undefined) return;
    if (wanted.n !== before.n && this.hasLayoutN(name))
      throw notStrong(`its n was changed before; set "n" first, while "strong" is false`);
    if (before.n === this.node.buckets.served(name).properties.n) return;
    throw new HutchError(
      "layout-conflict",
      `Cannot make bucket "${name}" strong: its n is changing; wait until that has finished`,
      { retry: "safe" },
    );
  }

  /** Is the bucket empty, even of tombstones? */
  async isUntouched(name: string): Promise<boolean> {
    for await (const _ of this.listing.export(this.node.buckets.served(name), EMPTY_BYTES))
      return false;
    return true;
  }

  /** Keys written to the bucket later get the default replication factor. A cache need not be empty. */
  async delete(name: string): Promise<void> {
    await this.retrying(name, async () => {
      if (this.node.buckets.served(name).kind.name !== "replicated")
        return this.#inTurn(name, () => this.deleteWithKind(name));
      await this.node.buckets.fences.hold(name, () => this.deleteReplicated(name));
      return true;
    });
  }

  /** The kind stays, so a concurrent write stays readable and needs no fence. */
  private async deleteReplicated(name: string): Promise<void> {
    const { buckets } = this.node;
    await this.expectDeletable(name);
    const isAtOnce = await this.changeCopies(name, DEFAULT_BUCKET_PROPERTIES.n);
    await this.exchange.spread([await buckets.delete(name, !isAtOnce)]);
    // Such a write counts as the first one after the deletion, and lists the bucket again.
    const { keys } = await firstKeyPage(this.listing, buckets.get(name));
    if (keys.length > 0 && buckets.entryOf(name)?.isDeleted && buckets.hasRoomFor(name, {}))
      await this.exchange.spread([await buckets.set(name, "patch", {}, FIRST_STAMP)]);
  }

  private async deleteWithKind(name: string): Promise<boolean> {
    const { buckets } = this.node;
    const base = buckets.entryOf(name);
    const { isDurable } = this.node.buckets.served(name).kind;
    await this.expectDeletable(name);
    const propose = async (): Promise<BucketEntry> => {
      // A majority has every acknowledged write of a strong bucket, so the listing is enough.
      await this.expectDeletable(name);
      return buckets.entryAfterDelete(name, this.layouts !== undefined);
    };
    const change = { bucket: name, base, allowed: "anything", propose } as const;
    const isDeleted = await changeKind(this.node, this.voter, change).catch((thrown: unknown) => {
      if (isDurable || !lacksVoter(thrown)) throw thrown;
      return this.deleteCacheWithoutVote(name, base);
    });
    if (isDeleted) await this.changeNAfterKind(name, DEFAULT_BUCKET_PROPERTIES.n);
    return isDeleted;
  }

  /** A cache has no durable key to hide. A member that misses the deletion learns of it from gossip. */
  private async deleteCacheWithoutVote(
    name: string,
    base: BucketEntry | undefined,
  ): Promise<boolean> {
    const { buckets } = this.node;
    const { fences } = this.node.buckets;
    if (fences.has(name) || buckets.entryOf(name) !== base) return false;
    await fences.hold(name, async () =>
      this.exchange.spread([await buckets.delete(name, this.layouts !== undefined)]),
    );
    return true;
  }

  private async expectDeletable(name: string): Promise<void> {
    const { buckets } = this.node;
    const { horizon } = this.node.time;
    const bucket = this.node.buckets.served(name);
    if (bucket.properties.links.length > 0)
      throw new HutchError(
        "link-conflict",
        `Cannot delete bucket "${name}": it is linked to other clusters; set "links" to [] first`,
      );
    if (bucket.kind.isDurable && (await holdsKeys(this.listing, bucket)))
      throw notEmpty(`delete bucket "${name}": it holds keys; delete them first`);
    const settledMs = horizon.settledMs(this.node.nowMs());
    buckets.expectRoomForDeletion(name, hlcOfWallMs(settledMs));
  }

  /**
   * Returns true if n may be set directly, because there is no other node or no node knows the bucket. Returns false if
   * layouts determine n from now on.
   */
  private async changeCopies(name: string, n: number, isForced = false): Promise<boolean> {
    const { layouts } = this;
    const { buckets } = this.node;
    if (layouts === undefined) return true;
    if (n === this.propertiesOf(name).n) return false;
    if (!buckets.isKnown(name)) await this.exchange.learnFromAll();
    if (!buckets.isKnown(name)) return true;
    if (!isForced) await this.expectFit(name, n);
    const before = this.propertiesOf(name).n;
    if (n !== before) await layouts.changeCopies({ bucket: name, n, before });
    return false;
  }

  /** Throws `layout-conflict` if a node has no room for its new replicas, unless the bucket is empty. */
  private async expectFit(name: string, n: number): Promise<void> {
    const { view, buckets } = this.node;
    const copies = { bucket: name, n, before: this.propertiesOf(name).n };
    // A running change is the better reason for a refusal.
    if (view.isChanging) return;
    const [shortage] = await shortagesOf(this.node, view.state.nextAs(view.layout, copies));
    if (shortage === undefined || (await isProvenEmpty(this.listing, buckets.served(name)))) return;
    throw new HutchError(
      "layout-conflict",
      `${shortageText(shortage)}; bucket "${name}" keeps n = ${copies.before}; free disk space first, ` +
        `or run \`hutch buckets set ${name} --n ${n} --force\` (with REST, ?force=1)`,
    );
  }
}

/** The properties after the request. @throws HutchError `bad-property` */
function wantedBy({ mode, properties }: Setting, before: BucketProperties): BucketProperties {
  const wanted = { ...(mode === "put" ? DEFAULT_BUCKET_PROPERTIES : before), ...properties };
  checkProperties(wanted);
  if (wanted.cache !== null && (properties.n ?? 1) !== 1)
    throw badProperty("n", "1, as a cache has one replica of each key");
  return wanted;
}

function needsVote(before: BucketProperties, wanted: BucketProperties): boolean {
  return kindOf(wanted) !== kindOf(before) || (wanted.strong && wanted.n !== before.n);
}

/** Whether a change of kind was aborted because a member is unreachable. */
function lacksVoter(thrown: unknown): boolean {
  return thrown instanceof HutchError && thrown.code === "unavailable";
}

function notStrong(why: string): HutchError {
  return new HutchError("bad-property", `Cannot make the bucket strong: ${why}`, {
    data: { property: "strong" },
  });
}

function notEmpty(what: string): HutchError {
  return new HutchError("bucket-not-empty", `Cannot ${what}`);
}

/** Keeps the stored n. The n of a layout is stored only when all nodes have adopted that layout. */
function withN(
  { n: _, ...rest }: Partial<BucketProperties>,
  { explicit }: Bucket,
): Partial<BucketProperties> {
  return explicit.n === undefined ? rest : { ...rest, n: explicit.n };
}
