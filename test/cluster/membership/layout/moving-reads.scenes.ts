/** A quorum read returns a state that only one replica had, and the next read uses another layout. */
import { deepStrictEqual as same } from "node:assert";
import { utf8 } from "../../../../src/base/bytes.ts";
import { ScriptedCluster, type ScriptedNode, codeOf } from "../../../support/scripted-cluster.ts";
import { valuesOf } from "../../../harness/parts/one-node.ts";
import { type Scenes, scenariosOf } from "../../../planted/scenes.ts";
import { clusterWith, holdHandover, leave, syncOf, untilChanged } from "./layout-steps.ts";

function refuse(cluster: ScriptedCluster, node: ScriptedNode) {
  cluster.intercept = ({ to, request }) =>
    to === node && ["read", "merge"].includes(request.kind) ? "full" : undefined;
}

function copy(from: ScriptedNode, { cluster, local }: ScriptedNode) {
  const place = local.buckets.placeOf(local.buckets.get("demo"), utf8("k"));
  cluster.run(Promise.resolve(local.data.replica.merge(place, from.recordOf("k"))));
}

function successorOf({ cluster, local }: ScriptedNode, n: number) {
  cluster.until("the change begins", () => local.view.isChanging);
  const [before, after] = local.view.ownerSets(cluster.address("k").partition, n);
  return cluster.node(after.find((id) => !before.includes(id)));
}

/** The key moves from `leaving` to `next`. All nodes but `last`, which is no replica, have handed over. */
function handedOver(properties: object) {
  const cluster = clusterWith(5, properties);
  const [first, second, leaving, ...others] = cluster.walk("k");
  first.put("k", "old", { level: "ALL" });
  const releases = new Map(others.map((node) => [node, holdHandover(node)]));
  leave(leaving);
  const next = successorOf(leaving, 3);
  const last = others.find((node) => node !== next);
  releases.get(next)();
  const { version } = leaving.local.view.layout;
  cluster.until("the others have pushed", () =>
    cluster.nodes.every((node) => node === last || syncOf(node) === version),
  );
  cluster.pass(1000);
  return { cluster, first, second, leaving, next, last, version, release: releases.get(last) };
}

export const MOVING_READ_SCENES: Record<string, () => void> = {
  "a state is on a majority before a read returns it"() {
    const cluster = ScriptedCluster.ordinary(3);
    const [first, second] = cluster.walk("k");
    first.put("k", "old", { level: "ALL" });
    first.mintAlone("k", "new");
    cluster.intercept = ({ request }) => (request.kind === "merge" ? 50 : undefined);
    same(first.values("k"), ["new"]);
    refuse(cluster, first);
    same(second.values("k"), ["new"]);
  },

  "a state that was read under the old layout is found under the new one"() {
    for (const strict of [true, false])
      for (const isOnBoth of [false, true]) {
        const { cluster, first, second, leaving, release } = handedOver({ strict });
        first.mintAlone("k", "new");
        if (isOnBoth) copy(first, leaving);
        refuse(cluster, second);
        same(first.values("k"), ["new"]);
        release();
        untilChanged(second);
        refuse(cluster, first);
        same(second.values("k"), ["new"]);
      }
  },

  "a read under the new layout promises nothing while other nodes read the old one"() {
    for (const strict of [true, false]) {
      const { cluster, first, second, leaving, next, last, release, version } = handedOver({
        strict,
      });
      const behind = [second, leaving];
      cluster.intercept = ({ from, to, request }) =>
        request.topic === "layout" && (behind.includes(from) || behind.includes(to))
          ? "full"
          : undefined;
      release();
      cluster.until(
        "one side reads the new layout",
        () => first.local.view.readLayout.version === version,
      );
      cluster.partition([first, next, last], behind);
      first.mintAlone("k", "new");
      if (strict)
        same(
          codeOf(() => first.get("k")),
          "unavailable",
        );
      else {
        const read = first.get("k");
        same([valuesOf(read), read.readRepair], [["new"], "incomplete"]);
      }
      same(second.values("k", { level: "r=2, sloppy=?0" }), ["old"]);
    }
  },

  "a hint does not complete the write-back of a read that counts only replicas"() {
    const cluster = ScriptedCluster.ordinary(5);
    const [first, second, third, fallback] = cluster.walk("k");
    first.put("k", "old", { level: "ALL" });
    cluster.down(third);
    first.mintAlone("k", "new");
    cluster.intercept = ({ to, request }) =>
      to === second && request.kind === "merge" ? "lost" : undefined;
    const read = first.get("k");
    same(fallback.hinted("k"), ["new"]);
    same([valuesOf(read), read.replies.primary, read.readRepair], [["new"], 2, "incomplete"]);
  },

  "the only replica of a moving key writes back, and a new one that does not know the layout fails no read"() {
    const cluster = clusterWith(4, { n: 1, strict: true });
    const [leaving, other] = cluster.walk("k");
    leaving.put("k", "v");
    holdHandover(other);
    leave(leaving);
    const next = successorOf(leaving, 1);
    cluster.until("it has pushed", () => syncOf(leaving) === leaving.local.view.layout.version);
    let code = "not-owner";
    cluster.tamper = (reply, { to, request }) =>
      to === next && request.kind === "merge" ? { kind: "failed", code, message: "" } : reply;
    same(leaving.values("k"), ["v"]);
    code = "disk-full";
    same(
      codeOf(() => leaving.get("k")),
      "unavailable",
    );
  },

  "one node serves strict reads while the second, which it takes, is down"() {
    const {
      sim,
      nodes: [only],
    } = clusterWith(1, { strict: true });
    only.put("k", "v");
    const release = holdHandover(only);
    only.cluster.intercept = () => 0; // the new node is not scripted
    const second = sim.add();
    only.cluster.until(
      "the transfer is due",
      () => only.local.view.state.trackers.ackedByAll() > 1,
    );
    sim.crash(second);
    release();
    for (const waitMs of [0, 20_000]) {
      only.cluster.pass(waitMs);
      same(only.values("k"), ["v"]);
      same(JSON.parse(sim.request(0, "/redis/demo/get/k").text), { result: "v" });
    }
    sim.restart(second);
    untilChanged(only);
  },

  "a state that a read could not write back is pushed before its node reports the handover"() {
    const cluster = clusterWith(4, { n: 1, strict: true });
    const [leaving] = cluster.walk("k");
    leaving.put("k", "old");
    cluster.until("the first layout is synced", () =>
      cluster.nodes.every((node) => syncOf(node) > 0),
    );
    // The pushes end, and their report waits.
    const { handover } = leaving.parts.layouts;
    const [run, report] = [handover.run.bind(handover), Promise.withResolvers()];
    let hasPushed = false;
    handover.run = async (...parts) => (hasPushed = await run(...parts)) && report.promise;
    leave(leaving);
    const next = successorOf(leaving, 1);
    cluster.until("it has pushed", () => hasPushed);
    cluster.pass(1000);
    leaving.mintAlone("k", "new");
    cluster.intercept = ({ to }) => (to === next ? "full" : undefined);
    same(leaving.values("k"), ["new"]);
    // No push of a node that lacks the state can bring it.
    const other = cluster.nodes.find((node) => node !== leaving && node !== next);
    same(
      codeOf(() => other.get("k")),
      "unavailable",
    );
    report.resolve(true);
    cluster.pass(1500);
    cluster.intercept = undefined;
    untilChanged(next);
    same(next.values("k"), ["new"]);
  },
};

export const NAMED_SCENES: Scenes = {
  "moving reads": scenariosOf(Object.entries(MOVING_READ_SCENES)),
};
