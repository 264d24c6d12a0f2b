/**
 * Compares this node's clocks with those of the majority of the hosts
 * (docs/internals/decisions/writes.md#wrong-clocks).
 *
 *   its wall clock is within drift-max     the clock is confirmed, also after a step in either direction
 *   it is further off                      the node is outvoted: `TrustedClock` runs on the majority's time, and the
 *                                          node stays `syncing` and refuses clients until its clock is right
 *   no majority agrees on a time           nothing changes, and a difference is reported; a tie ends a verdict
 *
 *   its hybrid clock alone is far ahead    the node takes a new actor and sets the hybrid clock back
 *   the cluster's hybrid clocks are        all continue from the highest, at half speed, until the wall clocks arrive
 *
 * A comparison runs before the node's other mechanisms exist, after a step of the local clock or of a member's, and
 * repeatedly while the node is outvoted or has no verdict. Otherwise, one member is read now and then.
 *
 * Invariant: a wall clock that a majority has contradicted yields no timestamp and expires nothing.
 *
 * The error of a reading counts in the node's favour, and a round trip above a second is discarded. A spot check every
 * 30 s finds slow drift. The comparison at the start takes at most a second, and keeps a wrong time from the stored
 * ceiling of the hybrid clock.
 *
 * A node whose clock is contradicted but has no verdict refuses clients for up to a second when a further voter
 * returns. Running listings then fail too. An export or a recovery point fails if the majority sets the time back to
 * before its start, because it has taken live values for expired.
 *
 * A hybrid clock is ahead if it exceeds the majority's time by more than `2 x drift-max + 2 s`. The writes of a node
 * that sets it back may have been acknowledged, so replicas whose time a majority has verified store them, without
 * adopting their timestamps. Other replicas refuse them with `clock-skew`.
 */
import type { Metrics } from "../../../base/telemetry/metrics.ts";
import { HLC_STEPS_PER_MS, hlcOfWallMs, wallMsOfHlc } from "../../../causality/hlc.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { unattended } from "../../../ports/logger.ts";
import type { DistantClock, SkewedClock } from "../../../administration/findings.ts";
import type { LocalNode } from "../node/local-node.ts";
import type { Mechanism } from "../node/mechanism.ts";
import { Routine } from "../../peers/pacing/routine.ts";
import type { PeerClient } from "../../peers/peer-client.ts";
import type { Topics } from "../../peers/topics.ts";
import {
  CLOCK_ANSWER,
  CLOCK_QUESTION,
  type ClockReading,
  readClock,
  readingOf,
  sentWallMs,
} from "./clock-messages.ts";
import { ClockSample } from "./clock-sample.ts";
import {
  type HybridVerdict,
  hybridVerdict,
  isBackedByHalf,
  majorityReading,
} from "./majority-time.ts";

/** The interval at which a node with a confirmed clock reads one member. It is also the longest pause of retries. */
export const SPOT_CHECK_MS = 30_000;
const BEAT_MS = 250;
/** The pause between the comparisons of an outvoted node, and the first one of a node without a verdict. */
const RETRY_MS = 1000;
/** An older reading is not reported. */
const REPORTED_MS_MAX = 3 * SPOT_CHECK_MS;
/** A refused link is tried again within about three seconds. */
const REFUSAL_MS_MAX = 4000;
/** A smaller difference between the wall clock and the monotonic clock is no step. */
const STEP_MS_MIN = 50;
/** A hybrid clock that is ahead has to move, for terms and caches, and has to let the wall clock catch up. */
const FLOOR_SPEED = 0.5;
/** Two serving nodes whose clocks differ by more than this share of drift-max are reported. */
const WARNED_SHARE = 0.5;

interface Verdict {
  readonly majority: ClockReading | undefined;
  readonly hybrid: HybridVerdict | undefined;
  readonly isRight: boolean;
  /** No majority agrees on a time, and half of the hosts have that of this node. */
  readonly isTie?: boolean;
}

export class ClockCheck implements Mechanism {
  readonly topics: Topics = { clock: (body, from) => this.answer(body, from) };
  readonly #node: LocalNode;
  readonly #peers: PeerClient;
  readonly #beats: Routine;
  /** The readings of the last comparison or spot check, for the members of one sample. */
  readonly #readings = new Map<NodeId, ClockReading & { readonly atMs: number }>();
  /** The `baseMs` that each member's last request showed, with its delay. At most one entry for each member. */
  readonly #told = new Map<NodeId, number>();
  /** The local `baseMs` at the last comparison. */
  #comparedBaseMs: number;
  /** The majority's wall clock minus the local monotonic clock, if the last comparison found one. */
  #majorityBaseMs: number | undefined;
  #isSettled = false;
  #dueMs = 0;
  #retryMs = RETRY_MS;
  #isRequested = false;
  #spotCheckCount = 0;
  /** `HybridClock.floor` was `hlc` at the monotonic time `atMs`. */
  #floor: { readonly hlc: number; readonly atMs: number };

  constructor(node: LocalNode, peers: PeerClient) {
    const { clock, events, logger } = node;
    const { replica } = node.data;
    this.#node = node;
    this.#peers = peers;
    this.#comparedBaseMs = this.#ownBaseMs;
    this.#floor = { hlc: replica.clock.floor, atMs: clock.monoMs() };
    this.#beats = new Routine(clock, BEAT_MS, () =>
      unattended(logger, "clocks_not_compared", () => this.#beat()),
    );
    events.viewChanged.on((changes) => {
      for (const { id, after } of changes) if (after === undefined) this.#told.delete(id);
      const back = changes.filter(
        ({ before, after }) => before?.liveness !== "alive" && after?.liveness === "alive",
      );
      if (back.length === 0 || this.#isSettled) return;
      if (back.some(({ id }) => this.#mayDecide(id)))
        void unattended(logger, "clocks_not_compared", () => this.#decideDispute());
      this.#isRequested = true;
    });
    // Other nodes may have moved their hybrid clocks meanwhile.
    events.declaredDown.on(() => (this.#isRequested = true));
  }

  start(): void {
    this.#beats.start();
  }

  stop(): void {
    this.#beats.stop();
  }

  defineMetrics(metrics: Metrics): void {
    metrics.gauge(
      "hutch_clock_wrong",
      "1 while this node is out of service because a majority contradicts its clock",
      () => Number(this.#node.time.trusted.isOutvoted),
    );
    metrics.gauge(
      "hutch_clock_skew_seconds",
      "How far this node's clock is ahead of the majority's or, without a majority, of another node's; " +
        "negative if it is behind, and 0 within drift-max",
      () => this.#skewMs / 1000,
    );
  }

  get #skewMs(): number {
    const { trusted } = this.#node.time;
    if (trusted.isWrong) return trusted.offsetMs;
    const [other] = this.#majorityBaseMs === undefined ? this.skewed() : [];
    return other === undefined ? 0 : -other.offsetMs;
  }

  /** The clocks that this node knows to be off by more than drift-max, including its own. */
  skewed(): SkewedClock[] {
    const { clock, config, view } = this.#node;
    const { trusted } = this.#node.time;
    if (trusted.isOutvoted)
      return [{ name: config.self.name, offsetMs: trusted.offsetMs, isOutvoted: true }];
    const majorityMs = this.#majorityBaseMs;
    const baseMs = majorityMs ?? this.#ownBaseMs;
    return [...this.#readings]
      .filter(([, { atMs }]) => clock.monoMs() - atMs <= REPORTED_MS_MAX)
      .filter(([member, reading]) => view.planned.has(member) && this.#differs(reading, baseMs))
      .map(([member, reading]) => ({
        name: view.nameOf(member),
        offsetMs: Math.round(reading.baseMs - baseMs),
        isOutvoted: majorityMs !== undefined,
      }));
  }

  /** The serving member whose clock is furthest from this one, if that deserves a warning and is no problem yet. */
  distant(): DistantClock | undefined {
    const { clock, config, view } = this.#node;
    const { trusted } = this.#node.time;
    if (trusted.isWrong || this.#skewMs !== 0) return undefined;
    let furthest: DistantClock | undefined;
    let limitMs = WARNED_SHARE * config.driftMaxMs;
    for (const [member, { atMs, baseMs, errorMs }] of this.#readings) {
      const offsetMs = Math.round(baseMs - this.#ownBaseMs);
      const isCurrent = view.isServing(member) && clock.monoMs() - atMs <= REPORTED_MS_MAX;
      if (!isCurrent || Math.abs(offsetMs) - errorMs <= limitMs) continue;
      limitMs = Math.abs(offsetMs) - errorMs;
      furthest = { name: view.nameOf(member), offsetMs };
    }
    return furthest;
  }

  /** A member has contradicted this clock, and too few others were heard for a verdict. */
  get isDisputed(): boolean {
    return this.#majorityBaseMs === undefined && this.skewed().length > 0;
  }

  /** Compares the clocks now. It takes one round trip if a majority agrees, and at most `ROUND_TRIP_MS_MAX`. */
  async compare(): Promise<void> {
    const { clock } = this.#node;
    const { trusted } = this.#node.time;
    this.#isRequested = false;
    this.#comparedBaseMs = this.#ownBaseMs;
    const sample = new ClockSample(this.#node.view);
    for (const member of this.#readings.keys())
      if (!sample.members.includes(member)) this.#readings.delete(member);
    const readings = new Map<NodeId, ClockReading>();
    const agreed = Promise.withResolvers<void>();
    const all = sample.members.map(async (member) => {
      const reading = await this.#read(member);
      if (reading === undefined) return;
      readings.set(member, reading);
      const { isRight, hybrid } = this.#judge(sample.votesOf(readings), sample.voterCount);
      if (isRight && hybrid?.floorHlc === 0) agreed.resolve();
    });
    await Promise.race([Promise.all(all), agreed.promise]);
    // The monotonic clock stands still while the machine sleeps, which would falsify the readings.
    if (this.#hasStepped || this.#beats.isStopped) return;
    const verdict = this.#judge(sample.votesOf(readings), sample.voterCount);
    // A single node has no witness, and keeps the rules of `TrustedClock`.
    if (sample.voterCount > 1) this.#carryOut(verdict, [...readings.values()]);
    this.#isSettled = sample.voterCount > 1 && verdict.isRight && verdict.hybrid !== undefined;
    const pauseMs = this.#isSettled ? SPOT_CHECK_MS : trusted.isOutvoted ? RETRY_MS : this.#retryMs;
    this.#retryMs = this.#isSettled ? RETRY_MS : Math.min(2 * this.#retryMs, SPOT_CHECK_MS);
    this.#dueMs = clock.monoMs() + pauseMs;
  }

  #mayDecide(member: NodeId): boolean {
    const { time, view } = this.#node;
    if (time.trusted.isVerified || time.trusted.awaitsVerdict || !this.isDisputed) return false;
    return !this.#readings.has(member) && new ClockSample(view).members.includes(member);
  }

  /** The node may now hear a majority, so it must not decide by a clock that a member has contradicted. */
  async #decideDispute(): Promise<void> {
    const { trusted } = this.#node.time;
    trusted.awaitsVerdict = true;
    await this.compare().finally(() => (trusted.awaitsVerdict = false));
  }

  async #beat(): Promise<void> {
    const isDue = this.#node.clock.monoMs() >= this.#dueMs;
    this.#advanceFloor();
    if (this.#isRequested || this.#hasStepped || (isDue && !this.#isSettled)) await this.compare();
    else if (isDue) await this.#spotCheck();
  }

  /** Members that seem down are read too: with a cluster key, a wrong clock cuts a node off. */
  async #spotCheck(): Promise<void> {
    const { clock, view } = this.#node;
    const { replica } = this.#node.data;
    this.#dueMs = clock.monoMs() + SPOT_CHECK_MS;
    const sample = new ClockSample(view).members;
    const turn = this.#spotCheckCount++ % sample.length;
    const isDoubted = (member: NodeId): boolean => {
      const last = this.#readings.get(member);
      return !view.isUp(member) || (last !== undefined && this.#differs(last, this.#ownBaseMs));
    };
    const chosen = sample.filter((member, index) => index === turn || isDoubted(member));
    const readings = await Promise.all(chosen.map((member) => this.#read(member)));
    const isOdd = (reading: ClockReading): boolean =>
      this.#differs(reading, this.#ownBaseMs) || replica.observe(reading.hlc ?? 0) === "rejected";
    if (readings.some((reading) => reading && isOdd(reading))) this.#isRequested = true;
  }

  async #read(member: NodeId): Promise<ClockReading | undefined> {
    const reading = (await readClock(this.#node, member)) ?? this.#readRefusal(member);
    if (reading === undefined) this.#readings.delete(member);
    else {
      this.#readings.set(member, { ...reading, atMs: this.#node.clock.monoMs() });
      this.#noteLowerBound(member, reading.baseMs - reading.errorMs);
    }
    return reading;
  }

  #noteLowerBound(member: NodeId, baseMs: number): void {
    const { clock, config, time } = this.#node;
    const isWrong = baseMs - this.#ownBaseMs > config.driftMaxMs;
    time.fastest.note(member, isWrong ? -Infinity : baseMs, clock.monoMs());
  }

  /** With a cluster key, a member refuses the link of a node whose clock is far off, and shows its own clock. */
  #readRefusal(member: NodeId): ClockReading | undefined {
    const refusal = this.#peers.clockRefusalOf(member);
    if (refusal === undefined) return undefined;
    const { wallMs, dialedMs, refusedMs } = refusal;
    const isRecent = this.#node.clock.monoMs() - refusedMs <= REFUSAL_MS_MAX;
    return isRecent ? readingOf(wallMs, dialedMs, refusedMs) : undefined;
  }

  #judge(readings: readonly ClockReading[], memberCount: number): Verdict {
    const { clock, config } = this.#node;
    const { replica } = this.#node.data;
    const { trusted } = this.#node.time;
    const own = { baseMs: this.#ownBaseMs, errorMs: 0, hlc: replica.clock.last };
    const majority = majorityReading(own, readings, memberCount, config.driftMaxMs);
    if (majority === undefined) {
      const isTie = isBackedByHalf(own, readings, memberCount, config.driftMaxMs);
      return { majority, hybrid: undefined, isRight: false, isTie };
    }
    const hlcs = [own, ...readings].flatMap(({ hlc }) => hlc ?? []);
    const majorityMs = majority.baseMs + clock.monoMs();
    const hybrid = hybridVerdict(hlcs, memberCount, majorityMs, config.driftMaxMs);
    // The error counts in favour of a serving node only, so that a clock near the limit does not flap.
    const judged = trusted.isOutvoted ? { ...majority, errorMs: 0 } : majority;
    return { majority, hybrid, isRight: !this.#differs(judged, own.baseMs) };
  }

  #carryOut(
    { majority, hybrid, isRight, isTie }: Verdict,
    readings: readonly ClockReading[],
  ): void {
    const { clock, config, events, logger } = this.#node;
    const { replica } = this.#node.data;
    const { trusted } = this.#node.time;
    const wasOutvoted = trusted.isOutvoted;
    this.#majorityBaseMs = majority?.baseMs;
    if (isRight) trusted.confirm();
    else if (majority !== undefined) trusted.overrule(majority.baseMs + clock.monoMs());
    // The majority is gone, but its time has been carried on.
    else if (wasOutvoted && Math.abs(trusted.offsetMs) <= config.driftMaxMs) trusted.confirm();
    // The half that has outvoted this node did so only because the rest was not heard.
    else if (wasOutvoted && isTie === true) trusted.confirm();
    else if (!wasOutvoted)
      for (const { name, offsetMs } of this.skewed())
        logger.warn("clocks_differ", { node: name, offsetMs });
    if (hybrid !== undefined) this.#correctHybridClock(hybrid);
    for (const { hlc } of readings) replica.observe(hlc ?? 0);
    if (trusted.isOutvoted === wasOutvoted) return;
    if (wasOutvoted) logger.info("clock_right", {});
    else logger.error("clock_wrong", { offsetMs: trusted.offsetMs });
    events.clockJudged.tell();
  }

  #correctHybridClock({ floorHlc, limitHlc }: HybridVerdict): void {
    const node = this.#node;
    const { clock, events, logger } = node;
    const { replica } = node.data;
    const atMs = clock.monoMs();
    if (replica.clock.last > limitHlc) {
      const hlc = Math.max(floorHlc, hlcOfWallMs(node.nowMs()));
      const byMs = wallMsOfHlc(replica.clock.last) - wallMsOfHlc(hlc);
      logger.warn("hybrid_clock_set_back", { byMs });
      void unattended(logger, "clock_ceiling_not_saved", () => replica.setClockBack(hlc));
      this.#floor = { hlc: floorHlc, atMs };
      events.hybridClockSetBack.tell();
    } else if (floorHlc > replica.clock.floor) this.#floor = { hlc: floorHlc, atMs };
    this.#advanceFloor();
  }

  /** The floor follows the local monotonic clock, and not the timestamps of other nodes, which would compound. */
  #advanceFloor(): void {
    const { clock, config } = this.#node;
    const { replica } = this.#node.data;
    const { trusted } = this.#node.time;
    const { hlc, atMs } = this.#floor;
    const floorHlc = hlc + Math.floor((clock.monoMs() - atMs) * FLOOR_SPEED) * HLC_STEPS_PER_MS;
    if (floorHlc > hlcOfWallMs(trusted.nowMs() + config.driftMaxMs))
      replica.clock.raiseFloor(floorHlc);
  }

  /** Responds to a request of `clock-messages.ts`. */
  async answer(body: Uint8Array, from: NodeId): Promise<Uint8Array> {
    const { clock, config, view } = this.#node;
    const { replica } = this.#node.data;
    const { wallMs, adoptedHlc } = CLOCK_QUESTION.decode(body);
    // The delay of the request is unknown, so it gives only a lower bound, and may prompt a comparison.
    const toldMs = wallMs - clock.monoMs();
    const knownMs = this.#told.get(from) ?? (this.#isSettled ? this.#ownBaseMs : Infinity);
    if (view.planned.has(from)) {
      this.#told.set(from, toldMs);
      this.#noteLowerBound(from, toldMs);
      if (Math.abs(toldMs - knownMs) > config.driftMaxMs) this.#isRequested = true;
    }
    if (adoptedHlc > 0) {
      replica.observe(adoptedHlc);
      this.#node.tick();
      await replica.writer.saveClock();
    }
    return CLOCK_ANSWER.encode({ wallMs: sentWallMs(clock), hlc: replica.clock.last });
  }

  get #ownBaseMs(): number {
    const { clock } = this.#node;
    return clock.wallMs() - clock.monoMs();
  }

  get #hasStepped(): boolean {
    return Math.abs(this.#ownBaseMs - this.#comparedBaseMs) > STEP_MS_MIN;
  }

  /** True if the reading is certainly more than drift-max away. */
  #differs({ baseMs, errorMs }: ClockReading, fromBaseMs: number): boolean {
    return Math.abs(baseMs - fromBaseMs) - errorMs > this.#node.config.driftMaxMs;
  }
}
