/**
 * Checks a write against the memory of its node. A request reserves memory only for its own body, but the write copies
 * all values that the key keeps, and so does a later restore of the key.
 *
 * The write makes its copies before anything else runs, and the memory guard then sees them, so nothing is reserved.
 */
import { HutchError } from "../../../base/errors.ts";
import { siblingCount } from "../../../causality/pieces.ts";
import type { Record } from "../../../causality/record.ts";
import { keyValuesBytesMax } from "../../../ports/memory-shares.ts";
import type { MemoryPressure } from "../../../ports/memory.ts";

/** So little fits into the slack above the guard's limit, and no limit is lower. */
const UNCHECKED_BYTES_MAX = 1024 * 1024;
/** The values for the response, the record in a buffer that doubles, its entry in the log, and the memtable's. */
export const REWRITE_COPIES = 6;

/**
 * A write that does not enlarge its key is never too large, so siblings can always be resolved.
 *
 * @param sentBytes the request's own value, for which it has reserved memory
 * @throws HutchError `too-many-siblings`, `value-too-large`, `overloaded`
 */
export function expectMemoryFor(
  memory: MemoryPressure | undefined,
  before: Record,
  after: Record,
  sentBytes: number,
): void {
  const bytes = valueBytesOf(after);
  if (bytes <= UNCHECKED_BYTES_MAX) return;
  if (bytes > valueBytesOf(before)) expectRestorable(memory, bytes, siblingCount(after));
  if (bytes - sentBytes <= UNCHECKED_BYTES_MAX) return;
  if (memory?.hasRoomFor?.(REWRITE_COPIES * bytes) !== false) return;
  throw new HutchError(
    "overloaded",
    `Cannot store: the node has no memory left to rewrite the ${bytes} bytes of this key; ` +
      "try again, or raise memory-limit",
  );
}

/**
 * A merge is not refused, because its sender would only send the whole record again. Consulting the guard collects
 * garbage, for which once a second is too rare with large records.
 */
export function collectForMerge(memory: MemoryPressure | undefined, bytes: number): void {
  // A chunk or a value of the default size passes, with its head.
  if (bytes > 2 * UNCHECKED_BYTES_MAX) memory?.hasRoomFor?.(REWRITE_COPIES * bytes);
}

/** @throws HutchError `too-many-siblings`, `value-too-large` */
export function expectRestorable(
  memory: MemoryPressure | undefined,
  bytes: number,
  siblings: number,
): void {
  const bytesMax = keyValuesBytesMax(memory);
  if (bytes <= bytesMax) return;
  const remedy = siblings > 1 ? "write with the context of a read" : "store less";
  throw new HutchError(
    siblings > 1 ? "too-many-siblings" : "value-too-large",
    `Cannot store: the key would hold ${bytes} bytes, and the node's memory-limit allows ${bytesMax}; ` +
      `${remedy}, or raise that setting`,
    { data: { siblings, recordBytes: bytes, recordBytesMax: bytesMax } },
  );
}

export function valueBytesOf(record: Record): number {
  let bytes = 0;
  for (const { values } of record) for (const { payload } of values) bytes += payload.value.length;
  return bytes;
}
