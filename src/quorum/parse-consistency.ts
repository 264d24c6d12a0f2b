/**
 * Turns the text of `X-Consistency` into the counts of one operation.
 *
 * 1. Parse a level word in any case, or an RFC 9651 dictionary of counts. An unknown word or key, a duplicate key, and
 *    a number that is not a plain integer are rejected.
 * 2. Resolve against the bucket and the effective N. Counts outside 1..N and contradictory counts are rejected. Counts
 *    that a dictionary omits come from the bucket's default level.
 *
 * Two headers of the same name arrive here joined by ", ". The result is valid only if the two form one dictionary, as
 * RFC 9651 requires.
 *
 * The bucket's own default is clamped instead of rejected: a bucket with n = 3 and `r=2` is valid on a single node.
 */
import { HutchError } from "../base/errors.ts";
import type { Consistency } from "./consistency.ts";
import type { BucketProperties } from "./operation.ts";
import { type BucketKind, kindOf } from "./bucket-kind.ts";

export type Level = Exclude<Consistency["level"], "">;

export const LEVELS: ReadonlyMap<string, Level> = new Map([
  ["ONE", "ONE"],
  ["QUORUM", "QUORUM"],
  ["ALL", "ALL"],
  ["STRONG", "STRONG"],
  ["EACH_QUORUM", "EACH_QUORUM"],
  // Only EACH_QUORUM asks other clusters, so these are plain synonyms.
  ["LOCAL_ONE", "ONE"],
  ["LOCAL_QUORUM", "QUORUM"],
]);

/** A dictionary's counts; 0 where it does not name one. */
export interface ConsistencyCounts extends Omit<Consistency, "isSloppy" | "level"> {
  readonly sloppy: boolean | undefined;
}

/** The parsed header, before it is resolved against a bucket. */
export type ConsistencyRequest =
  | { readonly kind: "level"; readonly level: Level }
  | { readonly kind: "counts"; readonly counts: ConsistencyCounts };

const NO_COUNTS: ConsistencyCounts = { n: 0, r: 0, w: 0, pr: 0, pw: 0, dw: 0, sloppy: undefined };
const COUNT_KEYS: readonly string[] = ["n", "r", "w", "pr", "pw", "dw"];
/** All but `n`. */
const ANSWER_KEYS = ["r", "w", "pr", "pw", "dw"] as const;
/** No valid dictionary of seven members is longer. */
const TEXT_LENGTH_MAX = 256;
const COUNT = /^[1-9][0-9]{0,3}$/;

/**
 * The meaning of one `X-Consistency` text.
 *
 * @throws HutchError `bad-consistency`, or `not-implemented` for a reserved level.
 * @example parseConsistency("r=1, w=3") // { kind: "counts", counts: { r: 1, w: 3, ... } }
 */
export function parseConsistency(text: string): ConsistencyRequest {
  if (text.length > TEXT_LENGTH_MAX) throw refused(text.slice(0, 32), "the text is too long");
  const trimmed = text.trim();
  const word = trimmed.toUpperCase();
  const level = LEVELS.get(word);
  if (level !== undefined) return { kind: "level", level };
  if (word === "ANY") {
    throw new HutchError(
      "not-implemented",
      `Cannot use consistency "${word}": the level is reserved and not built yet; use ONE, QUORUM or ALL`,
    );
  }
  if (!trimmed.includes("=") && trimmed !== "sloppy") {
    throw refused(trimmed, "want ONE, QUORUM, ALL or a dictionary such as r=2, w=2");
  }
  return { kind: "counts", counts: parseDictionary(trimmed) };
}

function parseDictionary(text: string): ConsistencyCounts {
  const members = new Map<string, number | boolean>();
  for (const member of text.split(",")) {
    const [key, value] = parseMember(text, member.trim());
    if (members.has(key)) throw refused(text, `"${key}" is given twice`);
    members.set(key, value);
  }
  return { ...NO_COUNTS, ...Object.fromEntries(members) };
}

function parseMember(text: string, member: string): [string, number | boolean] {
  const equals = member.indexOf("=");
  const key = equals < 0 ? member : member.slice(0, equals);
  const value = equals < 0 ? "?1" : member.slice(equals + 1);
  if (key === "sloppy") {
    if (value !== "?0" && value !== "?1")
      throw refused(text, `"sloppy" is "${value}", want ?0 or ?1`);
    return [key, value === "?1"];
  }
  if (!COUNT_KEYS.includes(key)) {
    throw refused(text, `"${key}" is not one of ${COUNT_KEYS.join(", ")}, sloppy`);
  }
  if (!COUNT.test(value)) throw refused(text, `"${key}" is "${value}", want an integer in 1..N`);
  return [key, Number(value)];
}

/**
 * The counts for one operation: `text` as a client gave it, or the bucket's default where it is `undefined`.
 *
 * @param effectiveN min(bucket's n, nodes in the layout)
 * @throws HutchError `bad-consistency`, `not-implemented`
 */
export function consistencyFor(
  text: string | undefined,
  properties: BucketProperties,
  effectiveN: number,
): Consistency {
  if (text === undefined) return defaultConsistency(properties, effectiveN);
  if (text === "QUORUM") return levelConsistency("QUORUM", effectiveN, properties.strict);
  const request = parseConsistency(text);
  if (
    request.kind === "level" &&
    request.level === "STRONG" &&
    kindOf(properties).name !== "strong"
  )
    throw refused(text, 'the bucket is not strong; set {"strong":true} on an empty bucket');
  if (request.kind === "level")
    return levelConsistency(request.level, effectiveN, properties.strict);
  return countsConsistency(text, request.counts, properties, effectiveN);
}

/** Throws unless `text` can be the default level of a bucket of `n` replicas. */
export function checkDefaultConsistency(text: string, n: number, strict: boolean): void {
  const request = parseConsistency(text);
  if (request.kind === "level" && request.level === "STRONG")
    throw refused(text, 'it is the level of strong buckets; set {"strong":true}');
  if (request.kind === "level") return;
  countsAgree(text, request.counts, n, n, strict);
  const { r, w } = request.counts;
  relationsHold(text, r || n, w || n, request.counts);
}

/** The bucket's default, with every count clamped to what the layout can give. */
function defaultConsistency(properties: BucketProperties, n: number): Consistency {
  const { defaultLevel } = kindOf(properties);
  if (defaultLevel !== undefined) return unnamedLevel(defaultLevel, n, defaultLevel === "STRONG");
  // Nearly every bucket has this level, so it skips the parser.
  if (properties.consistency === "QUORUM") return unnamedLevel("QUORUM", n, properties.strict);
  const request = parseConsistency(properties.consistency);
  if (request.kind === "level") return unnamedLevel(request.level, n, properties.strict);
  const counts = { ...request.counts };
  for (const key of ANSWER_KEYS) counts[key] = Math.min(counts[key], n);
  const isSloppy = (counts.sloppy ?? true) && !properties.strict;
  return { ...complete(n, counts, { r: quorumOf(n), w: quorumOf(n) }, isSloppy), isDefault: true };
}

/** For Redis, imports and deletions: the level of the kind, or else a strict quorum whatever the bucket says. */
export function strictDefault({ defaultLevel }: BucketKind, n: number): Consistency {
  return unnamedLevel(defaultLevel ?? "QUORUM", n, true);
}

/** Counts that a client gave. */
function countsConsistency(
  text: string,
  counts: ConsistencyCounts,
  properties: BucketProperties,
  n: number,
): Consistency {
  countsAgree(text, counts, properties.n, n, properties.strict);
  const base = defaultConsistency(properties, n);
  const isSloppy = counts.sloppy ?? base.isSloppy;
  const resolved = complete(n, counts, base, isSloppy);
  relationsHold(text, resolved.r, resolved.w, counts);
  return resolved;
}

/** Every count is in 1..N, `n` is the bucket's, and a strict bucket stays strict. */
function countsAgree(
  text: string,
  counts: ConsistencyCounts,
  bucketN: number,
  n: number,
  strict: boolean,
): void {
  if (counts.n !== 0 && counts.n !== bucketN) {
    throw refused(text, `"n" is ${counts.n}, the bucket has ${bucketN}`);
  }
  for (const key of ANSWER_KEYS) {
    if (counts[key] > n) throw refused(text, `"${key}" is ${counts[key]}, want 1..${n}`);
  }
  if (strict && counts.sloppy === true) throw refused(text, "the bucket is strict; use sloppy=?0");
}

/** A partial count cannot exceed its total, as in two primary replicas among one response. */
function relationsHold(text: string, r: number, w: number, counts: ConsistencyCounts): void {
  const { pr, pw, dw } = counts;
  if (pr > r) throw refused(text, `"pr" is ${pr}, want at most r = ${r}`);
  if (pw > w) throw refused(text, `"pw" is ${pw}, want at most w = ${w}`);
  if (dw > w) throw refused(text, `"dw" is ${dw}, want at most w = ${w}`);
}

/** Fills in the counts that are omitted. A given `pr`, `pw` or `dw` raises an omitted `r` or `w`. */
function complete(
  n: number,
  counts: ConsistencyCounts,
  base: Pick<Consistency, "r" | "w">,
  isSloppy: boolean,
): Consistency {
  const r = counts.r !== 0 ? counts.r : Math.max(base.r, counts.pr);
  const w = counts.w !== 0 ? counts.w : Math.max(base.w, counts.pw, counts.dw);
  return {
    n,
    r,
    w,
    // Without fallback nodes, every response comes from a primary replica.
    pr: isSloppy ? counts.pr : r,
    pw: isSloppy ? counts.pw : w,
    dw: counts.dw,
    isSloppy,
    level: "",
  };
}

/**
 * A named level. All levels except `ONE` and `QUORUM` count only primary replicas, whatever the bucket says. The
 * objects are cached.
 */
export function levelConsistency(level: Level, n: number, isStrict: boolean): Consistency {
  return (knownLevels[slotOf(level, n, isStrict)] ??= makeLevel(level, n, isStrict));
}

function unnamedLevel(level: Level, n: number, isStrict: boolean): Consistency {
  const slot = slotOf(level, n, isStrict);
  return (knownDefaults[slot] ??= { ...makeLevel(level, n, isStrict), isDefault: true });
}

/**
 * The counts that an operation needs in a replica set of `count` nodes.
 *
 * @param isRead the set is the one that reads use, whose required counts are never lowered
 */
export function neededOf(consistency: Consistency, count: number, isRead: boolean): Consistency {
  return isRead && count < consistency.n ? consistency : consistencyAmong(consistency, count);
}

/**
 * Translates the counts to a replica set of another size. During a change of the layout or of a bucket's n, the active
 * layouts may have sets of different sizes. A count that was raised above its level to a quorum stays a quorum, and
 * read and write quorums that overlapped still overlap.
 */
export function consistencyAmong(consistency: Consistency, n: number): Consistency {
  if (consistency.n === n) return consistency;
  const { level, isSloppy, dw } = consistency;
  const counts = level === "" ? countsAmong(consistency, n) : levelAmong(consistency, level, n);
  return { n, ...counts, dw: Math.min(dw, n), isSloppy, level };
}

type Counts = Pick<Consistency, "r" | "w" | "pr" | "pw">;

function levelAmong(given: Consistency, level: Level, n: number): Counts {
  const isStrict = !given.isSloppy;
  const before = levelConsistency(level, given.n, isStrict);
  const now = levelConsistency(level, n, isStrict);
  const among = (count: keyof Counts): number =>
    given[count] > before[count] ? Math.max(now[count], quorumOf(n)) : now[count];
  return { r: among("r"), w: among("w"), pr: among("pr"), pw: among("pw") };
}

function countsAmong({ n: before, r, w, pr, pw }: Consistency, n: number): Counts {
  const among = (count: number, other: number): number =>
    Math.min(n, count + other > before ? Math.max(count, quorumOf(n)) : count);
  return { r: among(r, w), w: among(w, r), pr: among(pr, pw), pw: among(pw, pr) };
}

const SLOTS = { QUORUM: 0, ONE: 2, ALL: 4, STRONG: 6, EACH_QUORUM: 8 } as const satisfies Record<
  Level,
  number
>;
const SLOTS_OF_N = 10;
/** Indexed by N, level and strictness; N is small. */
const knownLevels: Consistency[] = [];
const knownDefaults: Consistency[] = [];

function slotOf(level: Level, n: number, isStrict: boolean): number {
  return n * SLOTS_OF_N + SLOTS[level] + (isStrict ? 1 : 0);
}

function makeLevel(level: Level, n: number, isStrict: boolean): Consistency {
  const count = level === "ONE" ? 1 : level === "ALL" ? n : quorumOf(n);
  const isSloppy = !isStrict && (level === "ONE" || level === "QUORUM");
  const primaryCount = isSloppy ? 0 : count;
  return { n, r: count, w: count, pr: primaryCount, pw: primaryCount, dw: 0, isSloppy, level };
}

/** floor(N / 2) + 1. */
export function quorumOf(n: number): number {
  return (n >> 1) + 1;
}

function refused(text: string, why: string): HutchError {
  return new HutchError("bad-consistency", `Cannot use consistency "${text}": ${why}`);
}
