/** Provisional rounds of the horizon, which go on without dead members and count once those are removed. */
import { utf8 } from "../../../src/base/bytes.ts";
import { SimOperator } from "../../../src/simulator/operator.ts";
import { type Scenes, scenariosOf } from "../../planted/scenes.ts";
import { HorizonRun, ROUNDS_MS, holderIsDown } from "./horizon.scenes.ts";

const SOON_DEAD = { passOverAfterMs: "1s" };
const RACKS = 3;
/** The others notice a death, or a return, within this time. */
const NOTICE_MS = 3000;

/** The member that leads the rounds comes first. */
function byId(run: HorizonRun): number[] {
  return run.cluster.present.toSorted((a, b) => (run.local(a).id < run.local(b).id ? -1 : 1));
}

function remove({ cluster }: HorizonRun, dead: number): void {
  cluster.destroy(dead);
  if (!cluster.world.runUntil(new SimOperator(cluster).remove(dead)))
    throw new Error("the removal is refused");
}

function expectBefore(run: HorizonRun, timeMs: number): void {
  run.cluster.world.run(ROUNDS_MS);
  if (run.horizonMs >= timeMs) throw new Error("the horizon has passed a member that stays");
}

/** Each node of a rack is removed only after the next one has died. */
function removalsOverlap(seed: number): void {
  const run = new HorizonRun(seed, 3 * RACKS, SOON_DEAD, RACKS);
  const { cluster } = run;
  const leader = byId(run)[0]!;
  const local = run.local(leader);
  const keys = Array.from({ length: 40 }, (_, at) => `deleted${at}`);
  for (const key of keys)
    cluster.request(leader, `/v1/kv/plain/${key}`, {
      method: "DELETE",
      headers: { "X-Consistency": "ALL" },
    });
  const placeOf = (key: string) => local.buckets.placeOf(local.buckets.get("plain"), utf8(key));
  const tombstones = () => keys.filter((key) => local.store.get(placeOf(key).internalKey));
  const before = tombstones();
  // A tombstone stays while one of its replicas is down, so the one that has most of them is removed first.
  const sharedWith = (index: number): number =>
    before.filter((key) => run.local(index).store.get(placeOf(key).internalKey)).length;
  const [first, ...later] = cluster.present
    .filter((index) => index % RACKS === (leader + 1) % RACKS)
    .sort((a, b) => sharedWith(b) - sharedWith(a));
  let dead = { index: first!, sinceMs: local.nowMs() };
  cluster.crash(dead.index);
  for (const next of later) {
    cluster.world.run(2 * ROUNDS_MS);
    const isKept = (key: string): boolean => tombstones().includes(key);
    if (dead.index !== first && before.every(isKept)) throw new Error("no tombstone is collected");
    cluster.crash(next);
    const sinceMs = local.nowMs();
    remove(run, dead.index);
    const hasAdvanced = (): boolean => run.horizonMs > dead.sinceMs + ROUNDS_MS;
    cluster.waitFor("the horizon advances", hasAdvanced, ROUNDS_MS);
    dead = { index: next, sinceMs };
  }
}

function deadHolderReturns(seed: number): void {
  holderIsDown(seed, SOON_DEAD);
}

/** Another member is down meanwhile, so that no complete round ends. */
function holderReturnsBeforeRemoval(seed: number): void {
  const run = new HorizonRun(seed, 5, SOON_DEAD);
  const { cluster } = run;
  const [leader, holder, other] = byId(run) as [number, number, number];
  cluster.crash(holder);
  const diedMs = run.local(leader).nowMs();
  cluster.world.run(ROUNDS_MS + NOTICE_MS);
  cluster.crash(other);
  cluster.restart(holder);
  cluster.world.run(NOTICE_MS);
  remove(run, holder);
  expectBefore(run, diedMs);
}

/** A hint keeps a round unconfirmed, until its holder dies too. */
function holderMissesConfirmation(seed: number): void {
  const run = new HorizonRun(seed, 5, { passOverAfterMs: "8s" });
  const { cluster } = run;
  const [leader, ...others] = byId(run) as [number, ...number[]];
  const holder = others.find((index) => run.fallbacks.includes(index))!;
  const dead = others.find((index) => index !== holder)!;
  const target = run.replicas.find((index) => index !== dead)!;
  cluster.crash(dead);
  const diedMs = run.local(leader).nowMs();
  cluster.world.run(7000);
  cluster.world.runUntil(run.addHint(holder, target, run.newValue(holder)));
  cluster.world.run(ROUNDS_MS);
  cluster.crash(holder);
  cluster.world.run(2 * ROUNDS_MS);
  remove(run, dead);
  expectBefore(run, diedMs);
}

/** One member after the other is taken for dead, and returns. Only the complete rounds can count. */
function outagesOverlap(seed: number): void {
  const run = new HorizonRun(seed, 5, SOON_DEAD);
  const { cluster } = run;
  const [leader, ...others] = byId(run) as [number, ...number[]];
  const startMs = run.local(leader).nowMs();
  cluster.crash(others[0]!);
  for (let turn = 0; run.horizonMs < startMs; turn++) {
    if (turn === 16) throw new Error("the horizon does not advance");
    run.run(9000);
    cluster.crash(others[(turn + 1) % others.length]!);
    cluster.restart(others[turn % others.length]!);
  }
}

export const DEAD_MEMBER_SCENARIOS = [
  removalsOverlap,
  deadHolderReturns,
  holderReturnsBeforeRemoval,
  holderMissesConfirmation,
  outagesOverlap,
];

export const NAMED_SCENES: Scenes = { "dead members": scenariosOf(DEAD_MEMBER_SCENARIOS) };
