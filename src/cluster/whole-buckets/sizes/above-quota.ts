/**
 * The writes that pass above a quota, because they cannot enlarge the bucket. They cost a read each, so they are looked
 * for only after `Quota` has refused a write.
 *
 *   - A PUT that replaces the stored values with no more bytes: a lease renewal, or the resolution of siblings.
 *   - The retry of a write that was applied. A refusal would claim that it had no effect.
 */
import { HutchError } from "../../../base/errors.ts";
import type {
  BucketProperties,
  Condition,
  ReadRequest,
  ReadResult,
  WriteRequest,
  WriteResult,
} from "../../../quorum/operation.ts";

/** An ETag is a hash, so no key has this one. The idempotency entry is looked up before the condition is checked. */
const NEVER_HOLDS: Condition = { kind: "if-match", etags: ["over-quota"] };

export interface QuotaParts {
  readonly keys: {
    read(bucket: string, key: Uint8Array, request: ReadRequest): ReadResult | Promise<ReadResult>;
    write(bucket: string, key: Uint8Array, request: WriteRequest): Promise<WriteResult>;
  };
  readonly buckets: { properties(bucket: string): BucketProperties };
}

/** Returns `undefined`, with nothing written, if the refusal stands. */
export async function writeAboveQuota(
  { keys, buckets }: QuotaParts,
  bucket: string,
  key: Uint8Array,
  request: WriteRequest,
): Promise<WriteResult | undefined> {
  const { kind, condition, context, idempotencyKey, isFirstAttempt } = request;
  if (condition.kind === "command") return undefined;
  const waived = { ...request, isQuotaWaived: true };
  const mayReplace = kind === "put" && (condition.kind === "if-match" || context !== "");
  if (
    mayReplace &&
    isNoGrowth(request, await keys.read(bucket, key, request), buckets.properties(bucket))
  )
    return keys.write(bucket, key, waived);
  if (idempotencyKey === "" || isFirstAttempt === true) return undefined;
  try {
    return await keys.write(bucket, key, { ...waived, condition: NEVER_HOLDS });
  } catch (thrown) {
    if (thrown instanceof HutchError && thrown.code === "precondition-failed") return undefined;
    throw thrown;
  }
}

function isNoGrowth(
  { value, condition, context }: WriteRequest,
  stored: ReadResult,
  { strong, conflicts, blindPut }: BucketProperties,
): boolean {
  const live = stored.siblings.filter(({ isDeleted }) => !isDeleted);
  // The condition fails, which tells the holder of a lease that it is lost.
  if (live.length === 0) return condition.kind === "if-match";
  const replacesAll =
    strong ||
    conflicts === "lww" ||
    (context === "" ? blindPut === "supersede" : context === stored.context);
  const bytes = live.reduce((sum, own) => sum + (own.large?.sizeBytes ?? own.value.length), 0);
  return replacesAll && value.length <= bytes;
}
