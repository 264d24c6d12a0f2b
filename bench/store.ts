/**
 * The storage engine against LevelDB (classic-level) and LMDB, in process, side by side.
 *
 *   bun bench/store.ts [--records 1000000 --rounds 5 --seconds 5]
 *
 * The engines take turns within each round, on the same keys (24 bytes, random order) and values (100 random bytes); the data set is two memtables. An engine
 * has one process for reads and one for writes. Reads go to a store that was filled once. Gets are synchronous for all (`getSync`, `getBinary`) and check the
 * value's length. A round of writes begins with an empty store, and overwrites the keys from the first one when it has written them all.
 */
import { createInterface } from "node:readline";
import { parseArgs } from "node:util";
import { Prng } from "../src/base/prng.ts";
import { openEngine } from "./support/store-engines.ts";
import type { Engine, EngineName } from "./support/store-engines.ts";
import { medianRow, printRatios } from "./support/ratios.ts";
import { ROUND_OPTIONS, orderIn, repeatFor } from "./support/timed-rounds.ts";

const BATCH = 64;
const FILL_BATCH = 4096;
const VALUE_BYTES = 100;
const READ_KEYS_MAX = 400_000;
/** The clock is read after so many gets. */
const GETS_AT_ONCE = 10_000;

const { values: options } = parseArgs({
  options: {
    ...ROUND_OPTIONS,
    records: { type: "string", default: "1000000" },
    engine: { type: "string" },
    role: { type: "string" },
  },
});
const RECORDS = Number(options.records);
const ROUNDS = Number(options.rounds);
const SECONDS = Number(options.seconds);
/** For each figure. */
const WARMUP_SECONDS = Math.min(1, SECONDS);

function makeKey(i: number): Uint8Array {
  const key = new Uint8Array(24);
  const view = new DataView(key.buffer);
  const mixed = Math.imul(i + 1, 0x9e3779b1) >>> 0;
  view.setUint16(0, mixed >>> 24);
  key.set(BUCKET, 2);
  view.setUint32(14, mixed);
  view.setUint32(20, i);
  return key;
}
const BUCKET = new TextEncoder().encode("bench\0user:");

const pool = new Prng("values").bytes(1 << 20);
const valueOf = (i: number): Uint8Array =>
  pool.subarray((i * 37) % 1_000_000, ((i * 37) % 1_000_000) + VALUE_BYTES);

type Figure = "put" | "durable" | "hit" | "miss" | "scan";
type Role = "reads" | "writes";

const roleOf = (figure: Figure): Role =>
  figure === "put" || figure === "durable" ? "writes" : "reads";

function batchOf(first: number, count: number): [keys: Uint8Array[], values: Uint8Array[]] {
  const keys: Uint8Array[] = [];
  const values: Uint8Array[] = [];
  for (let i = first; i < first + count; i++) {
    keys.push(makeKey(i % RECORDS));
    values.push(valueOf(i));
  }
  return [keys, values];
}

async function writeRate(name: EngineName, isDurable: boolean, seconds: number): Promise<number> {
  const engine = await openEngine(name, isDurable);
  let written = 0;
  const rate = await repeatFor(seconds, async () => {
    const [keys, values] = batchOf(written, BATCH);
    await (isDurable ? engine.putDurable(keys, values) : engine.putBatch(keys, values));
    written += BATCH;
    return BATCH;
  });
  await engine.close();
  return rate;
}

/** @param first the lowest number of the keys, which are drawn from a range of `RECORDS` */
function getsOf(engine: Engine, first: number, expected: number): () => number {
  const order = new Prng("reads");
  const length = Math.min(READ_KEYS_MAX, RECORDS);
  const keys = Array.from({ length }, () => makeKey(first + order.below(RECORDS)));
  let next = 0;
  return () => {
    for (let count = 0; count < GETS_AT_ONCE; count++) {
      const found = engine.get(keys[next]!);
      if (found !== expected) throw new Error(`a value of ${found} bytes, expected ${expected}`);
      next = (next + 1) % length;
    }
    return GETS_AT_ONCE;
  };
}

async function scan(engine: Engine): Promise<number> {
  const { count } = await engine.scan();
  if (count !== RECORDS) throw new Error(`the scan met ${count} records of ${RECORDS}`);
  return count;
}

/** In a child: responds to each line `FIGURE SECONDS` with a rate, until the input ends. */
async function respond(rateOf: (figure: Figure, seconds: number) => Promise<number>) {
  for await (const line of createInterface({ input: process.stdin })) {
    const [figure, seconds] = line.split(" ");
    if (seconds !== undefined) console.log(await rateOf(figure as Figure, Number(seconds)));
  }
}

async function serveReads(name: EngineName): Promise<void> {
  const engine = await openEngine(name, false);
  try {
    for (let i = 0; i < RECORDS; i += FILL_BATCH)
      await engine.putBatch(...batchOf(i, Math.min(FILL_BATCH, RECORDS - i)));
    await engine.settle();
    const gets = { hit: getsOf(engine, 0, VALUE_BYTES), miss: getsOf(engine, RECORDS, -1) };
    await respond((figure, seconds) =>
      repeatFor(seconds, figure === "hit" || figure === "miss" ? gets[figure] : () => scan(engine)),
    );
  } finally {
    await engine.close();
  }
}

/** A child process, which stays for all rounds so that its code stays compiled. */
class EngineProcess {
  readonly #name: string;
  readonly #child: Bun.Subprocess<"pipe", "pipe", "inherit">;
  readonly #output: AsyncIterator<Uint8Array>;

  constructor(engine: EngineName, role: Role) {
    this.#name = `${role} of ${engine}`;
    const flags = ["--engine", engine, "--role", role, "--records", String(RECORDS)];
    this.#child = Bun.spawn([process.execPath, import.meta.path, ...flags], {
      stdin: "pipe",
      stdout: "pipe",
      stderr: "inherit",
    });
    this.#output = this.#child.stdout[Symbol.asyncIterator]();
  }

  async rateOf(figure: Figure, seconds: number): Promise<number> {
    await this.#child.stdin.write(`${figure} ${seconds}\n`);
    await this.#child.stdin.flush();
    let line = "";
    while (!line.endsWith("\n")) {
      const { done, value } = await this.#output.next();
      if (done === true) throw new Error(`the process for the ${this.#name} ended early`);
      line += new TextDecoder().decode(value);
    }
    if (!(Number(line) > 0)) throw new Error(`the process for the ${this.#name} said: ${line}`);
    return Number(line);
  }

  async stop(): Promise<void> {
    await this.#child.stdin.end();
    if ((await this.#child.exited) !== 0) throw new Error(`the ${this.#name} failed`);
  }
}

interface Comparison {
  readonly what: string;
  readonly figure: Figure;
  readonly peer: EngineName;
  readonly goal: number;
}

const COMPARISONS: readonly Comparison[] = [
  { what: "puts, batches of 64, no sync", figure: "put", peer: "classic-level", goal: 2.5 },
  { what: "durable puts, 64 writers", figure: "durable", peer: "classic-level", goal: 1.3 },
  { what: "get, hit", figure: "hit", peer: "lmdb", goal: 1 },
  { what: "get, hit", figure: "hit", peer: "classic-level", goal: 1.5 },
  { what: "get, miss", figure: "miss", peer: "lmdb", goal: 1.5 },
  { what: "get, miss", figure: "miss", peer: "classic-level", goal: 2 },
  { what: "full scan", figure: "scan", peer: "classic-level", goal: 1 },
];

/** One figure of one engine, measured once in a round however many rows show it. */
interface Contestant {
  readonly engine: EngineName;
  readonly figure: Figure;
  readonly rates: number[];
}

async function compare(): Promise<void> {
  const byName = new Map<string, Contestant>();
  for (const { figure, peer } of COMPARISONS)
    for (const engine of ["hutch", peer] as const)
      byName.set(`${engine} ${figure}`, { engine, figure, rates: [] });
  const groups = Map.groupBy(byName.values(), ({ engine, figure }) => engine + roleOf(figure));
  const processes = new Map<Contestant, EngineProcess>();
  // The processes fill their stores and warm up at the same time.
  await Promise.all(
    groups.values().map(async (group) => {
      const child = new EngineProcess(group[0]!.engine, roleOf(group[0]!.figure));
      for (const contestant of group) {
        processes.set(contestant, child);
        await child.rateOf(contestant.figure, WARMUP_SECONDS);
      }
    }),
  );
  for (let round = 0; round < ROUNDS; round++)
    for (const contestant of orderIn(round, [...byName.values()]))
      contestant.rates.push(await processes.get(contestant)!.rateOf(contestant.figure, SECONDS));
  const rows = COMPARISONS.map(({ what, figure, peer, goal }) => {
    const theirs = byName.get(`${peer} ${figure}`)!.rates;
    const { rates } = byName.get(`hutch ${figure}`)!;
    const pairs = rates.map((own, round) => [own, theirs[round]!] as const);
    return medianRow(what, pairs, peer, goal);
  });
  printRatios(`store, ${RECORDS} records, ${ROUNDS} rounds of ${SECONDS} s`, rows);
  await Promise.all([...new Set(processes.values())].map((child) => child.stop()));
}

const childEngine = options.engine as EngineName | undefined;
if (childEngine === undefined) await compare();
else if (options.role === "reads") await serveReads(childEngine);
else await respond((figure, seconds) => writeRate(childEngine, figure === "durable", seconds));
