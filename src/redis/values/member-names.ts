/** The names of a collection's members as an array, from which random ones are picked. */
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
