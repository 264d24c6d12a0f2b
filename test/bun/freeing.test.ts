import { expect, spyOn, test } from "bun:test";
import { promises } from "node:fs";
import { unlinkInTurn } from "../../src/bun/disk/freeing.ts";

test("unlinkInTurn() takes one thread of the pool, and goes on after a failure", async () => {
  const events: string[] = [];
  using _unlink = spyOn(promises, "unlink").mockImplementation(async (path) => {
    events.push(`begin ${path}`);
    await new Promise(setImmediate);
    events.push(`end ${path}`);
    if (path === "a") throw new Error("no such file");
  });
  const outcomes = await Promise.allSettled(["a", "b"].map(unlinkInTurn));
  expect(events).toEqual(["begin a", "end a", "begin b", "end b"]);
  expect(outcomes.map(({ status }) => status)).toEqual(["rejected", "fulfilled"]);
});
