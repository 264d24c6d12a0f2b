/** A key has one coordinator at a time while its first replica stops in order and starts again. */
import { deepStrictEqual as same, ok } from "node:assert";
import { Prng } from "../../../src/base/prng.ts";
import { RESTART_WAIT_MS_MAX } from "../../../src/cluster/local/node/restart-waits.ts";
import type { Heard } from "../../../src/simulator/clients.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { type Scenes, scenariosOf } from "../../planted/scenes.ts";
import { ScriptedCluster, type ScriptedNode, every } from "../../support/scripted-cluster.ts";
import { withOrdinary } from "../../support/sim-requests.ts";

const SLOW = { mean: 5000, p95: 5000 };
const statusOf = (heard: Heard) => (typeof heard === "string" ? heard : heard.status);

function send(sim: SimCluster, node: number, words: readonly string[]): Promise<Heard> {
  return sim.send(node, "/redis/demo", { method: "POST", body: JSON.stringify(words) });
}

function membersOf(sim: SimCluster, node: number, key: string): string[] {
  return JSON.parse(sim.request(node, `/redis/demo/smembers/${key}`).text).result.sort();
}

function scripted() {
  const cluster = ScriptedCluster.ordinary(3);
  const { sim } = cluster;
  const [first, second, third] = cluster.walk("k");
  const add = ({ index }: ScriptedNode, member: string) => send(sim, index, ["SADD", "k", member]);
  same(statusOf(cluster.run(add(first, "early"))), 200);
  cluster.pass(100);
  /** Returns when the first replica runs again. It serves once `isHeldSyncing` is cleared. */
  const startHeld = (): void => {
    sim.world.network.disturb({ delayMs: 10 });
    sim.restart(first.index);
    cluster.until("it starts", () => first.isRunning);
    first.attach();
    first.isHeldSyncing = true;
    cluster.until("it is called", () => second.local.peers.isReachable(first.id));
  };
  const untilServing = (seenBy: ScriptedNode): void => {
    first.isHeldSyncing = false;
    cluster.until("it serves", () => seenBy.local.view.isServing(first.id));
  };
  return { cluster, sim, first, second, third, add, startHeld, untilServing };
}

/** The second replica has stored a command, and no other replica has it yet, when the first one serves again. */
function returnBesideCommand(entry: "first" | "third"): void {
  const scene = scripted();
  const { cluster, sim, first, second, third, add } = scene;
  first.stop();
  scene.startHeld();
  second.clock.step(100);
  first.latencies.set(second.id, SLOW);
  cluster.intercept = ({ from, to, request }) =>
    from === second && request.kind === "merge" ? (to === first ? 450 : 350) : undefined;
  const slow = add(third, "slow");
  cluster.pass(20);
  scene.untilServing(scene[entry]);
  same(third.recordOf("k"), first.recordOf("k"), "the command is still under way");
  const heard = cluster.run(Promise.all([slow, add(scene[entry], "quick")]));
  same(membersOf(sim, second.index, "k"), ["early", "quick", "slow"]);
  same(heard.map(statusOf), [200, 200]);
}

export const RESTART_SCENES: Record<string, () => void> = {
  "the next replica waits for the command that a stopping node has stored"() {
    const { cluster, sim, first, second, third, add } = scripted();
    // Its refused value would be the newest sibling.
    first.clock.step(100);
    second.latencies.set(first.id, SLOW);
    cluster.intercept = ({ from, request }) =>
      from === first && request.kind === "merge" ? 200 : undefined;
    const slow = add(first, "slow");
    cluster.pass(10);
    const stopped = sim.stop(first.index);
    cluster.pass(10);
    const heard = cluster.run(Promise.all([slow, add(third, "quick")]));
    cluster.run(stopped);
    cluster.up(first);
    same(membersOf(sim, first.index, "k"), ["early", "quick", "slow"]);
    same(heard.map(statusOf), [200, 200]);
  },
  "a SET does not become a sibling of the command of a stopping node"() {
    const { cluster, sim, first, third, add } = scripted();
    cluster.intercept = ({ from, request }) =>
      from === first && request.kind === "merge" ? 200 : undefined;
    const slow = add(first, "slow");
    cluster.pass(10);
    const stopped = sim.stop(first.index);
    const heard = cluster.run(Promise.all([slow, send(sim, third.index, ["SET", "k", "set"])]));
    cluster.run(stopped);
    same([heard.map(statusOf), third.values("k")], [[200, 200], ["set"]]);
  },
  "a command that outlasts the wait of a stop goes to the next replica"() {
    const { cluster, sim, first, second, third, add } = scripted();
    // The merge of its quorum read takes that long.
    const { replica } = first.local.data;
    const mergeAhead = replica.mergeAhead.bind(replica);
    replica.mergeAhead = (...parts) =>
      mergeAhead(...parts).finally(() => first.clock.sleep(RESTART_WAIT_MS_MAX + 300));
    first.clock.step(100);
    const slow = add(first, "slow");
    cluster.pass(10);
    const stopped = sim.stop(first.index);
    cluster.until(
      "it is announced",
      () => !third.local.view.isServing(first.id),
      RESTART_WAIT_MS_MAX + 50,
    );
    cluster.intercept = every("merge", "full", first);
    const heard = cluster.run(Promise.all([slow, add(third, "quick")]));
    cluster.run(stopped);
    same(heard.map(statusOf), [200, 200]);
    same(membersOf(sim, second.index, "k"), ["early", "quick", "slow"]);
  },
  "a returning node waits for the command of the next replica"() {
    returnBesideCommand("first");
  },
  "a command that was forwarded during that wait reads a quorum after it"() {
    returnBesideCommand("third");
  },
  "so does one that arrives after the wait, with a delay that its link has not measured"() {
    const { cluster, sim, first, second, third, add, startHeld, untilServing } = scripted();
    first.stop();
    startHeld();
    cluster.intercept = ({ from, to, request }) => {
      if (from === second && request.kind === "merge") return to === first ? 1500 : 350;
      return undefined;
    };
    const { writes } = first.clients.keys;
    const coordinate = writes.coordinate.bind(writes);
    writes.coordinate = (...parts) => void first.clock.after(450, () => coordinate(...parts));
    const slow = add(third, "slow");
    cluster.pass(20);
    untilServing(third);
    const heard = cluster.run(Promise.all([slow, add(third, "quick")]));
    same(membersOf(sim, first.index, "k"), ["early", "quick", "slow"]);
    same(heard.map(statusOf), [200, 200]);
  },
  "a silent member holds a command for a second, and makes no blind write fail"() {
    const { cluster, first, third, add, startHeld, untilServing } = scripted();
    first.stop();
    startHeld();
    cluster.intercept = every("exchange", "lost", third);
    untilServing(first);
    const startMs = cluster.nowMs;
    const added = add(first, "late");
    const other = ["a", "b", "c", "d", "e", "f"].find((key) => cluster.walk(key)[0] === first);
    first.put(other!, "blind", { timeoutMs: 400 });
    same(statusOf(cluster.run(added)), 200);
    const tookMs = cluster.nowMs - startMs;
    ok(Math.abs(tookMs - RESTART_WAIT_MS_MAX) < 200, `it took ${tookMs} ms`);
  },
};

const CLIENTS = 12;
const RESTARTS = 3;

/** Clients add members to two sets through all of four slow nodes, while the first replica of both restarts. */
export function runBusyRestarts(seed: number): string {
  const sim = withOrdinary(new SimCluster(`busy restarts ${seed}`, { nodes: 4 }).form(), "demo");
  const prng = new Prng(`busy restarts ${seed}`);
  const names = Array.from({ length: 40 }, (_, at) => `set${at}`);
  const keys = names.filter((key) => sim.ownersOf("demo", key)[0] === 0).slice(0, 2);
  sim.world.network.disturb({ delayMs: 4 });
  for (const machine of sim.machines) machine.slowDown(0.5);
  const added = new Map(keys.map((key) => [key, [] as string[]]));
  let isOver = false;
  const clients = Array.from({ length: CLIENTS }, async (_, client) => {
    for (let count = 0; !isOver; count++) {
      const [key, member] = [prng.pick(keys), `${client}.${count}`];
      const heard = await send(sim, prng.pick(sim.present), ["SADD", key, member]);
      if (statusOf(heard) === 200) added.get(key)!.push(member);
      await sim.sleep(prng.between(1, 40));
    }
  });
  for (let count = 0; count < RESTARTS; count++) {
    sim.world.run(prng.between(100, 300));
    sim.world.runUntil(sim.stop(0));
    sim.restart(0);
    sim.machines[0]!.slowDown(0.5);
    sim.waitFor("it serves", () => sim.isStarted(0) && sim.isServing(0), 30_000);
  }
  sim.world.run(300);
  isOver = true;
  sim.world.runUntil(Promise.all(clients));
  sim.quiesce();
  for (const [key, members] of added) {
    ok(members.length > 50, `${key} has got ${members.length} members`);
    const found = new Set(membersOf(sim, 0, key));
    const lost = members.filter((member) => !found.has(member));
    if (lost.length > 0) return `${key} lacks the acknowledged ${lost.join(", ")}`;
  }
  return "";
}

export const NAMED_SCENES: Scenes = {
  "orderly restart": scenariosOf(Object.entries(RESTART_SCENES)),
  "busy restarts": runBusyRestarts,
};
