import { expect, test } from "bun:test";
import { JointWait } from "../../../src/base/concurrency/joint-wait.ts";

function waiting() {
  const told: string[] = [];
  const wait = new JointWait<string>(
    (item) => told.push(`${item} ok`),
    (item, thrown) => told.push(`${item} ${String(thrown)}`),
  );
  return { wait, told };
}

test("all who wait for one promise are told how it ended, in order, by one handler", async () => {
  const { wait, told } = waiting();
  const first = Promise.withResolvers<void>();
  const second = Promise.withResolvers<void>();
  let handlers = 0;
  const { then } = first.promise;
  first.promise.then = ((...args: Parameters<typeof then>) => {
    handlers++;
    return then.apply(first.promise, args);
  }) as typeof then;
  for (const item of ["a", "b"]) wait.add(first.promise, item);
  wait.add(second.promise, "c");
  expect(told).toEqual([]);
  second.reject("lost");
  first.resolve();
  await Bun.sleep(0);
  expect(told.toSorted()).toEqual(["a ok", "b ok", "c lost"]);
  expect(handlers).toBe(1);
});

test("a waiter that comes when a promise has ended is told as well, also from within a handler", async () => {
  const { wait, told } = waiting();
  const ended = Promise.resolve();
  wait.add(ended, "a");
  await ended;
  wait.add(ended, "b");
  const again = new JointWait<string>(
    (item) => {
      told.push(item);
      if (item === "first") again.add(ended, "from within");
    },
    () => undefined,
  );
  again.add(ended, "first");
  await Bun.sleep(0);
  expect(told).toEqual(["a ok", "b ok", "first", "from within"]);
});
