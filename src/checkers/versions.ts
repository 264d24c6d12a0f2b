/**
 * Checks the versions of a key that reads return.
 *
 *   S2  every value was sent by a client, to this key, before the read ended, by a write that has not surely failed
 *   S1  a version that a read knows of (its context covers the dot) and does not show has been *replaced* by a write;
 *       and the final read knows of every acknowledged write
 *   S3  a read that knows of a write does not show what that write has replaced: what was deleted stays deleted
 *   S4  of two siblings none has replaced the other, and no two are of one writer: there are no more siblings than
 *       concurrent writers
 *   expiry  no value is shown after it has expired
 *
 * The amnesty (`amnesty.ts`) decides which data may be lost. The final read may lack dead writes that were
 * garbage-collected. It never returns a version that an acknowledged write has replaced, whether or not it covers that
 * write, so collected data is not resurrected.
 *
 * What may have replaced version d, written by w:
 *   a write with a context                       what its context covered; of single dots those that the context of its
 *                                                response covers too, because a coordinator that lacks such a version
 *                                                cannot replace it, and says so
 *   one without (a delete, or a blind put where
 *   the bucket lets it supersede), acknowledged  what the context of its response covers, besides itself: the state
 *                                                its coordinator held
 *   the same, with an indeterminate attempt      possibly any version that existed, since that cannot be determined
 *   in lww                                       writes with a greater timestamp, and those without a response
 */
import {
  type History,
  NOTHING_SEEN,
  type Operation,
  type Seen,
  type Version,
  type Violation,
  covers,
  isWrite,
  lastChanceMs,
  placeOf,
} from "./history.ts";
import type { Amnesty } from "./amnesty.ts";

/** An expired key may be visible for this much longer, in addition to clock error. */
const EXPIRY_GRACE_MS = 1000;
const CLOCK_ERROR_MS = 1000;

/** @param finals reads at ALL of every key, after everything has healed */
export function checkVersions(
  history: History,
  finals: readonly Operation[],
  amnesty?: Amnesty,
): Violation[] {
  const byKey = history.byKey();
  const final = new Map(finals.map((read) => [placeOf(read), read]));
  return [...byKey].flatMap(([key, operations]) =>
    checkKey(key, operations, final.get(key), amnesty),
  );
}

function checkKey(
  key: string,
  operations: readonly Operation[],
  final: Operation | undefined,
  amnesty: Amnesty | undefined,
): Violation[] {
  const judge = new KeyJudge(key, operations, amnesty);
  for (const read of operations)
    if (read.kind === "get" && read.outcome === "ok" && read !== final) judge.read(read);
  if (final !== undefined) judge.final(final);
  return judge.violations;
}

class KeyJudge {
  readonly violations: Violation[] = [];
  private readonly key: string;
  private readonly writes: readonly Operation[];
  /** The versions that each write has certainly replaced. Every read is checked against them. */
  private readonly replaced: ReadonlyMap<Operation, Seen>;
  private readonly byValue = new Map<string, Operation>();
  private readonly amnesty: Amnesty | undefined;
  readonly #shownByValue: ReadonlyMap<string | undefined, readonly Version[]>;

  constructor(key: string, operations: readonly Operation[], amnesty: Amnesty | undefined) {
    this.key = key;
    this.amnesty = amnesty;
    this.writes = operations.filter(isWrite);
    const shown = operations
      .filter(({ kind }) => kind === "get")
      .flatMap(({ versions }) => versions);
    this.#shownByValue = Map.groupBy(shown, ({ value }) => value);
    this.replaced = new Map(this.writes.map((write) => [write, replacedBy(write)]));
    for (const write of this.writes) if (write.kind === "put") this.byValue.set(write.value, write);
  }

  /** @param hasConverged everything has healed */
  read(read: Operation, hasConverged = false): void {
    const shown = new Set(read.versions.map(({ dot }) => dot));
    for (const version of read.versions) this.checkWritten(read, version);
    for (const version of read.versions) this.checkNotReplaced(read, version, shown, hasConverged);
    this.checkDistinct(read);
    for (const write of this.writes)
      if (write.dot !== "" && covers(read.seen, write.dot) && !isShown(read, write, shown))
        this.checkReplaced(read, write);
  }

  /** Every acknowledged write is known. */
  final(read: Operation): void {
    if (read.outcome !== "ok") {
      this.report("S1", `the final read ended with ${read.attempts.at(-1)?.status}`);
      return;
    }
    this.read(read, true);
    for (const write of this.writes) {
      if (write.outcome !== "ok") continue;
      for (const { dot } of read.versions) this.checkNotResurrected(read, dot, write);
      if (covers(read.seen, write.dot) || isShown(read, write)) continue;
      if (this.amnesty?.isQuarantined(this.key, write.dot, read.endMs) === true) continue;
      if (!this.isCollected(read, write))
        this.report("S1", `acknowledged ${name(write)} is lost: the final state does not know it`);
    }
  }

  /** Was the write deleted, expired or replaced, and then garbage-collected with the whole state? */
  private isCollected(read: Operation, write: Operation): boolean {
    if (this.amnesty?.covers(this.key, write.dot, read.endMs) !== true) return false;
    return hasDied(write, read.endMs) || this.isReplaced(read, write);
  }

  /** A deleted version is not resurrected after its tombstone is garbage-collected. */
  private checkNotResurrected(read: Operation, dot: string, write: Operation): void {
    if (write.dot === dot || covers(read.seen, write.dot) || write.kind !== "delete") return;
    const isBack =
      write.bucket.conflicts === "lww"
        ? this.hlcOf(dot) < write.seen.hlc
        : covers(this.replaced.get(write)!, dot);
    if (isBack)
      this.report(
        "no resurrection",
        `${name(read)} shows ${dot}, which ${name(write)} has deleted`,
      );
  }

  /** The timestamp of an acknowledged write; Infinity where it is not known. */
  private hlcOf(dot: string): number {
    const write = this.writes.find((each) => each.dot === dot && each.outcome === "ok");
    return write?.seen.hlc ?? Infinity;
  }

  private checkWritten(read: Operation, { dot, value }: Version): void {
    if (value === undefined) return;
    const write = this.byValue.get(value);
    if (write === undefined)
      this.report("S2", `${name(read)} showed "${value}", which no client wrote`);
    else if (write.startMs > read.endMs)
      this.report("S2", `${name(read)} showed "${value}" before ${name(write)}`);
    else if (write.outcome === "fail")
      this.report("S2", `${name(read)} showed "${value}" at ${dot}, but ${name(write)} had failed`);
    else if (isLongExpired(write, read))
      this.report(
        "expiry",
        `${name(read)} showed "${value}", expired since ${write.ttlMs} ms after`,
      );
  }

  /** No write that the read covers has replaced a version that it returns. */
  private checkNotReplaced(
    read: Operation,
    { dot }: Version,
    shown: ReadonlySet<string>,
    hasConverged: boolean,
  ): void {
    for (const write of this.writes) {
      if (write.outcome !== "ok" || write.dot === dot || !covers(read.seen, write.dot)) continue;
      if (!covers(this.replaced.get(write)!, dot)) continue;
      if (!hasConverged && this.mayBeHearsay(read, write, dot)) continue;
      const invariant = shown.has(write.dot) && write.kind === "put" ? "S4" : "S3";
      this.report(invariant, `${name(read)} shows ${dot}, which ${name(write)} has replaced`);
    }
  }

  /**
   * A read may cover `write` only through the context of a later write. That says nothing about a single dot which
   * `write` has replaced, if the later coordinator did not hold it
   * (docs/internals/decisions/writes.md#signed-contexts).
   */
  private mayBeHearsay(read: Operation, write: Operation, dot: string): boolean {
    if (covers({ ...this.replaced.get(write)!, dots: NO_DOTS }, dot)) return false;
    return this.writes.some(
      (later) =>
        later.outcome !== "fail" &&
        later.startMs <= read.endMs &&
        covers(later.given ?? NOTHING_SEEN, write.dot) &&
        !covers(this.replaced.get(later)!, dot),
    );
  }

  /** Values are unique, so equal ones come from one write. Two tombstones count as one. */
  private checkDistinct(read: Operation): void {
    const writers = new Set(read.versions.map(({ value }) => value));
    const count = read.versions.length;
    if (count > writers.size)
      this.report("S4", `${name(read)} shows ${count} siblings of ${writers.size} writers`);
  }

  private isReplaced(read: Operation, write: Operation): boolean {
    return this.writes.some(
      (other) => other !== write && other.startMs <= read.endMs && this.mayReplace(other, write),
    );
  }

  private mayReplace(other: Operation, write: Operation): boolean {
    if (other.outcome === "fail") return false;
    const mayHaveMet = lastChanceMs(other) >= write.startMs;
    if (other.bucket.conflicts === "lww") return mayHaveMet || isLaterInLww(other, write);
    const { given } = other;
    if (given !== undefined) return this.#dotsOf(write).some((dot) => covers(given, dot));
    if (other.kind === "put" && other.bucket.blindPut === "sibling") return false;
    return mayHaveMet || covers(this.replaced.get(other)!, write.dot);
  }

  /** A write that two coordinators have stored has two dots, and whatever replaces one replaces both. */
  #dotsOf(write: Operation): readonly string[] {
    const shown = write.kind === "put" ? this.#shownByValue.get(write.value) : undefined;
    return [write.dot, ...(shown ?? []).map(({ dot }) => dot)];
  }

  private checkReplaced(read: Operation, write: Operation): void {
    if (this.isReplaced(read, write) || this.isCollected(read, write)) return;
    if (write.ttlMs > 0 && hasDied(write, read.endMs)) return;
    this.report("S1", `${name(read)} does not show ${name(write)}, which no write has replaced`);
  }

  private report(invariant: string, message: string): void {
    this.violations.push({ invariant, message, key: this.key });
  }
}

function hasDied({ kind, startMs, ttlMs }: Operation, byMs: number): boolean {
  return kind === "delete" || (ttlMs > 0 && startMs + ttlMs - CLOCK_ERROR_MS <= byMs);
}

function isLongExpired({ outcome, ttlMs, endMs }: Operation, read: Operation): boolean {
  if (outcome !== "ok" || ttlMs === 0) return false;
  return read.startMs > endMs + ttlMs + EXPIRY_GRACE_MS + CLOCK_ERROR_MS;
}

/** Equal values are returned once: one tombstone stands for all tombstones, and a value for all its dots. */
function isShown(
  { versions, isTombstone }: Operation,
  write: Operation,
  shown: ReadonlySet<string> = NO_DOTS,
): boolean {
  if (shown.has(write.dot)) return true;
  if (write.kind === "delete")
    return isTombstone || versions.some(({ value }) => value === undefined);
  return versions.some(({ value }) => value === write.value);
}

const NO_DOTS: ReadonlySet<string> = new Set();

/**
 * The versions that an acknowledged write has certainly replaced. They may include its own dot, which callers exclude.
 */
export function replacedBy({ bucket, kind, given, seen }: Operation): Seen {
  if (bucket.conflicts === "lww") return NOTHING_SEEN;
  if (given !== undefined) return { ...given, dots: common(given.dots, seen) };
  if (kind === "put" && bucket.blindPut === "sibling") return NOTHING_SEEN;
  return seen;
}

function common(dots: ReadonlySet<string>, seen: Seen): ReadonlySet<string> {
  return new Set([...dots].filter((dot) => covers(seen, dot)));
}

/** The actor breaks ties between equal timestamps, so that all nodes choose the same value. */
function isLaterInLww(other: Operation, write: Operation): boolean {
  if (other.seen.hlc !== write.seen.hlc) return other.seen.hlc > write.seen.hlc;
  return other.dot > write.dot;
}

export function name({ id, client, kind, value }: Operation): string {
  return `#${id} ${client} ${kind}${value === "" ? "" : ` "${value}"`}`;
}
