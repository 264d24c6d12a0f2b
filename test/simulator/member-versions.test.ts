/** Every node knows the protocol version of every member, also of one that is down and that it has never met. */
import { expect, test } from "bun:test";
import { VERSIONS } from "../../src/cluster/peers/peer-protocol.ts";
import { REFUTATIONS } from "../../src/gossip/member.ts";
import { MEMBERS } from "../../src/gossip/update.ts";
import { SimCluster } from "../../src/simulator/cluster.ts";

const NOTICE_MS = 10_000;
const INCREMENT = {
  method: "PATCH",
  body: '{"increment":1}',
  headers: { "Content-Type": "application/json" },
};

const versionsAt = (cluster: SimCluster, index: number) => cluster.clusterOf(index).local.versions;

test("the first PATCH succeeds after all other nodes have restarted while a member is down", () => {
  const cluster = new SimCluster("versions", { nodes: 3 }).form();
  cluster.world.run(NOTICE_MS);
  for (const index of [0, 1, 2]) cluster.crash(index);
  for (const index of [0, 1]) cluster.restart(index);
  cluster.world.run(2 * NOTICE_MS);
  expect(versionsAt(cluster, 0).allSpeak(VERSIONS.max)).toBe(true);
  expect(versionsAt(cluster, 0).allSpeak(VERSIONS.max + 1)).toBe(false);
  expect(cluster.request(0, "/v1/kv/b/k", INCREMENT).status).toBe(200);
});

test("a new node learns the version of a dead member by gossip, and a downgrade revokes it", () => {
  const cluster = new SimCluster("versions of the dead", { nodes: 3 }).form();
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
  cluster.world.run(NOTICE_MS);
  for (const index of [0, 1, added])
    expect(versionsAt(cluster, index).allSpeak(VERSIONS.max)).toBe(false);
});
