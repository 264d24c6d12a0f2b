/**
 * Siblings that are collections of one type, as one collection. In a linked bucket each cluster has acknowledged its
 * own sibling, so a command must not drop it (docs/internals/decisions/interfaces.md#redis-and-siblings).
 *
 * The result has every member of every sibling, and it depends only on the siblings, so all clusters compute the same.
 * A member that only one side has removed is therefore back.
 */
import { unreachable } from "../../base/assert.ts";
import type { Value } from "./typed-value.ts";

/** @param values the newest first. Returns `undefined` unless all are collections of one type. */
export function united(values: readonly Value[]): Value | undefined {
  let union = values.at(-1);
  for (const newer of values.toReversed().slice(1)) union &&= unionOf(union, newer);
  return union;
}

/** The newer value of a field or a score wins. */
function unionOf(older: Value, newer: Value): Value | undefined {
  switch (older.kind) {
    case "string":
      return undefined;
    case "set":
      return newer.kind === "set"
        ? { kind: "set", items: older.items.union(newer.items) }
        : undefined;
    case "hash":
      if (newer.kind !== "hash") return undefined;
      return { kind: "hash", items: new Map([...older.items, ...newer.items]) };
    case "zset":
      if (newer.kind !== "zset") return undefined;
      return { kind: "zset", items: new Map([...older.items, ...newer.items]) };
    case "list":
      if (newer.kind !== "list") return undefined;
      return { kind: "list", items: withMissing(newer.items.slice(), older.items.slice()) };
    default:
      return unreachable(older);
  }
}

/** `newer`, and then the items of `older` beyond the number of times that `newer` has them. */
function withMissing(newer: readonly string[], older: readonly string[]): string[] {
  const counts = new Map<string, number>();
  for (const item of newer) counts.set(item, (counts.get(item) ?? 0) + 1);
  const missing = older.filter((item) => {
    const left = counts.get(item) ?? 0;
    counts.set(item, left - 1);
    return left <= 0;
  });
  return [...newer, ...missing];
}
