/** Joins that stay staged or keep waiting: who withdraws them, what they cost, and what `doctor` advises. */
import { expect, test } from "bun:test";
import type { Finding } from "../../../src/administration/findings.ts";
import { Prng } from "../../../src/base/prng.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { freshSeed } from "../../support/fresh-seeds.ts";
import { sendJson } from "./stop-checks.scenes.ts";

const KIB = 1024;
const WAIT_MS_MAX = 60_000;
/** By then, only one member remembers a node whose join waits. */
const SETTLE_MS = 24_000;
const FLAGS = { repairIntervalMs: "90d", diskReserveBytes: "256KiB", memtableBytes: "64KiB" };
const JOIN_N4 = { changes: [{ id: "n4", action: "join" }] };

/** Three members with 600 KiB each, and a fourth node with room for 150 KiB. */
function withSmallNewcomer(): SimCluster {
  const cluster = new SimCluster(`staged/${freshSeed()}`, { nodes: 3, flags: FLAGS }).form();
  const prng = new Prng("values");
  for (let at = 0; at < 24; at++)
    cluster.request(0, `/v1/kv/b/${at}`, { method: "PUT", body: prng.bytes(25 * KIB) });
  cluster.quiesce();
  const small = cluster.add();
  cluster.machines[small]!.disk.faults.quotaBytes = 300 * KIB;
  return cluster;
}

function hasStaged(cluster: SimCluster, index: number): boolean {
  return cluster.clusterOf(index).view.state.staged.size > 0;
}

function findingOf(cluster: SimCluster, code: string, index = 0): Finding | undefined {
  const { findings } = cluster.json<{ findings: Finding[] }>(index, "/v1/cluster/findings");
  return findings.find((finding) => finding.code === code);
}

function untilJoinWaits(cluster: SimCluster, index = 0): void {
  const waits = (): boolean =>
    findingOf(cluster, "join-waits", index) !== undefined && !hasStaged(cluster, index);
  cluster.waitFor("the join waits", waits, WAIT_MS_MAX);
}

function countQuestions(
  cluster: SimCluster,
  index: number,
  topic: "outage" | "space",
): { count: number } {
  const questions = { count: 0 };
  const { topics } = cluster.clusterOf(index).mechanisms;
  const answer = topics[topic]!;
  const counted: typeof answer = (...question) => {
    questions.count++;
    return answer(...question);
  };
  Object.assign(topics, { [topic]: counted });
  return questions;
}

test.each(["restarts", "dies"])("a join that cannot fit is withdrawn if its member %s", (fate) => {
  const cluster = withSmallNewcomer();
  const members = [0, 1, 2];
  while (!members.some((index) => hasStaged(cluster, index))) cluster.world.run(1);
  const stager = members.find((index) => hasStaged(cluster, index))!;
  while (!members.every((index) => hasStaged(cluster, index))) cluster.world.run(1);
  cluster.crash(stager);
  if (fate === "restarts") cluster.restart(stager);
  const other = (stager + 1) % 3;
  untilJoinWaits(cluster, other);
  expect(findingOf(cluster, "join-waits", other)!.message).toContain("Cannot move about");
});

test("a join that waits is estimated ever less often, and still begins once it fits", () => {
  const cluster = withSmallNewcomer();
  untilJoinWaits(cluster);
  cluster.world.run(70_000);
  // Every estimate asks the newcomer for its room once.
  const estimates = countQuestions(cluster, 3, "outage");
  cluster.world.run(60_000);
  expect(estimates.count).toBeWithin(1, 3);
  cluster.machines[3]!.disk.faults.quotaBytes = 4096 * KIB;
  const hasJoined = (): boolean => cluster.clusterOf(0).view.layout.members.length === 4;
  cluster.waitFor("n4 joins", hasJoined, 70_000);
});

test("polls of the layout share a count, and show new room at once", () => {
  const cluster = withSmallNewcomer();
  expect(sendJson(cluster, "PUT", "/v1/buckets/low", { n: 1 }).status).toBe(200);
  cluster.world.run(SETTLE_MS);
  expect(sendJson(cluster, "POST", "/v1/cluster/layout/stage", JOIN_N4).status).toBe(200);
  const counts = countQuestions(cluster, 1, "space");
  for (let poll = 0; poll < 10; poll++)
    expect(cluster.request(0, "/v1/cluster/layout").text).toContain("Cannot move about");
  expect(counts.count).toBeLessThan(4);
  cluster.machines[3]!.disk.faults.quotaBytes = 4096 * KIB;
  cluster.world.run(1500);
  expect(cluster.request(0, "/v1/cluster/layout").text).toContain('"objections":[]');
  expect(sendJson(cluster, "POST", "/v1/cluster/layout/apply", { version: 2 }).status).toBe(202);
});

test("doctor's advice undoes a change that fills a disk while another join is staged", () => {
  const cluster = withSmallNewcomer();
  const post = (action: string, body = {}): number =>
    sendJson(cluster, "POST", `/v1/cluster/layout/${action}`, body).status;
  cluster.world.run(SETTLE_MS);
  expect([post("stage", JOIN_N4), post("apply", { version: 2, force: true })]).toEqual([200, 202]);
  const next = cluster.add();
  cluster.world.run(8000);
  expect(findingOf(cluster, "writes-refused")!.remedy).toMatch(
    /stop n5, .* `hutch layout revert` to discard the staged changes, and again to undo/,
  );
  cluster.destroy(next);
  cluster.world.run(1000);
  cluster.mayEnd.add(3);
  expect([post("revert"), post("revert")]).toEqual([200, 200]);
  const { version, members } = cluster.clusterOf(0).view.layout;
  expect([version, members.length]).toEqual([3, 3]);
  // The disk of n4 may have no byte left, and the revert ends only when n4 has stored it.
  cluster.machines[3]!.disk.faults.quotaBytes += 256 * KIB;
  cluster.waitFor("the revert", () => !cluster.clusterOf(0).view.isChanging, WAIT_MS_MAX);
});
