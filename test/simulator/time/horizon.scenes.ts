/**
 * Situations in which the horizon must wait, while its invariant is checked on the contents of all nodes. Periodic
 * anti-entropy and the delivery of hints to serving nodes are off, so only a round can complete a write.
 */
import { utf8 } from "../../../src/base/bytes.ts";
import { hlcOfWallMs, wallMsOfHlc } from "../../../src/causality/hlc.ts";
import { plainValue } from "../../../src/causality/payload.ts";
import { newestDot } from "../../../src/causality/provenance.ts";
import { type Record, decodeRecord, recordOf } from "../../../src/causality/record.ts";
import { knowsAll } from "../../../src/causality/siblings.ts";
import { decodeStored } from "../../../src/cluster/local/keyspace/replica-store.ts";
import { NativeActors } from "../../../src/cluster/local/node/native-actors.ts";
import { encodeState } from "../../../src/cluster/local/replica/join-states.ts";
import type { Flags } from "../../../src/simulator/cluster-config.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { firstFailure } from "../../support/first-failure.ts";
import type { Scenes } from "../../planted/scenes.ts";

export const GC_DELAY_MS = 10_000;
/** Four rounds, so the horizon passes a write within this time if nothing holds it back. */
export const ROUNDS_MS = 12_000;
const HOUR_MS = 3_600_000;
const CHECK_EVERY_MS = 250;
const FLAGS: Flags = {
  requestTimeoutMaxMs: "2s",
  hintTtlMs: "6s",
  driftMaxMs: "1s",
  gcDelayMs: `${GC_DELAY_MS}ms`,
  repairIntervalMs: "90d",
  hintReplayDelayMs: "1h",
};
const KEY = "k";

export class HorizonRun {
  readonly cluster: SimCluster;
  /** The replicas of the key, and the other nodes. */
  readonly replicas: readonly number[];
  readonly fallbacks: readonly number[];

  constructor(seed: number | string, nodes: number, flags: Flags = {}, racks = 1) {
    const cluster = new SimCluster(`horizon/${seed}`, {
      nodes,
      racks,
      flags: { ...FLAGS, ...flags },
    });
    this.cluster = cluster.form();
    this.replicas = cluster.ownersOf("plain", KEY);
    this.fallbacks = cluster.present.filter((index) => !this.replicas.includes(index));
  }

  local(index: number) {
    return this.cluster.clusterOf(index).local;
  }

  get #started(): readonly number[] {
    return this.cluster.present.filter((index) => this.cluster.isStarted(index));
  }

  /** The latest horizon that any node knows. */
  get horizonMs(): number {
    return Math.max(...this.#started.map((index) => this.local(index).time.horizon.times.writesMs));
  }

  get internalKey(): Uint8Array {
    const local = this.local(this.#started[0]!);
    return local.buckets.placeOf(local.buckets.get("plain"), utf8(KEY)).internalKey;
  }

  write(index: number, method: "PUT" | "DELETE", level: string): void {
    const init = {
      method,
      headers: { "X-Consistency": level },
      body: method === "PUT" ? "v" : null,
    };
    const { status, text } = this.cluster.request(index, `/v1/kv/plain/${KEY}`, init);
    if (status !== 204) throw new Error(`${method} gets ${status}: ${text}`);
  }

  recordAt(index: number): Record {
    const stored = this.local(index).store.get(this.internalKey);
    return stored === undefined ? [] : decodeStored(stored.value.slice());
  }

  /** A new value as a node would make it now. */
  newValue(index: number, aheadMs = 0): Record {
    const local = this.local(index);
    const counter = hlcOfWallMs(local.nowMs() + aheadMs);
    const actor = new NativeActors(local).newRewriter();
    return recordOf({ actor, counter, payload: plainValue(counter, utf8("hinted")) });
  }

  addHint(holder: number, target: number, record: Record): Promise<void> {
    const { hints } = this.local(holder).data;
    return hints.add(this.local(target).id, this.internalKey, encodeState(record), undefined);
  }

  /** A restarted node asks for its hints. */
  fetchHints(target: number): void {
    this.cluster.crash(target);
    this.cluster.restart(target);
  }

  run(forMs: number): void {
    for (let ms = 0; ms < forMs; ms += CHECK_EVERY_MS) {
      this.cluster.world.run(CHECK_EVERY_MS);
      this.check();
    }
  }

  check(): void {
    const { horizonMs, internalKey } = this;
    const isBehind = (record: Record): boolean =>
      record.length > 0 && wallMsOfHlc(newestDot(record)) < horizonMs;
    const held = this.replicas
      .filter((index) => this.cluster.isStarted(index))
      .map((index) => this.recordAt(index));
    // The replicas drop a tombstone one after the other.
    const isLive = (record: Record): boolean =>
      record.some(({ values }) => values.some(({ payload }) => !payload.isTombstone));
    for (const record of held.filter(isBehind).filter(isLive))
      if (!held.every((other) => knowsAll(other, record)))
        throw new Error("a replica lacks a write that precedes the horizon");
    for (const index of this.#started) {
      const hinted = this.local(index).data.hints.read(internalKey)?.record ?? [];
      if (!isBehind(hinted)) continue;
      const isKept = held.some((record) => record.length > 0 && !isBehind(record));
      if (!isKept) throw new Error("a hint holds a write that precedes the horizon");
    }
  }

  /** The horizon passes the present, and no value is quarantined. */
  expectAdvance(): void {
    const { cluster } = this;
    const nowMs = Math.min(...this.#started.map((index) => this.local(index).nowMs()));
    for (let ms = 0; this.horizonMs < nowMs; ms += 1000) {
      if (ms > 3 * ROUNDS_MS) throw new Error("the horizon does not advance");
      this.run(1000);
    }
    for (const index of this.#started)
      if (cluster.clusterOf(index).tombstones.suspects.quarantine.held.count > 0)
        throw new Error("a value is quarantined");
  }
}

/** A fallback node that is up holds the only copy of a write. It reaches one replica, and a round does the rest. */
export function onlyCopyInHint(seed: number): void {
  const run = new HorizonRun(seed, 4);
  const [holder, target] = [run.fallbacks[0]!, run.replicas[seed % 3]!];
  run.cluster.world.runUntil(run.addHint(holder, target, run.newValue(holder)));
  run.run(ROUNDS_MS);
  run.fetchHints(target);
  run.expectAdvance();
  if (run.replicas.some((index) => run.recordAt(index).length === 0))
    throw new Error("the write has not reached all replicas");
}

/** The coordinator crashes with a write that no other node has heard of, and for which no hint exists. */
export function writeWithoutHint(seed: number): void {
  const run = new HorizonRun(seed, 3);
  const { cluster } = run;
  const writer = seed % 3;
  cluster.world.network.isolate(cluster.names[writer]!, cluster.names);
  run.write(writer, "PUT", "ONE");
  cluster.crash(writer);
  cluster.heal();
  cluster.restart(writer);
  run.expectAdvance();
}

/** The holder of a hint is down, and the other nodes run rounds without it. */
export function holderIsDown(seed: number, flags: Flags = {}): void {
  const run = new HorizonRun(seed, 4, flags);
  const { cluster } = run;
  const [holder, target] = [run.fallbacks[0]!, run.replicas[seed % 3]!];
  const value = run.newValue(holder);
  cluster.world.runUntil(run.addHint(holder, target, value));
  cluster.crash(holder);
  run.run(ROUNDS_MS);
  if (run.horizonMs > wallMsOfHlc(newestDot(value)))
    throw new Error("the horizon has passed a member that is down");
  cluster.restart(holder);
  run.run(3000);
  run.fetchHints(target);
  run.expectAdvance();
}

/** A replica that lacks a tombstone puts the deleted value into a hint, after the survey that found no hint. */
export function deletedValueInLateHint(seed: number): void {
  const run = new HorizonRun(seed, 4);
  const [holder, target] = [run.fallbacks[0]!, run.replicas[seed % 3]!];
  run.write(target, "PUT", "ALL");
  const deleted = decodeRecord(encodeState(run.recordAt(target)));
  run.expectAdvance();
  run.run(1000);
  run.write(target, "DELETE", "ALL");
  // The candidate of the next round is the first that covers the tombstone.
  run.cluster.world.run(run.local(holder).time.horizon.graceMs + 100);
  const { antiEntropy } = run.cluster.clusterOf(holder);
  const pushAll = antiEntropy.pushAll.bind(antiEntropy);
  antiEntropy.pushAll = async (peer) => {
    antiEntropy.pushAll = pushAll;
    await run.addHint(holder, target, deleted);
    return pushAll(peer);
  };
  run.run(GC_DELAY_MS + ROUNDS_MS);
  run.fetchHints(target);
  run.expectAdvance();
}

/** One of two nodes starts with its clock an hour ahead, so no majority can tell it that. */
export function clockIsAhead(seed: number): void {
  for (const fast of [0, 1]) {
    const run = new HorizonRun(seed, 2);
    const { cluster } = run;
    cluster.crash(fast);
    cluster.machines[fast]!.clock.step(HOUR_MS);
    cluster.restart(fast);
    run.run(ROUNDS_MS);
    if (run.horizonMs > run.local(1 - fast).nowMs()) throw new Error("the horizon is ahead");
  }
}

/** A node that has never written starts alone with its clock an hour behind, and takes a write. */
export function clockIsBehind(seed: number): void {
  const run = new HorizonRun(seed, 3);
  const { cluster } = run;
  const slow = seed % 3;
  run.run(ROUNDS_MS);
  cluster.crash(slow);
  cluster.world.network.isolate(cluster.names[slow]!, cluster.names);
  cluster.machines[slow]!.clock.step(-HOUR_MS);
  cluster.restart(slow);
  run.run(5000);
  run.write(slow, "PUT", "ONE");
  run.check();
}

/** A disk goes back to a time before a deletion that is collected by now. The node has not restarted in between. */
export function diskIsRolledBack(seed: number): void {
  const run = new HorizonRun(seed, 3);
  const { cluster } = run;
  const victim = seed % 3;
  // The replicas vouch for a value only if they have held its partition for a while.
  run.run(3000);
  run.write(victim, "PUT", "ALL");
  const image = cluster.machines[victim]!.disk.image.copy();
  run.write(victim, "DELETE", "ALL");
  const isCollected = (): boolean => run.replicas.every((at) => run.recordAt(at).length === 0);
  cluster.waitFor("the tombstone is collected", isCollected, 3 * GC_DELAY_MS);
  cluster.crash(victim);
  cluster.machines[victim]!.replaceDisk(image);
  cluster.restart(victim);
  const isServing = (): boolean => cluster.isStarted(victim) && cluster.isServing(victim);
  cluster.waitFor("the node serves", isServing, 15_000);
  const init = { headers: { "X-Consistency": "ONE" } };
  if (cluster.request(victim, `/v1/kv/plain/${KEY}`, init).status !== 404)
    throw new Error("the deleted key has returned");
}

/** A replica refuses a hint for good. It serves all the same, although no majority of the nodes is done. */
export function hintIsRefused(seed: number): void {
  const run = new HorizonRun(seed, 2);
  const { cluster } = run;
  // The replica has never assigned this version of its own actor.
  const forged = { ...run.newValue(0, HOUR_MS)[0]!, actor: run.local(1).data.replica.name.actor };
  cluster.world.runUntil(run.addHint(0, 1, [forged]));
  cluster.world.runUntil(cluster.stop(1));
  cluster.restart(1);
  const isServing = (): boolean => cluster.isStarted(1) && cluster.isServing(1);
  cluster.waitFor("the replica serves", isServing, 15_000);
  if (cluster.hintCount() !== 1) throw new Error("the refused hint is gone");
}

export const HORIZON_SCENARIOS = [
  onlyCopyInHint,
  writeWithoutHint,
  holderIsDown,
  deletedValueInLateHint,
  clockIsAhead,
  clockIsBehind,
  diskIsRolledBack,
  hintIsRefused,
];

/** Returns what is wrong, "" for nothing. */
export const runHorizon = (seed: number): string => firstFailure(HORIZON_SCENARIOS, seed);

export const NAMED_SCENES: Scenes = {
  horizon: (seed) => runHorizon(seed),
};
