import { expect, test } from "bun:test";
import { PUT_ENTRY } from "../../../src/storage/iterators/entry-iterator.ts";
import { MemtableIterator } from "../../../src/storage/memory/memtable-iterator.ts";
import { Memtable } from "../../../src/storage/memory/memtable.ts";

const keyIn = (group: number): Uint8Array => new Uint8Array([group >> 8, group & 0xff, 1]);

/** At both ends of spans, in adjacent spans, and far apart. */
const GROUPS = [0, 255, 256, 767, 1024, 40_000, 65_280, 65_535];

test.each([[GROUPS], [GROUPS.slice(3, 6)], [[]]])(
  "a seek across empty spans finds the nearest key of groups %j in both directions",
  (groups: readonly number[]) => {
    const table = new Memtable(4096, 1, 0);
    groups.forEach((group, at) => table.put(PUT_ENTRY, keyIn(group), keyIn(group), at + 1, group));
    const iterator = new MemtableIterator(table, groups.length);
    const reached = (): number | undefined => {
      const { isValid, keyBytes, keyStart } = iterator;
      return isValid ? keyBytes[keyStart]! * 256 + keyBytes[keyStart + 1]! : undefined;
    };
    const starts = GROUPS.flatMap((group) => [
      group - 256,
      group - 1,
      group,
      group + 1,
      group + 256,
    ]);
    for (const start of starts.filter((group) => group >= 0 && group <= 65_535)) {
      iterator.seek(keyIn(start));
      expect(reached()).toBe(groups.find((group) => group >= start));
      iterator.seekBefore(keyIn(start));
      expect(reached()).toBe(groups.findLast((group) => group < start));
    }
  },
);
