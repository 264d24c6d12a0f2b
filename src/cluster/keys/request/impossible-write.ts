/**
 * Rejects a write before anything is sent, if its input can never work or it asks for durability that the node does not
 * provide.
 */
import { HutchError } from "../../../base/errors.ts";
import { isReplacement } from "../../../causality/change.ts";
import { isManifest } from "../../../causality/large-value.ts";
import {
  type BucketProperties,
  type Expiry,
  type WriteRequest,
  isNever,
} from "../../../quorum/operation.ts";
import { expectRoomFor } from "../../../quorum/whole-value.ts";
import { YEAR_10000_MS } from "../../../base/text/dates.ts";
import { type BucketKind, kindOf } from "../../../quorum/bucket-kind.ts";
import type { Consistency } from "../../../quorum/consistency.ts";
import { levelConsistency } from "../../../quorum/parse-consistency.ts";
import { expectWritable } from "../../../quorum/read-only.ts";

/** @param isDurable does an acknowledged write survive a power loss? */
export function refuseImpossibleWrite(
  properties: BucketProperties,
  { kind: method, value, meta, expiry, consistency, condition }: WriteRequest,
  isDurable: boolean,
): void {
  const kind = kindOf(properties);
  // The size of a command's result is checked where the command runs.
  if (condition.kind !== "command") expectRoomFor(value.length, properties);
  // The properties may have changed while the chunks were uploaded.
  if (isManifest({ meta }) && (!kind.isDurable || properties.links.length > 0))
    throw new HutchError(
      "value-too-large",
      "Cannot store the large value: its bucket is a cache or linked by now; use another bucket",
    );
  expectWritable(properties);
  const misfit = misfitOf(kind, consistency);
  if (misfit !== undefined) throw new HutchError("bad-consistency", misfit);
  if (!isExpirySane(expiry))
    throw new HutchError(
      "bad-ttl",
      "Cannot store the value: its expiry is not before the year 10000",
    );
  // Only `replace` can make a key permanent: any other change keeps the expiry of the parts that it leaves.
  if (method === "patch" && isNever(expiry) && !isReplacement(value))
    throw new HutchError(
      "bad-ttl",
      'Cannot use TTL "never" with a partial update: write the whole value, with a PUT or the PATCH {"replace":VALUE}',
    );
  if (consistency.dw > 0 && !isDurable)
    throw new HutchError(
      "unavailable",
      "Cannot write durably: this node runs with fsync=os and promises nothing",
    );
}

function isExpirySane(expiry: Expiry): boolean {
  if (expiry.kind === "after") return expiry.ttlMs > 0 && expiry.ttlMs < YEAR_10000_MS;
  return expiry.kind !== "at" || Number.isSafeInteger(expiry.wallMs);
}

/** `STRONG` promises all that `ONE` and `QUORUM` do, so a strong bucket serves their writes at its own level. */
export function raisedToStrong(request: WriteRequest): WriteRequest {
  const { level, n } = request.consistency;
  if (level !== "ONE" && level !== "QUORUM") return request;
  return { ...request, consistency: levelConsistency("STRONG", n, true) };
}

/** Why a bucket of this kind takes no write at that level; `undefined` if it does. */
export function misfitOf(kind: BucketKind, { level, dw }: Consistency): string | undefined {
  if (kind.name === "strong" && level !== "STRONG")
    return "Cannot write to a strong bucket at this level; use STRONG, or omit X-Consistency";
  if (kind.name !== "strong" && level === "STRONG")
    return "Cannot write at STRONG: the bucket is no longer strong; omit X-Consistency";
  if (!kind.isDurable && dw > 0)
    return 'Cannot write durably to a cache: it is in memory only; omit "dw"';
  return undefined;
}
