/**
 * The preconditions of a request, in the order of RFC 9110, section 13.2.2:
 *
 *   1. If-Match, or without it If-Unmodified-Since        where it fails: 412
 *   2. If-None-Match, or without it If-Modified-Since     where it fails: 304 for a read, 412 for a write
 *
 * A date has whole seconds. It is ignored if it is invalid, or if the key is absent.
 */
import { type Condition, NO_CONDITION } from "../../quorum/operation.ts";
import { type Etags, conditionHolds } from "./header-values.ts";

export interface Preconditions {
  readonly ifMatch: Etags | undefined;
  readonly ifNoneMatch: Etags | undefined;
  /** Unix milliseconds, as the other. */
  readonly ifUnmodifiedSince: number | undefined;
  /** Only a read has one. */
  readonly ifModifiedSince: number | undefined;
}

/** The version that is stored now. */
export interface StoredVersion {
  /** "" for an absent key. */
  readonly etag: string;
  /** Unix milliseconds; of the newest of several. */
  readonly modifiedMs: number;
}

const SECOND_MS = 1000;
const NEVER: Condition = { kind: "if-match", etags: [] };

/** The step that fails, or "none". */
export function failedStep(
  wanted: Preconditions,
  stored: StoredVersion,
): "none" | "first" | "second" {
  const { ifMatch, ifNoneMatch, ifUnmodifiedSince, ifModifiedSince } = wanted;
  const { etag } = stored;
  const isFirstMet =
    ifMatch === undefined
      ? !isModifiedSince(stored, ifUnmodifiedSince, false)
      : conditionHolds({ kind: "if-match", etags: ifMatch }, etag);
  if (!isFirstMet) return "first";
  const isSecondMet =
    ifNoneMatch === undefined
      ? isModifiedSince(stored, ifModifiedSince, true)
      : conditionHolds({ kind: "if-none-match", etags: ifNoneMatch }, etag);
  return isSecondMet ? "none" : "second";
}

/** @param otherwise where there is no date to compare */
function isModifiedSince(
  { etag, modifiedMs }: StoredVersion,
  dateMs: number | undefined,
  otherwise: boolean,
): boolean {
  if (dateMs === undefined || etag === "") return otherwise;
  return Math.floor(modifiedMs / SECOND_MS) * SECOND_MS > dateMs;
}

/**
 * The preconditions as one condition that the coordinator of a write evaluates; `undefined` if that
 * needs a read first.
 */
export function singleCondition(wanted: Preconditions): Condition | undefined {
  const { ifMatch, ifNoneMatch, ifUnmodifiedSince } = wanted;
  if (ifMatch === undefined && ifUnmodifiedSince !== undefined) return undefined;
  if (ifMatch !== undefined && ifNoneMatch !== undefined) return undefined;
  if (ifMatch !== undefined) return { kind: "if-match", etags: ifMatch };
  return ifNoneMatch === undefined ? NO_CONDITION : { kind: "if-none-match", etags: ifNoneMatch };
}

/** After that read, the condition is that the stored version has not changed since. */
export function pinnedCondition(wanted: Preconditions, stored: StoredVersion): Condition {
  if (failedStep(wanted, stored) !== "none") return NEVER;
  if (stored.etag !== "") return { kind: "if-match", etags: [stored.etag] };
  const { ifNoneMatch } = wanted;
  return ifNoneMatch === undefined ? NO_CONDITION : { kind: "if-none-match", etags: ifNoneMatch };
}
