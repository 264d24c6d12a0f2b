/** What a watch holds, however long its client reads nothing. */
import { expect, test } from "bun:test";
import { PendingKeys } from "../../../../src/cluster/whole-buckets/watching/pending-keys.ts";

test("a key that changes while nobody reads takes one place, and holds the first marker until it is delivered", () => {
  const node = { pendingCount: 0 };
  const pending = new PendingKeys(node);
  for (let ms = 1; ms <= 10_000; ms++) pending.add({ text: "01", etag: `${ms}` }, ms);
  expect([node.pendingCount, pending.oldest.marker]).toEqual([1, 1]);
  const unreadable = pending.beginRound(10);
  pending.add({ text: "01", etag: "last" }, 10_001);
  pending.endRound([], unreadable);
  pending.retry();
  expect([node.pendingCount, pending.oldest.marker]).toEqual([1, 1]);
  pending.beginRound(10);
  pending.endRound([], []);
  expect([node.pendingCount, pending.oldest]).toEqual([0, undefined]);
});
