import { expect, test } from "bun:test";
import { Prng } from "../../../../src/base/prng.ts";
import {
  ChangeNotes,
  NOTES_MAX,
} from "../../../../src/cluster/whole-buckets/watching/change-notes.ts";

const ANY = new Uint8Array(0);
const hexOf = (keys) => keys.map((key) => key.toHex());

test.each([
  ["their number", 8, NOTES_MAX - 3],
  ["their bytes", 1000, 4000],
])("notes that are dropped for %s are not claimed, and the others are whole", (_, bytes, kept) => {
  const prng = new Prng("notes");
  const notes = new ChangeNotes();
  notes.begin(0);
  const keys = Array.from({ length: 3 * kept }, () => prng.bytes(bytes));
  // Batches of three changes.
  for (const [at, key] of keys.entries()) notes.add(key, at - (at % 3));
  let oldest = 0;
  while (!notes.reachTo(oldest)) oldest += 3;
  expect(keys.length - oldest).toBeWithin(kept - 3, kept * 1.1);
  const noted = notes.since(oldest, ANY, Infinity).keys;
  for (const key of keys) notes.add(key.toReversed(), keys.length);
  expect(hexOf(noted)).toEqual(hexOf(keys.slice(oldest)));
});

test("notes begin anew after a rollback, and after they were off", () => {
  const notes = new ChangeNotes();
  const [a, b] = [Uint8Array.of(0, 0, 1), Uint8Array.of(0, 0, 2)];
  notes.begin(5);
  notes.add(a, 9);
  notes.add(b, 7);
  expect([notes.reachTo(6), notes.since(7, ANY, 10).keys]).toEqual([false, [b]]);
  notes.end();
  expect([notes.isOn, notes.reachTo(100)]).toEqual([false, false]);
  notes.begin(3);
  notes.add(a, 3);
  expect(notes.since(3, ANY, 10).keys).toEqual([a]);
});
