/** Imports the lines of an export into a bucket of any kind, either merged with their versions or as new writes. */
import { readSent } from "../../../base/encoding/byte-reader.ts";
import { type ErrorCode, HutchError } from "../../../base/errors.ts";
import { recordFromJson } from "../../../causality/record-json.ts";
import type { Record } from "../../../causality/record.ts";
import { isLive, liveValues, newestSiblingOf } from "../../../causality/restore-plan.ts";
import type { ExportedKey } from "../../../quorum/operation.ts";
import type { RestoreCounts, RestoreMode } from "../../../administration/restore.ts";
import { expectRoomFor } from "../../../quorum/whole-value.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { importState, mayBeDeleted, untilReached } from "../../keys/replicated/import-state.ts";
import { expectWritable } from "../../../quorum/read-only.ts";
import { type KeyRestore, type RestoreParts } from "./key-restore.ts";
import { quorumOf } from "../../../quorum/parse-consistency.ts";

type NodeParts = NodeWith<"clock" | "time" | "buckets" | "cluster" | "data" | "view" | "nowMs">;

/** The errors of a read or a write that has reached too few replicas. */
const OUTAGES: ReadonlySet<ErrorCode> = new Set([
  "unavailable",
  "absence-unproven",
  "read-timeout",
  "write-indeterminate",
]);

/**
 * Both methods return the number of concurrent values that the bucket has dropped. After a success they add the key's
 * outcome to `counts`, unless it is unknown for lack of a quorum of primary replicas.
 */
export class KeyImport {
  readonly #parts: RestoreParts;
  readonly #node: NodeParts;
  readonly #restore: KeyRestore;

  constructor(parts: RestoreParts, restore: KeyRestore) {
    this.#parts = parts;
    this.#node = parts.shared.node;
    this.#restore = restore;
  }

  /** Idempotent. A cache takes the newest sibling as a write, and so does a strong bucket that has no newer one. */
  async merge(
    bucket: string,
    { key, record: json }: ExportedKey,
    counts?: RestoreCounts,
  ): Promise<number> {
    const exported = readSent(() => recordFromJson(json));
    await this.#expectQuota(bucket, key, exported);
    const { kind, properties } = this.#node.buckets.served(bucket);
    expectWritable(properties);
    if (!kind.mergesVersions) return this.#write(bucket, key, exported, "merge", counts);
    // The wait is not counted as a write in flight, so it delays neither a layout change nor a shutdown.
    await untilReached(this.#node, exported);
    try {
      const outcome =
        counts && (await this.#restore.mergeOutcome(bucket, key, exported).catch(unknownInOutage));
      const verified = await this.#restore.verified(bucket, key, exported);
      const record = await this.#restore.mergeable(bucket, key, verified ?? exported);
      const dropped = await this.#parts.gate.counted(() => {
        const place = this.#parts.gate.placeForWrite(bucket, key, kind.name);
        const isVerified = verified !== undefined;
        return importState(this.#parts.shared, { place, record, isVerified, isPaged: true });
      });
      if (counts && outcome) counts[outcome]++;
      return dropped;
    } catch (thrown) {
      const isOutage = thrown instanceof HutchError && OUTAGES.has(thrown.code);
      if (!isOutage || !this.#node.time.horizon.mayHavePassed(exported)) throw thrown;
      throw this.#withRemedy(thrown, bucket, key);
    }
  }

  /** Explains why an old version is refused while fallback nodes acknowledge the writes of clients. */
  #withRemedy(cause: HutchError, bucket: string, key: Uint8Array): HutchError {
    const node = this.#node;
    const set = node.cluster.replicaSets.of(node.buckets.placeOf(node.buckets.served(bucket), key));
    if (set.countPossible(false).primary >= quorumOf(set.owners.length)) return cause;
    return new HutchError(
      cause.code,
      `${cause.message}; an import of older versions needs a quorum of primary replicas, because a hint could ` +
        "be mistaken for a deleted value; start the nodes that are down, or `hutch remove` lost ones, " +
        "and import this record again",
      { retry: cause.retry, data: cause.data, cause },
    );
  }

  /** The exported values replace the stored ones, with their type, metadata and expiry. A CRDT stays a CRDT. */
  async write(
    bucket: string,
    { key, record: json }: ExportedKey,
    counts?: RestoreCounts,
  ): Promise<number> {
    const exported = readSent(() => recordFromJson(json));
    expectWritable(this.#node.buckets.served(bucket).properties);
    await this.#expectQuota(bucket, key, exported);
    return this.#write(bucket, key, exported, "overwrite", counts);
  }

  /** Throws `quota-exceeded`, unless the state holds only deletions. */
  async #expectQuota(bucket: string, key: Uint8Array, state: Record): Promise<void> {
    if (isLive(state, this.#node.nowMs()))
      await this.#parts.quota.admitImport(this.#node.buckets.served(bucket), key, state);
  }

  async #write(
    bucket: string,
    key: Uint8Array,
    exported: Record,
    mode: RestoreMode,
    counts: RestoreCounts | undefined,
  ): Promise<number> {
    const { kind, properties } = this.#node.buckets.served(bucket);
    const keepsAll = kind.mergesVersions && properties.conflicts === "siblings";
    const record = keepsAll ? exported : newestSiblingOf(exported);
    const nowMs = this.#node.nowMs();
    const live = liveValues(record, nowMs);
    const dropped = record === exported ? 0 : liveValues(exported, nowMs).length - live.length;
    for (const { payload } of live) expectRoomFor(payload.value.length, properties);
    if (!kind.isDurable) {
      if (live.length > 0) await this.#writeToCache(bucket, key, record);
      if (counts) counts[live.length > 0 ? "restored" : "expired"]++;
      return dropped;
    }
    const outcome = await this.#restore.importWrite(bucket, key, record, mode);
    if (outcome === "maybeDeleted") throw mayBeDeleted();
    if (counts) counts[outcome]++;
    const isWritten = outcome === "restored" || outcome === "overwritten";
    return isWritten || live.length === 0 ? dropped : 0;
  }

  #writeToCache(bucket: string, key: Uint8Array, record: Record): Promise<boolean> {
    const { gate, protocols } = this.#parts;
    return gate.counted(() =>
      protocols.cache.import(gate.placeForWrite(bucket, key, "cache"), key, record),
    );
  }
}

/** Fallback nodes may still acknowledge the write, which reports the outage otherwise. */
function unknownInOutage(thrown: unknown): undefined {
  if (thrown instanceof HutchError && OUTAGES.has(thrown.code)) return undefined;
  throw thrown;
}
