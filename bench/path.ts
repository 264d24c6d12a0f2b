/**
 * What a PUT, a GET and a QUORUM PUT of 100 bytes cost by stage: bun bench/path.ts [--rounds 5] [--seconds 5]
 *
 * The nodes run in this process, and requests go straight into them, 64 at a time. A stage is some methods: each of their calls is timed, and what the stages
 * within it take is taken off. What no stage has belongs to the answer: the body,
 * the headers, promises, and the runtime's own `Request` and `Response`.
 *
 * A round alternates between batches with the timers off, which give the CPU time of the whole request, and batches with the timers on. A median above its budget
 * is marked as MISSED.
 */
import { readFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { Stage } from "../src/base/concurrency/stages.ts";
import { MerkleIndex } from "../src/cluster/repair/anti-entropy/merkle-index.ts";
import { KeyRequests } from "../src/cluster/interface/clients/key-requests.ts";
import { PeerLink } from "../src/cluster/peers/peer-link.ts";
import { ServerLink } from "../src/cluster/peers/peer-server-link.ts";
import { RecordWriter } from "../src/cluster/local/replica/record-writer.ts";
import { Replica } from "../src/cluster/local/replica/replica.ts";
import { Exchange } from "../src/http/exchange/exchange.ts";
import { readRequestOf, writeRequestOf } from "../src/http/exchange/headers.ts";
import { bucketOf, textKeyOf } from "../src/http/exchange/key-path.ts";
import { Guard } from "../src/http/gate/guard.ts";
import { Store } from "../src/storage/store.ts";
import { WriteAheadLog } from "../src/storage/log/write-ahead-log.ts";
import { median, printTable, rangeText } from "./support/figures.ts";
import { objectsOf } from "./support/heap-objects.ts";
import { type LocalNodes, startLocalNodes } from "./support/local-nodes.ts";
import { ROUND_OPTIONS, repeatFor } from "./support/timed-rounds.ts";

const { values: options } = parseArgs({ options: ROUND_OPTIONS });
const ROUNDS = Number(options.rounds);
const SECONDS = Number(options.seconds);
const KEYS = 20_000;
const VALUE = new Uint8Array(100).fill(120);
/** Requests under way at once. */
const WIDTH = 64;
/** The compilers are busy for so long: half of it before the methods are wrapped, and half after. */
const WARMUP_SECONDS = Math.min(7, SECONDS * 2);
const BATCH = 2048;
const COUNTED = 256;
/** The longest calls met a collection, or another process. */
const TRIMMED = 0.02;

/** Microseconds for one request, by stage. */
type Budget = Readonly<Record<string, number>>;

const EVERY_REQUEST = { parse: 2, guard: 0.5 } as const;
const PUT_BUDGET: Budget = {
  ...EVERY_REQUEST,
  coordinate: 4,
  decide: 2,
  store: 3,
  record: 1,
  log: 2,
  trees: 3,
  answer: 30,
  all: 40,
};
const GET_BUDGET: Budget = { ...EVERY_REQUEST, coordinate: 4, store: 3, answer: 22, all: 26 };
const QUORUM_BUDGET: Budget = {
  ...EVERY_REQUEST,
  coordinate: 10,
  decide: 9,
  store: 4,
  record: 3,
  log: 5,
  trees: 10,
  links: 22,
  answer: 70,
  all: 132,
};

interface Owner {
  readonly prototype: object;
}

interface Methods {
  readonly [stage: string]: readonly (readonly [Owner, name: string])[];
}

const ONE_NODE: Methods = {
  guard: [[Guard, "admit"]],
  coordinate: [
    [KeyRequests, "write"],
    [KeyRequests, "read"],
    [Stage, "run"],
  ],
  decide: [
    [Replica, "mint"],
    [Replica, "merge"],
  ],
  record: [
    [RecordWriter, "put"],
    [RecordWriter, "apply"],
  ],
  trees: [
    [MerkleIndex, "changing"],
    [MerkleIndex, "applying"],
  ],
  log: [
    [Store, "apply"],
    [WriteAheadLog, "commitNext"],
  ],
  store: [[Store, "get"]],
};
const THREE_NODES: Methods = {
  ...ONE_NODE,
  links: [
    [PeerLink, "send"],
    [PeerLink, "flush"],
    [PeerLink, "match"],
    [ServerLink, "receive"],
    [ServerLink, "flush"],
  ],
};

/** Times each call of the stages. */
class Meter {
  /** The microseconds of each call, without the stages within it. */
  stages = new Map<string, number[]>();
  /** The wrappers stay while it is off, because replacing a method discards compiled code. */
  isOn = false;
  readonly #restore: (() => void)[] = [];
  /** What the stages within the present call have taken. */
  #withinUs = 0;

  watch(stage: string, { prototype }: Owner, name: string): void {
    const methods = prototype as Record<string, (...args: unknown[]) => unknown>;
    const original = methods[name]!;
    const isOn = (): boolean => this.isOn;
    const time = (self: unknown, args: unknown[]): unknown =>
      this.time(stage, () => original.apply(self, args));
    methods[name] = function (this: unknown, ...args: unknown[]) {
      return isOn() ? time(this, args) : original.apply(this, args);
    };
    this.#restore.push(() => (methods[name] = original));
  }

  time(stage: string, call: () => unknown): unknown {
    const aroundUs = this.#withinUs;
    this.#withinUs = 0;
    const startMs = performance.now();
    try {
      return call();
    } finally {
      const allUs = (performance.now() - startMs) * 1000;
      this.stages.getOrInsertComputed(stage, () => []).push(allUs - this.#withinUs);
      this.#withinUs = aroundUs + allUs;
    }
  }

  end(): void {
    for (const restore of this.#restore) restore();
  }
}

/** Their sum, as if the longest ones were like the others. */
function sumOf(values: readonly number[]): number {
  const kept = Float64Array.from(values)
    .sort()
    .subarray(0, Math.ceil(values.length * (1 - TRIMMED)));
  return (kept.reduce((sum, value) => sum + value, 0) / kept.length) * values.length;
}

/** Processor time of this thread; where the system does not tell, of all. */
function cpuUs(): number {
  try {
    const [ns] = readFileSync(`/proc/self/task/${process.pid}/schedstat`, "latin1").split(" ");
    return Number(ns) / 1000;
  } catch {
    const { user, system } = process.cpuUsage();
    return user + system;
  }
}

type Send = () => Promise<void>;

async function send(one: Send, count: number): Promise<void> {
  let left = count;
  const lane = async (): Promise<void> => {
    while (left-- > 0) await one();
  };
  await Promise.all(Array.from({ length: Math.min(WIDTH, count) }, lane));
}

/** What it takes to know what a request asks for: done once more, as it is no method of its own. */
function parseAgain({ services, request, server }: Exchange): void {
  const exchange = new Exchange(services, request, server);
  const bucket = bucketOf(exchange, "/v1/kv/");
  textKeyOf(exchange);
  if (request.method === "PUT") writeRequestOf(exchange, bucket, "put");
  else readRequestOf(exchange, bucket);
}

/** Wraps the methods for as long as `work` lasts. */
async function metered<T>(methods: Methods, work: (meter: Meter) => Promise<T>): Promise<T> {
  const meter = new Meter();
  for (const [stage, calls] of Object.entries(methods))
    for (const [owner, name] of calls) meter.watch(stage, owner, name);
  const { admit } = Guard.prototype;
  const parse = (exchange: Exchange): unknown => meter.time("parse", () => parseAgain(exchange));
  Guard.prototype.admit = function (exchange) {
    if (meter.isOn) parse(exchange as Exchange);
    admit.call(this, exchange);
  };
  const result = await work(meter);
  Guard.prototype.admit = admit;
  meter.end();
  return result;
}

interface Round {
  /** For one request, by stage. */
  readonly us: ReadonlyMap<string, number>;
  /** So many were sent with the timers on, and as many with the timers off. */
  readonly requests: number;
}

async function roundOf(one: Send, meter: Meter, seconds: number): Promise<Round> {
  meter.stages = new Map();
  let [requests, allUs] = [0, 0];
  await repeatFor(seconds, async () => {
    const startUs = cpuUs();
    await send(one, BATCH);
    allUs += cpuUs() - startUs;
    meter.isOn = true;
    await send(one, BATCH);
    meter.isOn = false;
    requests += BATCH;
    return BATCH;
  });
  const us = new Map([...meter.stages].map(([stage, calls]) => [stage, sumOf(calls) / requests]));
  const knownUs = us.values().reduce((sum, each) => sum + each, 0);
  us.set("answer", allUs / requests - knownUs).set("all", allUs / requests);
  return { us, requests };
}

async function print(title: string, one: Send, methods: Methods, budget: Budget): Promise<void> {
  await repeatFor(WARMUP_SECONDS / 2, () => send(one, BATCH).then(() => BATCH));
  const allObjects = (await objectsOf(() => send(one, COUNTED))) / COUNTED;
  const rounds: Round[] = [];
  await metered(methods, async (meter) => {
    await roundOf(one, meter, WARMUP_SECONDS / 2);
    for (let round = 0; round < ROUNDS; round++) rounds.push(await roundOf(one, meter, SECONDS));
  });
  const stages = new Set([...Object.keys(budget), ...rounds.flatMap(({ us }) => [...us.keys()])]);
  const rows = [...stages].map((stage) => {
    const figures = rounds.map(({ us }) => us.get(stage) ?? 0);
    const allowed = budget[stage];
    return {
      stage,
      us: rangeText(figures, (us) => us.toFixed(1)),
      budget: allowed ?? "",
      reached: allowed === undefined ? "" : median(figures) <= allowed ? "yes" : "MISSED",
      objects: stage === "all" ? allObjects.toFixed(0) : "",
    };
  });
  printTable(`${title}, ${ROUNDS} rounds of ${SECONDS} s`, rows);
}

let next = 0;
function requestTo({ nodes }: LocalNodes, method: "GET" | "PUT"): Send {
  const init =
    method === "GET" ? {} : { method, body: VALUE, headers: { "content-length": "100" } };
  return async () => {
    const { app } = nodes[next % nodes.length]!;
    const key = `http://localhost/v1/kv/bench/key-${next++ % KEYS}`;
    const { status } = await app.fetch(new Request(key, init));
    if (status >= 300) throw new Error(`Cannot ${method} "${key}": ${status}`);
  };
}

const one = await startLocalNodes(1);
const put = requestTo(one, "PUT");
await send(put, KEYS);
await print("PUT, one node", put, ONE_NODE, PUT_BUDGET);
await one.nodes[0]!.inside.store.flush();
const get = requestTo(one, "GET");
await print("GET, one node", get, ONE_NODE, GET_BUDGET);
await one.stop();

const three = await startLocalNodes(3);
const quorumPut = requestTo(three, "PUT");
await print("QUORUM PUT, three nodes", quorumPut, THREE_NODES, QUORUM_BUDGET);
await three.stop();
process.exit();
