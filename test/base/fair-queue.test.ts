import { expect, test } from "bun:test";
import { FairQueue } from "../../src/base/concurrency/fair-queue.ts";

test("tokens take turns, and so do the buckets of a token; one lane is first in, first out", () => {
  const queue = new FairQueue<string>();
  const waiters = ["a/x/1", "a/x/2", "a/x/3", "a/y/1", "a/z/1", "b/x/1", "b/x/2"];
  const lanes = new Map(waiters.map((name) => [name, queue.add(name[0]!, name[2]!, name)]));
  const served = waiters.map(() => {
    const name = queue.next()!;
    queue.remove(lanes.get(name)!, name);
    return name;
  });
  expect(served).toEqual(["a/x/1", "b/x/1", "a/y/1", "b/x/2", "a/z/1", "a/x/2", "a/x/3"]);
  expect([queue.size, queue.next(), queue.find("a", "x")]).toEqual([0, undefined, undefined]);
});
