/** What is known of a collection's members besides: their names as an array, and how many an excerpt leaves out. */
import type { Value } from "./typed-value.ts";

type Members = ReadonlySet<string> | ReadonlyMap<string, unknown>;

/** Of the collections that never change; `undefined` until it is first needed. */
const KEPT_NAMES = new WeakMap<Members, readonly string[] | undefined>();

/** The collection will not change any more, so its names are listed at most once. */
export function keepNamesOf(members: Members): void {
  KEPT_NAMES.set(members, undefined);
}

export function namesOf(members: Members): readonly string[] {
  const names = KEPT_NAMES.get(members) ?? [...members.keys()];
  if (KEPT_NAMES.has(members)) KEPT_NAMES.set(members, names);
  return names;
}

const OMITTED_COUNTS = new WeakMap<Members, number>();

/** For an excerpt that no command has changed yet (`excerpt.ts`). */
export function noteWholeCount(value: Value, count: number): void {
  if (value.kind !== "string" && value.kind !== "list")
    OMITTED_COUNTS.set(value.items, count - value.items.size);
}

export function wholeCountOf(members: Members): number {
  return members.size + (OMITTED_COUNTS.get(members) ?? 0);
}
