/** The knocks behind the findings cost nothing in a healthy cluster, and are bounded and shared in a sick one. */
import { expect, test } from "bun:test";
import { ADDRESSES_MAX, REUSE_MS_MIN } from "../../../src/cluster/membership/address-survey.ts";
import { formed } from "../../support/sim-requests.ts";

function knocksOf(cluster, callers: number) {
  const failed = () =>
    cluster.world.log.filter(({ node, event }) => node === "n1" && event === "knock_failed").length;
  const before = failed();
  const calls = Array.from({ length: callers }, () => cluster.send(0, "/v1/cluster/findings"));
  const answers = cluster.world.runUntil(Promise.all(calls));
  expect(answers.some(({ status }) => status === 200)).toBe(true);
  return failed() - before;
}

test("a healthy cluster has nothing to knock at", () => {
  const cluster = formed("no knocks");
  expect(cluster.json(0, "/v1/admin/facts")).toMatchObject({ knocks: [], seedCount: 2 });
});

test("100 callers share one knock at a member that is down, until its result is stale", () => {
  const cluster = formed("shared knocks");
  cluster.crash(2);
  cluster.waitFor("it is down", () => cluster.clusterOf(0).view.down.length > 0, 60_000);
  expect([knocksOf(cluster, 100), knocksOf(cluster, 100)]).toEqual([1, 0]);
  cluster.world.run(REUSE_MS_MIN);
  expect(knocksOf(cluster, 100)).toBe(1);
});

test("of many silent seeds, only the first few are knocked at", () => {
  const cluster = formed("many seeds");
  cluster.crash(0);
  cluster.restart(0, {
    seeds: Array.from({ length: 30 }, (_, at) => `127.0.0.1:${8000 + at}`).join(),
  });
  cluster.quiesce();
  expect(knocksOf(cluster, 1)).toBe(ADDRESSES_MAX);
});

test("a seed that is another name of the node itself is no other node", () => {
  const cluster = formed("own name");
  cluster.world.network.point("n1:7101", cluster.peerAddress(0));
  cluster.crash(0);
  cluster.restart(0, { seeds: "n1:7101" });
  cluster.quiesce();
  expect(cluster.json(0, "/v1/admin/facts")).toMatchObject({
    knocks: [{ address: "n1:7101", outcome: "this-node" }],
    seedCount: 0,
  });
});
