/**
 * One node is faulty, and clients use the others: these stay ready and serve. The faulty node is behind a
 * firewall, or its name resolves to its former address. The nodes have the timing of a real network and a cluster key.
 */
import { Prng } from "../../../src/base/prng.ts";
import { checkMajorityServes, type Probe } from "../../../src/checkers/majority.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import type { Flags } from "../../../src/simulator/cluster-config.ts";
import { checkBesideFaultyHost } from "../../../src/simulator/faulty-host.ts";
import { raiseFirewall } from "../../../src/simulator/firewall.ts";
import { FIREWALL_RULES, type FirewallRule } from "../../../src/simulator/plan.ts";
import type { Scenes } from "../../planted/scenes.ts";

const KEY = new Uint8Array(32).fill(7);
const PROBE_EVERY_MS = 50;
const REQUEST_EVERY_MS = 400;
/** The time in which a cluster notices a faulty node, and moves its duties to other nodes. */
const NOTICE_MS = 15_000;
const FAULT_MS = 25_000;
export const DNS_LATE_MS = 30_000;
const JSON_BODY = { "Content-Type": "application/json" };
const BUCKETS = { commands: { strong: false }, strong: { strong: true }, cache: { cache: {} } };

export class FaultyNodeRun {
  readonly cluster: SimCluster;
  readonly probes: Probe[] = [];
  /** The nodes that clients use. */
  readonly healthy: Set<number>;
  /** The paths of the acknowledged writes to the ordinary bucket. */
  readonly written: string[] = [];
  isWriting = true;
  #noticedMs = 0;
  #count = 0;
  #nextPort = 7201;
  #isOver = false;

  constructor(seed: number | string, nodes: number, ownFlags: Flags = {}) {
    const flags = { preset: "lan", ...ownFlags };
    const cluster = new SimCluster(`faulty/${seed}`, { nodes, key: KEY, flags });
    this.cluster = cluster.form();
    this.healthy = new Set(cluster.present);
    for (const [name, properties] of Object.entries(BUCKETS)) {
      const init = { method: "PUT", headers: JSON_BODY, body: JSON.stringify(properties) };
      const { status, text } = cluster.request(0, `/v1/buckets/${name}`, init);
      if (status >= 300) throw cluster.broken(`bucket ${name}`, text);
    }
    cluster.quiesce();
    this.#repeat(PROBE_EVERY_MS, (index) => void this.#send(index, "GET", "/readyz", false));
    this.#repeat(REQUEST_EVERY_MS, (index) => void this.#useKeys(index));
    cluster.world.run(1000);
  }

  #repeat(everyMs: number, act: (index: number) => void): void {
    if (this.#isOver) return;
    for (const index of this.healthy) act(index);
    this.cluster.after(everyMs, () => this.#repeat(everyMs, act));
  }

  /** A strong key, a cache entry and a command each depend on one node, until the cluster has replaced that node. */
  async #useKeys(index: number): Promise<void> {
    const key = `k${this.#count++}`;
    const isEarly = this.cluster.nowMs < this.#noticedMs;
    const path = `/v1/kv/plain/${key}`;
    if (this.isWriting) {
      void this.#send(index, "PUT", `/v1/kv/strong/${key}`, isEarly, key);
      void this.#send(index, "PUT", `/v1/kv/cache/${key}`, isEarly, key);
      void this.#send(index, "POST", "/redis/commands", isEarly, `["INCR","${key}"]`);
      if ((await this.#send(index, "PUT", path, false, key)) === 204) this.written.push(path);
    }
    if (this.healthy.has(index)) await this.#send(index, "GET", path, false);
  }

  async #send(index: number, method: string, path: string, isEarly: boolean, body?: string) {
    const { cluster } = this;
    const atMs = cluster.nowMs;
    const heard = await cluster.send(index, path, { method, ...(body !== undefined && { body }) });
    const status = typeof heard === "string" ? 0 : heard.status;
    if (status >= 400 && status < 500 && method !== "GET")
      cluster.failures.push(`${method} ${path}: ${status}`);
    // A fault may have begun while the request was in flight.
    const isOvertaken = path !== "/readyz" && this.#noticedMs - NOTICE_MS > atMs;
    // The faulty node may have accepted a forwarded write that it cannot replicate.
    const isInDoubt = status === 504 && method === "PUT" && atMs < this.#noticedMs;
    const isExcused = isEarly || isOvertaken || isInDoubt || !this.healthy.has(index);
    const node = cluster.names[index]!;
    this.probes.push({ node, request: `${method} ${path}`, atMs, status, isExcused });
    return status;
  }

  /** Clients stop using the node. */
  fails(index: number): void {
    this.healthy.delete(index);
    this.#noticedMs = this.cluster.nowMs + NOTICE_MS;
  }

  firewall(index: number, drops: readonly FirewallRule[], peers = [...this.healthy]): () => void {
    const { names, world } = this.cluster;
    this.fails(index);
    const others = peers.filter((peer) => peer !== index).map((peer) => names[peer]!);
    return raiseFirewall(world.network, names[index]!, others, drops);
  }

  /** Restarts the node on a new address. Its name is its first address, and follows after `lateMs`. */
  move(index: number, lateMs: number): void {
    const { cluster } = this;
    const advertise = `127.0.0.1:${7101 + index}`;
    const peer = `127.0.0.1:${this.#nextPort++}`;
    // A clean shutdown excuses nothing.
    this.healthy.delete(index);
    cluster.world.run(1000);
    cluster.world.runUntil(cluster.stop(index));
    // No machine has the former address any more, so it does not even refuse connections.
    cluster.world.network.point(advertise, this.#nowhere());
    cluster.world.run(1000);
    cluster.restart(index, { peer, advertise });
    cluster.after(lateMs, () => cluster.world.network.point(advertise, peer));
  }

  #nowhere(): string {
    const { world, names } = this.cluster;
    const [name, address] = [`void${this.#nextPort}`, `127.0.0.2:${this.#nextPort}`];
    world.node(name).peerPorts(address);
    for (const each of names) world.network.block(each, name);
    return address;
  }

  isReady(index: number): boolean {
    const { cluster } = this;
    return cluster.isStarted(index) && cluster.request(index, "/readyz").status === 200;
  }

  /** Clients use the node again as soon as it reports ready. Returns the time that this took. */
  untilReady(index: number, limitMs = 60_000): number {
    const { cluster } = this;
    const startMs = cluster.nowMs;
    cluster.waitFor(`${cluster.names[index]} is ready`, () => this.isReady(index), limitMs);
    this.healthy.add(index);
    return cluster.nowMs - startMs;
  }

  /** The acknowledged writes that the node's own replica lacks. */
  missingAt(index: number, paths: readonly string[]): string[] {
    const { cluster } = this;
    const name = cluster.names[index];
    return paths.filter((path) => {
      const { owners } = cluster.explain(index, "plain", path.split("/").at(-1)!);
      const reached = owners.filter(({ reachable }) => reachable);
      const own = reached.find(({ node }) => node === name);
      return own !== undefined && reached.some(({ stateHash }) => stateHash !== own.stateHash);
    });
  }

  /** What is wrong; "" for nothing. */
  end(): string {
    this.#isOver = true;
    this.cluster.world.run(5000);
    const violations = checkMajorityServes(this.probes).map(({ message }) => message);
    return [...this.cluster.failures, ...violations].join("; ");
  }
}

/**
 * The last node is behind a firewall. With `restarts`, it starts there, and holds hints for the first node from before.
 * The healthy nodes also stay ready when the firewall goes.
 */
export function runFirewall(
  seed: number | string,
  nodes: number,
  drops: readonly FirewallRule[],
  restarts = false,
): string {
  const run = new FaultyNodeRun(seed, nodes);
  const { cluster } = run;
  const faulty = nodes - 1;
  const heal = run.firewall(faulty, drops);
  if (restarts) {
    cluster.crash(faulty);
    cluster.restart(faulty);
  }
  // The faulty node takes writes too, and so holds hints for the nodes that it believes to be down.
  for (let ms = 0; ms < FAULT_MS; ms += 1000) {
    const init = { method: "PUT", body: "x", headers: { "X-Consistency": "ONE" } };
    void cluster.send(faulty, `/v1/kv/plain/own${ms}`, init);
    cluster.world.run(1000);
  }
  run.fails(faulty);
  heal();
  cluster.quiesce();
  return run.end();
}

/** A healthy node restarts beside a faulty one that holds hints for it. It serves again, with all that it missed. */
export function runRestartBeside(seed: number | string, drops: readonly FirewallRule[]): string {
  // Periodic anti-entropy would hide that the catch-up has left writes out.
  const run = new FaultyNodeRun(seed, 3, { repairIntervalMs: "90d" });
  const { cluster } = run;
  run.fails(0);
  cluster.crash(0);
  cluster.world.run(10_000);
  const missed = run.written.slice(-10);
  // With two nodes out, no majority is left.
  run.healthy.clear();
  run.firewall(2, drops, [0, 1]);
  cluster.world.run(12_000);
  cluster.restart(0);
  // An idle node that cannot call does not find that out, and gets the patience of a healthy one.
  run.untilReady(0, drops.join() === "calls out" ? 50_000 : 20_000);
  // The fault can be noticed only now that a second node tries to call.
  run.fails(2);
  // A node that is down delivers its hints when it returns.
  const isDown = drops.some((rule) => rule.startsWith("datagrams"));
  const missing = isDown ? [] : run.missingAt(0, missed);
  run.healthy.add(1);
  cluster.world.run(NOTICE_MS + 3000);
  return missing.length > 0 ? `n1 serves without ${missing.join()}` : run.end();
}

/**
 * In an idle cluster, a node cannot call, and only its link to a restarted node shows that. It has to try its other
 * link and stop serving, or the restarted node waits 40 s for its hints.
 */
export function runIdleFirewall(seed: number): string {
  const flags = { preset: "lan", repairIntervalMs: "90d" };
  const cluster = new SimCluster(`idle/${seed}`, { nodes: 3, flags }).form();
  cluster.world.run(5000);
  raiseFirewall(cluster.world.network, "n3", ["n1", "n2"], ["calls out"]);
  cluster.crash(0);
  cluster.restart(0);
  cluster.world.run(NOTICE_MS);
  const serving = cluster.names.filter((_, index) => cluster.isServing(index)).join();
  return serving === "n1,n2" ? "" : `the serving nodes are ${serving}, want n1,n2`;
}

/** A host with two of a bucket's four replicas is dead, and a healthy node has to compare its data with the rest. */
export function runHalfOfReplicas(seed: number): string {
  const cluster = new SimCluster(`half/${seed}`, { nodes: 6, nodesPerHost: 2 }).form();
  const { status, text } = cluster.request(0, "/v1/buckets/four", {
    method: "PUT",
    body: `{"n":4}`,
  });
  if (status >= 300) throw cluster.broken("bucket four", text);
  cluster.quiesce();
  const violations = checkBesideFaultyHost(cluster, { node: 0, drops: [], second: "clock step" });
  return violations.map(({ message }) => message).join("; ");
}

/** As Kubernetes does it: each node restarts on a new address, when the one before has reported ready. */
export function runLateDns(seed: number | string, isWriting = true): string {
  const run = new FaultyNodeRun(seed, 3);
  const { cluster } = run;
  run.isWriting = isWriting;
  for (const index of [2, 1, 0]) {
    run.move(index, DNS_LATE_MS);
    cluster.world.run(DNS_LATE_MS - 1000);
    if (run.isReady(index)) return `n${index + 1} was ready before it could be called`;
    const missed = run.written.slice(-10);
    run.untilReady(index);
    const missing = run.missingAt(index, missed);
    if (missing.length > 0) return `n${index + 1} serves without ${missing.join()}`;
  }
  cluster.world.run(3000);
  return run.end();
}

/** Two nodes restart on new ports, one after the other, each with the other's current address as its seed. */
export function runMoves(seed: number | string, pauseMs: number): string {
  const cluster = new SimCluster(`moves/${seed}`, { nodes: 2, flags: { preset: "lan" } }).form();
  for (const index of [0, 1]) {
    cluster.world.runUntil(cluster.stop(index));
    cluster.restart(index, { peer: `127.0.0.1:${7201 + index}` });
    cluster.world.run(pauseMs);
  }
  // A node that wants to join is heard by both, but is no member.
  cluster.add();
  cluster.world.run(8000);
  const { view } = cluster.clusterOf(1);
  if (!view.isUp(cluster.clusterOf(0).view.self)) return "the nodes have not found each other";
  cluster.quiesce(60_000);
  return "";
}

const SINGLE_RULES: readonly FirewallRule[] = ["calls in", "datagrams in", "calls out"];
/** The holder of hints stays up and cannot deliver them, and the wait for it ends before anti-entropy has run. */
const NO_CALLS: readonly FirewallRule[] = ["calls in", "calls out"];

export function runFaultyNode(seed: number): string {
  const prng = new Prng(`faulty/${seed}`);
  const ruleBits = prng.between(1, 2 ** FIREWALL_RULES.length - 1);
  const drawn = FIREWALL_RULES.filter((_, at) => (ruleBits >> at) % 2 === 1);
  // Every other round of the runs has a single rule, because a node that loses more is simply declared down.
  const round = Math.floor(seed / 5);
  const drops = round % 2 === 0 ? [SINGLE_RULES[(round / 2) % SINGLE_RULES.length]!] : drawn;
  const runs = [
    () => runLateDns(seed, prng.chance(0.5)),
    () => runFirewall(seed, 3, drops, prng.chance(0.5)),
    () => runFirewall(seed, 5, drops, prng.chance(0.5)),
    () => runRestartBeside(seed, drops),
    () => runMoves(seed, prng.pick([0, 300, 1000, 3000, 15_000])),
  ];
  const wrong = runs[seed % runs.length]!();
  if (wrong !== "") return `${drops.join(", ")}: ${wrong}`;
  const unrepaired = seed % 10 === 3 ? runRestartBeside(seed, NO_CALLS) : "";
  return unrepaired === "" ? "" : `${NO_CALLS.join(", ")}: ${unrepaired}`;
}

export const NAMED_SCENES: Scenes = {
  "idle firewall": (seed) => runIdleFirewall(seed),
  "half of the replicas": (seed) => runHalfOfReplicas(seed),
  "faulty node": (seed) => runFaultyNode(seed),
  "one fault": {
    "late DNS": (seed) => runLateDns(seed, true),
    "no datagrams in": (seed) => runFirewall(seed, 3, ["datagrams in"]),
    "no calls in": (seed) => runFirewall(seed, 3, ["calls in"]),
    "a restart beside a node without calls": (seed) => runRestartBeside(seed, NO_CALLS),
  },
};
