/** What a watcher owes of one node's answers, however long its client reads nothing. */
import { expect, test } from "bun:test";
import {
  FeedFollower,
  NamedKey,
} from "../../../../src/cluster/whole-buckets/watching/feed-follower.ts";

const KEY = new Uint8Array([1]);
const reached = (ms) => ({ ms, generation: 1, sequence: ms });

test("a key that changes while nobody reads costs a bounded number of answers, and all are told with it", () => {
  const follower = new FeedFollower("n1", 0, true);
  const named = new NamedKey({ key: KEY, etag: "1" });
  for (let ms = 1; ms <= 10_000; ms++) {
    const keys = ms % 2 === 0 ? [{ internalKey: KEY, etag: `${ms}` }] : [];
    const answer = follower.answered({ reached: reached(ms), after: new Uint8Array(0), keys });
    if (keys.length > 0) named.add(`${ms}`, follower, answer);
  }
  expect(named.answers.length).toBeLessThanOrEqual(64);
  expect(follower.toldMs).toBe(1);
  named.told();
  expect(follower.toldMs).toBe(10_000);
});
