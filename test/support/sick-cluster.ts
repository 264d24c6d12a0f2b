/** A cluster whose nodes are 2 ms apart, with an open loop of every kind of call, and the gray failures of its nodes. */
import { Prng } from "../../src/base/prng.ts";
import { type TimedCall, checkCounts } from "../../src/checkers/usual-service.ts";
import type { PathFaults } from "../../src/simulated-world/network-path.ts";
import { SimCluster, type SimClusterOptions } from "../../src/simulator/cluster.ts";
import { SYNC_DELAY_MS } from "../../src/simulator/disks.ts";

/** With the latency that every path has, a round trip takes about 2 ms. */
export const NEAR: PathFaults = { delayMs: 0.7 };
export const NETWORK_FAULTS = {
  far: { delayMs: 35 },
  "5 % loss": { ...NEAR, lossChance: 0.05 },
  "25 % loss": { ...NEAR, lossChance: 0.25 },
  "wrong MTU": { ...NEAR, packetBytesMax: 1450 },
} satisfies Record<string, PathFaults>;
export const GRAY_FAILURES = [...Object.keys(NETWORK_FAULTS), "slow disk", "pauses"];

const KEYS = 24;
const put = (headers = {}, body = "value") => ({ method: "PUT", body, headers });
const keyed = (name: string) => ({ "Idempotency-Key": name, "X-Attempt": "first" });
const incr = (key: string) => ({ method: "POST", body: `["INCR","n${key}"]` });
export const CALLS: Record<string, (key: string, name: string) => [string, RequestInit]> = {
  GET: (key) => [`/v1/kv/plain/${key}`, {}],
  PUT: (key) => [`/v1/kv/plain/${key}`, put()],
  "PUT of 2 KB": (key, name) => [`/v1/kv/plain/l${key}`, put(keyed(name), "v".repeat(2000))],
  "conditional PUT": (_, name) => [
    `/v1/kv/plain/c${name}`,
    put({ ...keyed(name), "If-None-Match": "*" }),
  ],
  DELETE: (key) => [`/v1/kv/plain/${key}`, { method: "DELETE" }],
  PATCH: (key, name) => [
    `/v1/kv/plain/p${key}`,
    { method: "PATCH", body: `{"increment":1}`, headers: keyed(name) },
  ],
  INCR: (key) => ["/redis/plain", incr(key)],
  "strong PUT": (key) => [`/v1/kv/strong/${key}`, put()],
  "strong GET": (key) => [`/v1/kv/strong/${key}`, {}],
  "strong INCR": (key) => ["/redis/strong", incr(key)],
  "cache PUT": (key) => [`/v1/kv/cache/${key}`, put()],
  "cache GET": (key) => [`/v1/kv/cache/${key}`, {}],
  "PUT at ALL": (key) => [`/v1/kv/plain/a${key}`, put({ "X-Consistency": "ALL" })],
  "GET at ALL": (key) => [`/v1/kv/plain/a${key}`, { headers: { "X-Consistency": "ALL" } }],
};
/** The other kinds need one certain node. */
export const QUORUM_KINDS = Object.keys(CALLS).filter((kind) => !/cache|ALL/.test(kind));

/** Sets the faults of all paths between these nodes and the others. */
export function disturb(cluster: SimCluster, nodes: readonly number[], faults: PathFaults): void {
  const { names, world } = cluster;
  for (const a of nodes)
    for (const b of cluster.present.filter((other) => !nodes.includes(other))) {
      world.network.path(names[a], names[b]).faults = faults;
      world.network.path(names[b], names[a]).faults = faults;
    }
}

export class SickCluster {
  readonly sim: SimCluster;
  readonly prng: Prng;
  readonly calls: TimedCall[] = [];
  /** "n3 lossy" for each cause for which a node has ever stood aside. */
  readonly verdicts = new Set<string>();
  /** These may change between two stretches of `run`. */
  targets: readonly number[];
  kinds: readonly string[] = QUORUM_KINDS;
  keyCount = KEYS;
  callsPerSecond = 100;
  readonly #pending: Promise<void>[] = [];

  constructor(seed: number | string, options: SimClusterOptions = {}) {
    const flags = {
      preset: "lan",
      memtableBytes: "8MiB",
      walSegmentBytes: "8MiB",
      memtableAgeMs: "1h",
    };
    this.prng = new Prng(`sick/${seed}`);
    this.sim = new SimCluster(`sick/${seed}`, { nodes: 3, ...options, flags }).form();
    this.sim.world.network.disturb(NEAR);
    this.targets = this.sim.present;
    const buckets = {
      plain: `{"strong":false}`,
      strong: `{"strong":true}`,
      cache: `{"cache":{"bytesMax":1048576}}`,
    };
    for (const [name, body] of Object.entries(buckets))
      this.sim.request(0, `/v1/buckets/${name}`, { method: "PUT", body });
  }

  /** Returns the function that ends the failure. */
  sicken(nodes: readonly number[], failure: string): () => void {
    const machines = nodes.map((index) => this.sim.machines[index]);
    let isSick = true;
    const pause = () => {
      if (!isSick) return;
      for (const machine of machines) machine.pause(200);
      this.sim.after(1000, pause);
    };
    if (failure === "pauses") pause();
    else if (failure !== "slow disk") disturb(this.sim, nodes, NETWORK_FAULTS[failure]);
    else for (const { disk } of machines) disk.faults.syncDelayMs = { min: 80, max: 120 };
    return () => {
      isSick = false;
      disturb(this.sim, nodes, NEAR);
      for (const { disk } of machines) disk.faults.syncDelayMs = SYNC_DELAY_MS;
    };
  }

  local(index: number) {
    return this.sim.clusterOf(index).local;
  }

  /** Why the node stands aside, as the observer knows it. */
  causeOf(index: number, observer = index) {
    return this.local(observer).cluster.aside.causeOf(this.local(index).id);
  }

  /** Returns the calls that begin in this stretch. The list is complete after `end`. */
  run(forMs: number): TimedCall[] {
    const { sim, prng } = this;
    const own: TimedCall[] = [];
    for (const untilMs = sim.nowMs + forMs; sim.nowMs < untilMs;) {
      this.#pending.push(this.#call(prng.pick(this.kinds), prng.pick(this.targets), own));
      sim.world.run((2000 * prng.float()) / this.callsPerSecond);
      for (const index of sim.present)
        if (sim.isStarted(index) && this.causeOf(index) !== undefined)
          this.verdicts.add(`${sim.names[index]} ${this.causeOf(index)}`);
    }
    return own;
  }

  async #call(kind: string, index: number, own: TimedCall[]): Promise<void> {
    const { sim } = this;
    const key = `k${this.prng.below(this.keyCount)}`;
    const startMs = sim.nowMs;
    const heard = await sim.send(index, ...CALLS[kind](key, `${this.#pending.length}`));
    const isServed = [200, 201, 204, 300, 404].includes(heard.status);
    const failure = isServed ? "" : `${heard.status} ${heard.text ?? heard}`;
    const count = isServed && kind.endsWith("INCR") ? JSON.parse(heard.text).result : undefined;
    const node = sim.names[index];
    const call = { kind, key: `${kind} ${key}`, node, startMs, endMs: sim.nowMs, failure, count };
    for (const list of [own, this.calls]) list.push(call);
  }

  /** Waits for all calls, and returns the violations of the counts that they have got. */
  end() {
    this.sim.world.runUntil(Promise.all(this.#pending));
    return checkCounts(this.calls);
  }

  /** Each counter has every acknowledged increment, and no more than were sent. */
  checkTotals(reader: number) {
    const paths = { PATCH: "plain/p", INCR: "plain/n", "strong INCR": "strong/n" };
    const increments = this.calls.filter(({ kind }) => kind in paths);
    return [...Map.groupBy(increments, ({ key }) => key)].flatMap(([key, calls]) => {
      const [bucket, prefix] = paths[calls[0].kind].split("/");
      const body = JSON.stringify(["GET", prefix + key.split(" ").at(-1)]);
      const { text } = this.sim.request(reader, `/redis/${bucket}`, { method: "POST", body });
      const total = Number(JSON.parse(text).result);
      const served = calls.filter(({ failure }) => failure === "").length;
      if (total >= served && total <= calls.length) return [];
      const message = `${served} of ${calls.length} increments were served, and ${key} is ${text}`;
      return [{ invariant: "totals", message, key }];
    });
  }
}
