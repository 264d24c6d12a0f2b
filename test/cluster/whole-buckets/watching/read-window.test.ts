import { expect, test } from "bun:test";
import { ReadWindow } from "../../../../src/cluster/whole-buckets/watching/read-window.ts";

const MIB = 1024 * 1024;

function fullRound(window, bytes) {
  return window.fit(Array(window.keysIn(1024)).fill(bytes));
}

test("ReadWindow doubles with small values, up to what the bucket's largest values allow", () => {
  const window = new ReadWindow();
  const rounds = Array.from({ length: 10 }, () => fullRound(window, 100));
  expect(rounds).toEqual([1, 2, 4, 8, 16, 32, 64, 128, 256, 256]);
  expect([MIB, 16 * MIB].map((bytes) => window.keysIn(bytes))).toEqual([128, 8]);
});

test("ReadWindow keeps one large value of a round, and then reads singly", () => {
  const window = new ReadWindow();
  for (let round = 0; round < 8; round++) fullRound(window, 0);
  expect([fullRound(window, MIB), window.keysIn(MIB)]).toEqual([1, 1]);
});
