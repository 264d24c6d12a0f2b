/** One run, inside its network namespace: PROGRAM PLAN DIRECTORY. It prints its `Result` as JSON. */
import { cpus } from "node:os";
import { BadNetwork, CLIENTS } from "../../test/harness/bad-network/bad-network.ts";
import { FAULTS } from "./faults.ts";
import { type Kind, times } from "./ledgers.ts";
import { type Sample, failureOf, figuresOf, openLoop } from "./open-loop.ts";
import { type Phase, type Plan, type Result, hostsUpTo, zoneOf } from "./plan.ts";
import { EtcdStore, HutchStore } from "./stores.ts";

/** Of all kinds together, in a closed loop. The low rates of a run would leave the compiler at work. */
const WARMUP_CALLS = 4000;
/** The open loop runs this long before its calls count. */
const LEAD_SECONDS = 2;
/** Before an idle onset, the calls end this early, so that none meets the fault. */
const DRAIN_MS = 500;

const plan: Plan = JSON.parse(process.argv[2]!);
const directory = process.argv[3]!;
const fault = FAULTS[plan.fault]!;
const faultAtMs = 1000 * (LEAD_SECONDS + plan.healthySeconds);
const settledAtMs = faultAtMs + 1000 * plan.onsetSeconds;
const endMs = settledAtMs + 1000 * plan.settledSeconds;
const healthy = { delayMs: plan.roundTripMs / 2 };
/** With the node that may join. */
const allHosts = hostsUpTo(plan.nodeCount + 1);
const notes = new Map<string, string>();

const network = await BadNetwork.open(directory);
await network.between(allHosts, allHosts, healthy);
const store = new (plan.store === "hutch" ? HutchStore : EtcdStore)(plan, directory);
const victim = await store.start(network);
const sick = store.hosts.filter((host) =>
  fault.scope === "zone" ? zoneOf(host) === zoneOf(victim) : host === victim,
);
const others = store.hosts.filter((host) => !sick.includes(host));

async function strike(): Promise<void> {
  await Bun.sleep(faultAtMs);
  const fate = { ...healthy, ...fault.fate };
  if (fault.scope === "all") await network.between(allHosts, allHosts, fate);
  else
    await network.between(
      sick,
      fault.scope === "pair" ? [(victim % plan.nodeCount) + 1] : others,
      fate,
    );
  if (fault.hitsClients) await network.between(sick, [CLIENTS], { ...fault.fate });
  const over = new AbortController();
  setTimeout(() => over.abort(), endMs - faultAtMs);
  if (fault.act) notes.set(plan.fault, await fault.act(store, victim, over.signal));
}

function note(kind: string, failure: Sample["failure"]): void {
  const title = `${kind}, first ${failure?.code}`;
  if (failure && !notes.has(title)) notes.set(title, failure.message);
}

function isIdleAt(dueMs: number): boolean {
  return plan.isOnsetIdle === true && dueMs >= faultAtMs - DRAIN_MS && dueMs < settledAtMs;
}

function phasesOf(samples: readonly Sample[]): Result["kinds"][string] {
  const phaseOf = ({ dueMs }: Sample): Phase =>
    dueMs < faultAtMs ? "healthy" : dueMs < settledAtMs ? "onset" : "settled";
  const counted = samples.filter(({ dueMs }) => dueMs >= 1000 * LEAD_SECONDS);
  return Object.fromEntries(
    [...Map.groupBy(counted, phaseOf)].map(([phase, own]) => [phase, figuresOf(own)]),
  );
}

const through = fault.scope === "node" || fault.scope === "zone" ? others : store.hosts;
const { ratePerSecond } = plan;
const firstIndex = Math.ceil((plan.warmupCalls ?? WARMUP_CALLS) / plan.kinds.length);
const callCount = Math.ceil((endMs / 1000) * ratePerSecond);
const kinds: [string, Kind][] = [];
for (const name of plan.kinds) kinds.push([name, await store.kind(name, through)]);
for (const [, kind] of kinds) await kind.prepare?.(firstIndex + callCount);
await times(firstIndex, async (index) => {
  for (const [name, kind] of kinds) note(`warm-up of ${name}`, await failureOf(kind.call(index)));
});
if (store instanceof HutchStore) await store.untilRested();
const idleMs = (): number => cpus().reduce((sum, core) => sum + core.times.idle, 0);
const [startMs, idleBeforeMs] = [performance.now(), idleMs()];
const faultEpochMs = Date.now() + faultAtMs;
const [samples] = await Promise.all([
  openLoop(kinds, { firstIndex, callCount, ratePerSecond, isIdleAt }),
  strike(),
]);
notes.set("idle cores", ((idleMs() - idleBeforeMs) / (performance.now() - startMs)).toFixed(2));
const asides = store.asides(faultEpochMs);
for (const { kind, failure } of samples) note(kind, failure);

await network.between([...allHosts, CLIENTS], allHosts, {});
await store.untilWell();
const violations: string[] = [];
for (const [name, kind] of kinds)
  for (const violation of (await kind.check?.()) ?? []) violations.push(`${name}: ${violation}`);
await network.close();
const result: Result = {
  kinds: Object.fromEntries(
    plan.kinds.map((name) => [name, phasesOf(samples.filter(({ kind }) => kind === name))]),
  ),
  asides,
  violations,
  notes: [...notes].map(([title, text]) => `${title}: ${text}`),
};
await Bun.write(Bun.stdout, JSON.stringify(result));
process.exit();
