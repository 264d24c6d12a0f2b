/** What the inputs of test/harness/inputs/heavy-scripts.ts and heavy-commands.ts cost a node that has a memory limit. */
import * as commands from "../../test/harness/inputs/heavy-commands.ts";
import * as scripts from "../../test/harness/inputs/heavy-scripts.ts";
import { inMs, median, printTable, rangeText } from "../support/figures.ts";
import { Bystander, type Peaks } from "./bystander.ts";
import { type Outline, RespClient, type Words } from "./resp-client.ts";
import { oneNode, rowsOf, type Target } from "./targets.ts";

const MEMORY_MIB_GOAL = Number.parseInt(commands.MEMORY_LIMIT);
const PING_MS_GOAL = 100;
/** An input gets no further round once it has taken this long; its row shows how many it had. */
const INPUT_MS_MAX = 2000;
/** Sets take long to store. These are more than one reply may hold; the other names stay missing keys. */
const SET_COUNT = 70;
/** For inputs of 16 connections, which together still ask for twice the memory limit. */
const CROWDED_KEY_COUNT = 70;
const REPLY_CHARS_SHOWN = 90;

const READS: Readonly<Record<string, (key: string) => Words>> = {
  SET: (key) => ["GET", key],
  SADD: (key) => ["SMEMBERS", key],
  HSET: (key) => ["HGETALL", key],
  RPUSH: (key) => ["LRANGE", key, "0", "-1"],
  ZADD: (key) => ["ZRANGE", key, "0", "-1", "WITHSCORES"],
};

interface Trial {
  readonly filling: Iterable<Words>;
  readonly inputs: readonly commands.HeavyInput[];
  /** Reads whose replies a refused input must not change. */
  readonly witnesses: readonly Words[];
}

export function measureHeavyScripts(rounds: number): Promise<void> {
  const inputs = [...scripts.HEAVY_SCRIPTS, ...scripts.HEAVY_COMMANDS].map(
    ({ name, words }) => ({ name, connections: 1, commands: [words], outcome: "refused" }) as const,
  );
  const reads = scripts.HEAVY_SETUP.flatMap(([name, key]) => [READS[name!]!(key!), ["TTL", key!]]);
  const trial = { filling: scripts.HEAVY_SETUP, inputs, witnesses: [["DBSIZE"], ...reads] };
  return measure("scripts and commands that ask for too much work", trial, rounds);
}

export function measureHeavyCommands(rounds: number, keyCount: number): Promise<void> {
  if (!(keyCount >= CROWDED_KEY_COUNT))
    throw new Error(`Cannot measure with ${keyCount} keys: want at least ${CROWDED_KEY_COUNT}`);
  const trial = {
    filling: commands.fillingCommands(keyCount, SET_COUNT),
    inputs: [
      ...commands.heavyInputs(keyCount).filter(({ connections }) => connections === 1),
      ...commands.heavyInputs(CROWDED_KEY_COUNT).filter(({ connections }) => connections > 1),
    ],
    witnesses: [["KEYS", `${commands.REFUSED_PREFIX}*`]],
  };
  return measure(`commands on ${keyCount} values of 1 MiB`, trial, rounds);
}

async function measure(title: string, trial: Trial, rounds: number): Promise<void> {
  const rows = await rowsOf(await oneNode(["--memory-limit", commands.MEMORY_LIMIT]), (node) =>
    runTrial(node, trial, rounds),
  );
  printTable(`${title}; goals: below ${MEMORY_MIB_GOAL} MiB, a PING in ${PING_MS_GOAL} ms`, rows);
  const reachedCount = rows.filter(({ missed }) => missed === "").length;
  console.log(`${reachedCount} of ${rows.length} inputs reach the goals`);
}

async function runTrial(node: Target, trial: Trial, rounds: number): Promise<Row[]> {
  const client = new RespClient(node.port);
  for (const words of trial.filling) await client.ask(words);
  const bystander = new Bystander({ pid: node.pid, port: node.port });
  const rows: Row[] = [];
  try {
    let before = await digestOf(client, trial.witnesses);
    for (const input of trial.inputs) {
      const results: Result[] = [];
      const endMs = performance.now() + INPUT_MS_MAX;
      do results.push(await runInput(node, bystander, input));
      while (results.length < rounds && performance.now() < endMs);
      const after = await digestOf(client, trial.witnesses);
      rows.push(rowOf(input, results, after === before));
      before = after;
    }
  } finally {
    await Promise.all([bystander.stop(), client.close()]);
  }
  return rows;
}

async function digestOf(client: RespClient, reads: readonly Words[]): Promise<string> {
  const hasher = new Bun.CryptoHasher("sha1");
  const update = (chunk: Buffer): void => void hasher.update(chunk);
  client.socket.on("data", update);
  for (const words of reads) await client.ask(words);
  client.socket.off("data", update);
  return hasher.digest("hex");
}

interface Result extends Peaks {
  /** Of each connection. */
  readonly replies: readonly (readonly Outline[])[];
}

async function runInput(
  node: Target,
  bystander: Bystander,
  input: commands.HeavyInput,
): Promise<Result> {
  const clients = Array.from({ length: input.connections }, () => new RespClient(node.port));
  await bystander.takePeaks();
  const replies = await Promise.all(clients.map((client) => client.pipeline(input.commands)));
  const peaks = await bystander.takePeaks();
  await Promise.all(clients.map((client) => client.close()));
  return { ...peaks, replies };
}

type Row = Readonly<Record<string, string | number>>;

/** Memory has to stay below the limit in every round. The goal for the wait applies to the median. */
function rowOf(input: commands.HeavyInput, results: readonly Result[], isUnchanged: boolean): Row {
  const memory = results.map(({ memoryMiB }) => memoryMiB);
  const pings = results.map(({ pingMs }) => pingMs);
  const pipelines = results.flatMap(({ replies }) => replies);
  const error = pipelines.flat().find((reply) => reply.error !== undefined)?.error;
  const isExpected = {
    answered: error === undefined,
    refused: pipelines.every((replies) => replies.at(-1)!.error !== undefined),
    either: true,
  }[input.outcome];
  const misses = {
    MEMORY: Math.max(...memory) >= MEMORY_MIB_GOAL,
    WAIT: median(pings) > PING_MS_GOAL,
    REPLY: !isExpected,
    CHANGED: !isUnchanged,
  };
  return {
    input: input.name,
    rounds: results.length,
    "peak MiB": rangeText(memory, (mebibytes) => mebibytes.toFixed(0)),
    "longest PING ms": rangeText(pings, inMs),
    reply: (error ?? pipelines[0]!.at(-1)!.head).slice(0, REPLY_CHARS_SHOWN),
    unchanged: input.outcome !== "refused" ? "" : isUnchanged ? "yes" : "no",
    missed: Object.entries(misses)
      .flatMap(([goal, isMissed]) => (isMissed ? [goal] : []))
      .join(", "),
  };
}
