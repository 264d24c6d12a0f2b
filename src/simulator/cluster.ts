/**
 * Several whole nodes in virtual time, for scenarios and for runs over seeds: start them, talk to them, break their
 * machines and the network.
 *
 *   const cluster = new SimCluster(7, { nodes: 5 });
 *   cluster.form();                                    // all up, one layout, all serving
 *   cluster.crash(0);
 *   cluster.request(1, "/v1/kv/b/key", { method: "PUT", body: "x" });
 *   cluster.restart(0);
 *   cluster.quiesce();                                 // all nodes serving again, one layout, no hint left
 *   const late = cluster.add();                        // one more, which joins; see `operator.ts`
 *
 * Nodes are n1..nk on machines of the same names; indexes count from 0 and are never used again. A request goes through
 * the node's real Hono application, in an event of the node's process: a paused node responds later, a dead one
 * refuses, one that dies meanwhile does not respond.
 */
import { Prng } from "../base/prng.ts";
import { zstdCompression } from "../bun/compression.ts";
import { messageOf } from "../base/errors.ts";
import type { Config } from "../config.ts";
import { formatAddress } from "../config/setting-kinds.ts";
import type { ClusterNode } from "../cluster/cluster-node.ts";
import { Signal } from "../cluster/local/node/node-events.ts";
import { type Node, startNode } from "../node.ts";
import type { PeerPorts, PeerAddress } from "../ports/transport.ts";
import { DiskError } from "../ports/disk.ts";
import { SimCrash } from "../simulated-world/crash.ts";
import type { PowerLossProfile } from "../simulated-world/disk-power-loss.ts";
import { seededEndOfTurn } from "../simulated-world/end-of-turn.ts";
import type { Heal } from "../simulated-world/network.ts";
import { SimProcess } from "../simulated-world/scheduler.ts";
import { type SimNode, SimWorld } from "../simulated-world/world.ts";
import { createNodeJobs } from "../node/node-jobs.ts";
import { type Flags, type SimClusterOptions, configOf, withLivingSeeds } from "./cluster-config.ts";
import type { Explanation, HeldHints } from "../checkers/calm.ts";
import type { Answer, Heard } from "./clients.ts";
import { SYNC_DELAY_MS, isStarved } from "./disks.ts";
import { BrokenRun } from "./broken-run.ts";
import { type Happening, tellingLogger, isDamage } from "./happenings.ts";
import { TriggerSource } from "./triggers.ts";
import { bunCipher } from "../bun/cipher.ts";
import { KeyRing } from "../cluster/peers/sealed/key-ring.ts";
import { sealPeers } from "../cluster/peers/sealed/sealed-peers.ts";
import { type OnMessage, tapped } from "./wiretap.ts";
// A node imports this on demand, and virtual time cannot wait for a module to load.
import "../http/openapi.ts";

export type { SimClusterOptions } from "./cluster-config.ts";

/** One process of a node, from its start to its death. */
interface Life {
  node: Node | undefined;
  readonly ended: PromiseWithResolvers<"lost">;
}

/** The network delay between a client and any node. */
const CLIENT_DELAY_MS = 0.2;
/** A runtime reports the close of a connection some turns after the request before it. */
const CLOSE_DELAY_MS = 2;
const FORM_MS_MAX = 30_000;
const QUIESCE_MS_MAX = 180_000;
/** Within this time gossip detects every crash and restart, and connections to dead processes are dropped. */
const NOTICE_MS = 2000;
const LOOK_EVERY_MS = 250;
const POLL_EVERY_MS = 100;
const JOINING_NAMES = Array.from({ length: 32 }, (_, i) => `n${i + 1}`);

export class SimCluster {
  readonly seed: number | string;
  readonly world: SimWorld;
  readonly names: string[] = [];
  readonly machines: SimNode[] = [];
  /** Nodes that could not start or gave up, which no fault of these runs explains. */
  readonly failures: string[] = [];
  /** Clients and the nemesis: no fault touches them. */
  readonly outside = new SimProcess("outside");
  /** Indexes of the nodes that are permanently gone: they left, were removed, or were destroyed. */
  readonly gone = new Set<number>();
  readonly goneMs = new Map<number, number>();
  /** Why nodes exited by themselves, other than by leaving. That is a failure for nodes outside `mayEnd`. */
  readonly endings = new Map<number, unknown>();
  /** Indexes of nodes that are expected to exit. */
  readonly mayEnd = new Set<number>();
  /** Indexes of nodes whose disk is about to fail them. */
  readonly mayFail = new Set<number>();
  /** Indexes of nodes that have found corruption on their disk. */
  readonly foundDamaged = new Set<number>();
  /** The times at which processes have ended. */
  readonly endsMs: number[] = [];
  /** The times at which the active layouts of a node have changed. */
  readonly layoutChangesMs: number[] = [];
  /** Processes that were started again. */
  readonly recoveries = { kills: 0, powerLosses: 0 };
  /** The node with this index has found its cluster, in a new process. */
  readonly started = new Signal<number>();
  private readonly triggers = new TriggerSource();
  private readonly lives: (Life | undefined)[] = [];
  readonly configs: Config[] = [];
  private readonly options: SimClusterOptions;

  constructor(seed: number | string, options: SimClusterOptions = {}) {
    const { nodes = 5, prefix = "n", world } = options;
    this.seed = seed;
    this.world = world ?? new SimWorld(seed, { jobs: createNodeJobs(zstdCompression) });
    this.options = options;
    for (let i = 0; i < nodes; i++) this.equip(`${prefix}${i + 1}`, options.seeds ?? this.founders);
  }

  /** Addresses of the nodes that the cluster begins with. */
  private get founders(): readonly string[] {
    const { nodes = 5, basePort = 7101 } = this.options;
    return Array.from({ length: nodes }, (_, i) => `127.0.0.1:${basePort + i}`);
  }

  /** The configuration of the first node. Cluster-wide settings are the same on all nodes. */
  get config(): Config {
    return this.configs[0]!;
  }

  private equip(name: string, seeds: readonly string[], flags: Flags = {}): number {
    const index = this.names.push(name) - 1;
    const machine = this.world.node(name, this.options.clocks?.[index]);
    machine.onDeath = () => this.endsMs.push(this.nowMs);
    this.machines.push(machine);
    this.lives.push(undefined);
    this.configs.push(configOf(name, index, seeds, this.options, flags));
    this.triggers.hear(machine, index, this.peerAddress(index));
    return index;
  }

  /** Adds a node with an empty disk, which asks the existing nodes to join. Returns its index. */
  add(flags: Flags = {}, name = `n${this.names.length + 1}`): number {
    const index = this.equip(name, this.addresses(), flags);
    this.start(index);
    return index;
  }

  /** The peer addresses of the cluster's nodes. */
  private addresses(): readonly string[] {
    return this.present.map((i) => this.peerAddress(i));
  }

  /** Indexes of the nodes that the cluster counts on, up or not. */
  get present(): readonly number[] {
    return this.names.map((_, i) => i).filter((i) => !this.gone.has(i));
  }

  /** The nodes that share a host with this one, including itself. */
  onHostOf(index: number): readonly number[] {
    const { nodesPerHost = 1 } = this.options;
    const hostOf = (node: number): number => Math.floor(node / nodesPerHost);
    return this.present.filter((other) => hostOf(other) === hostOf(index));
  }

  goes(index: number): void {
    if (!this.gone.has(index)) this.goneMs.set(index, this.nowMs);
    this.gone.add(index);
  }

  // Starting and stopping nodes.

  /** Starts a process. `node(i)` is available once it has found its cluster. */
  start(index: number): void {
    const machine = this.machines[index]!;
    machine.disk.faults.syncDelayMs = SYNC_DELAY_MS;
    machine.disk.faults.cold = this.options.cold;
    const life: Life = { node: undefined, ended: Promise.withResolvers() };
    this.lives[index] = life;
    startNode(this.configs[index]!, () => this.portsOf(index)).then(
      (node) => {
        life.node = node;
        node.onFailure((error) => this.failed(index, life, error));
        node.onGone(() => void this.leaves(index, life, node));
        node.inside.cluster.local.events.layoutsChanged.on(() =>
          this.layoutChangesMs.push(this.nowMs),
        );
        if (this.lives[index] === life) this.started.tell(index);
      },
      (thrown: unknown) => this.failed(index, life, thrown),
    );
  }

  /** Receives the events at nodes, and their triggers (`triggers.ts`). */
  set onHappening(listener: ((happening: Happening) => void) | undefined) {
    this.triggers.listener = listener;
  }

  private portsOf(index: number) {
    const machine = this.machines[index]!;
    const { disk, clock, random, workers } = machine;
    const logger = tellingLogger(machine.logger, (event) => this.told(index, event));
    const peers = this.peersOf(index);
    const own = { disk, clock, random, workers, logger, peers, compression: zstdCompression };
    const scheduleFlush = seededEndOfTurn(clock, new Prng(`${this.seed}/turns/${index}`));
    const life = this.lives[index];
    const onJobFailure = (thrown: unknown): void => this.jobFailed(index, life, thrown);
    return { ...own, scheduleFlush, onJobFailure, ...this.options.ports?.(machine) };
  }

  private told(index: number, event: string): void {
    if (isDamage(event)) this.foundDamaged.add(index);
    this.triggers.tell(index, event);
  }

  private peersOf(index: number): PeerPorts {
    const options = { ...this.options, advertise: this.configs[index]!.advertise };
    return peerPortsOf(this.machines[index]!, this.peerAddress(index), options, (...heard) =>
      this.triggers.tellMessage(index, ...heard),
    );
  }

  /** The node survives the error of a job that only reads, but the run does not. A fault excuses only a disk error. */
  private jobFailed(index: number, life: Life | undefined, thrown: unknown): void {
    if (this.lives[index] !== life || !this.machines[index]!.isUp) return;
    const isFaulty = this.mayEnd.has(index) || this.mayFail.has(index);
    if (isFaulty && thrown instanceof DiskError) return;
    this.failures.push(`${this.names[index]}: a background job has failed: ${messageOf(thrown)}`);
  }

  /** @param needsFiles the node was opening or closing its files, which may fail on a starved disk */
  private failed(
    index: number,
    life: Life,
    thrown: unknown,
    needsFiles = life.node === undefined,
  ): void {
    if (this.lives[index] !== life || !this.machines[index]!.isUp) return;
    // The node crashed right after its final acknowledgement, and finds at its start that it has left.
    const isGone = messageOf(thrown).includes("this node left the cluster");
    if (isGone) this.goes(index);
    const isExcused =
      this.mayEnd.has(index) ||
      this.mayFail.has(index) ||
      (needsFiles && isStarved(this.machines[index]!.disk.faults));
    if (!isGone && !isExcused) this.failures.push(`${this.names[index]}: ${messageOf(thrown)}`);
    this.endings.set(index, thrown);
    this.crash(index);
  }

  /** As `cli/serve/serve.ts` does: in order, and with exit code 0. */
  private async leaves(index: number, life: Life, node: Node): Promise<void> {
    this.goes(index);
    try {
      await node.drain();
      await node.close();
    } catch (thrown) {
      // A kill is recorded by its machine. A disk error ends the process, and needs an injected fault as its excuse.
      if (thrown instanceof DiskError) this.failed(index, life, thrown, true);
      else if (!(thrown instanceof SimCrash)) throw thrown;
    }
    if (this.lives[index] === life) this.crash(index);
  }

  peerAddress(index: number): string {
    return formatAddress(this.configs[index]!.peer);
  }

  /** Starts all and waits until they are one cluster that serves. */
  form(): this {
    for (const i of this.present) if (this.lives[i] === undefined) this.start(i);
    this.waitFor("the cluster forms", () => this.isSettled(), FORM_MS_MAX);
    return this;
  }

  get isFailed(): boolean {
    return this.failures.length > 0;
  }

  isUp(index: number): boolean {
    return this.lives[index] !== undefined && this.machines[index]!.isUp;
  }

  /** Is it up and has it found its cluster? */
  isStarted(index: number): boolean {
    return this.isUp(index) && this.lives[index]!.node !== undefined;
  }

  node(index: number): Node {
    const node = this.lives[index]?.node;
    if (node === undefined) throw this.broken(`${this.names[index]} is not started`);
    return node;
  }

  /** kill -9. */
  crash(index: number): void {
    this.end(index, () => this.machines[index]!.crash());
  }

  powerLoss(index: number, profile: PowerLossProfile = "strict"): void {
    this.end(index, () => this.machines[index]!.powerLoss(profile));
  }

  private end(index: number, kill: () => void): void {
    const life = this.lives[index];
    this.lives[index] = undefined;
    kill();
    life?.ended.resolve("lost");
  }

  /** Did any process end in that period? */
  hasEndBetween(fromMs: number, untilMs: number): boolean {
    return this.endsMs.some((atMs) => atMs >= fromMs && atMs <= untilMs);
  }

  /** Starts a new process. `flags`, if given, replace its previous ones. */
  restart(index: number, flags?: Flags): void {
    const peers = this.present.filter((i) => i !== index).map((i) => this.configs[i]!.peer);
    this.configs[index] =
      flags === undefined
        ? withLivingSeeds(this.configs[index]!, peers)
        : configOf(this.names[index]!, index, peers.map(formatAddress), this.options, flags);
    this.recoveries[this.machines[index]!.hasPower ? "kills" : "powerLosses"]++;
    this.machines[index]!.restart();
    this.start(index);
  }

  /** Destroys the machine for good. */
  destroy(index: number): void {
    if (this.isUp(index)) this.powerLoss(index);
    this.goes(index);
  }

  /** SIGTERM. Resolves when the process has shut down cleanly. */
  async stop(index: number): Promise<void> {
    const node = this.node(index);
    await node.drain();
    await node.close();
    this.crash(index);
  }

  // Clients.

  /** One request to one node, from the outside. Never rejects. */
  send(index: number, path: string, init: RequestInit = {}): Promise<Heard> {
    return this.ask(index, new Request(`http://localhost${path}`, init), readAnswer);
  }

  /**
   * `send` for a client that closes its connection after `patienceMs`. The node sees the close a moment after the
   * request, also if both have waited for it. `ended` is the node's response, which may come too late to be heard.
   */
  sendAndLeave(index: number, path: string, init: RequestInit, patienceMs: number) {
    const { clock } = this.machines[index]!;
    const connection = new AbortController();
    const ended = this.send(index, path, { ...init, signal: connection.signal });
    const heard = Promise.race([ended, this.sleep(patienceMs).then((): Heard => "lost")]);
    const close = (): void => void clock.after(CLOSE_DELAY_MS, () => connection.abort("closed"));
    if (this.isUp(index)) void heard.then(() => clock.after(CLIENT_DELAY_MS, close));
    return { heard, ended };
  }

  /** Applies `read` to a node's response, if its process lives that long. */
  ask<T>(
    index: number,
    request: Request,
    read: (response: Response) => Promise<T>,
    delayMs = CLIENT_DELAY_MS,
  ): Promise<T | "refused" | "lost"> {
    const life = this.lives[index];
    const machine = this.machines[index]!;
    if (life?.node === undefined || !machine.isUp) return Promise.resolve("refused");
    const { app } = life.node;
    // A process that is killed inside a disk call unwinds into an HTTP 500, which a real one could not send
    // (`hutch sim --seed 150646655 --distance 20ms`).
    const hear = (response: Response): Promise<T> | "lost" =>
      response.status === 500 && !machine.isUp ? "lost" : read(response);
    const answer = new Promise<T | "lost">((resolve, reject) => {
      machine.clock.after(delayMs, () => {
        Promise.resolve(app.fetch(request)).then<T | "lost">(hear).then(resolve, reject);
      });
    });
    return Promise.race([answer, life.ended.promise]);
  }

  /** Resolves when the node's current process has ended. */
  ended(index: number): Promise<"lost"> {
    return this.lives[index]?.ended.promise ?? Promise.resolve("lost");
  }

  /** `send` from outside the simulation loop. Throws if there is no response. */
  request(index: number, path: string, init: RequestInit = {}): Answer {
    const heard = this.world.runUntil(this.send(index, path, init));
    if (typeof heard !== "string") return heard;
    throw this.broken(`${this.names[index]} did not respond: ${heard}`);
  }

  json<T>(index: number, path: string): T {
    const { status, text } = this.request(index, path);
    if (status !== 200) throw this.broken(`${this.names[index]} ${path}: ${status} ${text}`);
    return JSON.parse(text) as T;
  }

  /** Virtual time for a client. */
  sleep(forMs: number): Promise<void> {
    return new Promise((resolve) => this.after(forMs, resolve));
  }

  after(delayMs: number, run: () => void): void {
    const { scheduler } = this.world;
    scheduler.at(scheduler.nowUs() + Math.ceil(delayMs * 1000), this.outside, "outside", run);
  }

  /** `waitFor` for a client. Resolves to false if `isSo` has not held within `limitMs`. */
  async until(isSo: () => boolean, limitMs: number): Promise<boolean> {
    const endMs = this.nowMs + limitMs;
    while (!isSo()) {
      if (this.nowMs >= endMs) return false;
      await this.sleep(POLL_EVERY_MS);
    }
    return true;
  }

  get nowMs(): number {
    return this.world.scheduler.nowMs();
  }

  /** Cuts these nodes off from all others, also from those that join later. Returns the function that heals that. */
  cutOff(indexes: readonly number[]): Heal {
    const names = indexes.map((index) => this.names[index]!);
    const others = [...new Set([...this.names, ...JOINING_NAMES])];
    return this.world.network.partition(
      names,
      others.filter((name) => !names.includes(name)),
    );
  }

  // Recovery from faults.

  heal(): void {
    this.world.network.healAll();
  }

  /** Waits until every node sees every other as up and serving, and no hints remain. */
  quiesce(limitMs = QUIESCE_MS_MAX): void {
    // A failure that no node has detected yet would look like quiescence.
    this.world.run(NOTICE_MS);
    this.waitFor(
      "the cluster comes to rest",
      () => this.isSettled() && this.hintCount() === 0,
      limitMs,
    );
  }

  waitFor(
    what: string,
    isSo: () => boolean,
    limitMs: number,
    stepMs: number = LOOK_EVERY_MS,
  ): void {
    const endMs = this.nowMs + limitMs;
    while (!isSo()) {
      if (this.isFailed) throw this.broken("a node ended", this.failures.join("; "));
      if (this.nowMs > endMs) throw this.broken(what, `not within ${limitMs} ms`);
      this.world.run(stepMs);
    }
  }

  /** Every node has been found, by itself and by all others, to be up and serving. */
  isSettled(): boolean {
    return (
      this.present.every((i) => this.isStarted(i) && this.seesAllServing(i)) && this.isOneLayout()
    );
  }

  /** The same layouts everywhere, and one of them active: no change is under way. */
  isOneLayout(): boolean {
    const states = this.present.map((i) => this.clusterOf(i).layouts.current);
    const { hash } = states[0]!;
    return states.every((state) => state.layouts.length === 1 && state.hash === hash);
  }

  /** Is the node in the read layout and, in its own view, caught up? */
  isServing(index: number): boolean {
    const { view } = this.clusterOf(index);
    return view.isServing(view.self) && this.isMember(index);
  }

  /** Does the node run, and find itself in the read layout? */
  isMember(index: number): boolean {
    if (!this.isStarted(index)) return false;
    const { view } = this.clusterOf(index);
    return view.readLayout.members.some(({ id }) => id === view.self);
  }

  /** A node's part in the cluster, from inside. */
  clusterOf(index: number): ClusterNode {
    return this.node(index).inside.cluster;
  }

  private seesAllServing(index: number): boolean {
    const { nodes, partitions } = this.json<ClusterSummary>(index, "/v1/cluster");
    return nodes.up === this.present.length && partitions.syncing === 0;
  }

  /** Hints that all nodes together keep. */
  hintCount(): number {
    return this.hintsAt(this.present[0]!).reduce((sum, { count }) => sum + count, 0);
  }

  /** The hints on all nodes, as this node reports them. */
  hintsAt(index: number): readonly HeldHints[] {
    return this.json<{ targets: HeldHints[] }>(index, "/v1/admin/hints").targets;
  }

  explain(index: number, bucket: string, key: string): Explanation {
    return this.json<Explanation>(index, `/v1/kv/${bucket}/${key}?explain=1`);
  }

  /** The digest of the key's state on each replica. Throws if one is unreachable. */
  stateOf(index: number, bucket: string, key: string): readonly string[] {
    return this.explain(index, bucket, key).owners.map(({ node, reachable, stateHash }) => {
      if (!reachable) throw this.broken(`${node} cannot be asked for ${bucket}/${key}`);
      return stateHash;
    });
  }

  /** Indexes of the replicas of a key, in ring order. */
  ownersOf(bucket: string, key: string, asked = this.present[0]!): readonly number[] {
    const path = `/v1/cluster/ring?key=${bucket}/${key}`;
    const { owners } = this.json<{ owners: string[] }>(asked, path);
    return owners.map((name) => this.names.indexOf(name));
  }

  broken(what: string, how = ""): BrokenRun {
    const place = `seed ${this.seed}, at ${this.nowMs.toFixed(1)} ms`;
    return new BrokenRun(what, `${how}${how === "" ? "" : ", "}${place}`, this.lastWords());
  }

  /** The end of the logs, without debug lines. */
  lastWords(count = this.options.words ?? 30): string {
    return this.world.log
      .filter(({ level }) => level !== "debug")
      .slice(-count)
      .map(
        ({ timeMs, node, level, event, fields }) =>
          `  ${timeMs.toFixed(1)} ${node} ${level} ${event} ${JSON.stringify(fields)}`,
      )
      .join("\n");
  }
}

interface ClusterSummary {
  readonly nodes: { readonly up: number };
  readonly partitions: { readonly syncing: number };
}

async function readAnswer(response: Response): Promise<Answer> {
  const { status, headers } = response;
  return { status, headers, text: await response.text() };
}

interface PeerOptions extends Pick<SimClusterOptions, "key" | "tap" | "wrapPeers"> {
  readonly advertise?: string;
}

/** With a key, traffic is encrypted as on a real node. The tap is on the node's side and sees plaintext. */
export function peerPortsOf(
  machine: SimNode,
  address: PeerAddress,
  { key, tap = () => {}, wrapPeers, advertise = "" }: PeerOptions,
  onMessage: OnMessage,
): PeerPorts {
  const plain = machine.peerPorts(address);
  const ports = key === undefined ? plain : sealed(plain, machine, [address, advertise], key);
  return tapped(wrapPeers?.(ports) ?? ports, tap, onMessage);
}

function sealed(
  plain: PeerPorts,
  { clock, random, logger }: SimNode,
  addresses: readonly PeerAddress[],
  key: Uint8Array,
): PeerPorts {
  return sealPeers(plain, {
    cipher: bunCipher,
    ring: new KeyRing(bunCipher, [key]),
    clock,
    random,
    logger,
    clusterName: "hutch",
    addresses,
  });
}
