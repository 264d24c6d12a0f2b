/** Gossip finds a dead node while no client calls, and has to find a lossy one and a broken pair too. */
import { deepStrictEqual as same, ok } from "node:assert";
import { checkNoFailures } from "../../../src/checkers/usual-service.ts";
import { NEAR, SickCluster, disturb } from "../../support/sick-cluster.ts";
import { NOTICE_MS } from "./sick-node.scenes.ts";
import { type Scenes, scenariosOf } from "../../planted/scenes.ts";

/** Its links are open, and none is in use. `asked` has the time of each request for a lease, by its sender. */
function idleCluster() {
  const cluster = new SickCluster(1);
  const { sim } = cluster;
  cluster.run(500);
  sim.world.run(12_000);
  const asked = sim.present.map((index) => {
    const times: number[] = [];
    const { aside } = cluster.local(index).cluster;
    const set = aside.set.bind(aside);
    aside.set = (node, lease) => {
      if (node !== cluster.local(index).id) times.push(sim.nowMs);
      set(node, lease);
    };
    return times;
  });
  return { cluster, sim, asked };
}

function expectServed(cluster: SickCluster, targets: number[]) {
  cluster.targets = targets;
  const calls = cluster.run(2000);
  same([...cluster.end(), ...checkNoFailures(calls)], []);
}

export const IDLE_FAULT_SCENES: Record<string, () => void> = {
  "the first calls avoid a node that loses packets"() {
    const { cluster, sim } = idleCluster();
    cluster.sicken([2], "25 % loss");
    sim.world.run(NOTICE_MS);
    same([cluster.causeOf(2, 0), cluster.causeOf(2, 1)], ["lossy", "lossy"]);
    expectServed(cluster, [0, 1]);
  },
  "the first calls go around a broken pair"() {
    const { cluster, sim } = idleCluster();
    sim.world.network.partition(["n1"], ["n3"]);
    sim.world.run(NOTICE_MS);
    expectServed(cluster, [0, 1, 2]);
    same([...cluster.verdicts], []);
  },
  "a pair that loses only datagrams keeps its link"() {
    const { cluster, sim } = idleCluster();
    sim.world.network.filter("n1", "n3", "datagrams");
    sim.world.run(NOTICE_MS);
    expectServed(cluster, [0, 1, 2]);
    same([[...cluster.verdicts], cluster.local(0).cluster.relay.sentCount], [[], 0]);
  },
  "one lost ping leads to a lease, but its echoes and the lease end without another"() {
    const { cluster, sim } = idleCluster();
    cluster.sicken([2], "5 % loss");
    cluster.local(0).events.pingLost.tell(cluster.local(2).id);
    for (const index of sim.present) cluster.local(index).events.pingLost.tell = () => undefined;
    sim.world.run(14_000);
    same(cluster.causeOf(2, 0), "lossy");
    let echoCount = 0;
    sim.clusterOf(0).membership.gossip.calls.echo = async () => void echoCount++;
    sim.world.run(16_000);
    same([cluster.causeOf(2), echoCount], [undefined, 0]);
  },
  "a lease lasts as long as pings are lost, also after a false alarm"() {
    const { cluster, sim, asked } = idleCluster();
    const heal = cluster.sicken([2], "25 % loss");
    sim.world.run(NOTICE_MS);
    for (const index of [0, 1])
      cluster.local(index).events.pingLost.tell(cluster.local(1 - index).id);
    sim.world.run(40_000);
    same(cluster.causeOf(2, 0), "lossy");
    heal();
    sim.world.run(30_000);
    const count = asked.flat().length;
    sim.world.run(NOTICE_MS);
    same([cluster.causeOf(2), asked.flat().length], [undefined, count]);
  },
  "a loss that all nodes have is examined once a minute"() {
    const { cluster, sim, asked } = idleCluster();
    sim.world.network.disturb({ ...NEAR, lossChance: 0.05 });
    sim.world.run(55_000);
    for (const times of asked) ok(times.at(-1) - times[0] < 20_000, `it has asked at ${times}`);
    same(cluster.local(0).cluster.aside.all, []);
  },
  "a late ack and a restart are no loss"() {
    const { sim, asked } = idleCluster();
    disturb(sim, [2], { delayMs: 250 });
    sim.world.run(NOTICE_MS);
    // In one step, a repeated ping could overtake the first, which then counts as lost.
    disturb(sim, [2], { delayMs: 150 });
    sim.world.run(1000);
    disturb(sim, [2], NEAR);
    for (let round = 0; round < 5; round++) {
      sim.world.run(3100);
      sim.crash(2);
      sim.world.run(300);
      sim.restart(2);
    }
    same(asked.slice(0, 2), [[], []]);
  },
  "a loss that moves to another node is not blamed on the third"() {
    const { cluster, sim } = idleCluster();
    const heal = cluster.sicken([2], "25 % loss");
    sim.world.run(NOTICE_MS);
    heal();
    cluster.sicken([1], "25 % loss");
    sim.world.run(NOTICE_MS);
    same([cluster.causeOf(0), cluster.causeOf(1, 0)], [undefined, "lossy"]);
  },
};

export const NAMED_SCENES: Scenes = {
  "idle faults": scenariosOf(Object.entries(IDLE_FAULT_SCENES)),
};
