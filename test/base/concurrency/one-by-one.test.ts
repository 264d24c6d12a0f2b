import { expect, test } from "bun:test";
import { OneByOne } from "../../../src/base/concurrency/one-by-one.ts";

test("OneByOne runs what it is given in order, one at a time, also after a failure", async () => {
  const told: string[] = [];
  const work = (name: string, fails: boolean) => async () => {
    told.push(`${name} begins`);
    await Bun.sleep(0);
    told.push(`${name} ends`);
    if (fails) throw new Error(name);
    return name;
  };
  const queue = new OneByOne();
  const first = queue.run(work("a", true));
  const second = queue.run(work("b", false));
  expect(told).toEqual([]);
  await expect(first).rejects.toThrow("a");
  expect(await second).toBe("b");
  expect(told).toEqual(["a begins", "a ends", "b begins", "b ends"]);
});

test("OneByOne.ended settles with the last work so far, and does not reject", async () => {
  const queue = new OneByOne();
  await queue.ended;
  let isOver = false;
  queue
    .run(async () => {
      await Bun.sleep(0);
      isOver = true;
      throw new Error("failed");
    })
    .catch(() => undefined);
  await queue.ended;
  expect(isOver).toBe(true);
});
