/**
 * Restores saved keys (docs/internals/decisions/backups.md#restores). For each key:
 *
 *   1. read its state from a quorum
 *   2. plan (`causality/restore-plan.ts`)
 *   3. for a key that may have been deleted, ask its replicas for the floors of the bucket
 *   4. upload the large values that the plan needs
 *   5. merge the planned state at a quorum; in a strong bucket, write the value through the leader
 *
 * Concurrent keys share their messages (`key-pages.ts`). The read of a page brings the floors with it.
 *
 * Invariant: the floors are fetched after the read. A replica raises its floor in the batch that drops a tombstone, so
 * either the read shows the tombstone or the floors show its collection.
 *
 * - A large value gets a new version with the saved timestamp, because its manifest differs, and one version must not
 *   have two payloads.
 * - A strong key is written through its leader with the saved timestamp, so it keeps one timeline and its fencing token
 *   increases.
 * - Bucket properties get the backup's timestamp, and lose to those of an operator or a later backup.
 */
import { HutchError } from "../../../base/errors.ts";
import type { Actor } from "../../../causality/actor.ts";
import { withoutExpired } from "../../../causality/expired.ts";
import { hlcOfWallMs } from "../../../causality/hlc.ts";
import type { LargeValue } from "../../../causality/large-value.ts";
import { winnerOf } from "../../../causality/initial-parts.ts";
import { maxHlc } from "../../../causality/lww.ts";
import { recordToJson } from "../../../causality/record-json.ts";
import { type Record, decodeRecord } from "../../../causality/record.ts";
import {
  type RestorePlan,
  isLive,
  mergeOutcome,
  planRestore,
} from "../../../causality/restore-plan.ts";
import { rewritten, withReplacedPayloads } from "../../../causality/rewritten-state.ts";
import { knowsAll, merge } from "../../../causality/siblings.ts";
import { unmarked } from "../../../causality/timeline.ts";
import type { BucketKindName } from "../../../quorum/bucket-kind.ts";
import type { BucketProperties, ExportedKey } from "../../../quorum/operation.ts";
import { holdsCrdt } from "../../local/replica/change-decision.ts";
import type {
  BackupSpan,
  LargeSource,
  RestoreMode,
  RestoreOutcome,
  RestoreRequest,
} from "../../../administration/restore.ts";
import { type Floors, mayHaveDeleted } from "../../local/buckets/bucket-floors.ts";
import type { Bucket, KeyPlace } from "../../local/buckets/bucket-properties.ts";
import type { Quota } from "../sizes/quota.ts";
import type { BucketAdmin } from "../bucket-changes/bucket-admin.ts";
import type { FloorExchange } from "../../local/node/floor-exchange.ts";
import type { ImportMarks } from "../../local/node/import-marks.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { NativeActors } from "../../local/node/native-actors.ts";
import type { ChunkWrites } from "../../keys/large/chunk-writes.ts";
import { gatherState } from "../../keys/replicated/coordinate-get.ts";
import type { Coordination } from "../../keys/replicated/coordination.ts";
import { untilReached } from "../../keys/replicated/import-state.ts";
import { expectWritable } from "../../../quorum/read-only.ts";
import { CHUNK_BYTES, LargeUpload } from "../../keys/large/large-values.ts";
import { IMPORT_MS_MAX } from "../../keys/request/imported-write.ts";
import { Rewriters } from "./rewriters.ts";
import { SavedState, largeValuesOf, withoutExpiredLarge } from "./saved-state.ts";
import { UnsafeTombstones } from "./unsafe-tombstones.ts";
import type { KeyProtocol } from "../../keys/request/key-protocol.ts";
import type { RequestGate } from "../../keys/request/request-gate.ts";

/** Buckets whose baseline is known to be set. Beyond this number, all are checked again. */
const BEGUN_BUCKETS_MAX = 1000;

/** The parts of the coordinator that a restore works with. */
export interface RestoreParts {
  readonly shared: Coordination;
  readonly protocols: Readonly<{ [Kind in BucketKindName]: KeyProtocol }>;
  readonly gate: RequestGate;
  readonly chunkWrites: ChunkWrites;
  readonly bucketAdmin: BucketAdmin;
  readonly quota: Quota;
}

export class KeyRestore {
  readonly floors: FloorExchange;
  readonly #marks: ImportMarks;
  readonly #parts: RestoreParts;
  readonly #node: LocalNode;
  readonly #actors: NativeActors;
  readonly #rewriters: Rewriters;
  readonly #begun = new Map<string, Promise<void>>();

  constructor(parts: RestoreParts, marks: ImportMarks) {
    this.#parts = parts;
    this.#node = parts.shared.node;
    this.#actors = new NativeActors(this.#node);
    this.#rewriters = new Rewriters(this.#actors, this.#node.data.replica.name);
    this.floors = parts.shared.floors;
    this.#marks = marks;
  }

  /** One key for a backup, with the large values whose bytes follow it; `undefined` for an absent key. */
  async save(
    bucket: string,
    key: Uint8Array,
  ): Promise<{ readonly record: unknown; readonly large: readonly LargeValue[] } | undefined> {
    if (!this.#node.buckets.served(bucket).kind.isDurable)
      throw new HutchError("bad-request", "Cannot save a key of a cache; read it with GET");
    const held = withoutExpired(await this.#read(bucket, key), this.#node.nowMs());
    const state = withoutExpiredLarge(held, this.#node.nowMs());
    if (state.length === 0) return undefined;
    return { record: recordToJson(state), large: largeValuesOf(state) };
  }

  takesPages(bucket: string): boolean {
    const { strong, cache } = this.#node.buckets.entryOf(bucket)?.explicit ?? {};
    return !strong && !cache;
  }

  takesProperties(bucket: string, savedMs: number): boolean {
    return this.#node.buckets.takesSaved(bucket, hlcOfWallMs(savedMs));
  }

  checkProperties(
    bucket: string,
    saved: Partial<BucketProperties>,
    savedMs: number,
  ): Promise<void> {
    return this.#parts.bucketAdmin.checkRestore(bucket, saved, hlcOfWallMs(savedMs));
  }

  restoreProperties(
    bucket: string,
    saved: Partial<BucketProperties>,
    savedMs: number,
  ): Promise<boolean> {
    return this.#parts.bucketAdmin.restore(bucket, saved, hlcOfWallMs(savedMs));
  }

  /** The bucket's value limit and quota do not apply, nor does `readOnly` unless it follows another cluster. */
  restore(
    bucket: string,
    saved: ExportedKey,
    request: RestoreRequest,
    source: LargeSource,
  ): Promise<RestoreOutcome> {
    return this.#rewriters.run(bucket, saved.key, (rewriter) =>
      this.#restore(bucket, saved, request, source, rewriter),
    );
  }

  async #restore(
    bucket: string,
    { key, record }: ExportedKey,
    request: RestoreRequest,
    source: LargeSource,
    rewriter: Actor,
  ): Promise<RestoreOutcome> {
    // A rollback needs an expired value to recognise one that was renewed.
    const saved = new SavedState(record, request.mode === "exact" ? 0 : this.#node.nowMs());
    const { kind } = this.#node.buckets.served(bucket);
    refuseUnfit(this.#node.buckets.served(bucket), saved.record);
    const span = this.#clamped(request);
    if (!request.isDryRun) await this.#begin(bucket);
    const plan = await this.#plan(bucket, key, saved.record, request.mode, span, rewriter);
    if (request.isDryRun) return plan.outcome;
    if (!saved.hasLarge)
      return (await this.#write(bucket, key, plan.state, kind.name)) ? plan.outcome : "newer";
    const uploads: LargeUpload[] = [];
    try {
      await saved.upload(plan.state, source, (body) => this.#upload(bucket, key, body, uploads));
      // The earlier siblings have waited for the later ones.
      for (const upload of uploads) upload.expectKept();
    } finally {
      for (const upload of uploads) upload[Symbol.dispose]();
    }
    const actor = plan.write === "rewrite" ? this.#actors.newRewriter() : this.#actors.newCopier();
    const state = withReplacedPayloads(plan.state, saved.uploadedAs, actor, () =>
      this.#node.tick(),
    );
    return (await this.#write(bucket, key, state, kind.name)) ? plan.outcome : "newer";
  }

  async #upload(
    bucket: string,
    key: Uint8Array,
    body: AsyncIterable<Uint8Array>,
    uploads: LargeUpload[],
  ): Promise<LargeValue> {
    const upload = new LargeUpload(this.#parts.chunkWrites, bucket, key, CHUNK_BYTES);
    uploads.push(upload);
    return upload.store(body);
  }

  /** Records that a whole backup was restored. An earlier backup must not resurrect the keys that this one lacks. */
  complete(bucket: string, span: BackupSpan): Promise<void> {
    return this.floors.raise(bucket, { foreignHlc: hlcOfWallMs(this.#clamped(span).fromMs) });
  }

  /** No tombstone of this Unix time or a later one has been collected, even by a node whose clock is ahead. */
  get deletesKnownFromMs(): number {
    const { driftMaxMs, gcDelayMs } = this.#node.config;
    return Math.ceil(this.#node.nowMs() + driftMaxMs - gcDelayMs);
  }

  /** The outcome that a merge of the exported state would have now. */
  async mergeOutcome(bucket: string, key: Uint8Array, record: Record): Promise<RestoreOutcome> {
    const { conflicts } = this.#node.buckets.served(bucket).properties;
    const { held } = await this.#readInPage(bucket, key);
    return mergeOutcome(held, record, { nowMs: this.#node.nowMs(), conflicts });
  }

  /** An exported state as a new write, or in a strong bucket as a write with its saved time. */
  async importWrite(
    bucket: string,
    key: Uint8Array,
    record: Record,
    mode: RestoreMode,
  ): Promise<RestoreOutcome> {
    const { kind } = this.#node.buckets.served(bucket);
    await this.#begin(bucket);
    return this.#rewriters.run(bucket, key, async (rewriter) => {
      const { outcome, state, held } = await this.#plan(
        bucket,
        key,
        record,
        mode,
        undefined,
        rewriter,
      );
      expectCrdtKept(held, merge(held, state), this.#node.nowMs());
      return (await this.#write(bucket, key, state, kind.name)) ? outcome : "newer";
    });
  }

  /** An exported state without the tombstones that are unsafe to merge. */
  async mergeable(bucket: string, key: Uint8Array, record: Record): Promise<Record> {
    const unsafe = new UnsafeTombstones(this.#node, bucket, record);
    if (unsafe.isEmpty) return record;
    const held = await this.#read(bucket, key);
    return this.#withNewDots(merge(held, unsafe.yieldingTo(held)), unsafe);
  }

  #withNewDots(state: Record, unsafe: UnsafeTombstones): Record {
    if (unsafe.isEmpty) return state;
    const tick = (): number => this.#node.tick();
    return withReplacedPayloads(state, unsafe.replacementOf, this.#actors.newCopier(), tick);
  }

  /**
   * The state to merge for an exported one, if the bucket's floors prove that it resurrects nothing. `undefined` leaves
   * the decision to the partition's floor (`tombstones/suspects.ts`).
   */
  async verified(bucket: string, key: Uint8Array, record: Record): Promise<Record | undefined> {
    const { config } = this.#node;
    const collectableHlc = hlcOfWallMs(this.#node.nowMs() + config.driftMaxMs - config.gcDelayMs);
    await this.#begin(bucket);
    if (record.every(({ counterMax }) => counterMax > collectableHlc)) return undefined;
    if (mayHaveDeleted(this.#node.buckets.floors.of(bucket), maxHlc(record))) return undefined;
    const { held, knownFloors } = await this.#readInPage(bucket, key);
    if (knowsAll(held, record)) return undefined;
    const floors = knownFloors ?? (await this.floors.at(this.#placeOf(bucket, key)));
    return mayHaveDeleted(floors, maxHlc(record)) ? undefined : merge(held, record);
  }

  /** Precedes every key that may keep an old timestamp, even an unchanged one. */
  async #begin(bucket: string): Promise<void> {
    await this.#withBaseline(bucket);
    await this.#marks.announce(bucket);
  }

  /** Sets the baseline of a bucket that was never used, before the first key is written. */
  #withBaseline(bucket: string): Promise<void> {
    const known = this.#begun.get(bucket);
    if (known !== undefined) return known;
    if (this.#begun.size >= BEGUN_BUCKETS_MAX) this.#begun.clear();
    const beginning = this.#parts.gate
      .counted(() => this.#setBaseline(bucket))
      .catch((thrown: unknown) => {
        this.#begun.delete(bucket);
        // Without a baseline the floors are only more conservative. The key's own read and write report an outage.
        if (!(thrown instanceof HutchError)) throw thrown;
      });
    this.#begun.set(bucket, beginning);
    return beginning;
  }

  async #setBaseline(bucket: string): Promise<void> {
    const baselineHlc = this.#node.tick();
    if (!(await this.#parts.bucketAdmin.isUntouched(bucket))) return;
    const { ownHlc, foreignHlc } = await this.floors.everywhere(bucket);
    if (ownHlc === 0 && foreignHlc === 0) await this.floors.raise(bucket, { baselineHlc });
  }

  /** `state` is empty where nothing is to be written. */
  async #plan(
    bucket: string,
    key: Uint8Array,
    saved: Record,
    mode: RestoreMode,
    span: BackupSpan | undefined,
    rewriter: Actor,
  ): Promise<RestorePlan & { readonly state: Record; readonly held: Record }> {
    const node = this.#node;
    await untilReached(node, saved);
    const { held, knownFloors } = await this.#readInPage(bucket, key);
    const { kind, properties } = node.buckets.served(bucket);
    const { conflicts, links } = properties;
    const isStrong = kind.name === "strong";
    const { baselineHlc } = node.buckets.floors.of(bucket);
    const nowMs = node.nowMs();
    const unsafe = new UnsafeTombstones(node, bucket, saved);
    const plan = planRestore(held, mode === "overwrite" ? saved : unsafe.yieldingTo(held), {
      mode,
      nowMs,
      // The values of linked clusters are live writes, not leftovers of an earlier backup.
      savedFromHlc: links.length > 0 ? 0 : hlcOfWallMs(span?.fromMs ?? 0),
      savedFromMs: span?.fromMs,
      conflicts: isStrong ? "strong" : conflicts,
      isOwnWrite: (actor, counter) => counter > baselineHlc && this.#actors.has(actor),
    });
    const { write = [], wanted = saved, mayBeCollected = false } = plan;
    // The request also detects a replica of a strong key whose version cannot keep the saved time.
    if (mayBeCollected || (isStrong && write.length > 0)) {
      const floors = knownFloors ?? (await this.floors.at(this.#placeOf(bucket, key)));
      if (
        mayBeCollected &&
        mayHaveDeleted(floors, maxHlc(saved), span && hlcOfWallMs(span.untilMs))
      )
        return { outcome: isLive(held, nowMs) ? "newer" : "maybeDeleted", state: [], held };
    }
    if (write !== "rewrite") return { ...plan, held, state: this.#withNewDots(write, unsafe) };
    const aboveHlc = Math.max(
      maxHlc(held),
      maxHlc(saved),
      winnerOf(merge(held, saved))?.counterMax ?? 0,
    );
    const tick = (): number => node.data.replica.clock.tick(nowMs, aboveHlc);
    return { ...plan, held, state: rewritten(held, wanted, rewriter, tick) };
  }

  async #readInPage(
    bucket: string,
    key: Uint8Array,
  ): Promise<{ readonly held: Record; readonly knownFloors: Floors | undefined }> {
    const { gate, shared } = this.#parts;
    const read = await gate.counted(() => shared.pages.read(this.#placeOf(bucket, key)));
    if (read === undefined) return { held: await this.#read(bucket, key), knownFloors: undefined };
    const { record, floors } = read;
    return { held: record.length === 0 ? [] : decodeRecord(record), knownFloors: floors };
  }

  /** Without the marks of strong keys, which a backup does not have. */
  async #read(bucket: string, key: Uint8Array): Promise<Record> {
    const { shared } = this.#parts;
    const stored = await this.#parts.gate.counted(() =>
      gatherState(shared, this.#placeOf(bucket, key), "QUORUM", IMPORT_MS_MAX),
    );
    const record = stored === undefined ? [] : decodeRecord(stored.slice());
    if (this.#node.buckets.served(bucket).kind.name !== "strong") return record;
    return record.map((entry) => ({
      ...entry,
      values: entry.values.map((value) => ({ ...value, payload: unmarked(value.payload) })),
    }));
  }

  /** Returns false if a later write to a strong key has intervened. */
  async #write(
    bucket: string,
    key: Uint8Array,
    record: Record,
    kind: BucketKindName,
  ): Promise<boolean> {
    if (record.length === 0) return true;
    const { gate, protocols } = this.#parts;
    try {
      return await gate.counted(() => {
        const place = gate.placeForWrite(bucket, key, kind);
        return protocols[kind].import(place, key, record);
      });
    } catch (thrown) {
      this.#rewriters.renew();
      throw thrown;
    }
  }

  /** The clock of the machine that made the backup may be ahead. */
  #clamped({ fromMs, untilMs }: BackupSpan): BackupSpan {
    const nowMs = this.#node.nowMs();
    return { fromMs: Math.min(fromMs, untilMs, nowMs), untilMs };
  }

  #placeOf(bucket: string, key: Uint8Array): KeyPlace {
    return this.#node.buckets.placeOf(this.#node.buckets.served(bucket), key);
  }
}

function refuseUnfit({ kind, properties }: Bucket, saved: Record): void {
  if (!kind.isDurable)
    throw new HutchError("bad-request", "Cannot restore keys into a cache; use another bucket");
  if (properties.links.length === 0) return;
  expectWritable(properties);
  if (largeValuesOf(saved).length > 0)
    throw new HutchError(
      "value-too-large",
      "Cannot restore a large value into a linked bucket; unlink the bucket, or use another one",
    );
}

/** Unlike a restore, an import is not asked to turn back a key whatever it holds (invariant "CRDT stays"). */
function expectCrdtKept(before: Record, after: Record, nowMs: number): void {
  if (holdsCrdt(before, nowMs) && !holdsCrdt(after, nowMs) && isLive(after, nowMs))
    throw new HutchError(
      "wrong-type",
      "Cannot import a plain value: the key holds a CRDT; leave this record out, or first make the key a plain " +
        "value, which no PATCH can change, with `hutch put --replace-crdt`",
    );
}
