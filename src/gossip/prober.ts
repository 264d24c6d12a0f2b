/**
 * Probes other nodes (SWIM 4.1), and relays the indirect probes of other nodes.
 *
 *   0        0.4                       0.7                       1 interval
 *   ping --- ping, k helpers ping ---- ping, k helpers ping ---- failed: suspect     any direct or indirect ack ends
 *                                                                                    the probe successfully
 *
 * A helper that cannot reach the target reports that, which distinguishes an isolated prober from a dead target
 * (Lifeguard).
 */
import type { Effects, LostPings } from "./effects.ts";
import type { MemberStates } from "./member-states.ts";
import type { MessageBuilder } from "./message-builder.ts";
import { type NodeId, generationOf } from "./member.ts";
import type { Entry } from "./member-table.ts";
import type { Message } from "./message.ts";

/** The limit for probes and for relays in flight. Beyond it, no new ones start. */
const PROBES_MAX = 64;
/** SWIM's k. */
const HELPERS = 3;
/**
 * Fractions of an interval: until the helpers are asked, until they are asked again, a helper's timeout, and the
 * probe's timeout.
 */
const DIRECT_SHARE = 0.4;
const AGAIN_SHARE = 0.3;
const RELAY_SHARE = 0.35;
const PROBE_SHARE = 1;
/** A node with at least this phi is probed at once. */
const PHI_SUSPICIOUS = 8;
/** The maximum number of other nodes in a cluster that counts as small. */
const SMALL_CLUSTER = 8;

interface Probe {
  readonly entry: Entry;
  readonly sequence: number;
  /** Repeated pings have their own number, so that an ack tells a lost ping from a late one. */
  repeatSequence: number | undefined;
  /** The target's incarnation when it was probed. A later incarnation never received the probe. */
  readonly incarnation: number;
  /** The next time to ask helpers. */
  askMs: number;
  readonly stepMs: number;
  readonly endMs: number;
  helperCount: number;
  /** A helper has reported that it could not reach the target, which shows that this node is reachable. */
  hasAnswer: boolean;
}

/** A ping that another node has requested. */
interface Relay {
  readonly requester: NodeId;
  readonly requesterSequence: number;
  readonly target: NodeId;
  readonly sequence: number;
  readonly endMs: number;
}

export class Prober {
  readonly #states: MemberStates;
  readonly #builder: MessageBuilder;
  #lastSequence: number;
  #probes: Probe[] = [];
  #relays: Relay[] = [];

  constructor(states: MemberStates, builder: MessageBuilder, firstSequence: number) {
    this.#states = states;
    this.#builder = builder;
    this.#lastSequence = firstSequence;
  }

  /** The time at which the next step is due; `Infinity` for never. */
  get dueMs(): number {
    let dueMs = Infinity;
    for (const probe of this.#probes) dueMs = Math.min(dueMs, probe.askMs, probe.endMs);
    for (const { endMs } of this.#relays) dueMs = Math.min(dueMs, endMs);
    return dueMs;
  }

  #nextSequence(): number {
    this.#lastSequence = (this.#lastSequence + 1) >>> 0;
    return this.#lastSequence;
  }

  /** Probes the next node. In a small cluster it probes two, because few other nodes could notice a failure first. */
  probeNext(effects: Effects): void {
    const { schedule, size } = this.#states.table;
    const count = size <= SMALL_CLUSTER ? 2 : 1;
    for (let i = 0; i < count; i++) {
      const next = schedule.next(({ isProbed, liveness }) => !isProbed && liveness !== "down");
      if (next === undefined) return;
      this.probe(next, effects);
    }
  }

  /** Drops all probes after a pause of this process, because the silence so far proves nothing. */
  abandon(): void {
    for (const { entry } of this.#probes) entry.isProbed = false;
    this.#probes = [];
    this.#relays = [];
  }

  forget(id: NodeId): void {
    this.#probes = this.#probes.filter(({ entry }) => entry.id !== id);
  }

  /** Probes the member that has been silent for longest if its phi is high, unless it is being probed or just was. */
  probeSilent(effects: Effects): void {
    const { oldest } = this.#states.table;
    if (oldest === undefined || oldest.isProbed) return;
    const phi = oldest.phi.phi(effects.nowMs, this.#states.resumedMs);
    const isDue = effects.nowMs - oldest.probedMs >= this.#states.heartbeatMs;
    if (phi < PHI_SUSPICIOUS || !isDue) return;
    this.#states.counters.earlyProbes++;
    this.probe(oldest, effects);
  }

  probe(entry: Entry, effects: Effects): void {
    if (this.#probes.length >= PROBES_MAX) return;
    this.#states.counters.probes++;
    const { nowMs } = effects;
    const unitMs = this.#states.intervalMs * this.#states.health.factor;
    const sequence = this.#nextSequence();
    this.#probes.push({
      entry,
      sequence,
      repeatSequence: undefined,
      incarnation: entry.incarnation,
      askMs: nowMs + DIRECT_SHARE * unitMs,
      stepMs: AGAIN_SHARE * unitMs,
      endMs: nowMs + PROBE_SHARE * unitMs,
      helperCount: 0,
      hasAnswer: false,
    });
    entry.isProbed = true;
    entry.probedMs = nowMs;
    this.#builder.sendTo(entry, "ping", effects, sequence);
  }

  /** Runs the steps that are due. */
  continue(effects: Effects): void {
    const { nowMs } = effects;
    for (const probe of [...this.#probes])
      if (probe.endMs > nowMs && probe.askMs <= nowMs) this.#askHelpers(probe, effects);
    for (const probe of this.#probes.filter(({ endMs }) => endMs <= nowMs))
      this.#fail(probe, effects);
    const overdue = this.#relays.filter(({ endMs }) => endMs <= nowMs);
    this.#relays = this.#relays.filter(({ endMs }) => endMs > nowMs);
    for (const relay of overdue) this.#answerRelay(relay, false, effects);
  }

  #askHelpers(probe: Probe, effects: Effects): void {
    const { entry, sequence } = probe;
    probe.askMs = effects.nowMs + probe.stepMs;
    const helpers = this.#states.table.schedule.sample(
      HELPERS,
      (other) => other !== entry && other.liveness === "alive",
    );
    probe.helperCount = Math.max(probe.helperCount, helpers.length);
    for (const receiver of helpers) {
      const to = receiver.record.peerAddress;
      const letter = { kind: "ping-request", to, target: entry.id, sequence, receiver } as const;
      this.#builder.send(letter, effects);
    }
    probe.repeatSequence ??= this.#nextSequence();
    this.#builder.sendTo(entry, "ping", effects, probe.repeatSequence);
    // A node whose name still resolves to its former address would otherwise have to refute in every interval.
    // That is no packet loss, so this ping has the first number.
    const { heardFrom, record } = entry;
    if (heardFrom !== undefined && heardFrom !== record.peerAddress)
      this.#builder.sendTo(entry, "ping", effects, sequence, heardFrom);
  }

  /** If not even a helper responds, the fault may be local (Lifeguard). */
  #fail(probe: Probe, effects: Effects): void {
    const { entry, incarnation, helperCount, hasAnswer } = probe;
    this.#end(probe);
    if (incarnation !== entry.incarnation) return;
    this.#states.counters.probesFailed++;
    this.#states.suspect(entry, this.#states.self.id, effects);
    if (helperCount > 0 && !hasAnswer) this.#states.health.worsen();
  }

  #succeed(probe: Probe, lost: LostPings["lost"] | undefined, effects: Effects): void {
    const { entry, incarnation } = probe;
    this.#end(probe);
    this.#states.health.improve();
    // A process that has started meanwhile was not there for the first ping.
    if (lost !== undefined && generationOf(incarnation) === generationOf(entry.incarnation))
      effects.lostPings = { member: entry.id, lost };
  }

  #end(probe: Probe): void {
    this.#probes.splice(this.#probes.indexOf(probe), 1);
    probe.entry.isProbed = false;
  }

  #answerRelay(relay: Relay, isReached: boolean, effects: Effects): void {
    const receiver = this.#states.table.get(relay.requester);
    if (receiver === undefined) return;
    const { target, requesterSequence: sequence } = relay;
    const to = receiver.heardFrom ?? receiver.record.peerAddress;
    const kind = "indirect-ack";
    this.#builder.send({ kind, to, target, sequence, receiver, isReached }, effects);
  }

  help(requester: Entry, target: NodeId, requesterSequence: number, effects: Effects): void {
    const entry = this.#states.table.get(target);
    if (entry === undefined || this.#relays.length >= PROBES_MAX) return;
    const sequence = this.#nextSequence();
    const endMs = effects.nowMs + RELAY_SHARE * this.#states.intervalMs;
    this.#relays.push({ requester: requester.id, requesterSequence, target, sequence, endMs });
    this.#builder.sendTo(entry, "ping", effects, sequence);
  }

  hearAck(entry: Entry, sequence: number, effects: Effects): void {
    const probe = this.#find(sequence, entry.id);
    if (probe !== undefined)
      return this.#succeed(probe, sequence === probe.sequence ? undefined : "first", effects);
    const at = this.#relays.findIndex(
      (relay) => relay.sequence === sequence && relay.target === entry.id,
    );
    if (at >= 0) this.#answerRelay(this.#relays.splice(at, 1)[0]!, true, effects);
  }

  hearIndirectAck({ sequence, target, isReached }: Message, effects: Effects): void {
    const probe = this.#find(sequence, target);
    if (probe === undefined) return;
    if (isReached) this.#succeed(probe, "all", effects);
    else probe.hasAnswer = true;
  }

  #find(sequence: number, target: NodeId): Probe | undefined {
    return this.#probes.find(
      (probe) =>
        probe.entry.id === target &&
        (probe.sequence === sequence || probe.repeatSequence === sequence),
    );
  }
}
