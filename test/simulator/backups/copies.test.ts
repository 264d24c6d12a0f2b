/** Copies of nodes that are started while their originals run: without a fork they end, and a fork is separate. */
import { describe, expect, test } from "bun:test";
import { messageOf } from "../../../src/base/errors.ts";
import type { SimCluster } from "../../../src/simulator/cluster.ts";
import { readIdentity } from "../../../src/storage/data-directory.ts";
import { machinesWith, runCopies, snapshotImages } from "./copies.scenes.ts";
import { LinkedClusters, SHOP } from "../../support/linked-clusters.ts";
import {
  SMALL,
  expectAll,
  expectWhole,
  fill,
  formed,
  get,
  put,
} from "../../support/sim-requests.ts";

/** Strong buckets need a gc-delay of ten seconds. */
const FLAGS = { ...SMALL, gcDelayMs: "10s" };
const FORK = { flags: { ...FLAGS, forkCluster: "drill" } };

const idOf = (cluster: SimCluster, node = 0): string =>
  cluster.json<{ id: string }>(node, "/v1/cluster").id;

/** Returns the numbers of refused links and of datagrams from other clusters at each node. */
function strangersSeenBy(cluster: SimCluster): readonly number[] {
  return cluster.present.flatMap((node) => [
    Number(
      /^hutch_peer_server_refused_links\S* (\d+)$/m.exec(
        cluster.request(node, "/metrics").text,
      )![1],
    ),
    cluster.clusterOf(node).membership.gossip.membership.counters.wrongCluster,
  ]);
}

function endingOf(cluster: SimCluster, node: number): string {
  cluster.waitFor("the node ends", () => cluster.endings.has(node), 30_000);
  return messageOf(cluster.endings.get(node));
}

test.each([1, 2, 3, 4])("no copy ends or changes its original, seed %d", (seed) => {
  expect(runCopies(seed)).toBe("");
});

describe("a copy without a fork", () => {
  test("ends at once and names its original, which never sees a later start", () => {
    const original = formed("copy ends");
    const copies = machinesWith(original, snapshotImages(original));
    const incarnations = (): readonly number[] =>
      original
        .json<{ nodes: { incarnation: number }[] }>(1, "/v1/cluster/nodes")
        .nodes.map(({ incarnation }) => incarnation);
    const before = incarnations();
    const startedMs = original.nowMs;
    copies.mayEnd.add(0);
    copies.start(0);
    expect(endingOf(copies, 0)).toStartWith(
      'Cannot start a copy of node "n1": its original is running at 127.0.0.1:7101; stop',
    );
    expect(original.nowMs - startedMs).toBeLessThan(2000);
    original.world.run(5000);
    expect([original.failures, incarnations()]).toEqual([[], before]);
  });

  test("takes over at another address from an original that died a moment ago", () => {
    const original = formed("copy takes over");
    const written = fill(original, 10);
    const copies = machinesWith(original, snapshotImages(original), { flags: SMALL });
    original.powerLoss(2);
    copies.start(2);
    copies.waitFor("the copy serves", () => copies.isStarted(2) && copies.isServing(2), 10_000);
    for (const [key, value] of written) expect(get(copies, 2, key).text).toBe(value);
  });
});

describe("a fork", () => {
  test("has the data and one new id, never calls the stored addresses, and survives restarts and joins", () => {
    const original = formed("fork", { flags: FLAGS });
    const written = fill(original, 20);
    const strong = { method: "PUT", body: '{"strong":true}' };
    expect(original.request(0, "/v1/buckets/names", strong)).toMatchObject({ status: 200 });
    original.quiesce();
    const names = [..."abcdefgh"].map((name) => `/v1/kv/names/${name}`);
    for (const path of names)
      expect(original.request(0, path, { method: "PUT", body: "first" }).text).toBe("");
    const strangers = strangersSeenBy(original);
    const fork = machinesWith(original, snapshotImages(original), FORK).form();
    expectAll(fork, written);
    expect(new Set([idOf(original), ...fork.present.map((i) => idOf(fork, i))]).size).toBe(2);

    const forkId = idOf(fork);
    for (const node of fork.present) fork.powerLoss(node);
    for (const node of fork.present)
      fork.restart(node, { nodeId: original.names[node]!, ...(node > 0 && { forkCluster: "" }) });
    fork.form();
    const joined = fork.add({ forkCluster: "" }, "joined");
    expectWhole(fork);
    fork.crash(joined);
    fork.restart(joined, {});
    fork.quiesce();
    expect(fork.present.map((node) => idOf(fork, node))).toEqual(Array(4).fill(forkId));
    expectAll(fork, written);
    // A node that may have lost its promises takes no part in strong buckets for a while.
    const isDeciding = (): boolean =>
      names.every((path) => fork.request(joined, path).status === 200);
    fork.waitFor("strong buckets answer", isDeciding, 120_000);
    for (const path of names) {
      const first = fork.request(joined, path);
      expect(first.text).toBe("first");
      const headers = { "If-Match": first.headers.get("ETag")! };
      const swapped = fork.request(joined, path, { method: "PUT", body: "second", headers });
      expect([swapped.status, swapped.text]).toEqual([204, ""]);
      expect([fork.request(0, path).text, original.request(0, path).text]).toEqual([
        "second",
        "first",
      ]);
    }

    expect(put(fork, 0, "only-here", "x").status).toBe(204);
    expect(get(original, 0, "only-here").status).toBe(404);
    expect(strangersSeenBy(original)).toEqual(strangers);
  });

  test("is refused on a node's own directory, also after a loss, and on an empty one", () => {
    const cluster = formed("fork refused");
    const written = fill(cluster, 5);
    cluster.clusterOf(1).local.ports.directory.forget();
    for (const node of [0, 1]) {
      cluster.crash(node);
      cluster.mayEnd.add(node);
      cluster.restart(node, { forkCluster: "drill" });
      expect(endingOf(cluster, node)).toContain("is a node's own and not a fresh copy");
      cluster.restart(node, {});
      expect(readIdentity(cluster.machines[node]!.disk)?.fork).toBeUndefined();
    }
    expectWhole(cluster);
    expectAll(cluster, written);
    cluster.mayEnd.add(3);
    expect(endingOf(cluster, cluster.add({ forkCluster: "drill" }))).toContain("is empty");
  });

  test("keeps its links off, also when the bucket's properties are set again", () => {
    const linked = new LinkedClusters("fork links").link();
    const [eu, us] = linked.sides as [SimCluster, SimCluster];
    linked.put(eu, "k", "saved");
    const fork = machinesWith(eu, snapshotImages(eu), {
      flags: { cluster: "eu", forkCluster: "drill" },
      ports: () => ({ outbound: eu.clusterOf(0).local.ports.outbound! }),
    }).form();
    expect(linked.patch(fork, { links: [linked.linkTo(us)] }).status).toBe(200);
    expect(linked.patch(fork, { links: [linked.linkTo(eu)] }).text).toContain("is a fork");
    expect(linked.put(fork, "only-here", "x").status).toBe(204);
    eu.world.run(20_000);
    expect(linked.states(fork)).toEqual(["restored", "restored", "restored"]);
    expect(us.request(0, `/v1/kv/${SHOP}/only-here`).status).toBe(404);
    linked.waitFor(us, ["up"]);
  });
});
