/** A cluster that grows and shrinks while it serves: scenarios one by one. */
import { describe, expect, test } from "bun:test";
import { HutchError } from "../../../src/base/errors.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { SimOperator } from "../../../src/simulator/operator.ts";
import { freshSeeds } from "../../support/fresh-seeds.ts";
import { runHasty } from "./hasty-operators.scenes.ts";
import { sliced } from "../../support/long-run.ts";
import {
  codeOf,
  countAt,
  expectAll,
  expectNothingDead,
  expectWhole,
  fill,
  formed,
  get,
  post,
  put,
  remove,
} from "../../support/sim-requests.ts";
import { SCALING_SCENARIOS } from "./scaling.scenes.ts";

const NOTICE_MS = 10_000;
const versionOf = (cluster: SimCluster): number =>
  cluster.clusterOf(cluster.present[0]!).view.layout.version;

describe("joins", () => {
  test("a node that joins takes its share and no more, and nobody misses a key", () => {
    const cluster = formed("join");
    const written = fill(cluster, 80);
    cluster.add();
    expectWhole(cluster);
    expectAll(cluster, written);
    expect(versionOf(cluster)).toBe(2);
    // Three copies of each key on four nodes: three quarters each.
    for (const i of cluster.present) expect(countAt(cluster, i)).toBeLessThan(80);
    const counts = cluster.present.map((i) => countAt(cluster, i));
    expect(counts.reduce((sum, count) => sum + count)).toBe(240);
  });

  test("nodes that join at once are one layout version", () => {
    const cluster = formed("joins");
    const written = fill(cluster, 30);
    cluster.add();
    cluster.add();
    expectWhole(cluster);
    expectAll(cluster, written);
    expect(versionOf(cluster)).toBe(2);
    expect(cluster.present).toHaveLength(5);
  });

  test("a join while the cluster is cut in two waits, and ends when it is whole again", () => {
    const cluster = formed("cut join", { nodes: 5 });
    const written = fill(cluster, 30);
    cluster.world.network.partition(["n1", "n2"], ["n3", "n4", "n5"]);
    cluster.world.run(NOTICE_MS / 2);
    const late = cluster.add();
    // It hears one side only: two of five vote for nothing.
    const heal = cluster.world.network.partition(["n3", "n4", "n5"], [cluster.names[late]!]);
    cluster.world.run(NOTICE_MS);
    expect(versionOf(cluster)).toBe(1);
    cluster.heal();
    heal();
    expectWhole(cluster);
    expectAll(cluster, written);
    expect(versionOf(cluster)).toBe(2);
  });

  test("a member without its volume is first told to mount it, and is whole again then", () => {
    const cluster = formed("unmounted");
    const written = fill(cluster, 5);
    cluster.crash(2);
    cluster.world.run(NOTICE_MS);
    const bare = cluster.names.length;
    cluster.mayEnd.add(bare);
    cluster.add({ nodeId: "n3" }, "bare");
    cluster.waitFor("it is refused", () => cluster.endings.has(bare), NOTICE_MS);
    expect(String(cluster.endings.get(bare))).toMatch(
      /"n3"\. If this node is that member, .*volume mounted.*--replace n3.*--force.*--node-id/,
    );
    cluster.gone.add(bare);
    cluster.restart(2);
    expectWhole(cluster);
    expectAll(cluster, written);
  });

  test("a node under the name of another is refused, and says why", () => {
    const cluster = formed("namesake");
    const written = fill(cluster, 5);
    const twin = cluster.names.length;
    cluster.mayEnd.add(twin);
    cluster.add({ nodeId: "n1" }, "stranger");
    cluster.waitFor("it is refused", () => cluster.endings.has(twin), NOTICE_MS);
    expect((cluster.endings.get(twin) as HutchError).code).toBe("duplicate-node-id");
    cluster.gone.add(twin);
    expectWhole(cluster);
    expectAll(cluster, written);
  });

  test("of two processes on copies of one disk the original goes on", () => {
    const cluster = formed("clone");
    const written = fill(cluster, 20);
    const image = cluster.machines[0]!.disk.image.copy();
    const clone = cluster.names.length;
    cluster.mayEnd.add(clone);
    cluster.add({ nodeId: "n1" }, "clone");
    cluster.crash(clone);
    cluster.machines[clone]!.replaceDisk(image);
    cluster.restart(clone);
    cluster.waitFor("one has ended", () => cluster.endings.size > 0, 30_000);
    const [ended] = cluster.endings.keys();
    expect((cluster.endings.get(ended!) as HutchError).code).toBe("duplicate-node-id");
    cluster.gone.add(ended!);
    expectWhole(cluster);
    expectAll(cluster, written);
  });

  test("all nodes die in the middle of a join and come back in any order; the join goes on", () => {
    for (const atMs of [1500, 1800, 2100]) {
      const cluster = formed(`dead join ${atMs}`);
      const written = fill(cluster, 40);
      const late = cluster.add();
      cluster.waitFor("it is there", () => cluster.isStarted(late), NOTICE_MS);
      cluster.world.run(atMs);
      for (const i of cluster.present) if (cluster.isUp(i)) cluster.powerLoss(i);
      for (const i of [2, late, 0, 1]) {
        cluster.restart(i);
        cluster.world.run(300);
      }
      expectWhole(cluster);
      expectAll(cluster, written);
      expect(versionOf(cluster)).toBe(2);
    }
  });
});

describe("moves", () => {
  /** As `hutch cluster` with other ports on the same data: all stop, all start at other addresses, which are the seeds. */
  function moveAll(cluster: SimCluster, basePort: number, seeds: readonly string[] = []): void {
    const all = cluster.present.map((i) => `127.0.0.1:${basePort + i}`);
    for (const i of cluster.present) cluster.crash(i);
    for (const i of cluster.present)
      cluster.restart(i, { peer: all[i]!, seeds: [...seeds, ...all].join() });
  }

  test("all nodes start at other addresses at once and find each other by their seeds", () => {
    // Away from all old addresses, and on each other's.
    for (const basePort of [7601, 7102]) {
      const cluster = formed(`move ${basePort}`, { nodes: 4 });
      const written = fill(cluster, 30);
      moveAll(cluster, basePort);
      expectWhole(cluster);
      expectAll(cluster, written);
      expect(versionOf(cluster)).toBe(1);
    }
  });

  test("one that starts late, when the others have found each other, finds them, too", () => {
    const cluster = formed("late move");
    const written = fill(cluster, 20);
    const seeds = [0, 1, 2].map((i) => `127.0.0.1:${7601 + i}`);
    const move = (i: number): void => cluster.restart(i, { peer: seeds[i]!, seeds: seeds.join() });
    for (const i of cluster.present) cluster.crash(i);
    move(0);
    move(1);
    cluster.world.run(2 * NOTICE_MS);
    move(2);
    expectWhole(cluster);
    expectAll(cluster, written);
  });

  test("seeds of another cluster, and where nobody is, are asked in vain and do no harm", () => {
    const cluster = formed("move among others");
    const written = fill(cluster, 20);
    const { world } = cluster;
    const options = { nodes: 1, prefix: "x", basePort: 7401, world };
    const other = new SimCluster("others", options).form();
    moveAll(cluster, 7601, ["127.0.0.1:7999", "127.0.0.1:7401"]);
    expectWhole(cluster);
    expectAll(cluster, written);
    const knocks = world.log.filter(({ event }) => event === "looked_for_members");
    expect(knocks.length).toBeGreaterThan(0);
    for (const { fields } of knocks) expect(fields).toEqual({ seeds: 4, answered: 2 });
    const reasons = world.log.map(({ fields }) =>
      fields["address"] === "127.0.0.1:7401" ? fields["reason"] : undefined,
    );
    expect(reasons).toContain("the peer refused the link with 421");
    expect(other.isSettled()).toBeTrue();
  });

  test("a newcomer finds members that have moved, all of them or one alone", () => {
    for (const nodes of [1, 3]) {
      const cluster = formed(`move before a join ${nodes}`, { nodes });
      const written = fill(cluster, 20);
      moveAll(cluster, 7601);
      expectWhole(cluster);
      cluster.add();
      expectWhole(cluster);
      expectAll(cluster, written);
      expect(cluster.present).toHaveLength(nodes + 1);
    }
  });

  test("a node takes the place of a lost one, after the others have moved", () => {
    const cluster = formed("move before a replacement");
    const written = fill(cluster, 20);
    moveAll(cluster, 7601);
    expectWhole(cluster);
    cluster.destroy(2);
    cluster.world.run(NOTICE_MS);
    cluster.add({ replace: "n3" });
    expectWhole(cluster);
    expectAll(cluster, written);
  });

  test("nobody is asked where somebody is heard in time", () => {
    const cluster = formed("stay");
    for (const i of cluster.present) cluster.crash(i);
    for (const i of cluster.present) cluster.restart(i);
    expectWhole(cluster);
    cluster.world.run(2 * NOTICE_MS);
    expect(cluster.world.log.filter(({ event }) => event === "looked_for_members")).toEqual([]);
  });
});

describe("leaves", () => {
  test("a node that leaves hands over, ends, and never starts on its data again", () => {
    const cluster = formed("leave", { nodes: 4 });
    const written = fill(cluster, 40);
    const operator = new SimOperator(cluster);
    expect(cluster.world.runUntil(operator.leave(1))).toBe(true);
    cluster.waitFor("it has left", () => cluster.gone.has(1) && !cluster.isUp(1), 30_000);
    expectWhole(cluster);
    expectAll(cluster, written);
    cluster.restart(1);
    cluster.waitFor("it is refused", () => cluster.endings.has(1), NOTICE_MS);
    expect((cluster.endings.get(1) as HutchError).code).toBe("data-refused");
    expect(String(cluster.endings.get(1))).toContain("empty data directory to join again");
    cluster.gone.add(1);
    cluster.add({ nodeId: "n2" }, "emptied");
    expectWhole(cluster);
    expectAll(cluster, written);
  });

  test("a leave that leaves fewer than n nodes is refused unless forced", () => {
    const cluster = formed("under");
    const written = fill(cluster, 20);
    const refused = post(cluster, 0, "/v1/cluster/nodes/n3/leave");
    expect(codeOf(refused)).toBe("409 would-underreplicate");
    expect(refused.text).toContain("accept fewer replicas with --force");
    cluster.mayEnd.add(2);
    expect(post(cluster, 0, "/v1/cluster/nodes/n3/leave", { force: true }).status).toBe(202);
    cluster.waitFor("it has left", () => cluster.gone.has(2), 30_000);
    expectWhole(cluster);
    expectAll(cluster, written);
    const { headers } = put(cluster, 0, "k", "x");
    expect(headers.get("X-Effective-N")).toBe("2");
  });

  test("a node that is killed while it leaves goes on leaving", () => {
    for (const atMs of [5, 20, 50, 200, 600]) {
      const cluster = formed(`killed leaver ${atMs}`, { nodes: 4 });
      const written = fill(cluster, 40);
      const operator = new SimOperator(cluster);
      expect(cluster.world.runUntil(operator.leave(3))).toBe(true);
      cluster.world.run(atMs);
      if (!cluster.gone.has(3)) {
        cluster.powerLoss(3);
        cluster.world.run(1000);
        if (!cluster.gone.has(3)) cluster.restart(3);
      }
      cluster.waitFor("it has left", () => cluster.gone.has(3) || cluster.endings.has(3), 60_000);
      cluster.gone.add(3);
      expectWhole(cluster);
      expectAll(cluster, written);
    }
  });
});

test("a node that has just joined and leaves again does not ask to be let in anew", () => {
  const cluster = formed("in and out");
  const written = fill(cluster, 30);
  cluster.powerLoss(1);
  cluster.machines[1]!.replaceDisk();
  cluster.restart(1, { replace: "n2" });
  const late = cluster.add();
  const isIn = (): boolean => cluster.isStarted(late) && cluster.isServing(late);
  cluster.waitFor("both are in", () => isIn() && cluster.isSettled(), 30_000);
  // One of them runs with --replace, the other without.
  for (const leaver of [1, late]) {
    cluster.mayEnd.add(leaver);
    const path = `/v1/cluster/nodes/${cluster.names[leaver]}/leave`;
    expect(post(cluster, 0, path, { force: true }).status).toBe(202);
    cluster.world.run(20);
    if (cluster.isUp(leaver)) {
      cluster.crash(leaver);
      cluster.restart(leaver);
    }
    cluster.waitFor(
      "it has left",
      () => cluster.gone.has(leaver) || cluster.endings.has(leaver),
      30_000,
    );
    const ending = cluster.endings.get(leaver) as HutchError | undefined;
    expect(ending?.code ?? "data-refused").toBe("data-refused");
    cluster.gone.add(leaver);
    expectWhole(cluster);
    expectAll(cluster, written);
  }
});

test("a node that is cut off in the middle of its leave stays until somebody knows that it is done", () => {
  for (const atMs of [0, 2, 4, 6, 8, 12, 16, 24]) {
    const cluster = formed(`cut leaver ${atMs}`, { nodes: 4 });
    const written = fill(cluster, 20);
    const operator = new SimOperator(cluster);
    expect(cluster.world.runUntil(operator.leave(3))).toBe(true);
    cluster.world.run(atMs);
    const heal = cluster.world.network.isolate("n4", cluster.names);
    cluster.world.run(NOTICE_MS / 2);
    heal();
    cluster.waitFor("it has left", () => cluster.gone.has(3) && !cluster.isUp(3), 60_000);
    expectWhole(cluster);
    expectAll(cluster, written);
  }
});

describe("a change that is refused leaves later ones possible", () => {
  const LAYOUT = "/v1/cluster/layout";
  function weigh(cluster: SimCluster, node: number, weight: number, force = false): number {
    post(cluster, node, `${LAYOUT}/stage`, { changes: [{ id: "n1", weight }] });
    const version = cluster.clusterOf(node).view.state.nextVersion;
    return post(cluster, node, `${LAYOUT}/apply`, { version, force }).status;
  }

  /** n4 leaves, and a revert wins its vote when all have synced without it. */
  function revertedLate(): SimCluster {
    const cluster = formed("late revert", { nodes: 4 });
    cluster.mayEnd.add(3);
    const { handover } = cluster.clusterOf(3).ring;
    const { run } = handover;
    handover.run = async () => false;
    expect(post(cluster, 0, "/v1/cluster/nodes/n4/leave").status).toBe(202);
    const { layouts, local } = cluster.clusterOf(0);
    const { elect } = layouts.votes;
    layouts.votes.elect = async (wanted) => {
      layouts.votes.elect = elect;
      const chosen = await layouts.votes.elect(wanted);
      handover.run = run;
      while (layouts.current.readLayout.version < 2) await local.clock.sleep(10);
      return chosen;
    };
    expect(post(cluster, 0, `${LAYOUT}/revert`).text).toContain("Cannot bring back node");
    return cluster;
  }

  test("a revert that came too late is passed over when the node has left", () => {
    const cluster = revertedLate();
    cluster.world.run(NOTICE_MS);
    expect(weigh(cluster, 1, 2)).toBe(202);
    cluster.world.run(NOTICE_MS);
    expect(versionOf(cluster)).toBe(3);
  });

  test("force overrules it where the node dies before it has left", () => {
    const cluster = revertedLate();
    cluster.crash(3);
    cluster.world.run(NOTICE_MS);
    expect(post(cluster, 0, "/v1/cluster/nodes/n4/remove").text).toContain("Cannot bring back");
    expect(post(cluster, 0, "/v1/cluster/nodes/n4/remove", { force: true }).status).toBe(202);
    cluster.world.run(NOTICE_MS);
    expect(cluster.clusterOf(1).view.layouts).toHaveLength(1);
  });

  test("one version too many does not keep the dead node in that holds the others up", () => {
    const cluster = formed("eight versions", { nodes: 4 });
    cluster.crash(3);
    cluster.world.run(NOTICE_MS);
    const answers = [2, 3, 4, 5, 6, 7, 8, 9].map((weight) => weigh(cluster, 0, weight));
    expect(answers).toEqual([202, 202, 202, 202, 202, 202, 202, 409]);
    expect(post(cluster, 0, `${LAYOUT}/revert`).status).toBe(200);
    expect(post(cluster, 0, "/v1/cluster/nodes/n4/remove").status).toBe(202);
  });
});

describe("a node that is no member yet applies its own join", () => {
  function waiting() {
    const cluster = formed("outsider", { flags: { joins: "stage" } });
    const index = cluster.add();
    const isStaged = () => cluster.clusterOf(index).view.state.staged.size > 0;
    cluster.waitFor("its join is staged", () => cluster.isStarted(index) && isStaged(), NOTICE_MS);
    cluster.world.run(2000);
    const apply = () => post(cluster, index, "/v1/cluster/layout/apply", { version: 2 });
    return { cluster, layouts: cluster.clusterOf(index).layouts, apply };
  }

  test("and the members follow", () => {
    const { cluster, apply } = waiting();
    expect(apply().status).toBe(202);
    expectWhole(cluster);
    expect(versionOf(cluster)).toBe(2);
  });

  test("cut off after its vote, it does not use a layout of which no member knows", () => {
    const { cluster, layouts, apply } = waiting();
    const elect = layouts.votes.elect.bind(layouts.votes);
    layouts.votes.elect = (wanted) =>
      elect(wanted).finally(() => cluster.world.network.isolate("n4", ["n1", "n2", "n3"]));
    expect(apply().text).toContain("this node is not a member yet");
    expect(layouts.current.newest.version).toBe(1);
    cluster.heal();
    expect(post(cluster, 0, "/v1/cluster/layout/apply", { version: 2 }).status).toBe(202);
    expectWhole(cluster);
  });
});

test.each(freshSeeds(sliced(3, 1)))(
  "operators who do not wait for each other (seed %d)",
  (seed) => {
    expect(runHasty(seed)).toBe("");
  },
);

describe("removals", () => {
  test.each(["before", "after"])(
    "a node that dies %s it has handed over can be removed",
    (when) => {
      const cluster = formed(`dies leaving ${when}`, { nodes: 4 });
      const written = fill(cluster, 40);
      const { layouts } = cluster.clusterOf(0);
      if (when === "before") cluster.clusterOf(3).ring.handover.run = async () => false;
      expect(post(cluster, 0, "/v1/cluster/nodes/n4/leave").status).toBe(202);
      expect(codeOf(post(cluster, 0, "/v1/cluster/nodes/n4/remove"))).toBe("409 node-alive");
      if (when === "after")
        cluster.waitFor(
          "all have synced",
          () => layouts.current.readLayout.version === 2,
          NOTICE_MS,
        );
      cluster.crash(3);
      cluster.world.run(NOTICE_MS);
      expect(layouts.progress()?.waitingFor).toEqual(["n4"]);
      expect(post(cluster, 0, "/v1/cluster/nodes/n4/remove").status).toBe(202);
      cluster.gone.add(3);
      expectWhole(cluster);
      expectAll(cluster, written);
      expect(post(cluster, 0, "/v1/cluster/nodes/n4/remove").text).toMatch(
        /not in the layout|Cannot find/,
      );
    },
  );

  test("a node that is up is removed by force only; it learns that and ends", () => {
    const cluster = formed("fence", { nodes: 4 });
    const written = fill(cluster, 40);
    expect(codeOf(post(cluster, 0, "/v1/cluster/nodes/n4/remove"))).toBe("409 node-alive");
    cluster.mayEnd.add(3);
    expect(post(cluster, 0, "/v1/cluster/nodes/n4/remove", { force: true }).status).toBe(202);
    cluster.waitFor("it has ended", () => !cluster.isUp(3), 30_000);
    cluster.gone.add(3);
    expectWhole(cluster);
    expectAll(cluster, written);
  });

  test("a removed node that comes back with its data is refused, and nothing deleted comes back with it", () => {
    const cluster = formed("zombie", { nodes: 4 });
    const kept = fill(cluster, 20);
    fill(cluster, 20, "gone");
    cluster.crash(3);
    cluster.world.run(NOTICE_MS);
    const operator = new SimOperator(cluster);
    expect(cluster.world.runUntil(operator.remove(3))).toBe(true);
    cluster.gone.add(3);
    for (let i = 0; i < 20; i++) expect(remove(cluster, i % 3, `gone${i}`).status).toBe(204);
    expectWhole(cluster);
    expectNothingDead(cluster);
    cluster.restart(3);
    cluster.waitFor("it is refused", () => cluster.endings.has(3) || !cluster.isUp(3), 30_000);
    cluster.world.run(NOTICE_MS);
    expectWhole(cluster);
    expectAll(cluster, kept);
    for (let i = 0; i < 20; i++) expect(get(cluster, i % 3, `gone${i}`).status).toBe(404);
  });

  test("a node that is lost for good is replaced: data complete, writes taken all the time", () => {
    const cluster = formed("replace");
    const written = fill(cluster, 60);
    cluster.destroy(1);
    cluster.world.run(NOTICE_MS);
    for (const [key, value] of fill(cluster, 20, "meanwhile")) written.set(key, value);
    const heir = cluster.add({ replace: "n2" });
    for (let round = 0; round < 10; round++) {
      for (const [key, value] of fill(cluster, 3, `during${round}-`)) written.set(key, value);
      cluster.world.run(300);
    }
    expectWhole(cluster);
    expectAll(cluster, written);
    expect(countAt(cluster, heir)).toBe(written.size);
  });

  test("a disk that was wiped is filled again under the same name", () => {
    const cluster = formed("wiped");
    const written = fill(cluster, 60);
    cluster.powerLoss(2);
    cluster.machines[2]!.replaceDisk();
    cluster.world.run(NOTICE_MS);
    cluster.restart(2, { replace: "n3" });
    expectWhole(cluster);
    expectAll(cluster, written);
    expect(countAt(cluster, 2)).toBe(written.size);
  });
});

test("the number of copies of a bucket changes while it serves, up and down", () => {
  const cluster = formed("copies", { nodes: 5 });
  const written = fill(cluster, 40);
  const headers = { "Content-Type": "application/json" };
  for (const n of [5, 2, 3]) {
    const init = { method: "PATCH", headers, body: JSON.stringify({ n }) };
    expect(cluster.request(0, "/v1/buckets/b", init).status).toBe(200);
    expectAll(cluster, written);
    expectWhole(cluster);
    expectAll(cluster, written);
    expect(cluster.explain(0, "b", "k1").owners).toHaveLength(n);
    const total = cluster.present.reduce((sum, i) => sum + countAt(cluster, i), 0);
    expect(total).toBe(n * written.size);
  }
});

test.each(SCALING_SCENARIOS.map((scenario) => [scenario.name, scenario] as const))(
  "the advice: %s",
  (_, scenario) => expect(() => scenario(1)).not.toThrow(),
);
