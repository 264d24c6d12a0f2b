/**
 * A formed `SimCluster` in which a test decides the fate of single peer requests, with short words for reading and
 * writing keys. The words let virtual time pass until they have a result, so tests are synchronous.
 *
 *   const cluster = new ScriptedCluster(5);
 *   const [a, b, c] = cluster.walk("k");      // the preference list: replicas first, then fallback nodes
 *   cluster.down(c);                          // crashes, and gossip notices
 *   b.fault = "lost";                         // for every request to `b`
 *   const writing = a.begin.put("k", "v");    // a promise, for `cluster.run`
 *
 * Clocks start equal and do not drift. Gossip uses datagrams, which no `Fault` touches. The nodes also send requests in
 * the background, so a test that lets time pass counts requests by their kind.
 */
import { utf8, utf8Text } from "../../src/base/bytes.ts";
import { HutchError } from "../../src/base/errors.ts";
import { type Waiter, promised, rejectLater } from "../../src/base/concurrency/waiter.ts";
import { type Record, decodeRecord } from "../../src/causality/record.ts";
import type { ClusterNode } from "../../src/cluster/cluster-node.ts";
import {
  PeerError,
  type PeerPriority,
  type PeerReply,
  type PeerRequest,
  type Peers,
} from "../../src/cluster/peers/peer-messages.ts";
import { HintedHandoff } from "../../src/cluster/repair/handoff/hinted-handoff.ts";
import type { NodeId } from "../../src/gossip/member.ts";
import type { ReadRequest, WriteRequest } from "../../src/quorum/operation.ts";
import { consistencyFor } from "../../src/quorum/parse-consistency.ts";
import { addressOf, bucketPrefix, partitionBitsOf } from "../../src/ring/partition.ts";
import { SimCluster, type SimClusterOptions } from "../../src/simulator/cluster.ts";
import { GET, PUT, valuesOf } from "../harness/parts/one-node.ts";

export const Q = 16;
export const HOUR_MS = 3_600_000;
export const DRIFT_MAX_MS = 500;
const WAIT_MS_MAX = 20_000;
const LOOK_EVERY_MS = 10;
/** Anti-entropy is so rare that it does not repair what a test has left unequal. */
const FLAGS = { partitions: `${Q}`, driftMaxMs: `${DRIFT_MAX_MS}ms`, repairIntervalMs: "1h" };

/**
 * What happens to a request.
 *
 *   refused    the connection is refused, so it is not sent
 *   full       the sender's queue has no room, so it is not sent
 *   lost       it never arrives, and times out
 *   mute       it has its effect, and times out
 *   cut        it has its effect, and the link ends
 *   garbage    it has its effect, and the reply cannot be decoded, which ends the link too
 *   a number   it arrives so many ms late
 */
export type Fault = "refused" | "full" | "lost" | "mute" | "cut" | "garbage" | number;

export interface Sent {
  readonly from: ScriptedNode;
  readonly to: ScriptedNode;
  readonly request: PeerRequest;
  readonly priority: PeerPriority;
}

/** `level` is a level or a dictionary, as in `X-Consistency`. The defaults are QUORUM and the bucket `demo`. */
export type Changes<Request> = Partial<Request> & { level?: string; bucket?: string };

export class ScriptedCluster {
  readonly sim: SimCluster;
  readonly nodes: ScriptedNode[];
  /** All requests since the cluster has formed. */
  readonly sent: Sent[] = [];
  /** Decides on one request, before the `fault` of its target does. */
  intercept: ((sent: Sent) => Fault | undefined) | undefined;
  /** Changes a reply on its way. */
  tamper: ((reply: PeerReply, sent: Sent) => PeerReply) | undefined;

  constructor(count: number, options: SimClusterOptions = {}) {
    const clocks = Array.from({ length: count }, () => ({}));
    const flags = { ...FLAGS, ...options.flags };
    this.sim = new SimCluster("scripted", { nodes: count, clocks, ...options, flags });
    form(this.sim);
    this.nodes = this.sim.present.map((index) => new ScriptedNode(this, index));
  }

  /** For Redis commands on the ordinary bucket `demo`. */
  static ordinary(count: number, options: SimClusterOptions = {}): ScriptedCluster {
    const cluster = new ScriptedCluster(count, options);
    cluster.nodes[0]!.setBucket("demo", { strong: false });
    cluster.sent.length = 0;
    return cluster;
  }

  // Keys.

  address(key: string, bucket = "demo") {
    return addressOf({ prefix: bucketPrefix(bucket) }, utf8(key), partitionBitsOf(Q));
  }

  /** The preference list of a key. */
  walk(key: string, bucket = "demo"): ScriptedNode[] {
    const { view } = this.nodes[0]!.local;
    return view.walk(this.address(key, bucket).partition).map((id) => this.node(id));
  }

  node(id: NodeId): ScriptedNode {
    return this.nodes.find((node) => node.id === id)!;
  }

  /** The versions that the latest processes of all nodes have assigned. */
  get minted(): number {
    return this.nodes.reduce((sum, { clients }) => sum + clients.keys.counters.minted, 0);
  }

  countSent(kind: PeerRequest["kind"], to?: ScriptedNode): number {
    return this.sent.filter((sent) => sent.request.kind === kind && (to ?? sent.to) === sent.to)
      .length;
  }

  // Time.

  get nowMs(): number {
    return this.sim.nowMs;
  }

  /** Lets time pass until `work` settles, and returns or throws its outcome. */
  run<T>(work: Promise<T> | T, limitMs = WAIT_MS_MAX): T {
    return this.sim.world.runUntil(Promise.resolve(work), limitMs);
  }

  pass(forMs: number): void {
    this.sim.world.run(forMs);
  }

  until(what: string, isSo: () => boolean, limitMs = WAIT_MS_MAX): void {
    for (const endMs = this.nowMs + limitMs; !isSo(); this.pass(LOOK_EVERY_MS))
      if (this.nowMs > endMs) throw this.sim.broken(what, `not within ${limitMs} ms`);
  }

  // Outages. Each word returns when gossip has spread the change.

  down(...nodes: ScriptedNode[]): void {
    for (const { index } of nodes) this.sim.crash(index);
    this.#untilAllSee("down", nodes, (view, id) => !view.isUp(id));
  }

  /** Starts nodes that are down. They have received their hints when they serve. */
  up(...nodes: ScriptedNode[]): void {
    for (const { index } of nodes) this.sim.restart(index);
    this.until("the nodes start", () => nodes.every((node) => node.isRunning));
    for (const node of nodes) node.attach();
    this.serving(...nodes);
  }

  /** The nodes stay syncing until `serving` is called. */
  syncing(...nodes: ScriptedNode[]): void {
    for (const node of nodes) node.beginSyncing();
    this.#untilAllSee("syncing", nodes, (view, id) => !view.isServing(id));
  }

  serving(...nodes: ScriptedNode[]): void {
    for (const node of nodes) node.isHeldSyncing = false;
    this.#untilAllSee("serving", nodes, (view, id) => view.isServing(id));
  }

  partition(...sides: ScriptedNode[][]): void {
    this.sim.world.network.partition(...sides.map((side) => side.map(({ name }) => name)));
    const seesOnly = (side: ScriptedNode[], { local }: ScriptedNode): boolean =>
      sides.flat().every((node) => local.view.isUp(node.id) === side.includes(node));
    this.until("the sides lose each other", () =>
      sides.every((side) => side.every((node) => seesOnly(side, node))),
    );
  }

  heal(): void {
    this.sim.heal();
    this.serving(...this.nodes);
  }

  #untilAllSee(
    what: string,
    nodes: ScriptedNode[],
    isSo: (view: ClusterNode["view"], id: NodeId) => boolean,
  ): void {
    const sees = ({ isRunning, local }: ScriptedNode): boolean =>
      !isRunning || nodes.every(({ id }) => isSo(local.view, id));
    this.until(`all see ${nodes.map(({ name }) => name).join()} ${what}`, () =>
      this.nodes.every(sees),
    );
  }
}

export class ScriptedNode {
  readonly cluster: ScriptedCluster;
  readonly index: number;
  readonly name: string;
  readonly id: NodeId;
  /** The parts of the node's latest process, which may have ended. */
  parts!: ClusterNode;
  /** What happens to every request to this node. */
  fault: Fault | undefined;
  /** The latencies that this node has measured. Without any, its reads ask the replicas in ring order. */
  readonly latencies = new Map<NodeId, { mean: number; p95: number }>();
  /** While set, the node's questions for its hints fail, so it cannot finish syncing. */
  isHeldSyncing = false;
  /** Sends without a fault or a record. */
  #send!: Peers["send"];
  /** The last request to each node, if it was refused. */
  readonly #refused = new Map<NodeId, Sent>();

  constructor(cluster: ScriptedCluster, index: number) {
    this.cluster = cluster;
    this.index = index;
    this.name = cluster.sim.names[index]!;
    this.attach();
    this.id = this.local.id;
  }

  get local() {
    return this.parts.local;
  }

  get clients() {
    return this.parts.clients;
  }

  get store() {
    return this.local.store;
  }

  get hints() {
    return this.local.data.hints;
  }

  get handoff(): HintedHandoff {
    return this.mechanism(HintedHandoff);
  }

  get clock() {
    return this.cluster.sim.machines[this.index]!.clock;
  }

  get disk() {
    return this.cluster.sim.machines[this.index]!.disk;
  }

  get isRunning(): boolean {
    return this.cluster.sim.isStarted(this.index);
  }

  /** Finds a mechanism that `parts` does not expose. */
  mechanism<T>(kind: new (...parts: never[]) => T): T {
    return this.parts.mechanisms["all"].find((one) => one instanceof kind) as T;
  }

  /** Shuts down cleanly. */
  stop(): void {
    this.cluster.run(this.cluster.sim.stop(this.index));
  }

  restart(): void {
    this.stop();
    this.cluster.up(this);
  }

  /** As `ScriptedCluster.syncing`, but no other node knows it yet. */
  beginSyncing(): void {
    this.isHeldSyncing = true;
    this.parts.membership.syncing.enter("scripted");
  }

  // Client requests.

  /** The same requests as below, without waiting for them. */
  readonly begin = {
    put: (key: string, value: string, changes?: Changes<WriteRequest>) =>
      this.#write(key, { value: utf8(value), ...changes }),
    delete: (key: string, changes?: Changes<WriteRequest>) =>
      this.#write(key, { kind: "delete", ...changes }),
    patch: (key: string, json: object, changes?: Changes<WriteRequest>) =>
      this.#write(key, { kind: "patch", value: utf8(JSON.stringify(json)), ...changes }),
    get: async (key: string, { level, bucket = "demo", ...rest }: Changes<ReadRequest> = {}) => {
      const consistency = this.#consistency(bucket, level);
      return this.clients.keys.read(bucket, utf8(key), { ...GET, consistency, ...rest });
    },
  };

  put(key: string, value: string, changes?: Changes<WriteRequest>) {
    return this.cluster.run(this.begin.put(key, value, changes));
  }

  delete(key: string, changes?: Changes<WriteRequest>) {
    return this.cluster.run(this.begin.delete(key, changes));
  }

  patch(key: string, json: object, changes?: Changes<WriteRequest>) {
    return this.cluster.run(this.begin.patch(key, json, changes));
  }

  get(key: string, changes?: Changes<ReadRequest>) {
    return this.cluster.run(this.begin.get(key, changes));
  }

  /** The values that a read shows, sorted, with "-" for a tombstone. */
  values(key: string, changes?: Changes<ReadRequest>): string[] {
    return valuesOf(this.get(key, changes)).sort();
  }

  explain(key: string, bucket = "demo") {
    return this.cluster.run(this.clients.keys.explain(bucket, utf8(key)));
  }

  setBucket(name: string, properties: object) {
    return this.cluster.run(this.clients.buckets.set(name, "put", properties as never));
  }

  async #write(key: string, { level, bucket = "demo", ...rest }: Changes<WriteRequest>) {
    const consistency = this.#consistency(bucket, level);
    return this.clients.keys.write(bucket, utf8(key), { ...PUT, consistency, ...rest });
  }

  #consistency(bucket: string, level = "QUORUM") {
    const { buckets, keys } = this.clients;
    return consistencyFor(level, buckets.properties(bucket), keys.effectiveN(bucket));
  }

  // The node's own data.

  recordOf(key: string, bucket = "demo"): Record {
    const stored = this.store.get(this.cluster.address(key, bucket).internalKey);
    return stored === undefined ? [] : decodeRecord(stored.value.slice());
  }

  /** The values of the node's replica of the key, as in `values`. */
  stored(key: string, bucket = "demo"): string[] {
    return textsOf(this.recordOf(key, bucket));
  }

  /** The values of the key in the node's hints, for any target. */
  hinted(key: string, bucket = "demo"): string[] {
    return textsOf(this.hints.read(this.cluster.address(key, bucket).internalKey)?.record ?? []);
  }

  hintCount(target: ScriptedNode): number {
    return this.hints.heldFor(target.id).count;
  }

  /** Makes a write that only this replica has. */
  mintAlone(key: string, value: string, changes: Partial<WriteRequest> = {}): void {
    const { buckets, data } = this.local;
    const place = buckets.placeOf(buckets.get("demo"), utf8(key));
    const request = { ...PUT, value: utf8(value), ...changes };
    this.cluster.run(data.replica.mint(place, request, this.local.nowMs()).durable);
  }

  // Peer requests.

  /** Sends this node a request over the link of `from`. It is not recorded, and meets no `Fault`. */
  ask(request: PeerRequest, from: ScriptedNode): PeerReply {
    return this.cluster.run(
      promised<PeerReply>((waiter) => from.#send(this.id, request, 1000, "replica", waiter)),
    );
  }

  /** Puts the script in front of the peer client of the process that runs now. */
  attach(): void {
    this.parts = this.cluster.sim.clusterOf(this.index);
    const { peers } = this.local;
    const isReachable = peers.isReachable.bind(peers);
    const isConnectionRefused = peers.isConnectionRefused.bind(peers);
    this.#send = peers.send.bind(peers);
    peers.send = (...parts) => this.#sendScripted(...parts);
    peers.isReachable = (id) => !this.#isRefusedBy(id) && isReachable(id);
    peers.isConnectionRefused = (id) => this.#isRefusedBy(id) || isConnectionRefused(id);
    peers.latencyMeanMs = (id) => this.latencies.get(id)?.mean ?? 0;
    peers.latencyP95Ms = (id) => this.latencies.get(id)?.p95;
  }

  /** The sender knows of a refusal from its first attempt until the fault ends. */
  #isRefusedBy(id: NodeId): boolean {
    const sent = this.#refused.get(id);
    return sent !== undefined && this.#faultOf(sent) === "refused";
  }

  #faultOf(sent: Sent): Fault | undefined {
    if (this.isHeldSyncing && sent.request.kind === "hints-held") return "full";
    return this.cluster.intercept?.(sent) ?? sent.to.fault;
  }

  #sendScripted(
    id: NodeId,
    request: PeerRequest,
    timeoutMs: number,
    priority: PeerPriority,
    waiter: Waiter<PeerReply>,
  ): void {
    const { cluster, clock } = this;
    const sent = { from: this, to: cluster.node(id), request: copyOf(request), priority };
    cluster.sent.push(sent);
    const fault = this.#faultOf(sent);
    if (fault === "refused") {
      this.#refused.set(id, sent);
      return rejectLater(waiter, new PeerError("not-sent", "unreachable", id));
    }
    this.#refused.delete(id);
    if (fault === "full") return rejectLater(waiter, new PeerError("not-sent", "overloaded", id));
    const deliver = (to: Waiter<PeerReply>): void =>
      this.#send(id, sent.request, timeoutMs, priority, {
        resolve: (reply) => to.resolve(cluster.tamper?.(reply, sent) ?? reply),
        reject: (thrown) => to.reject(thrown),
      });
    if (fault === undefined) return deliver(waiter);

    const outcome = Promise.withResolvers<PeerReply>();
    const fail = (reason: "timeout" | "lost"): void =>
      outcome.reject(new PeerError("unknown", reason, id));
    outcome.promise.then(waiter.resolve.bind(waiter), waiter.reject.bind(waiter));
    clock.after(timeoutMs, () => fail("timeout"));
    if (typeof fault === "number") clock.after(fault, () => deliver(outcome));
    else if (fault === "mute") deliver({ ...outcome, resolve: () => undefined });
    else if (fault !== "lost") deliver({ ...outcome, resolve: () => fail("lost") });
  }
}

/** As `SimCluster.form`, which asks the REST API of each node. Building its routes would take a quarter of the time. */
function form(sim: SimCluster): void {
  const seesAllServing = (index: number): boolean => {
    const { view } = sim.clusterOf(index);
    return sim.present.every((other) => view.isServing(sim.clusterOf(other).local.id));
  };
  const isFormed = (): boolean =>
    sim.present.every((index) => sim.isStarted(index)) &&
    sim.present.every(seesAllServing) &&
    sim.isOneLayout();
  for (const index of sim.present) sim.start(index);
  sim.waitFor("the cluster forms", isFormed, WAIT_MS_MAX);
}

/** An `intercept` that applies a fault to the requests of one kind, to any node unless `to` is given. */
export function every(kind: PeerRequest["kind"], fault: Fault, to?: ScriptedNode) {
  return (sent: Sent): Fault | undefined =>
    sent.request.kind === kind && (to ?? sent.to) === sent.to ? fault : undefined;
}

/** The `HutchError` that `work` throws, if any. */
export function errorOf(work: () => unknown): HutchError | undefined {
  try {
    work();
  } catch (thrown) {
    if (thrown instanceof HutchError) return thrown;
    throw thrown;
  }
  return undefined;
}

export function codeOf(work: () => unknown): string {
  return errorOf(work)?.code ?? "accepted";
}

/** The sender may reuse the bytes of a request as soon as it has sent it. */
function copyOf(request: PeerRequest): PeerRequest {
  const copied = (field: unknown) => (field instanceof Uint8Array ? field.slice() : field);
  const fields = Object.entries(request).map(([name, field]) => [name, copied(field)]);
  return Object.fromEntries(fields) as PeerRequest;
}

function textsOf(record: Record): string[] {
  return record
    .flatMap(({ values }) => values)
    .map(({ payload }) => (payload.isTombstone ? "-" : utf8Text(payload.value)!))
    .sort();
}
