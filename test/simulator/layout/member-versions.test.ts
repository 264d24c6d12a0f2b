/** Every node knows the protocol version of every member, also of one that is down and that it has never met. */
import { expect, test } from "bun:test";
import { VERSIONS } from "../../../src/cluster/peers/peer-protocol.ts";
import { REFUTATIONS } from "../../../src/gossip/member.ts";
import { MEMBERS } from "../../../src/gossip/update.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";

const NOTICE_MS = 10_000;
const INCREMENT = {
  method: "PATCH",
  body: '{"increment":1}',
  headers: { "Content-Type": "application/json" },
};

const versionsAt = (cluster: SimCluster, index: number) =>
  cluster.clusterOf(index).local.cluster.versions;

test("the first PATCH succeeds after a restart of all nodes but a dead one, also on a new node", () => {
  const cluster = new SimCluster("versions", { nodes: 3 }).form();
  cluster.world.run(NOTICE_MS);
  for (const index of [0, 1, 2]) cluster.crash(index);
  for (const index of [0, 1]) cluster.restart(index);
  cluster.world.run(2 * NOTICE_MS);
  expect(versionsAt(cluster, 0).allSpeak(VERSIONS.max)).toBe(true);
  expect(versionsAt(cluster, 0).allSpeak(VERSIONS.max + 1)).toBe(false);

  // The other nodes have stored no CRDT yet, so their handshakes prove nothing.
  const added = cluster.add();
  cluster.world.run(NOTICE_MS);
  expect(versionsAt(cluster, added).allSpeak(VERSIONS.max)).toBe(false);
  expect(cluster.request(added, "/v1/kv/b/k", INCREMENT).status).toBe(200);
  expect(versionsAt(cluster, added).allSpeak(VERSIONS.max)).toBe(true);
  expect(cluster.request(0, "/v1/kv/b/k", INCREMENT).text).toBe("2");
});

test("a new node learns the version of a dead member by gossip, and a downgrade revokes it", () => {
  const flags = { passOverAfterMs: "25s" };
  const cluster = new SimCluster("versions of the dead", { nodes: 3, flags }).form();
  const { id } = cluster.clusterOf(2).local;
  cluster.crash(2);
  cluster.world.run(NOTICE_MS);
  const added = cluster.add();
  cluster.world.run(NOTICE_MS);
  expect(cluster.clusterOf(added).local.peers.versionsOf(id)).toBeUndefined();
  expect(versionsAt(cluster, added).allSpeak(VERSIONS.max)).toBe(true);

  // The record with which a release that announces nothing would start.
  const { membership, view } = cluster.clusterOf(0);
  const { record } = view.members.get(id)!;
  const older = { ...record, incarnation: record.incarnation + REFUTATIONS, version: 1 };
  membership.gossip.answerExchange(MEMBERS.encode([{ record: older, liveness: "alive" }]), id);
  cluster.world.run(NOTICE_MS);
  cluster.crash(1);
  cluster.restart(1);
  cluster.world.run(2.5 * NOTICE_MS);
  for (const index of [0, 1, added])
    expect(versionsAt(cluster, index).allSpeak(VERSIONS.max)).toBe(false);
  // The join does not pass over a member that could not read its absence.
  expect(cluster.clusterOf(0).view.isChanging).toBe(true);
  expect(cluster.clusterOf(0).view.state.absences.size).toBe(0);
});

test("a new node believes the member that remembers a downgrade", () => {
  const cluster = new SimCluster("downgraded and down", { nodes: 3 }).form();
  const { id } = cluster.clusterOf(2).local;
  cluster.crash(2);
  const { membership, view } = cluster.clusterOf(0);
  const { record } = view.members.get(id)!;
  const older = { ...record, incarnation: record.incarnation + REFUTATIONS, version: 1 };
  // The second node misses the downgrade, and remembers the newer version.
  cluster.crash(1);
  membership.gossip.answerExchange(MEMBERS.encode([{ record: older, liveness: "alive" }]), id);
  cluster.world.run(1000);
  cluster.crash(0);
  for (const index of [0, 1]) cluster.restart(index);
  const added = cluster.add();
  cluster.world.run(2 * NOTICE_MS);
  const { status, text } = cluster.request(added, "/v1/kv/b/k", INCREMENT);
  expect(status).toBe(503);
  expect(text).toContain("start it, or remove it if it is lost");
});
