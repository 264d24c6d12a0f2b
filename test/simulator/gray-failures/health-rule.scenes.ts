/** Single rules for sick nodes, which the traffic of `sick-node-phases.scenes.ts` does not tell apart. */
import { deepStrictEqual as same, ok } from "node:assert";
import { OwnLease } from "../../../src/cluster/membership/own-lease.ts";
import { OwnLoss } from "../../../src/cluster/membership/own-loss.ts";
import { OwnNetwork } from "../../../src/cluster/membership/own-network.ts";
import { EMPTY_KNOCK } from "../../../src/cluster/peers/peer-knock.ts";
import { verdictOn } from "../../../src/cluster/peers/health/aside-verdict.ts";
import {
  FAILING_TAIL_MS,
  LinkDelay,
  NO_DELAY,
  bestOf,
} from "../../../src/cluster/peers/health/link-delay.ts";
import { ScriptedCluster } from "../../support/scripted-cluster.ts";
import { holdLease } from "../../support/scripted-health.ts";
import { type Scenes, scenariosOf } from "../../planted/scenes.ts";

const INCR = ["/redis/demo", { method: "POST", body: `["INCR","k"]` }];
const away = (ms: number) => ({ distanceMs: ms, tailMs: ms });

function provenAfter(seconds: number, call: (link: LinkDelay, nowMs: number) => void) {
  const link = new LinkDelay();
  for (let at = 0; at < seconds; at++) call(link, 1000 * at);
  return link.rangeAt(1000 * seconds).proven;
}

export const HEALTH_RULE_SCENES: Record<string, () => void> = {
  "three seconds prove a distance, five a tail, and two with a lost call a failing link"() {
    const late = (link, nowMs) => link.replied(200, nowMs, false);
    const lost = (link, nowMs) => link.lost(nowMs);
    same([provenAfter(2, late).distanceMs, provenAfter(3, late).distanceMs], [0, 200]);
    same([provenAfter(4, late).tailMs, provenAfter(5, late).tailMs], [0, 200]);
    same([provenAfter(1, lost).tailMs, provenAfter(2, lost).tailMs], [0, FAILING_TAIL_MS]);
  },
  "a quiet link forgets its lost calls"() {
    const quiet = (link, nowMs) => {
      if (nowMs < 2000) link.lost(nowMs);
      else if (nowMs % 6000 === 0) link.replied(2, nowMs, false);
    };
    same([provenAfter(14, quiet).tailMs, provenAfter(16, quiet).tailMs], [FAILING_TAIL_MS, 0]);
  },
  "calls beside a transfer prove no tail, and one good link of four no good network"() {
    same(provenAfter(5, (link, nowMs) => link.replied(200, nowMs, true)).tailMs, 0);
    same(bestOf([2, 70, 70, 70].map(away)), away(70));
  },
  "a node returns only when its network is twice as good as the limit"() {
    const at = (ms: number) => ({ ownMs: 0, network: away(ms), lossPercent: undefined });
    const causeAt = (ms: number, isAside: boolean) => verdictOn(at(ms), at(2), isAside)?.cause;
    same([causeAt(15, false), causeAt(15, true), causeAt(9, true)], [undefined, "far", undefined]);
  },
  "a link counts by its worse direction, and only if it leads to another replica"() {
    const [{ local }, second, third] = ScriptedCluster.ordinary(4, { racks: 3 }).nodes;
    const network = new OwnNetwork(local);
    // The fourth node shares the rack of the first.
    local.peers.delayOf = () => ({ proven: NO_DELAY, possible: NO_DELAY });
    for (const { id } of [second, third]) network.noteReport(id, away(70));
    same(network.proven, away(70));
  },
  "echoes go to the quickest neighbour, at most every 3 s, and not from a busy node"() {
    const cluster = ScriptedCluster.ordinary(1);
    const [{ local, clock }] = cluster.nodes;
    const echoed: string[] = [];
    const calls = {
      call: (node) => clock.sleep(node === "starved" ? 100 : 1).then(() => true),
      echo: async (node) => echoed.push(node),
    };
    const delay = { recentMs: 0 };
    const loss = new OwnLoss(local, calls, delay);
    const survey = () => {
      loss.survey("any", () => ["starved", "quick"]);
      cluster.pass(2000);
      return echoed.splice(0);
    };
    same([survey(), survey()], [Array(64).fill("quick"), []]);
    clock.after(300, () => (delay.recentMs = 200));
    same(survey(), []);
  },
  "a datagram is repeated until it is answered"() {
    const cluster = ScriptedCluster.ordinary(2);
    const [a, b] = cluster.nodes;
    cluster.sim.after(150, cluster.sim.world.network.block(a.name, b.name));
    ok(cluster.run(a.parts.membership.gossip.calls.call(b.id, new Uint8Array(), 1000, 100)));
  },
  "if all replicas stand aside, a slow one coordinates before a far and a lossy one"() {
    const cluster = ScriptedCluster.ordinary(3);
    const replicas = cluster.walk("k");
    for (const holder of replicas)
      ["lossy", "far", "slow"].forEach((cause, at) => holdLease(holder, replicas[at], cause));
    replicas[1].put("k", "v");
    same(replicas[2].clients.keys.counters.minted, 1);
  },
  "if all replicas stand aside, nodes that hold different leases choose one coordinator"() {
    for (const [causes, wanted] of [
      [["far", "far", "far"], 0],
      [["lossy", "lossy", "lossy"], 0],
      [["lossy", "far", "slow"], 2],
    ] as const) {
      const cluster = ScriptedCluster.ordinary(3);
      const replicas = cluster.walk("k");
      for (const [at, holder] of replicas.entries())
        for (const known of [at, (at + 2) % 3]) holdLease(holder, replicas[known], causes[known]);
      for (const { index } of replicas) same(cluster.sim.request(index, ...INCR).status, 200);
      same(replicas[wanted].clients.keys.counters.minted, 3);
    }
  },
  "a lossy node fails a conditional write rather than ask another coordinator"() {
    const cluster = ScriptedCluster.ordinary(3);
    const [first, , lossy] = cluster.walk("k");
    const init = { method: "PUT", headers: { "If-None-Match": "*" } };
    const create = () => cluster.sim.request(lossy.index, "/v1/kv/demo/k", init).status;
    cluster.intercept = ({ from, to }) => (from === lossy && to === first ? "full" : undefined);
    holdLease(lossy, lossy, "lossy");
    same([create(), cluster.minted], [503, 0]);
    holdLease(lossy, lossy, "far");
    same(create(), 204);
  },
  "a lossy node fails a strong write rather than ask for another leader"() {
    const cluster = ScriptedCluster.ordinary(3);
    const [leader, , lossy] = cluster.walk("k", "strong");
    const put = () => cluster.sim.request(lossy.index, "/v1/kv/strong/k", { method: "PUT" }).status;
    lossy.setBucket("strong", { strong: true });
    same(put(), 204);
    cluster.intercept = ({ from, to }) => (from === lossy && to === leader ? "full" : undefined);
    holdLease(lossy, lossy, "lossy");
    same(put(), 503);
  },
  "a node whose link stalls is asked again, without another late write"() {
    const cluster = ScriptedCluster.ordinary(3);
    const [asker, sick] = cluster.nodes;
    asker.local.peers.delayOf = () => ({ proven: NO_DELAY, possible: away(200) });
    asker.local.peers.onLate(sick.id);
    cluster.pass(1500);
    holdLease(sick, sick, "lossy");
    cluster.pass(1500);
    same(asker.local.cluster.aside.causeOf(sick.id), "lossy");
  },

  "a node that passes a write on is asked for its lease"() {
    const cluster = ScriptedCluster.ordinary(4);
    const [sick, , , outsider] = cluster.walk("k");
    holdLease(sick, sick, "lossy");
    outsider.put("k", "v");
    cluster.pass(300);
    same(outsider.local.cluster.aside.causeOf(sick.id), "lossy");
  },

  "a far lease is renewed seldom, and a lossy one every second"() {
    const [far, lossy] = ["far", "lossy"].map((cause) => {
      const cluster = ScriptedCluster.ordinary(3);
      const [asker, sick] = cluster.nodes;
      const { calls } = cluster.sim.clusterOf(sick.index).membership.gossip;
      const answer = calls.answerers.lease;
      let count = 0;
      calls.answerers.lease = (...question) => (count++, answer(...question));
      holdLease(sick, sick, cause);
      asker.local.peers.onLate(sick.id);
      cluster.pass(4000);
      return count;
    });
    same([far, lossy >= 4], [1, true]);
  },

  "a brief wait for the disk does not replace the cause of a lossy lease"() {
    const cluster = ScriptedCluster.ordinary(3);
    const [asker, sick] = cluster.nodes;
    holdLease(sick, sick, "lossy");
    const lease = new OwnLease(sick.local, { ms: 30 }, { proven: away(500) });
    same(cluster.run(lease.grant(asker.id, { ownMs: 0 })).cause, "lossy");
  },

  "a member's new link does not close its own knock"() {
    const cluster = ScriptedCluster.ordinary(2);
    const [{ local }, other] = cluster.nodes;
    cluster.sim.world.network.disturb({ delayMs: 5 });
    const { peerAddress } = local.view.members.get(other.id).record;
    local.peers.forget(other.id);
    const knocking = local.peers.knock(peerAddress, EMPTY_KNOCK, 1000);
    cluster.pass(2);
    const calling = local.peers.call(other.id, { kind: "status" }, 1000, "client");
    const [{ hello }] = cluster.run(Promise.all([knocking, calling]));
    same(hello.nodeId, other.id);
  },

  "a deletion by prefix keeps a later command whose value is dated before its start"() {
    const cluster = ScriptedCluster.ordinary(3);
    const { sim } = cluster;
    const [first, second] = cluster.walk("k");
    const count = () => JSON.parse(sim.request(first.index, ...INCR).text).result;
    same(count(), 1);
    // As with a wall clock that is 400 ms ahead.
    second.local.data.replica.clock.tick(second.local.nowMs() + 400);
    // The command's read is slow, and the job is slower.
    cluster.intercept = ({ from, request }) =>
      from === second ? 60 : request.kind === "read" ? 30 : undefined;
    const job = sim.request(second.index, "/v1/deletions/demo?prefix=k", { method: "POST" });
    same(count(), 2);
    cluster.until("the job is done", () =>
      sim.request(second.index, job.headers.get("Location")).text.includes('"state":"done"'),
    );
    same(count(), 3);
  },
};

export const NAMED_SCENES: Scenes = {
  "health rules": scenariosOf(Object.entries(HEALTH_RULE_SCENES)),
};
