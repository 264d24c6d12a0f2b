import { expect, test } from "bun:test";
import { joinActor } from "../../../../src/causality/actor.ts";
import { verdictOf } from "../../../../src/cluster/repair/tombstones/provenance-verdict.ts";

const ASKED = { actor: joinActor("0102030405060708", 3), counters: [10, 12] };
const LATER = 20;

/** A replica is `removed`, silent (`-`), or its knowledge, after `syncing:` or `rebuilding:` unless it serves. */
function verdict(words, ownedSince = LATER, includesSyncing = false) {
  const replicas = words.split(" ");
  const answers = replicas
    .filter((replica) => replica !== "removed" && replica !== "-")
    .map((replica) => ({
      isServing: !replica.includes(":"),
      ownedSince: replica.startsWith("rebuilding") ? 0 : ownedSince,
      gcFloor: 0,
      knowledge: [replica.split(":").at(-1)],
    }));
  const removedCount = replicas.filter((replica) => replica === "removed").length;
  return verdictOf(ASKED, 0, answers, {
    ownerCount: replicas.length,
    removedCount,
    includesSyncing,
  });
}

test.each([
  ["lists lists lacks", 0, "real", "a quorum has it"],
  ["lacks lists lacks", 5, "real", "one has it that has been a replica all along"],
  ["lacks lists lacks", 20, "refuted", "a quorum lacks it, and its holder came later"],
  ["lacks lists lacks", 0, "refuted", "the node that has it is no replica"],
  ["lacks lists lacks", 10, "refuted", "since the same instant is not since before"],
  ["lacks superseded lists", 5, "superseded", "the replica that knows that it is gone is right"],
  ["lacks syncing:lists lacks", 5, "refuted", "a syncing replica vouches for nothing"],
])("%s, owned since %d: %s (%s)", (words, ownedSince, wanted) => {
  expect(verdict(words, ownedSince)).toBe(wanted);
});

test.each([
  ["lacks lists -", "open", "two of three disagree, the third is silent"],
  ["lacks - -", "open", "one alone decides nothing"],
  ["lacks syncing:lacks syncing:lacks", "open", "the syncing replicas will vote"],
  ["lacks lacks -", "refuted", "a quorum lacks it"],
  ["lists - removed", "real", "no quorum can lack it any more"],
  ["lists lacks removed", "real", "the removed replica would never break the tie"],
  ["lists superseded removed", "superseded", "a removal changes nothing about that"],
  ["lacks lacks removed", "refuted", "a removal changes nothing about that"],
  ["lacks removed removed", "doubtful", "removed replicas alone confirm nothing"],
  ["removed removed removed", "real", "no replica can contradict it"],
  ["lists lacks", "real", "every quorum read returns it"],
  ["lists lists lacks lacks", "real", "every quorum read returns it"],
  ["rebuilding:lists lacks", "refuted", "a snapshot may hold deleted keys"],
  ["rebuilding:lists syncing:lacks", "refuted", "a snapshot may hold deleted keys"],
  ["rebuilding:lists lacks removed", "doubtful", "a quorum may have acknowledged it"],
  ["rebuilding:lists rebuilding:lists lacks", "real", "a quorum has it"],
  ["rebuilding:lists lacks -", "open", "the silent replica may have it"],
  ["rebuilding:lists syncing:lists lacks", "open", "the syncing replica will vote"],
  ["rebuilding:lists lists lacks", "real", "a serving replica confirms the snapshot"],
  ["rebuilding:lists rebuilding:lacks removed", "real", "the whole cluster is restored"],
  ["rebuilding:lacks rebuilding:lacks", "open", "they may yet fetch it"],
])("%s: %s (%s)", (words, wanted) => {
  expect(verdict(words)).toBe(wanted);
});

test.each([
  ["syncing:lacks syncing:lacks -", "open", "refuted"],
  ["rebuilding:lacks removed removed", "open", "doubtful"],
  ["syncing:lists syncing:lists syncing:lacks", "open", "open"],
])("%s: %s, but for an awaited hint %s", (words, usually, forHint) => {
  expect([verdict(words), verdict(words, LATER, true)]).toEqual([usually, forHint]);
});

/** Every combination of up to five replicas that have responded or were removed. */
const ELECTORATES = (() => {
  const phases = ["", "syncing:", "rebuilding:"];
  const states = [...phases.flatMap((phase) => [`${phase}lists`, `${phase}lacks`]), "removed"];
  const bySize = [states];
  while (bySize.length < 5)
    bySize.push(bySize.at(-1).flatMap((words) => states.map((state) => `${words} ${state}`)));
  return bySize.flat();
})();

test("once all have responded, a verdict waits only for a replica that can serve without it", () => {
  const open = ELECTORATES.filter((words) => verdict(words) === "open");
  expect(open.filter((words) => !/syncing:|rebuilding:lacks/.test(words))).toEqual([]);
});

test("a value is refuted only if the intact replicas that lack it leave no quorum", () => {
  const refuted = ELECTORATES.filter((words) => verdict(words) === "refuted");
  const leavesQuorum = (words) => {
    const replicas = words.split(" ");
    const others = replicas.filter((one) => one !== "lacks" && one !== "syncing:lacks");
    return 2 * others.length > replicas.length;
  };
  expect(refuted.length).toBeGreaterThan(100);
  expect(refuted.filter(leavesQuorum)).toEqual([]);
});
