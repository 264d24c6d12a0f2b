/**
 * Dots and clocks: S5 and S6.
 *
 *   S5  a dot never stands for two values: in reads, in responses, in every message between nodes. Only
 *       trimming may turn a value into a tombstone, which has the same timestamp and expiry
 *   S6  the clock of a node never goes back: of two writes that it coordinated in sequence, the second has the
 *       greater counter. A new incarnation may start a little lower if power was lost before the clock's ceiling was
 *       durable; a write is still never stamped below the versions of its key
 */
import type { Record } from "../causality/record.ts";
import { dotText } from "../causality/actor.ts";
import {
  type History,
  type Operation,
  type Violation,
  covers,
  isWrite,
  ownDot,
  parseDot,
  placeOf,
} from "./history.ts";

const DELETED = "(deleted)";
const UTF8 = new TextDecoder();

/** The value that each dot stands for, from all observations. */
export class DotBook {
  readonly violations: Violation[] = [];
  private readonly meanings = new Map<string, string>();
  private readonly dots = new Map<string, string[]>();
  /** The first timestamp and expiry of each dot in a message. */
  private readonly lifetimes = new Map<string, string>();
  private readonly trimmed = new Set<string>();
  /** Values with a time to live. */
  readonly expiring = new Set<string>();

  get count(): number {
    return this.meanings.size;
  }

  meaningOf(dot: string): string | undefined {
    return this.meanings.get(dot);
  }

  /** All dots that stand for this value. */
  dotsOf(meaning: string): readonly string[] {
    return this.dots.get(meaning) ?? [];
  }

  /** @param key for the message; the same dot on two keys is a violation as well */
  note(dot: string, meaning: string, key: string): void {
    const known = this.meanings.get(dot);
    if (known === undefined) this.learn(dot, meaning);
    else if (known !== meaning)
      this.violations.push({
        invariant: "S5",
        message: `dot ${dot} stands for "${known}" and for "${meaning}"`,
        key,
      });
  }

  private learn(dot: string, meaning: string): void {
    this.meanings.set(dot, meaning);
    const dots = this.dots.get(meaning);
    if (dots === undefined) this.dots.set(meaning, [dot]);
    else dots.push(dot);
  }

  /** For `SimClusterOptions.tap`. */
  noteRecord(record: Record, kind: string): void {
    for (const { actor, values } of record)
      for (const { counter, payload } of values) {
        const dot = dotText(actor, counter);
        const { isTombstone, piece, hlc, expiresAtMs, value } = payload;
        if (isTombstone && piece === undefined && expiresAtMs !== 0) this.trimmed.add(dot);
        else this.note(dot, isTombstone ? DELETED : UTF8.decode(value), kind);
        const lifetime = `${hlc} to ${expiresAtMs}`;
        const first = this.lifetimes.getOrInsert(dot, lifetime);
        if (first === lifetime || !this.trimmed.has(dot)) continue;
        const message = `the trimmed dot ${dot} lives from ${first} and from ${lifetime}`;
        this.violations.push({ invariant: "S5", message, key: kind });
      }
  }

  /** An expired value looks like a tombstone to later readers. */
  private mayHaveExpired(dot: string): boolean {
    return this.expiring.has(this.meanings.get(dot) ?? "");
  }

  noteOperation(operation: Operation): void {
    const key = placeOf(operation);
    for (const { dot, value } of operation.versions)
      if (value !== undefined || !this.mayHaveExpired(dot)) this.note(dot, value ?? DELETED, key);
    if (operation.dot === "") return;
    this.note(operation.dot, operation.kind === "put" ? operation.value : DELETED, key);
  }
}

/**
 * Determines the dots of acknowledged writes. A response's context covers the write's own dot and others, among
 * them any copy from an earlier coordinator. The own dot usually has the response's timestamp as its counter.
 * Otherwise the messages between nodes and the reads show which one stands for the written value. For a delete, or if
 * nothing showed the value, it is the newest dot that stands for nothing else. One that an earlier response has covered
 * comes last, because the clock of its node may have been ahead.
 */
export function nameDots(history: History, book: DotBook): void {
  // A write that two nodes have coordinated has two dots, and only a read may have shown the second.
  for (const read of history.operations)
    for (const { dot, value } of read.versions)
      if (value !== undefined && book.meaningOf(dot) === undefined)
        book.note(dot, value, placeOf(read));
  const byKey = history.byKey();
  for (const write of history.operations) {
    if (!isWrite(write) || write.outcome !== "ok") continue;
    const meaning = write.kind === "put" ? write.value : DELETED;
    const isOwn = (dot: string): boolean => book.meaningOf(dot) === meaning;
    const mayBeOwn = (dot: string): boolean => isOwn(dot) || book.meaningOf(dot) === undefined;
    const told = write.kind === "put" ? ownDot(write.seen, write.given, isOwn) : "";
    const isStamped = (dot: string): boolean =>
      parseDot(dot).counter === write.seen.hlc && mayBeOwn(dot);
    const stamped = ownDot(write.seen, write.given, isStamped);
    const isNew = (dot: string): boolean =>
      mayBeOwn(dot) && !wasCoveredBefore(dot, write, byKey.get(placeOf(write))!);
    const newest = (mayBe: (dot: string) => boolean): string =>
      ownDot(write.seen, write.given, mayBe);
    write.dot = stamped || told || newest(isNew) || newest(mayBeOwn) || write.dot;
  }
}

function wasCoveredBefore(dot: string, write: Operation, ofKey: readonly Operation[]): boolean {
  return ofKey.some(
    ({ outcome, endMs, seen }) => outcome === "ok" && endMs < write.startMs && covers(seen, dot),
  );
}

export function checkDots(history: History, book: DotBook = new DotBook()): Violation[] {
  for (const { ttlMs, value } of history.operations) if (ttlMs > 0) book.expiring.add(value);
  for (const operation of history.operations)
    if (operation.outcome === "ok") book.noteOperation(operation);
  return book.violations;
}

/** Checks S6 from the clients' responses. Real time orders writes whose intervals do not overlap. */
export function checkClocks(history: History): Violation[] {
  const minted = history.operations.filter(
    // A retry gets the response of the first attempt, with that attempt's dot.
    (own) => isWrite(own) && own.outcome === "ok" && own.attempts.length <= 1,
  );
  const byActor = Map.groupBy(minted, ({ dot }) => parseDot(dot).actor);
  return [...byActor.values()].flatMap(checkClockOfNode);
}

function checkClockOfNode(writes: readonly Operation[]): Violation[] {
  const byStart = writes.toSorted((a, b) => a.startMs - b.startMs);
  const byEnd = writes.toSorted((a, b) => a.endMs - b.endMs);
  const violations: Violation[] = [];
  let ended = 0;
  let greatest: Operation | undefined;
  for (const write of byStart) {
    while (ended < byEnd.length && byEnd[ended]!.endMs < write.startMs) {
      const other = byEnd[ended++]!;
      if (greatest === undefined || counterOf(other) > counterOf(greatest)) greatest = other;
    }
    if (greatest !== undefined && counterOf(greatest) >= counterOf(write))
      violations.push({
        invariant: "S6",
        message: `the clock went back: ${write.dot} of #${write.id} came after ${greatest.dot} of #${greatest.id}`,
        key: placeOf(write),
      });
  }
  return violations;
}

const counterOf = ({ dot }: Operation): number => parseDot(dot).counter;
