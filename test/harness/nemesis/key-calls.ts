/**
 * Judges keys whose calls must each be one atomic step: those of strong buckets, and those of Redis commands.
 *
 *   register   is linearizable
 *   count      a counter, or the length of a list: no two additions get the same result, a later call sees an earlier
 *              one, and no result exceeds the additions that were sent
 *   list       in the end it has each acknowledged item at the position of its reply, and no item twice or unsent
 *
 * An ordinary bucket may lose a command that overlaps a takeover of its key (docs/reference/guarantees.md). Such losses are
 * counted. A strong bucket is judged without any takeover.
 */
import type { Outcome, Violation } from "../../../src/checkers/history.ts";
import { checkRegister } from "../../../src/checkers/linearizable.ts";
import type { RegisterCall } from "../../../src/checkers/register.ts";
import type { Disturbance } from "./machine.ts";

/** Fewer acknowledged operations prove nothing. */
const OK_SHARE_MIN = 0.3;
/** Five times the simulator's, because one undecided key among thousands fails the run. */
const BUDGET = { statesMax: 10_000_000 };

export interface Call {
  readonly startMs: number;
  readonly endMs: number;
  readonly outcome: Outcome;
}

export interface CountCall extends Call {
  readonly kind: "add" | "read";
  /** Unique within its key. An addition to a list pushes it. */
  readonly name: string;
  /** The count after an acknowledged call. */
  readonly result: number;
}

/** Each is by key. */
export interface KeyCalls {
  readonly registers: Record<string, RegisterCall[]>;
  readonly counts: Record<string, CountCall[]>;
  /** The final items of the counts that are lists. */
  readonly lists: Record<string, readonly string[]>;
}

export interface Verdict {
  readonly violations: readonly Violation[];
  /** Lines for the report. */
  readonly figures: readonly string[];
}

type MayBeLost = (call: Call) => boolean;

export function judgeKeys(
  title: string,
  { registers, counts, lists }: KeyCalls,
  takeovers: readonly Disturbance[],
): Verdict {
  const mayBeLost: MayBeLost = ({ startMs, endMs }) =>
    takeovers.some(({ fromMs, toMs }) => startMs <= toMs && endMs >= fromMs);
  const all: Call[] = [...Object.values(registers), ...Object.values(counts)].flat();
  const violations = checkShare(all, title);
  const excused = { pushes: 0, increments: 0, reads: 0, strings: 0 };
  for (const [key, calls] of Object.entries(registers)) {
    const found = checkRegister(calls, key, BUDGET);
    if (found.length === 0) continue;
    const left = calls.some(mayBeLost)
      ? checkRegister(relaxed(calls, mayBeLost), key, BUDGET)
      : found;
    if (left.length === 0) excused.strings++;
    violations.push(...left);
  }
  for (const [key, calls] of Object.entries(counts)) {
    const items = lists[key];
    for (const message of [...excessOf(calls), ...misplacedIn(items ?? [], calls)])
      violations.push({ invariant: "wrong answer", message, key });
    for (const call of lostOf(calls, items, mayBeLost))
      if (!mayBeLost(call))
        violations.push({ invariant: "lost", message: JSON.stringify(call), key });
      else if (call.kind === "read") excused.reads++;
      else excused[items === undefined ? "increments" : "pushes"]++;
  }
  const figures = [`${title}: ${outcomesOf(all)}`];
  if (takeovers.length > 0)
    figures.push(
      `  during takeovers: ${outcomesOf(all.filter(mayBeLost))}`,
      `  lost or undone during takeovers: ${JSON.stringify(excused)}`,
    );
  return { violations, figures };
}

export function checkShare(calls: readonly Call[], key: string): Violation[] {
  const ok = calls.filter(({ outcome }) => outcome === "ok").length;
  if (ok > 0 && ok >= OK_SHARE_MIN * calls.length) return [];
  const message = `only ${ok} of ${calls.length} operations were answered: this run proves nothing`;
  return [{ invariant: "share", message, key }];
}

/**
 * A write that may be lost gets an unknown outcome. A read during a takeover is left out if it shows such a write,
 * because two nodes may then show theirs in turn.
 */
function relaxed(calls: readonly RegisterCall[], mayBeLost: MayBeLost): RegisterCall[] {
  const open = calls.filter(
    (call) => call.kind !== "read" && call.outcome !== "fail" && mayBeLost(call),
  );
  return calls.flatMap((call): RegisterCall[] => {
    if (call.kind !== "read") return [open.includes(call) ? { ...call, outcome: "info" } : call];
    const isShown = (write: RegisterCall): boolean =>
      write.startMs <= call.endMs && ("arg" in write ? write.arg : undefined) === call.result;
    return mayBeLost(call) && open.some(isShown) ? [] : [call];
  });
}

const mayHaveAdded = ({ kind, outcome }: CountCall): boolean =>
  kind === "add" && outcome !== "fail";

function excessOf(calls: readonly CountCall[]): string[] {
  return calls.flatMap(({ name, outcome, endMs, result }) => {
    const sent = calls.filter((call) => mayHaveAdded(call) && call.startMs <= endMs).length;
    const isPossible = Number.isInteger(result) && result <= sent;
    return outcome !== "ok" || isPossible ? [] : [`${name} got ${result} after ${sent} additions`];
  });
}

function misplacedIn(items: readonly string[], calls: readonly CountCall[]): string[] {
  return items.flatMap((item, index) => {
    const push = calls.find((call) => mayHaveAdded(call) && call.name === item);
    if (push === undefined) return [`${item} was refused or never sent`];
    if (items.indexOf(item) < index) return [`${item} is in the list twice`];
    if (push.outcome !== "ok" || push.result === index + 1) return [];
    return [`${item} got position ${push.result}, and has ${index + 1}`];
  });
}

/** The acknowledged calls whose result did not last. */
function lostOf(
  calls: readonly CountCall[],
  items: readonly string[] | undefined,
  mayBeLost: MayBeLost,
): CountCall[] {
  // Of two concurrent additions with one result, the earlier in this order counts as the lost one.
  const answered = calls
    .filter(({ outcome }) => outcome === "ok")
    .sort((a, b) => Number(mayBeLost(b)) - Number(mayBeLost(a)));
  return answered.filter((call, index) => {
    const hasMissed = ({ startMs, kind, result }: CountCall): boolean =>
      startMs > call.endMs && (kind === "add" ? result - 1 : result) < call.result;
    const isTwin = ({ endMs, kind, result }: CountCall): boolean =>
      kind === "add" && result === call.result && endMs >= call.startMs;
    if (answered.some(hasMissed)) return true;
    if (call.kind === "read") return false;
    return items === undefined
      ? answered.slice(index + 1).some(isTwin)
      : !items.includes(call.name);
  });
}

function outcomesOf(calls: readonly Call[]): string {
  const { ok = [], fail = [], info = [] } = Object.groupBy(calls, ({ outcome }) => outcome);
  return `${ok.length} calls answered, ${fail.length} refused, ${info.length} unknown`;
}
