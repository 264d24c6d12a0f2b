/**
 * The dumb twin of merged values: it keeps every operation, and of each which others it has taken away. Merging is a
 * union; what people see is folded from the operations that nobody has taken away.
 */
import { compareBytes, utf8 } from "../../../src/base/bytes.ts";
import type { Actor } from "../../../src/causality/actor.ts";
import type { Change } from "../../../src/causality/change.ts";

type Kind = "count" | "member" | "latest" | "plain" | "deletion";

interface Operation {
  readonly id: string;
  readonly actor: Actor;
  readonly hlc: number;
  readonly kind: Kind;
  readonly field: string;
  /** Of a count the amount. */
  readonly content: string;
}

export interface Twin {
  readonly operations: ReadonlyMap<string, Operation>;
  readonly removed: ReadonlySet<string>;
}

export const NO_OPERATIONS: Twin = { operations: new Map(), removed: new Set() };

export function mergeTwins(a: Twin, b: Twin): Twin {
  return {
    operations: new Map([...a.operations, ...b.operations]),
    removed: new Set([...a.removed, ...b.removed]),
  };
}

const aliveIn = ({ operations, removed }: Twin): Operation[] =>
  [...operations.values()].filter(({ id }) => !removed.has(id));

const newest = (operations: readonly Operation[]): Operation | undefined =>
  operations.toSorted((a, b) => b.hlc - a.hlc || (a.actor < b.actor ? 1 : -1))[0];

/** The merging operations that people see, of those that are alive. */
function shownOf(alive: readonly Operation[]): Operation[] {
  const merging = alive.filter(({ kind }) => kind !== "plain" && kind !== "deletion");
  const isWhole = newest(merging)?.field === "";
  const level = merging.filter(({ field }) => (field === "") === isWhole);
  return level.filter(
    ({ field, kind }) => newest(level.filter((other) => other.field === field))!.kind === kind,
  );
}

export function isSettled(twin: Twin): boolean {
  return aliveIn(twin).every(({ kind }) => kind !== "plain");
}

export function writeTwin(
  twin: Twin,
  actor: Actor,
  hlc: number,
  write: Change | "put" | "delete",
): Twin {
  let shown = shownOf(aliveIn(twin));
  const removed = new Set(twin.removed);
  const added: Operation[] = [];
  const isTaken = (operation: Operation): boolean => removed.has(operation.id);
  const add = (kind: Kind, field: string, content: string): void => {
    const id = `${actor}.${hlc}.${added.length}`;
    added.push({ id, actor, hlc, kind, field, content });
  };
  const take = (isMeant: (operation: Operation) => boolean): void => {
    for (const operation of [...shown, ...added]) if (isMeant(operation)) removed.add(operation.id);
  };
  const visible = new Set(shown.map(({ id }) => id));
  for (const { id } of aliveIn(twin))
    if (!visible.has(id) || typeof write === "string") removed.add(id);
  shown = shown.filter((operation) => !isTaken(operation));
  if (typeof write === "string") add(write === "put" ? "plain" : "deletion", "", "");
  else
    for (const step of write) {
      const { word, field } = step;
      if (word === "delete") take((operation) => operation.field === field);
      else if (word === "increment") add("count", field, String(step.amount));
      else {
        const isOne = word !== "set";
        take((other) => other.field === field && (!isOne || other.content === step.json));
        if (word !== "remove") add(isOne ? "member" : "latest", field, step.json);
      }
    }
  const operations = new Map([...twin.operations, ...added.map((one) => [one.id, one] as const)]);
  return { operations, removed };
}

/** The JSON that a GET gives; "" where nothing is there. */
export function foldTwin(twin: Twin): string {
  const shown = shownOf(aliveIn(twin));
  if (shown.length === 0) return "";
  const foldField = (field: string): string => {
    const own = shown.filter((operation) => operation.field === field);
    const { kind, content } = newest(own)!;
    if (kind === "count") return String(own.reduce((sum, one) => sum + Number(one.content), 0));
    return kind === "latest" ? content : `[${sorted(own.map((one) => one.content)).join()}]`;
  };
  if (shown[0]!.field === "") return foldField("");
  const fields = sorted(shown.map(({ field }) => field));
  return `{${fields.map((field) => `${JSON.stringify(field)}:${foldField(field)}`).join()}}`;
}

const sorted = (texts: readonly string[]): string[] =>
  [...new Set(texts)].sort((a, b) => compareBytes(utf8(a), utf8(b)));
