/** Overlaps the round trips to a place. */

const READS_AT_ONCE = 16;

/** Yields the results in the order of the items. */
export async function* readAhead<Item, Result>(
  items: Iterable<Item>,
  read: (item: Item) => Promise<Result>,
): AsyncGenerator<Result> {
  const pending: Promise<Result>[] = [];
  for (const item of items) {
    const result = read(item);
    // A failure is reported in its turn; until then it is not an unhandled rejection.
    void Promise.allSettled([result]);
    if (pending.push(result) === READS_AT_ONCE) yield await pending.shift()!;
  }
  for (const result of pending) yield await result;
}
