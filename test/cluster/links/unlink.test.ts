// Needs real time.
import { expect, test } from "bun:test";
import { runUnlink } from "./unlink.scenes.ts";

test.each([
  ["takes writes", 1],
  ["follows", 2],
])("unlink leaves the right links in a group whose third cluster %s", async (_, seed) =>
  expect(await runUnlink(seed)).toBe(""),
);
