/**
 * Drives one `Membership` on the ports and swaps the `ClusterView`.
 *
 *   timer at `nextTickMs` --> tick    --> effects --> datagrams out
 *   datagram in           --> receive -->         --> next view, then the listeners
 *   setSelf, setLayout    -->                     --> exchange over HTTP/2 where datagrams are not enough
 *
 * The view is swapped only here, and before any listener is notified.
 */
import { messageOf } from "../../base/errors.ts";
import { Prng } from "../../base/prng.ts";
import type { Doubt, Effects, LostPings, MemberChange } from "../../gossip/effects.ts";
import {
  NO_ADDRESS,
  type NamedMember,
  type NodeId,
  firstRecordVersion,
} from "../../gossip/member.ts";
import { Membership, type SelfChanges } from "../../gossip/membership.ts";
import { MEMBERS } from "../../gossip/update.ts";
import type { Timer } from "../../ports/clock.ts";
import type { Datagrams, PeerAddress } from "../../ports/transport.ts";
import type { LayoutState } from "../../ring/layout-state.ts";
import type { Layout } from "../../ring/layout.ts";
import type { LocalNode } from "../local/node/local-node.ts";
import type { PeerClient } from "../peers/peer-client.ts";
import { ask, hear, isExpected } from "../peers/topics.ts";
import { ClusterView } from "../local/view/cluster-view.ts";
import { BrokenLinks } from "../peers/health/broken-links.ts";
import { DatagramCalls } from "./datagram-calls.ts";
import type { PauseGuard } from "./pause-guard.ts";
import { SeedSearch } from "./seed-search.ts";

const PULL_TIMEOUT_MS = 2000;
/** Concurrent pulls. A further one is dropped, because the difference will be noticed again. */
const PULLS_MAX = 2;
/** The number of nodes that are asked in turn for their member table at start, until one responds. */
const FIRST_PULLS_MAX = 3;
const FLOOD_ALARM_MS = 60_000;

export class GossipService {
  readonly #node: LocalNode;
  readonly #peers: PeerClient;
  readonly #datagrams: Datagrams;
  readonly #guard: PauseGuard;
  /** Exposed for reading. Only this class calls the methods that have effects. */
  readonly membership: Membership;
  readonly calls: DatagramCalls;
  readonly #pulls = new Set<NodeId>();
  readonly #search: SeedSearch;
  readonly #links: BrokenLinks;
  /** The active layouts when the listeners were last notified. */
  #layouts: readonly Layout[];
  #timer: Timer | undefined = undefined;
  #armedMs = Infinity;
  #life: "new" | "running" | "stopped" = "new";
  #floodToldMs = -Infinity;
  #droppedTold = 0;

  /** @param guard checks for a process pause before each datagram */
  constructor(node: LocalNode, peers: PeerClient, datagrams: Datagrams, guard: PauseGuard) {
    const { id, identity, config, clock, view, events } = node;
    const { random } = node.ports;
    const { state } = view;
    const { record } = view.members.get(id)!; // the first view has this node in it
    const self = { ...record, version: firstRecordVersion(node.parameters.announcedVersion) };
    const { clusterId } = identity;
    const { gossipIntervalMs: intervalMs } = config;
    const times = { nowMs: clock.monoMs(), wallMs: node.time.trusted.wallMs() };
    const prng = new Prng(`${random.u32()}/${random.u32()}`);
    this.#node = node;
    this.#peers = peers;
    this.#datagrams = datagrams;
    this.#guard = guard;
    this.calls = new DatagramCalls(node, datagrams);
    this.#layouts = state.layouts;
    this.#links = new BrokenLinks(intervalMs);
    const left = [...state.removed.keys()];
    // The links of a process that waits for a core stay open, and those of a dead one close.
    const patienceWith = (member: NodeId): number =>
      peers.isConnected(member) ? node.parameters.thresholdFactor : 1;
    const options = { self, clusterId, intervalMs, prng, left, patienceWith };
    this.membership = new Membership({ ...options, ...times });
    this.membership.setNamed(this.#namedIn(state), times.nowMs);
    this.#renewView(state);
    this.#search = new SeedSearch(node, peers, (found, address) => this.#greet(found, address));
    events.layoutsLearned.on((next) => this.setLayouts(next));
  }

  get view(): ClusterView {
    return this.#node.view;
  }

  start(): void {
    if (this.#life !== "new") return;
    this.#life = "running";
    this.#datagrams.onReceive((bytes, from) => this.#receive(bytes, from));
    this.#arm();
    void this.#pullFirst();
  }

  /** Changes this node's own gossip record. */
  setSelf(changes: SelfChanges): void {
    this.#carryOut(this.membership.setSelf(changes, this.#nowMs()));
  }

  /** Adopts a newer layout state: its nodes become the members, and gossip announces that this node has it. */
  setLayouts(state: LayoutState): void {
    const named = this.membership.setNamed(this.#namedIn(state), this.#nowMs());
    this.#renewView(state);
    this.#carryOut(named);
    const layout = { layoutVersion: state.newest.version, layoutHash: state.hash };
    this.#carryOut(this.membership.setLayout(layout, this.#nowMs()));
  }

  /** The transport has heard from this incarnation of `node`. */
  markAlive(node: NodeId, incarnation: number): void {
    this.#carryOut(this.membership.markAlive(node, incarnation, this.#nowMs()));
  }

  /** Exchanges member tables with `node`. Returns false if it did not respond, or two other pulls are running. */
  async pull(node: NodeId): Promise<boolean> {
    if (this.#pulls.has(node) || this.#pulls.size >= PULLS_MAX) return false;
    this.#pulls.add(node);
    try {
      const body = MEMBERS.encode(this.membership.snapshot());
      const question = { topic: "members", body } as const;
      const timeoutMs = PULL_TIMEOUT_MS * this.membership.slowness;
      const answer = await ask(this.#peers, node, question, timeoutMs, "client");
      if (this.#life === "stopped") return false;
      this.#learn(answer, node);
      return true;
    } catch (error) {
      if (!isExpected(error)) throw error;
      this.#node.logger.debug("gossip_pull_failed", { node, error: messageOf(error) });
      return false;
    } finally {
      this.#pulls.delete(node);
    }
  }

  /** Sends this node's record to `node`, and learns nothing from its response. Returns false if there was none. */
  async push(node: NodeId): Promise<boolean> {
    const body = MEMBERS.encode([{ record: this.membership.self, liveness: "alive" }]);
    const question = { topic: "members", body } as const;
    const table = await hear(this.#peers, node, question, MEMBERS, PULL_TIMEOUT_MS, "client");
    return table !== undefined;
  }

  /** The body of the reply to an exchange of topic `members`. Throws `DecodeError` for a malformed body. */
  answerExchange(body: Uint8Array, from: NodeId): Uint8Array {
    this.#learn(body, from);
    return MEMBERS.encode(this.membership.snapshot());
  }

  /** For `PauseGuard`: no member is suspected for its silence during the pause. */
  notePause(): void {
    this.membership.notePause(this.#nowMs());
    this.#arm();
  }

  phiOf(node: NodeId): number {
    return this.membership.phiOf(node, this.#nowMs());
  }

  /** Stops gossiping at once, and announces `leaving` to some members when `drained` has settled. */
  async stop(drained?: Promise<void>): Promise<void> {
    const wasRunning = this.#life === "running";
    this.#life = "stopped";
    this.#timer?.cancel();
    if (drained !== undefined) await drained;
    if (!wasRunning) return;
    const effects = this.membership.setSelf({ phase: "leaving" }, this.#nowMs());
    this.#send(effects);
    this.#swap(effects.changes);
  }

  #send({ datagrams }: Effects): void {
    for (const { to, bytes } of datagrams) if (to !== NO_ADDRESS) this.#datagrams.send(to, bytes);
  }

  #nowMs(): number {
    return this.#node.clock.monoMs();
  }

  /** The addresses in the layouts of a fork are those of the original cluster, so its members meet through seeds. */
  #namedIn({ members }: LayoutState): readonly NamedMember[] {
    const named = [...members.values()];
    if (this.#node.identity.fork === undefined) return named;
    return named.map((member) => ({ ...member, peerAddress: NO_ADDRESS }));
  }

  #renewView(state: LayoutState): void {
    const members = this.membership.members();
    this.#node.cluster.views.view = new ClusterView(state, this.#node.id, members);
  }

  #receive(bytes: Uint8Array, from: PeerAddress): void {
    if (this.#life !== "running") return;
    this.#guard.check();
    if (this.calls.receive(bytes)) return;
    const effects = this.membership.receive(bytes, from, this.#nowMs());
    this.#carryOut(effects);
    if (effects.isForeign) this.#node.events.foreignDatagram.tell(from);
    if (effects.sender !== undefined) this.#checkLinks(effects.sender);
    if (effects.lostPings !== undefined) this.#noteLoss(effects.lostPings);
  }

  /** Without calls, only the probes show a lossy member or a broken pair. */
  #noteLoss({ member, lost }: LostPings): void {
    if (lost === "all") this.#peers.checkIdleLink(member);
    this.#node.events.pingLost.tell(member);
  }

  #checkLinks({ id, cannotCall }: NonNullable<Effects["sender"]>): void {
    const isUncallable = this.#peers.cannotCall(id);
    this.membership.setUncallable(id, isUncallable);
    const isBroken = cannotCall || isUncallable;
    const heard = { isBroken, isServing: this.view.isServing(id), atMs: this.#nowMs() };
    if (this.#links.heard(this.view.voters.of(id), heard)) this.#node.events.linksBroken.tell();
    if (!isBroken && this.#links.isInDoubt(heard.atMs)) this.#peers.checkIdleLink(id);
  }

  #tick(): void {
    const { clock } = this.#node;
    const { trusted } = this.#node.time;
    this.#armedMs = Infinity;
    this.#carryOut(this.membership.tick(clock.monoMs(), trusted.wallMs()));
    this.#warnOfFlood();
    const { down, planned } = this.view;
    if (down.length > 0 && down.length * 2 >= planned.size) this.#search.lookNow(this.#nowMs());
    else if (this.#needsSeeds()) this.#search.look(this.#nowMs());
    else this.#search.rest();
  }

  #needsSeeds(): boolean {
    const { view } = this;
    if (!this.membership.hasHeard) return view.members.size > 1;
    const isFork = this.#node.identity.fork !== undefined;
    return isFork && view.others.some((id) => view.addressOf(id) === undefined);
  }

  /**
   * Also pulls the table of a member that was never heard, the only way for a node that is in no layout yet to learn
   * the other addresses. A pull at each search would revive a node that can only use links, and not datagrams.
   */
  #greet(node: NodeId, address: PeerAddress): void {
    this.#carryOut(this.membership.greet(node, address, this.#nowMs()));
    if (this.view.incarnationOf(node) === 0) void this.pull(node);
  }

  /** Any call may have moved the next tick forward. */
  #arm(): void {
    if (this.#life !== "running") return;
    const dueMs = this.membership.nextTickMs;
    if (dueMs >= this.#armedMs) return;
    this.#timer?.cancel();
    this.#armedMs = dueMs;
    const delayMs = Math.max(0, dueMs - this.#nowMs());
    this.#timer = this.#node.clock.after(delayMs, () => this.#tick());
  }

  #carryOut(effects: Effects): void {
    if (this.#life === "stopped") return;
    if (this.#life === "running") {
      this.#send(effects);
      this.#arm();
    }
    if (effects.changes.length > 0) this.#swap(effects.changes);
    if (effects.wasDeclaredDown) {
      const { incarnation } = this.membership.self;
      this.#node.logger.warn("gossip_was_declared_down", { incarnation });
      this.#node.events.declaredDown.tell();
    } else if (effects.accuser !== undefined) {
      this.#node.logger.info("gossip_was_accused", { by: this.view.nameOf(effects.accuser) });
      this.#node.events.accused.tell(effects.accuser);
    }
    for (const { node: holder, topic } of effects.stale)
      if (topic === "members") void this.pull(holder);
      else this.#node.events.staleState.tell({ holder, topic });
    for (const doubt of effects.doubts) this.#tellDoubt(doubt);
  }

  #swap(changes: readonly MemberChange[]): void {
    const { events } = this.#node;
    this.#renewView(this.view.state);
    for (const change of changes) this.#logChange(change);
    events.viewChanged.tell(changes);
    const { layouts } = this.view.state;
    if (layouts === this.#layouts) return;
    this.#layouts = layouts;
    events.layoutsChanged.tell();
  }

  #logChange({ id: node, before, after }: MemberChange): void {
    const { logger } = this.#node;
    if (after === undefined) logger.info("member_left", { node });
    else if (before !== undefined && before.liveness !== after.liveness) {
      const { name, incarnation } = after.record;
      const phi = Math.round(this.phiOf(node) * 100) / 100;
      logger.info(`member_${after.liveness}`, { node, name, incarnation, phi });
    }
  }

  #tellDoubt(doubt: Doubt): void {
    const { kind, id: node, address, incarnation } = doubt;
    this.#node.logger.warn("gossip_doubt", { kind, node, address, incarnation });
    this.#node.events.doubted.tell(doubt);
  }

  #learn(body: Uint8Array, from: NodeId): void {
    this.#carryOut(this.membership.learn(MEMBERS.decode(body), from, this.#nowMs()));
  }

  async #pullFirst(): Promise<void> {
    const { others } = this.view;
    const first = others.length === 0 ? 0 : this.#node.ports.random.u32() % others.length;
    for (let i = 0; i < Math.min(others.length, FIRST_PULLS_MAX); i++) {
      if (this.#life !== "running") return;
      if (await this.pull(others[(first + i) % others.length]!)) return;
    }
  }

  /** An alarm, once a minute at most. */
  #warnOfFlood(): void {
    const { candidatesDropped } = this.membership.counters;
    const nowMs = this.#nowMs();
    const isNews = candidatesDropped > this.#droppedTold;
    if (!isNews || nowMs - this.#floodToldMs < FLOOD_ALARM_MS) return;
    this.#floodToldMs = nowMs;
    this.#droppedTold = candidatesDropped;
    this.#node.logger.error("gossip_candidates_flood", { candidatesDropped });
  }
}
