/** What reads may show while copies change, differ and forget; the mistakes that these runs find are in `test/planted/bugs.ts`. */
import { expect, test } from "bun:test";
import { runDeletions } from "./deletion.scenes.ts";
import { runHotKey } from "./hot-key.scenes.ts";
import { runUneven } from "./uneven-copies.scenes.ts";

test("a key that everybody reads is never shown older than what was acknowledged", () => {
  expect(runHotKey(1)).toBe("");
});

test("what was shown or acknowledged is shown from then on, also where one copy of three has it", () => {
  for (const seed of [1, 2]) expect(runUneven(seed)).toBe("");
});

test("what was deleted is never shown again, whichever node missed the deletion while its tombstone was garbage-collected", () => {
  for (const seed of [1, 2]) expect(runDeletions(seed)).toBe("");
});
