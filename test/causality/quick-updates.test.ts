/** Updates of collections that decode only the members which they name. */
import { expect, test } from "bun:test";
import { decodeAbridged } from "../../src/causality/abridged-record.ts";
import { joinActor } from "../../src/causality/actor.ts";
import type { Change } from "../../src/causality/change.ts";
import { PARTS_MAX, changeParts } from "../../src/causality/change-parts.ts";
import { valueCount } from "../../src/causality/siblings.ts";
import { encodeState } from "../../src/cluster/local/replica/join-states.ts";
import { runQuickUpdates } from "./quick-updates.scenes.ts";

test.each([1, 2, 3, 4, 5, 6])("quick updates equal ordinary ones, seed %d", (seed) => {
  for (const count of Object.values(runQuickUpdates(seed))) expect(count).toBeGreaterThan(30);
});

test("members that stay encoded count towards the limit of a set", () => {
  const actor = joinActor("a".repeat(16), 1);
  const times = { hlc: 1, nowMs: 1, settledHlc: 0, newKeyExpiresAtMs: 0, extendedToMs: 0 };
  const setting = { ...times, actor, holder: actor, context: undefined, counter: 1 };
  const adding = (member: number): Change => [{ word: "add", field: "", json: `${member}` }];
  const all = Array.from({ length: PARTS_MAX }, (_, at) => adding(at)).flat();
  const full = encodeState(changeParts([], all, setting));
  const apply = (change: Change) =>
    changeParts(decodeAbridged(full, change), change, { ...setting, counter: 2 * PARTS_MAX });
  expect(valueCount(apply(adding(500)))).toBeLessThan(20);
  expect(() => apply(adding(-1))).toThrow(`${PARTS_MAX + 1} counts`);
});
