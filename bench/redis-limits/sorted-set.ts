/** The latency of one client's commands on a sorted set of 100,000 members. */
import { hutch } from "../../test/harness/node-process.ts";
import { inMs, median, printTable, rangeText } from "../support/figures.ts";
import { RespClient, type Words } from "./resp-client.ts";
import { oneNode, redisServer, rowsOf, type Target, threeNodes } from "./targets.ts";

const MEMBER_COUNT = 100_000;
const FILL_MEMBER_COUNT = 20_000;
const READ_COUNT = 51;
const READ_MS_GOAL = 5;

interface Step {
  readonly name: string;
  /** How often it is sent in a row. Only the repeated steps have the goal. */
  readonly count: number;
  readonly wordsOf: (member: string) => Words;
  readonly reply: RegExp;
}

const SCORE = { wordsOf: (member: string) => ["ZSCORE", "board", member], reply: /^\$\d/ };
const TOP = { wordsOf: () => ["ZREVRANGE", "board", "0", "9", "WITHSCORES"], reply: /^\*20$/ };
/** In this order: the first read after a write decodes the set, and the first read by rank sorts it. */
const STEPS: readonly Step[] = [
  { name: "ZINCRBY", count: 1, wordsOf: (at) => ["ZINCRBY", "board", "1", at], reply: /^\$\d/ },
  { name: "first ZSCORE after it", count: 1, ...SCORE },
  { name: "first top ten after it", count: 1, ...TOP },
  { name: "ZSCORE", count: READ_COUNT, ...SCORE },
  { name: "ZRANK", count: READ_COUNT, wordsOf: (at) => ["ZRANK", "board", at], reply: /^:\d/ },
  { name: "top ten", count: READ_COUNT, ...TOP },
];

/** Visits all numbers below `MEMBER_COUNT`, in no order. */
const scattered = (at: number): number => (at * 7919) % MEMBER_COUNT;

/** The set takes about 2 MiB, and `app` is the bucket of database 0. */
async function raiseValueLimit(url: string): Promise<void> {
  const words = ["buckets", "set", "app", "--value-bytes-max", "8MiB", "--url", url];
  const { exitCode, stderr } = await hutch(words);
  if (exitCode !== 0) throw new Error(`Cannot raise the value limit: ${stderr}`);
}

async function fill(client: RespClient): Promise<void> {
  for (let start = 0; start < MEMBER_COUNT; start += FILL_MEMBER_COUNT) {
    const numbers = Array.from({ length: FILL_MEMBER_COUNT }, (_, at) => start + at);
    const pairs = numbers.flatMap((at) => [`${scattered(at)}`, `player:${at}`]);
    await client.ask(["ZADD", "board", ...pairs]);
  }
}

async function timesOf(client: RespClient, step: Step): Promise<number[]> {
  const times: number[] = [];
  for (let at = 1; at <= step.count; at++) {
    const startMs = performance.now();
    const head = await client.ask(step.wordsOf(`player:${scattered(at)}`));
    times.push(performance.now() - startMs);
    if (!step.reply.test(head)) throw new Error(`Cannot measure ${step.name}: it replied ${head}`);
  }
  return times;
}

/** Runs the steps in turn for at least `seconds`, and returns the median latency of each. */
async function runRound(client: RespClient, seconds: number): Promise<number[]> {
  const times = STEPS.map((): number[] => []);
  const endMs = performance.now() + seconds * 1000;
  do for (const [at, step] of STEPS.entries()) times[at]!.push(...(await timesOf(client, step)));
  while (performance.now() < endMs);
  return times.map(median);
}

async function measure(
  { name, port, httpUrl }: Target,
  rounds: number,
  seconds: number,
): Promise<object[]> {
  if (httpUrl !== undefined) await raiseValueLimit(httpUrl);
  const client = new RespClient(port);
  await fill(client);
  const times = new Map<Step, number[]>(STEPS.map((step) => [step, []]));
  for (let round = 0; round < rounds; round++)
    for (const [at, ms] of (await runRound(client, seconds)).entries())
      times.get(STEPS[at]!)!.push(ms);
  await client.close();
  return [...times].map(([step, figures]) => ({
    server: name,
    command: step.name,
    ms: rangeText(figures, inMs),
    reached: step.count === 1 ? "" : median(figures) < READ_MS_GOAL ? "yes" : "MISSED",
  }));
}

export async function measureSortedSet(rounds: number, seconds: number): Promise<void> {
  const rows: object[] = [];
  for (const start of [oneNode, threeNodes, redisServer])
    rows.push(...(await rowsOf(await start(), (target) => measure(target, rounds, seconds))));
  printTable(`a sorted set of 100,000 members; goal: reads below ${READ_MS_GOAL} ms`, rows);
}
