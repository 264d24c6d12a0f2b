/**
 * A write whose coordinator falls silent is offered to the next one. By then a client may have read its first version
 * and replaced it, and a second version would undo that (docs/internals/decisions/writes.md#second-offers).
 *
 * Each offer carries the hybrid time of the first one, and every coordinator's dot lies above that time. The next
 * coordinator looks for such a dot of a silent node:
 *
 *   none                            nothing here follows a first version: store the write, dated by its first offer
 *   the write's current version     replicate it, without a new dot
 *   any other                       the write may have been stored and replaced: HTTP 504
 *
 * Invariant (second offers): a second offer supersedes no version that has seen the first one, and no such version has
 * an earlier timestamp. Only dots decide that, so a wrong clock can cost an HTTP 504, but no write.
 */
import { HutchError } from "../../../base/errors.ts";
import { nodeOf } from "../../../causality/actor.ts";
import { EMPTY_CONTEXT, withDot } from "../../../causality/causal-context.ts";
import { distinctValues } from "../../../causality/distinct.ts";
import { withoutEarlier } from "../../../causality/earlier-values.ts";
import { newestFirst } from "../../../causality/lww.ts";
import type { Dotted, Record } from "../../../causality/record.ts";
import { clampContext, contextOf, valueCount } from "../../../causality/siblings.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { WriteDecision, WriteSetting } from "./write-decision.ts";

export interface SecondOffer {
  /** Every version of the write has a dot above it. */
  readonly offeredHlc: number;
  /** The nodes that may have stored the write. */
  readonly doubted: readonly NodeId[];
  /** The write is a blind put, whose version replaces the values from before `offeredHlc`. */
  readonly dropsEarlier: boolean;
}

/**
 * The write's own current version, or `undefined` if `before` shows that no doubted node has written the key since the
 * first offer. Otherwise the error for the caller.
 */
export function firstVersionIn(
  before: Record,
  { offeredHlc, doubted }: SecondOffer,
  writeId: number,
): Dotted | HutchError | undefined {
  const written = before.filter(
    ({ actor, counterMax }) => counterMax > offeredHlc && doubted.includes(nodeOf(actor)),
  );
  if (written.length === 0) return undefined;
  const isOwn = ({ counter, payload }: Dotted): boolean =>
    counter > offeredHlc && payload.writeId === writeId;
  return newestFirst(written).find(isOwn) ?? mayBeOvertaken();
}

export function mayBeOvertaken(): HutchError {
  return new HutchError(
    "write-indeterminate",
    "Cannot tell whether the write is applied: its coordinator did not respond in time, and the key has " +
      "changed since; read the key before you write again",
  );
}

/** The decision that keeps `own` as the write's version. */
export function decideToKeep(
  before: Record,
  own: Dotted,
  { offeredHlc, dropsEarlier }: SecondOffer,
  { context, settledHlc, nowMs }: WriteSetting,
): WriteDecision {
  const after = dropsEarlier ? withoutEarlier(before, own, offeredHlc, settledHlc) : before;
  const countIn = (record: Record): number => distinctValues(newestFirst(record), nowMs).length;
  const seen =
    valueCount(after) === 1
      ? contextOf(after)
      : withDot(clampContext(context ?? EMPTY_CONTEXT, after), own.actor, own.counter);
  return {
    after,
    counter: own.counter,
    seen,
    seenHlc: own.payload.hlc,
    conflictDropped: after === before ? 0 : Math.max(0, countIn(before) - countIn(after) - 1),
    isUnread: false,
  };
}
