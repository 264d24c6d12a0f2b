/** Replicas disagree about values that are older than a garbage-collected tombstone. */
import { expect, test } from "bun:test";
import { freshSeeds } from "../../support/fresh-seeds.ts";
import { sliced } from "../../support/long-run.ts";
import {
  runDamage,
  runFetchFromRestored,
  runLongOutage,
  runMiss,
  runOldValues,
  runPassedOver,
  runRestore,
  runRestoredMajority,
} from "./old-values.scenes.ts";

const RESTORES = [
  ["one of two replicas", { n: 2, restored: [0], fetching: [1] }],
  ["a replica beside a removed one", { n: 3, restored: [0], removed: [2] }],
  ["a replica whose quarantine is full", { n: 3, restored: [0], areQuarantinesFull: true }],
  ["the only replica, during a join", { n: 1, restored: [0], isJoined: true }],
];

test.each(RESTORES)(
  "after a restore of %s, all nodes serve and deleted keys stay deleted",
  (_, restore) => expect(runRestore(1, restore)).toBe(""),
);

test("a join completes although one of two replicas lacks old values, and the other is syncing", () => {
  for (const seed of [1, 2]) expect(runMiss(seed, { n: 2, lacking: 0, fetching: [1] })).toBe("");
});

const DAMAGES = [
  ["both of two replicas", { n: 2, damaged: [0, 1] }],
  ["a replica whose quarantine is full", { n: 3, damaged: [0], areQuarantinesFull: true }],
];

test.each(DAMAGES)("after damage to %s, healing ends and deleted keys stay deleted", (_, damage) =>
  expect(runDamage(1, damage)).toBe(""),
);

test("a restored replica keeps the keys that a passed-over member has never had", () => {
  expect(runPassedOver(1)).toBe("");
});

test("a majority that returns from a long outage keeps the writes that the third replica has missed", () => {
  expect(runLongOutage(1)).toBe("");
});

test("a majority that is restored from snapshots keeps the writes that the third replica has missed", () => {
  expect(runRestoredMajority(1)).toBe("");
});

test("a replica that catches up takes no deleted key from its only peer, a restored one", () => {
  // About one run in six misses the planted bug `restored-peer-trusted`.
  expect([2, 3].map(runFetchFromRestored)).toEqual(["", ""]);
});

test.each(freshSeeds(sliced(4, 1)))(
  "old values get their verdict in drawn situations too: seed %d",
  (seed) => expect(runOldValues(seed)).toBe(""),
);
