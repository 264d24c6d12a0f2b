/** Strong keys and watches on nodes that went back in time, and strong buckets that are created again. Each throws. */
import { groupOf, termOf } from "../../../src/causality/timeline.ts";
import { STEP_ACCEPTED_AFTER_MS } from "../../../src/cluster/local/replica/trusted-clock.ts";
import type { DiskImage } from "../../../src/simulated-world/disk-image.ts";
import type { Answer } from "../../../src/simulator/clients.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { SimOperator } from "../../../src/simulator/operator.ts";
import { ensure } from "../../support/clocked-cluster.ts";
import { listen } from "../../support/listen.ts";
import { expectStatus } from "../../support/outage-cluster.ts";
import { copyOfSnapshot } from "../../support/snapshot-copy.ts";
import type { Scenes } from "../../planted/scenes.ts";

const STEP_MS = 15_000;
const LINES = { headers: { Accept: "application/x-ndjson" } };

class Scene {
  readonly sim: SimCluster;
  readonly #images = new Map<number, DiskImage>();

  constructor(name: string, nodes: number, properties: object = { strong: true }) {
    const clocks = Array.from({ length: nodes }, () => ({}));
    this.sim = new SimCluster(name, { nodes, clocks }).form();
    expectStatus(this.setBucket(properties), 200, "the bucket");
    this.run(1000);
  }

  run(forMs: number): void {
    this.sim.world.run(forMs);
  }

  setBucket(properties: object, method = "PUT"): Answer {
    return this.sim.request(0, "/v1/buckets/b", { method, body: JSON.stringify(properties) });
  }

  put(via: number, key = "key", headers = {}): Answer {
    return this.sim.request(via, `/v1/kv/b/${key}`, { method: "PUT", body: "x", headers });
  }

  /** The fencing token of a write that has to succeed. */
  token(via: number, key = "key", headers = {}): number {
    const answer = this.put(via, key, headers);
    expectStatus(answer, 204, `PUT ${key}`);
    return Number(answer.headers.get("x-fencing-token"));
  }

  remove(path: string): void {
    expectStatus(this.sim.request(0, path, { method: "DELETE" }), 204, `DELETE ${path}`);
  }

  get leader(): number {
    const { lead } = this.sim.json<{ lead: { node: string } }>(0, "/v1/kv/b/key?explain=1");
    return this.sim.names.indexOf(lead.node);
  }

  /** The node notices a step forward, which is over before the other nodes can. */
  stepClock(node: number): void {
    this.sim.machines[node]!.clock.step(STEP_MS);
    this.sim.clusterOf(node).local.nowMs();
    this.sim.machines[node]!.clock.step(-STEP_MS);
  }

  snapshot(): void {
    const { sim } = this;
    for (const node of sim.present) {
      const init = { method: "POST", body: `{"name":"early"}` };
      expectStatus(sim.request(node, "/v1/admin/snapshot", init), 202, "the snapshot");
      this.run(500);
      this.#images.set(node, copyOfSnapshot(sim.machines[node]!.disk.image.copy(), "early"));
    }
  }

  restore(nodes: readonly number[]): void {
    const { sim } = this;
    for (const node of nodes) sim.powerLoss(node);
    for (const node of nodes) {
      sim.machines[node]!.replaceDisk(this.#images.get(node)!.copy());
      sim.restart(node);
    }
    this.#untilServing(nodes);
  }

  reboot(node: number): void {
    this.sim.world.runUntil(this.sim.stop(node));
    this.sim.restart(node);
    this.#untilServing([node]);
  }

  #untilServing(nodes: readonly number[]): void {
    const serves = (node: number): boolean => this.sim.isStarted(node) && this.sim.isServing(node);
    this.sim.waitFor("the nodes serve", () => nodes.every(serves), 60_000);
  }

  /** A watcher that has seen some keys which no snapshot has. */
  watchLaterKeys(via: number) {
    this.snapshot();
    const watcher = this.watch(via, "0");
    for (let count = 0; count < 12; count++) this.token(via, `later${count}`);
    this.run(4000);
    ensure(watcher.keys.size === 12, `the watcher has ${watcher.keys.size} keys`);
    return watcher;
  }

  watch(via: number, since: string) {
    const watcher = { id: "", keys: new Set<string>(), hasEnded: false, failure: "" };
    const follow = async (): Promise<void> => {
      const path = `/v1/watch/b?since=${encodeURIComponent(since)}`;
      for await (const text of listen(this.sim, via, path, LINES)) {
        for (const [, key] of text.matchAll(/"key":"(\w+)"/g)) watcher.keys.add(key!);
        for (const [, id] of text.matchAll(/"id":"([^"]+)"/g)) watcher.id = id!;
      }
    };
    follow()
      .catch((thrown: unknown) => (watcher.failure = String(thrown)))
      .finally(() => (watcher.hasEnded = true));
    this.run(3000);
    return watcher;
  }

  expectTooOld(via: number, id: string): void {
    const { failure } = this.watch(via, id);
    ensure(failure.includes("too-old"), `a watcher resumes with "${failure}", want too-old`);
  }

  /** Returns the next id. */
  expectResumed(via: number, since: string): string {
    const watcher = this.watch(via, since);
    this.token(via, "newest");
    this.run(2000);
    ensure(!watcher.hasEnded && watcher.keys.has("newest"), `no resumption: ${watcher.failure}`);
    return watcher.id;
  }
}

function expectGrowing(...tokens: readonly number[]): void {
  const isGrowing = tokens.every((token, at) => at === 0 || token > tokens[at - 1]!);
  ensure(isGrowing, `the fencing tokens are ${tokens.join(", ")}`);
}

const SCENARIOS: Readonly<Record<string, (name: string) => void>> = {
  "a leader assigns no version in its term once its clock has stepped": (name) => {
    for (const pauseMs of [0, 100, 10_000]) {
      const scene = new Scene(name, 3);
      const first = scene.token(0);
      const { leader } = scene;
      scene.stepClock(leader);
      if (pauseMs > 0) scene.run(pauseMs);
      scene.put(leader);
      scene.run(10_000);
      const token = scene.sim.request(leader, "/v1/kv/b/key").headers.get("x-fencing-token");
      const isOld = termOf(Number(token)) === termOf(first) && Number(token) !== first;
      ensure(token !== null && !isOld, `after ${pauseMs} ms, ${token} follows ${first}`);
    }
  },
  "a write in flight is not committed by the vote of a leader that has fallen silent": (name) => {
    const scene = new Scene(name, 3);
    const { sim } = scene;
    scene.token(0);
    const { leader } = scene;
    sim.crash((leader + 1) % 3);
    sim.machines[leader]!.disk.faults.syncDelayMs = { min: 200, max: 200 };
    sim.after(50, () => sim.clusterOf(leader).local.data.state.lost("clock-step"));
    ensure(scene.put(leader).status >= 500, "the write is acknowledged");
  },
  "a restored single node repeats no fencing token, even after another restart": (name) => {
    const scene = new Scene(name, 1);
    scene.token(0);
    scene.snapshot();
    const tokens = [];
    for (const isRebooted of [false, false, true, true]) {
      scene.restore([0]);
      if (isRebooted) scene.reboot(0);
      tokens.push(scene.token(0));
    }
    expectGrowing(...tokens);
  },
  "a restored cluster repeats no fencing token": (name) => {
    const scene = new Scene(name, 3);
    scene.token(0);
    scene.snapshot();
    // Each change of the leader takes the next term, which brings the terms close to the clock.
    const { leader, sim } = scene;
    const { local } = sim.clusterOf(leader);
    const { partition } = local.buckets.placeOf(
      local.buckets.served("b"),
      new TextEncoder().encode("key"),
    );
    const promised = { term: termOf(local.tick()) - 2, node: local.id };
    sim.world.runUntil(local.data.terms.takeOver([{ group: groupOf(partition, 3), promised }]));
    const before = scene.token(leader);
    scene.restore([0, 1, 2]);
    scene.run(8000);
    expectGrowing(before, scene.token(0));
  },
  "a cluster of one does not wait for a silence that it has stored": (name) => {
    const scene = new Scene(name, 1);
    const before = scene.token(0);
    scene.sim.world.runUntil(scene.sim.clusterOf(0).local.data.terms.fallSilent(0));
    scene.reboot(0);
    expectGrowing(before, scene.token(0));
  },
  "a clock step beside a dead node names the ways out, and both work": (name) => {
    for (const isRemoved of [false, true]) {
      const scene = new Scene(name, 3);
      const { sim } = scene;
      const before = scene.token(0);
      sim.crash(2);
      scene.stepClock(1);
      scene.run(20_000);
      const findings = (): string => sim.request(0, "/v1/cluster/findings").text;
      for (const text of [scene.put(0).text, scene.put(1).text])
        ensure(/n3.*hutch remove/.test(text), `the error is ${text}`);
      ensure(/strong-votes-blocked[^}]*n2[^}]*n3[^}]*hutch remove/.test(findings()), findings());
      if (isRemoved) {
        sim.destroy(2);
        ensure(sim.world.runUntil(new SimOperator(sim).remove(2)), "the removal is refused");
      } else sim.restart(2);
      sim.quiesce(60_000);
      scene.run(2000);
      expectGrowing(before, scene.token(0), scene.token(1));
      ensure(!findings().includes("strong-votes-blocked"), findings());
    }
  },
  "a watcher cannot resume after all nodes were restored, and can start over": (name) => {
    for (const nodes of [[0], [0, 1, 2]]) {
      const scene = new Scene(name, nodes.length, {});
      const { id } = scene.watchLaterKeys(0);
      scene.restore(nodes);
      scene.expectTooOld(0, id);
      const next = scene.expectResumed(0, "0");
      for (const node of nodes) scene.reboot(node);
      scene.expectTooOld(nodes.at(-1)!, id);
      scene.expectResumed(0, next);
    }
  },
  "a watch since a duration is served after all nodes were restored": (name) => {
    for (const nodes of [[0], [0, 1, 2]]) {
      const scene = new Scene(name, nodes.length, {});
      scene.token(0, "saved");
      scene.snapshot();
      scene.token(0, "lost");
      scene.restore(nodes);
      const { keys, failure, id } = scene.watch(0, "10m");
      ensure([...keys].join() === "saved", `the watcher has "${[...keys].join()}" ${failure}`);
      scene.expectResumed(0, id);
    }
  },
  "a watch since a duration is ended by a later restore of a node that it has not heard": (
    name,
  ) => {
    const scene = new Scene(name, 3, {});
    scene.snapshot();
    for (const node of [1, 2]) scene.sim.crash(node);
    const watcher = scene.watch(0, "10m");
    ensure(!watcher.hasEnded, `the watch does not begin: ${watcher.failure}`);
    scene.restore([1, 2]);
    scene.run(3000);
    ensure(watcher.hasEnded, "the watch goes on");
  },
  "a watcher goes on when one of three replicas was restored": (name) => {
    const scene = new Scene(name, 3, {});
    const watcher = scene.watchLaterKeys(0);
    const { id } = watcher;
    scene.restore([2]);
    scene.run(3000);
    scene.expectResumed(2, id);
    ensure(!watcher.hasEnded && !watcher.id.includes(";"), "the connected watcher is stuck");
    // The first node has been rebuilt, so this restore loses nothing either.
    scene.restore([1]);
    scene.run(3000);
    ensure(!watcher.hasEnded, "the second restore has ended the watch");
  },
  "a connected watcher is ended when the replicas of some keys were restored": (name) => {
    for (const [n, restored] of [
      [1, [2]],
      [3, [1, 2, 3]],
    ] as const) {
      const scene = new Scene(name, 4, { n });
      const watcher = scene.watchLaterKeys(0);
      scene.restore(restored);
      scene.run(3000);
      ensure(watcher.hasEnded, `the watch goes on with n = ${n}`);
      scene.expectTooOld(0, watcher.id);
    }
  },
  "a clock step of a single node refuses the ids of the time that it has skipped": (name) => {
    const scene = new Scene(name, 1, {});
    const watcher = scene.watch(0, "0");
    const skipped = watcher.id.replace(/\d+/, (ms) => `${Number(ms) + 300_000}`);
    scene.sim.machines[0]!.clock.step(600_000);
    scene.run(STEP_ACCEPTED_AFTER_MS + 5000);
    ensure(!watcher.hasEnded, "the step has ended a watch");
    scene.expectTooOld(0, skipped);
    scene.expectResumed(0, watcher.id);
  },
  "a strong bucket is created again at once, and its tokens grow": (name) => {
    for (const [nodes, n] of [
      [1, 3],
      [1, 1],
      [3, 3],
      [3, 1],
    ] as const) {
      const scene = new Scene(name, nodes, { strong: true, n });
      const tokens = [];
      for (let round = 0; round < 3; round++) {
        tokens.push(scene.token(0, "key", { "If-None-Match": "*" }));
        scene.token(0, "expiring", { "If-None-Match": "*", "X-TTL": "1s" });
        scene.remove("/v1/kv/b/key");
        scene.run(2500);
        scene.remove("/v1/buckets/b");
        expectStatus(scene.setBucket({ strong: true, n }), 200, `n = ${n} on ${nodes} nodes`);
      }
      expectGrowing(...tokens);
    }
  },
  "a strong bucket with only tombstones can become another kind": (name) => {
    for (const next of [{}, { cache: { bytesMax: "1MiB", policy: "lru" } }]) {
      const scene = new Scene(name, 3);
      scene.token(0);
      expectStatus(scene.setBucket(next), 409, "a change with a live key");
      scene.remove("/v1/kv/b/key");
      scene.run(100);
      expectStatus(scene.setBucket(next), 200, "the change");
      scene.token(1, "key", { "If-None-Match": "*" });
      expectStatus(scene.sim.request(2, "/v1/kv/b/key"), 200, "the new value");
    }
  },
  "tombstones of another timeline keep a bucket from becoming strong": (name) => {
    const scene = new Scene(name, 1);
    scene.token(0);
    scene.remove("/v1/kv/b/key");
    scene.remove("/v1/buckets/b");
    expectStatus(scene.setBucket({ strong: true, n: 2 }), 409, "another n");
    scene.token(0);
    scene.remove("/v1/kv/b/key");
    expectStatus(scene.setBucket({ strong: true }), 409, "an ordinary tombstone");
  },
};

export const WENT_BACK_SCENARIOS = Object.keys(SCENARIOS);

export function wentBackScenario(name: string): void {
  SCENARIOS[name]!(name);
}

/** All of them; the seed changes nothing. */
export function runWentBackScenarios(): string {
  WENT_BACK_SCENARIOS.forEach(wentBackScenario);
  return "";
}

export const NAMED_SCENES: Scenes = {
  "went back": () => runWentBackScenarios(),
};
