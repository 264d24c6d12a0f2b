/** One round: the callers of a row on one contestant, and the resources that they take. */
import { type BystanderCalls, type Problems, countProblem, startBystander } from "./bystander.ts";
import { HutchCaller } from "./callers.ts";
import { type Contestant, HutchContestant } from "./contestants.ts";
import { cpuMsOf, memoryMiBOf, writtenBytesOf } from "./gauges.ts";
import { startProfile } from "./profile.ts";
import type { Row } from "./rows.ts";

export const CROWD_MIN = 100;
const WARMUP = { callerCount: 3, patienceSeconds: 30 } as const;
/** A caller rests for 0.5 to 1.5 times this after an error, as a client would. */
const BACKOFF_MS = 200;
const MEMORY_SAMPLE_MS = 50;

interface Crowd {
  readonly callerCount: number;
  readonly seconds: number;
  readonly patienceSeconds: number;
}

interface Outcome {
  /** Calls, or the keys of a command. */
  readonly succeeded: number;
  readonly problems: Problems;
}

export interface Round {
  readonly row: string;
  readonly contestant: string;
  readonly callerCount: number;
  readonly rate: number;
  /** For one successful call, as is `writtenBytes`. Both include the work for the bystander. */
  readonly cpuMs: number;
  readonly writtenBytes: number;
  readonly growthMiB: number;
  readonly peakMiB: number;
  readonly problems: Problems;
  readonly bystander: BystanderCalls | undefined;
}

export function hasFailed({ problems, bystander }: Round): boolean {
  const ofCallers = Object.keys(problems).filter((name) => name !== "overloaded");
  return ofCallers.length + Object.keys(bystander?.problems ?? {}).length > 0;
}

export async function warmUp(contestant: Contestant, row: Row, seconds: number): Promise<void> {
  if (row.command === undefined) {
    const { problems } = await runCrowd(contestant, row, { ...WARMUP, seconds });
    if (Object.keys(problems).length > 0)
      console.log(`  ${contestant.name} failed calls of the warm-up: ${JSON.stringify(problems)}`);
  }
  await contestant.settle(false);
}

export async function measureRound(contestant: Contestant, row: Row, crowd: Crowd): Promise<Round> {
  const { name, pids, targets, setup } = contestant;
  const { callerCount } = crowd;
  const work = await workOf(contestant, row, crowd);
  const hasBystander = callerCount >= CROWD_MIN || row.command !== undefined;
  const stopBystander = hasBystander ? await startBystander(name, targets) : undefined;
  const endProfile = setup.profiles ? startProfile(pids[0]!, setup.profiles) : undefined;
  const startMiB = pids.map(memoryMiBOf);
  let peaks = startMiB;
  const sampler = setInterval(() => {
    peaks = pids.map((pid, index) => Math.max(peaks[index]!, memoryMiBOf(pid)));
  }, MEMORY_SAMPLE_MS);
  const [startMs, startCpuMs, startBytes] = [
    performance.now(),
    cpuMsOf(pids),
    writtenBytesOf(pids),
  ];
  const { succeeded, problems } = await work();
  clearInterval(sampler);
  for (const pid of pids) if (memoryMiBOf(pid) === 0) countProblem(problems, "node ended");
  const growths = peaks.map((peak, index) => peak - startMiB[index]!);
  const growthMiB = Math.max(...growths);
  const round = {
    row: row.name,
    contestant: name,
    callerCount,
    rate: (1000 * succeeded) / (performance.now() - startMs),
    cpuMs: (cpuMsOf(pids) - startCpuMs) / succeeded,
    writtenBytes: (writtenBytesOf(pids) - startBytes) / succeeded,
    growthMiB,
    peakMiB: peaks[growths.indexOf(growthMiB)]!,
    problems,
    bystander: await stopBystander?.(),
  };
  await endProfile?.(`${row.name}-${name.replaceAll("/", "-")}-${callerCount}`);
  return round;
}

async function workOf(
  contestant: Contestant,
  row: Row,
  crowd: Crowd,
): Promise<() => Promise<Outcome>> {
  if (row.command === undefined || !(contestant instanceof HutchContestant))
    return () => runCrowd(contestant, row, crowd);
  const data = await contestant.load(row.data);
  const run = await contestant.prepare(row.command, data);
  return () => run().then(() => ({ succeeded: data.keyCount, problems: {} }));
}

async function runCrowd(contestant: Contestant, row: Row, crowd: Crowd): Promise<Outcome> {
  const data = await contestant.load(row.data);
  const callers = Array.from({ length: crowd.callerCount }, (_, index) => contestant.caller(index));
  const endMs = performance.now() + 1000 * crowd.seconds;
  const problems: Problems = {};
  let [succeeded, unanswered] = [0, callers.length];
  const loops = callers.map(async (caller) => {
    while (performance.now() < endMs)
      try {
        if (caller instanceof HutchCaller && row.hutchCall) await row.hutchCall(caller, data);
        else await row.call!(caller, data);
        succeeded++;
      } catch (error) {
        countProblem(problems, error);
        const leftMs = Math.max(0, endMs - performance.now());
        await Bun.sleep(Math.min(BACKOFF_MS * (0.5 + Math.random()), leftMs + 1));
      }
    unanswered--;
  });
  await Promise.race([
    Promise.all(loops),
    Bun.sleep(1000 * (crowd.seconds + crowd.patienceSeconds)),
  ]);
  const outcome = { succeeded, problems: { ...problems, ...(unanswered > 0 && { unanswered }) } };
  for (const caller of callers) caller.close();
  return outcome;
}
