/** Finds the watches of a key with one lookup for each length of prefix in use. Keys and prefixes are in hex. */
interface Prefixed {
  readonly prefix: string;
}

export class PrefixIndex<Item extends Prefixed> {
  readonly #byLength = new Map<number, Map<string, Set<Item>>>();

  get isEmpty(): boolean {
    return this.#byLength.size === 0;
  }

  add(item: Item): void {
    const prefixes = this.#byLength.getOrInsertComputed(item.prefix.length, () => new Map());
    prefixes.getOrInsertComputed(item.prefix, () => new Set()).add(item);
  }

  delete(item: Item): void {
    const prefixes = this.#byLength.get(item.prefix.length);
    const items = prefixes?.get(item.prefix);
    items?.delete(item);
    if (items?.size === 0) prefixes?.delete(item.prefix);
    if (prefixes?.size === 0) this.#byLength.delete(item.prefix.length);
  }

  /** `visit` may delete its item. */
  forEachOf(key: string, visit: (item: Item) => void): void {
    for (const [length, prefixes] of this.#byLength)
      if (length <= key.length) prefixes.get(key.slice(0, length))?.forEach(visit);
  }
}

/** The longest prefix of whole bytes. Requires at least one item. */
export function commonPrefix(items: readonly Prefixed[]): string {
  let common = items[0]!.prefix;
  for (const { prefix } of items) while (!prefix.startsWith(common)) common = common.slice(0, -2);
  return common;
}
