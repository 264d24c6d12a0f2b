/** Every node reports its handover, and a write may still be missing from the replicas that are read next. */
import { deepStrictEqual as same, ok } from "node:assert";
import { Handover } from "../../../../src/cluster/membership/layout/handover.ts";
import { WriteBatch } from "../../../../src/storage/store.ts";
import { differencesIn } from "../../../../src/simulator/contents.ts";
import { ScriptedCluster, type ScriptedNode, codeOf } from "../../../support/scripted-cluster.ts";
import type { Scenes } from "../../../planted/scenes.ts";
import { clusterWith, holdHandover, leave, post, syncOf, untilChanged } from "./layout-steps.ts";

const isHint = ({ request }) => request.purpose === "handoff";

/** Only the hints of one fallback node have the write. Their targets serve, and no hint is delivered. */
function onlyHinted(n: number, write = (node) => node.put("k", "new", { level: "ONE" })) {
  const cluster = clusterWith(n + 3, { n });
  const walk = cluster.walk("k");
  const holder = walk.at(-1);
  const { context } = holder.put("k", "old", { level: "ALL" });
  cluster.partition([holder], walk.slice(0, -1));
  write(holder, context);
  cluster.intercept = (sent) => (isHint(sent) ? "full" : undefined);
  cluster.tamper = (reply) => (reply.kind === "hints-held" ? { ...reply, count: 0 } : reply);
  cluster.heal();
  return { cluster, holder, owners: walk.slice(0, n) };
}

/** Returns when all nodes but the holder of the hints have handed over. */
function leaveAndPush(holder: ScriptedNode, leaving: ScriptedNode[]) {
  const { cluster } = holder;
  for (const node of leaving) leave(node);
  const { version } = leaving.at(-1).local.view.layout;
  cluster.until("the others have pushed", () =>
    cluster.nodes.every((node) => node === holder || node.parts.layouts.pushedFor === version),
  );
}

/** A majority has the write, and skips the layout of a leave that is reverted. One other node stays at that layout. */
function skipLayout(count: number, properties: { n: number; strong?: boolean }) {
  const cluster = clusterWith(count, properties);
  const level = properties.strong ? "STRONG" : "QUORUM";
  const walk = cluster.walk("k");
  const holders = walk.slice(0, (properties.n >> 1) + 1);
  const others = walk.slice(holders.length);
  const isMissed = ({ to, request }) =>
    to === others[0] && ["merge", "strong"].includes(request.kind);
  cluster.intercept = (sent) => (isMissed(sent) ? "full" : undefined);
  holders[0].put("k", "v", { level });
  const releases = holders.map(holdHandover);
  leave(holders[0]);
  const skipped = holders[0].local.view.layout.version;
  cluster.until("the others have pushed", () => others.every((node) => syncOf(node) === skipped));
  const releaseLast = holdHandover(walk.at(-1));
  post(holders[0], "layout/revert");
  cluster.pass(1000);
  for (const release of releases) release();
  cluster.pass(3000);
  for (const node of others) same(node.values("k", { level }), ["v"]);
  for (const node of walk) ok(node.local.view.readLayout.version < skipped);
  // Gossip would hide a missing announcement, and the handover must not run again.
  for (const node of walk) node.parts.layouts.differs = () => undefined;
  holders.forEach(holdHandover);
  releaseLast();
  untilChanged(holders[0], 3000);
}

function reweigh(node: ScriptedNode, weight: number) {
  post(node, "layout/stage", { changes: [{ id: node.name, weight }] });
  post(node, "layout/apply", { version: node.local.view.state.nextVersion });
}

/** A node's drop by range waits until the next change has given its partitions back, and their trees are built. */
function regainDuringDrop() {
  const cluster = clusterWith(4, { n: 3 }, { tableBytes: "64KiB", weight: "100" });
  const [node, other] = cluster.nodes;
  for (let at = 0; at < 48; at++) other.put(`k${at}`, Bun.SHA512.hash(`k${at}`, "hex").repeat(64));
  cluster.run(node.store.flush());
  const { ranges } = node.store;
  const { promise: isRegained, resolve } = Promise.withResolvers<void>();
  let isHeld = false;
  const drop = ranges.drop.bind(ranges);
  ranges.drop = (...parts) => ((isHeld = true), isRegained.then(() => drop(...parts)));
  reweigh(node, 1);
  cluster.until("the drop begins", () => isHeld, 60_000);
  for (const each of cluster.nodes) untilChanged(each);
  reweigh(node, 100);
  cluster.pass(1000);
  resolve();
  for (const each of cluster.nodes) untilChanged(each);
  cluster.pass(3000);
  same(differencesIn(cluster.sim), []);
}

const WRITES = {
  put: [(node, context) => node.put("k", "new", { level: "ONE", context }), ["new"]],
  delete: [(node, context) => node.delete("k", { level: "ONE", context }), []],
};

/** The last node reports no handover, not even that of the first layout, until the returned function is called. */
function withUnsyncedFounder() {
  const { run } = Handover.prototype;
  Handover.prototype.run = async () => false;
  try {
    const cluster = new ScriptedCluster(5, { flags: { passOverAfterMs: "200ms" } });
    return { cluster, release: holdHandover(cluster.nodes[4]) };
  } finally {
    Handover.prototype.run = run;
  }
}

export const HANDOVER_GAP_SCENES: Record<string, () => void> = {
  "a member that was passed over returns before a founding member has synced"() {
    const { cluster, release } = withUnsyncedFounder();
    const [first, absent, leaving, , founder] = cluster.nodes;
    absent.stop();
    reweigh(first, 2);
    cluster.until("it is passed over", () => first.local.view.state.absences.has(absent.id));
    cluster.sim.restart(absent.index);
    cluster.until("it serves", () => absent.isRunning && first.local.view.isUp(absent.id));
    leave(leaving);
    cluster.pass(1000);
    same(syncOf(founder), 0);
    release();
    untilChanged(first);
  },

  "a hinted write outlives replicas that leave and have already pushed"() {
    for (const n of [1, 3])
      for (const [write, values] of Object.values(WRITES)) {
        const { cluster, holder, owners } = onlyHinted(n, write);
        leaveAndPush(holder, owners);
        cluster.intercept = undefined;
        untilChanged(holder);
        same(
          holder.values("k").filter((value) => value !== "-"),
          values,
        );
      }
  },
  "a hint that is in flight when the change begins follows the push too"() {
    const { cluster, holder, owners } = onlyHinted(1);
    let isSent = false;
    cluster.intercept = (sent) => (isHint(sent) ? ((isSent = true), 4000) : undefined);
    cluster.until("the hint is sent", () => isSent);
    leaveAndPush(holder, owners);
    same(owners[0].stored("k"), ["old"]);
    untilChanged(holder);
    ok(holder.values("k").includes("new"));
  },
  "a hint stays while the new replica refuses it"() {
    const { cluster, holder, owners } = onlyHinted(1);
    leaveAndPush(holder, owners);
    cluster.intercept = (sent) => (isHint(sent) && sent.to !== owners[0] ? "full" : undefined);
    cluster.pass(8000);
    same(holder.hinted("k"), ["new"], "the hint is gone before the new replica has it");
    ok(owners[0].stored("k").includes("new"));
    const awaited = () => holder.handoff.answerHeld(owners[0].id, 0).count;
    cluster.until("its target need not wait for it", () => awaited() === 0);
    const [{ internalKey, hint }] = holder.hints.page(owners[0].id, undefined, 1, 1).hints;
    holder.hints.addTo(new WriteBatch(), owners[0].id, internalKey, hint.record);
    same(awaited(), 1);
    cluster.intercept = undefined;
    untilChanged(holder);
    ok(holder.values("k").includes("new"));
  },
  "a hinted write reaches the replicas that a higher n adds"() {
    const { cluster, holder, owners } = onlyHinted(1);
    owners[0].setBucket("demo", { n: 3 });
    cluster.pass(3000);
    cluster.intercept = undefined;
    untilChanged(holder);
    for (const node of cluster.walk("k").slice(0, 3)) ok(node.stored("k").includes("new"));
  },
  "a restarted replica that leaves does not wait for a silent new one"() {
    const cluster = clusterWith(5, { n: 3 });
    const [leaving, writer] = cluster.walk("k");
    holdHandover(writer);
    leave(leaving);
    cluster.pass(1000);
    cluster.down(leaving);
    writer.put("k", "v");
    cluster.intercept = (sent) => (isHint(sent) && sent.to !== leaving ? "lost" : undefined);
    const startMs = cluster.nowMs;
    cluster.up(leaving);
    same([leaving.stored("k"), cluster.nowMs - startMs < 1000], [["v"], true]);
  },
  "a node does not leave with the only copy for a replica that was passed over"() {
    const cluster = clusterWith(8, { n: 1 }, { passOverAfterMs: "2s" });
    const [absent] = cluster.nodes;
    const key = Array.from({ length: 60 }, (_, at) => `k${at}`).find(
      (one) => cluster.walk(one)[0] === absent,
    );
    const [, holder, other] = cluster.walk(key);
    cluster.down(absent);
    other.put(key, "v");
    leave(holder);
    cluster.until("it is passed over", () => other.local.view.state.absences.size > 0);
    cluster.pass(8000);
    ok(cluster.sim.world.log.some(({ event }) => event === "leave_waits_for_hints"));
    cluster.up(absent);
    untilChanged(other);
    same(other.values(key), ["v"]);
  },
  "a leaving node passes on the hints from after its handover, and then takes no more"() {
    const cluster = clusterWith(6, { n: 3 });
    const walk = cluster.walk("k");
    const holder = walk[3];
    const release = holdHandover(walk[5]);
    leave(holder);
    cluster.until("it has pushed", () => syncOf(holder) === holder.local.view.layout.version);
    cluster.partition([holder], walk.toSpliced(3, 1));
    holder.put("k", "v", { level: "ONE" });
    const [{ internalKey, hint }] = holder.hints.page(walk[0].id, undefined, 1, 1).hints;
    holder.handoff.stop();
    cluster.intercept = (sent) => (isHint(sent) ? "full" : undefined);
    cluster.sim.heal();
    release();
    cluster.pass(8000);
    ok(holder.isRunning);
    same(
      codeOf(() => cluster.run(holder.hints.add(walk[0].id, internalKey, hint.record))),
      "unavailable",
    );
    cluster.intercept = undefined;
    untilChanged(walk[0]);
    same(walk[0].values("k"), ["v"]);
  },
  "a retry is recognised after all replicas of its key have changed"() {
    // The larger count takes two pages.
    for (const [n, count] of [
      [1, 1100],
      [3, 2],
    ]) {
      const cluster = clusterWith(n + 3, { n });
      const walk = cluster.walk("k");
      const client = walk.at(-1);
      const incrementAll = () =>
        Array.from({ length: count }, (_, at) =>
          client.patch("k", { increment: 1 }, { idempotencyKey: `${at}` }),
        );
      incrementAll();
      for (const node of walk.slice(0, n)) leave(node);
      cluster.pass(100);
      untilChanged(client);
      ok(incrementAll().every(({ isReplay }) => isReplay));
    }
  },
  "reads do not move to a layout that the only replica has skipped": () => skipLayout(4, { n: 1 }),
  "strong reads do not move to a layout that a majority has skipped": () =>
    skipLayout(5, { n: 3, strong: true }),
  "the aggregator announces that no node stands at the skipped layout": () =>
    skipLayout(10, { n: 3 }),
  "a partition that returns during its drop has the tree of its records": regainDuringDrop,
  "a former leader stores no late write in a partition that it has dropped"() {
    const cluster = clusterWith(4, { n: 3, strong: true }, { weight: "100" });
    const [leader, , , sender] = cluster.walk("k");
    sender.put("k", "v", { level: "STRONG" });
    const { request } = cluster.sent.findLast(({ from, to }) => from === sender && to === leader);
    reweigh(leader, 1);
    for (const node of cluster.nodes) untilChanged(node);
    cluster.pass(1000);
    same(leader.stored("k"), []);
    leader.ask(request, sender);
    same(differencesIn(cluster.sim), []);
  },
};

export function runHandoverGaps(): string {
  for (const scene of Object.values(HANDOVER_GAP_SCENES)) scene();
  return "";
}

export const NAMED_SCENES: Scenes = {
  "handover gaps": () => runHandoverGaps(),
};
