/**
 * Applies a PATCH to a key's state: `causality/change-parts.ts`, plus the rules of the bucket and the request. It also
 * keeps a PUT from turning a CRDT into a plain value.
 */
import { HutchError } from "../../../base/errors.ts";
import type { CausalContext } from "../../../causality/causal-context.ts";
import { type Change, decodeChange } from "../../../causality/change.ts";
import { WRITE_AS_CRDT, changeParts, wrongType } from "../../../causality/change-parts.ts";
import { withListKept } from "../../../causality/duplicates.ts";
import { expiryOf } from "../../../causality/fold.ts";
import { HLC_STEPS_PER_MS } from "../../../causality/hlc.ts";
import { maxHlc } from "../../../causality/lww.ts";
import { hasPieces, partBytes, piecesOf } from "../../../causality/pieces.ts";
import type { Record } from "../../../causality/record.ts";
import { type ReplaceSetting, replaceParts } from "../../../causality/replace-parts.ts";
import { contextOf, entryOf } from "../../../causality/siblings.ts";
import {
  type BucketProperties,
  type Expiry,
  type WriteRequest,
  isNever,
} from "../../../quorum/operation.ts";
import { sizeRemedy } from "../../../quorum/whole-value.ts";
import { STALE_READ_MS } from "./command-write.ts";
import { type WriteDecision, type WriteSetting, yieldsToCondition } from "./write-decision.ts";

export interface UpdateSetting extends WriteSetting {
  /** How long ago the read for its condition began. */
  readonly readAgeMs?: number;
}

/** Returns, rather than throws, the error of a change that cannot be applied. */
export function decideChange(
  before: Record,
  request: WriteRequest,
  setting: UpdateSetting,
): WriteDecision | HutchError {
  try {
    return changed(before, request, setting);
  } catch (thrown) {
    if (thrown instanceof HutchError) return thrown;
    throw thrown;
  }
}

/**
 * Invariant (CRDT stays): a PUT that does not ask for it replaces no live CRDT. Only the coordinator's own state is
 * looked at. A PUT whose coordinator lacks the CRDT becomes its sibling, unless its context covers it.
 */
export function refusalOverCrdt(
  before: Record,
  { kind, replacesCrdt }: WriteRequest,
  { properties, nowMs }: WriteSetting,
): HutchError | undefined {
  if (kind !== "put" || replacesCrdt === true || !holdsCrdt(before, nowMs)) return undefined;
  if (properties.conflicts === "lww") return undefined;
  return new HutchError(
    "wrong-type",
    `Cannot write a plain value: the key holds a CRDT; ${WRITE_AS_CRDT}; to make it a plain value, which no PATCH ` +
      "can change, send X-Replace-Crdt: true (the option replaceCrdt, or --replace-crdt)",
  );
}

export function holdsCrdt(record: Record, nowMs: number): boolean {
  if (!hasPieces(record)) return false;
  const { parts, memos } = piecesOf(record);
  const endsAtMs = expiryOf(parts, memos);
  return parts.length > 0 && (endsAtMs === 0 || endsAtMs > nowMs);
}

function changed(before: Record, request: WriteRequest, setting: UpdateSetting): WriteDecision {
  const { properties, context, actor, counter, nowMs } = setting;
  if (properties.conflicts === "lww")
    throw wrongType(
      'its bucket keeps the last write only; use a bucket with "conflicts" "siblings"',
    );
  const updated = applied(before, decodeChange(request.value), {
    ...setting,
    context: context && isOverridden(context, request) ? undefined : context,
    hlc: Math.max(counter, maxHlc(before) + 1, (context?.hlc ?? 0) + 1),
    newKeyExpiresAtMs: properties.ttl === 0 ? 0 : nowMs + properties.ttl * 1000,
    extendedToMs: extendedTo(request.expiry, nowMs),
    neverExpires: isNever(request.expiry),
    bytesMax: properties.valueBytesMax,
    rank: rankOf(setting),
  });
  const after = withListKept(before, updated, actor, setting.settledHlc);
  refuseGrowth(before, after, properties);
  return {
    after,
    counter: entryOf(after, actor)!.counterMax,
    // The response shows the writer the resulting value.
    seen: contextOf(after),
    seenHlc: maxHlc(after),
    conflictDropped: 0,
    isUnread: false,
  };
}

/** `If-None-Match: *` has found no value, so it overrides the context of a tombstone too. */
function isOverridden(context: CausalContext, request: WriteRequest): boolean {
  const { condition } = request;
  const isCreation = condition.kind === "if-none-match" && condition.etags === "*";
  return isCreation || yieldsToCondition(context, request);
}

function applied(before: Record, change: Change, setting: ReplaceSetting): Record {
  const [step] = change;
  if (step?.word !== "replace") return changeParts(before, change, setting);
  // The total of a counter cannot be split into what the writer has seen and the rest.
  if (setting.context !== undefined)
    throw new HutchError(
      "bad-request",
      'Cannot change the key: "replace" takes no causal context; send the ETag in If-Match instead',
    );
  return replaceParts(before, step.json, setting);
}

/** Another coordinator may have acknowledged a replacement during a slow read, and this one must not win against it. */
function rankOf({ counter, readAgeMs = 0 }: UpdateSetting): number {
  return readAgeMs < STALE_READ_MS ? counter : counter - Math.ceil(readAgeMs) * HLC_STEPS_PER_MS;
}

/** The expiry that a request specifies, in Unix ms, or 0 for none. */
export function extendedTo(expiry: Expiry, nowMs: number): number {
  if (expiry.kind === "after") return nowMs + expiry.ttlMs;
  return expiry.kind === "at" ? expiry.wallMs : 0;
}

/** A value that concurrent updates have made too large may still shrink. */
function refuseGrowth(before: Record, after: Record, { valueBytesMax }: BucketProperties): void {
  const bytes = partBytes(after);
  if (bytes <= valueBytesMax || bytes <= partBytes(before)) return;
  throw new HutchError(
    "value-too-large",
    `Cannot change the key: it would have ${bytes} bytes, the bucket takes at most ${valueBytesMax}; ` +
      sizeRemedy(valueBytesMax),
    { data: { valueBytesMax } },
  );
}
