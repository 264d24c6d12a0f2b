/** Takes the clusters and their applications through the faults, inside the router's namespace: PROGRAM PLAN. */
import { spawn } from "node:child_process";
import { cpus } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { messageOf } from "../../src/base/errors.ts";
import { directoryOf } from "../../test/harness/nemesis/scratch.ts";
import { CHECKOUT } from "../support/clusters.ts";
import { FAULTS, type Fault, HOLD_SECONDS } from "./faults.ts";
import { type Site, makeMachines } from "./machine.ts";
import { EtcdOperator, HutchOperator, type Operator, SidecarOperator } from "./operators.ts";
import { ALONE, BESIDE, type Course, type Result, printReport } from "./report.ts";
import type { SecondTenant } from "./second-tenant.ts";

const OPERATORS = { hutch: HutchOperator, sidecar: SidecarOperator, etcd: EtcdOperator } as const;
const WARMUP_SECONDS = 15;
/** The phases without a fault. In this order, a drift of the machine favours neither. */
const TURNS = [ALONE, BESIDE, BESIDE, ALONE, ALONE, BESIDE, BESIDE, ALONE];
const TURN_SECONDS = 20;

export interface Plan extends Site {
  readonly stores: readonly (keyof typeof OPERATORS)[];
  readonly isSideBySide: boolean;
  readonly minutes: number;
  readonly ratePerSecond: number;
  readonly faults: readonly string[];
}

/** A cluster with its application. */
interface Side {
  readonly store: string;
  readonly operator: Operator;
  readonly input: NodeJS.WritableStream;
  readonly output: AsyncIterator<string>;
  readonly courses: Map<string, Course>;
}

const plan: Plan = JSON.parse(process.argv[2]!);
const program = join(directoryOf(plan.run), "application.mjs");
const plannedSeconds = FAULTS.reduce((sum, { seconds }) => sum + seconds, 0);
const wait = (seconds: number): Promise<void> =>
  Bun.sleep((seconds / plannedSeconds) * plan.minutes * 60_000);
const tell = (line: string): void => console.log(`${new Date().toISOString()} ${line}`);
const whySkipped = ({ needs }: Fault): string | undefined => needs && plan.whyNot[needs];

async function measure(stores: Plan["stores"], faults: readonly Fault[]): Promise<Result[]> {
  const sides: Side[] = [];
  for (const store of stores) sides.push(await begin(store));
  await wait(WARMUP_SECONDS);
  const second = sides.find(({ operator }) => operator.secondTenant)?.operator.secondTenant;
  if (second) await compareTenants(sides, second);
  second?.start();
  for (const fault of faults) {
    tell(`${fault.name} begins`);
    const [startMs, idleBeforeMs] = [performance.now(), idleMs()];
    await Promise.all([wait(fault.seconds), ...sides.map((side) => strike(side, fault))]);
    const idleCores = (idleMs() - idleBeforeMs) / (performance.now() - startMs);
    tell(`${fault.name} is over; ${idleCores.toFixed(2)} of ${cpus().length} cores were idle`);
  }
  await second?.stop();
  tell("checking the acknowledged writes");
  return Promise.all(sides.map(finish));
}

/** The time in which the second tenant's last calls end counts as beside it. */
async function compareTenants(sides: readonly Side[], second: SecondTenant): Promise<void> {
  tell("measuring without and with the second tenant");
  for (const phase of ["warm-up", ...TURNS]) {
    for (const { input } of sides) input.write(`${phase}\n`);
    if (phase !== ALONE) second.start();
    await wait(TURN_SECONDS);
    await second.stop();
  }
}

async function begin(store: keyof typeof OPERATORS): Promise<Side> {
  tell(`starting ${store}`);
  const operator = new OPERATORS[store](
    await makeMachines(plan, store, plan.stores.indexOf(store)),
  );
  const urls = await operator.found();
  const words = [program, store, urls.join(), String(plan.ratePerSecond), CHECKOUT];
  // Linux shares the CPU between sessions, and each node has its own too.
  const { stdin, stdout } = spawn("node", words, {
    stdio: ["pipe", "pipe", "inherit"],
    detached: true,
    env: { ...process.env, BENCH_TOKEN: operator.token },
  });
  const output = createInterface({ input: stdout })[Symbol.asyncIterator]();
  const side: Side = { store, operator, input: stdin, output, courses: new Map() };
  await nextLine(side);
  return side;
}

/** A cluster that does not recover is reported, and the run goes on. */
async function strike({ store, operator, input, courses }: Side, fault: Fault): Promise<void> {
  const victim = operator.machines[fault.victim === "all" ? 0 : fault.victim]!;
  const course: Course = { node: "all", recoveryMs: undefined };
  courses.set(fault.name, course);
  input.write(`${fault.name}\n`);
  let sinceMs = performance.now();
  // The look at the victim shows whether the fault has had an effect.
  const look = async (): Promise<void> => {
    if (fault.mayPassCheck) return;
    await wait(HOLD_SECONDS * 0.9);
    tell(
      `  ${store}: ${await operator.check(victim).then(() => `${victim.name} shows NO EFFECT`, messageOf)}`,
    );
  };
  try {
    if (fault.victim !== "all") course.node = await operator.describe(victim);
    await fault.act(operator, victim, async () => {
      await Promise.all([wait(HOLD_SECONDS), look()]);
      sinceMs = performance.now();
    });
    await operator.untilHealthy();
    course.recoveryMs = performance.now() - sinceMs;
  } catch (thrown) {
    tell(`  ${store} FAILED: ${messageOf(thrown)}`);
    process.exitCode = 1;
  }
}

async function finish(side: Side): Promise<Result> {
  const { store, operator, input, courses } = side;
  input.end();
  const secondCounts = operator.secondTenant?.counts;
  const result: Result = { store, courses, secondCounts, ...JSON.parse(await nextLine(side)) };
  await operator.stop();
  const { lostKeys, unreadableCount, counters, watched } = result;
  const missedCount = watched?.missedKeys.length ?? 0;
  if (lostKeys.length + unreadableCount + missedCount + (counters?.countedTwiceCount ?? 0) > 0)
    process.exitCode = 1;
  return result;
}

async function nextLine({ store, output }: Side): Promise<string> {
  const line = await output.next();
  if (line.done) throw new Error(`Cannot measure ${store}: its application has ended`);
  return line.value;
}

function idleMs(): number {
  return cpus().reduce((sum, { times }) => sum + times.idle, 0);
}

const entrypoints = [join(import.meta.dir, "application.ts")];
await Bun.write(program, (await Bun.build({ entrypoints, target: "node" })).outputs[0]!);
const wanted = FAULTS.filter(({ name }) => plan.faults.includes(name));
const possible = wanted.filter((fault) => whySkipped(fault) === undefined);
const skips = wanted
  .filter(whySkipped)
  .map((fault) => `${fault.name} is skipped: ${whySkipped(fault)}`);
skips.forEach(tell);
if (possible.length === 0) process.exit();
const results: Result[] = [];
for (const stores of plan.isSideBySide ? [plan.stores] : plan.stores.map((store) => [store]))
  results.push(...(await measure(stores, possible)));
printReport(results, skips);
process.exit();
