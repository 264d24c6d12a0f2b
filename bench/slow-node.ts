/**
 * Three nodes of which one is stopped for 200 ms of each second, beside three nodes of etcd:
 *
 *   bun run bench slow-node [--rounds 5] [--seconds 5] [--rate 60] [--only hutch] [--checkout DIR]
 *
 * Each kind of request has an open loop of `--rate` a second through the two other nodes, and all loops run together.
 * The p99 is taken in a calm stretch, and again during the stops, for hutch from 5 s after the first one. Of etcd the
 * leader is stopped; any node of hutch is the first replica of a third of the keys. hutch gets a new cluster for each
 * round, because a node that was slow stands aside for up to 25 s longer. etcd does not adapt, and keeps its cluster.
 */
import { parseArgs } from "node:util";
import { Prng } from "../src/base/prng.ts";
import { uniform } from "../src/load/key-choice.ts";
import { Load } from "../src/load/load-generator.ts";
import { KEY_TEXT, type Protocol, hutchProtocol, patchKey } from "../src/load/protocol.ts";
import { Tally } from "../src/load/tally.ts";
import { eachKeyOnce } from "../src/load/workload.ts";
import type { StoreCluster } from "./support/clusters.ts";
import type { StoreLoad } from "./support/call-load.ts";
import { idempotentProtocol } from "./support/idempotent-protocol.ts";
import { countProtocol } from "./support/count-protocol.ts";
import { inMs, rangeText } from "./support/figures.ts";
import { type RunningLoad, only, runThrough } from "./support/run-load.ts";
import { discard, storesOf } from "./support/stores.ts";

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "5" },
    seconds: { type: "string", default: "5" },
    rate: { type: "string", default: "60" },
    only: { type: "string" },
    checkout: { type: "string" },
  },
});
const VALUE_BYTES = 100;
const KEYS = 300;
/** Enough for the requests that are due during a stop. */
const CONNECTIONS = 32;
/** Each kind runs this long at its highest rate, because the low rates of a round leave the compiler at work. */
const WARMUP_SECONDS = 3;
/** From the start of the open loops, or the end of the stops, until the calm measurement. */
const SETTLE_MS = 2000;
/** From the first stop until the measurement. */
const NOTICE_MS = { hutch: 5000, etcd: 0 };
const STOPPED_MS = 200;
const PERIOD_MS = 1000;
/** Of etcd the leader. */
const SLOW = 0;

type LoadMaker = (options: StoreLoad) => RunningLoad;
type Tallies = ReadonlyMap<string, Tally>;
interface Round {
  readonly calm: Tallies;
  readonly slow: Tallies;
}

function incrProtocol(bucket: string): Protocol {
  const body = JSON.stringify(["INCR", KEY_TEXT]);
  const request = Buffer.from(
    `POST /redis/${bucket} HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: ${body.length}\r\n\r\n${body}`,
  );
  const keyAt = request.indexOf(KEY_TEXT);
  const write = (key: number): Buffer => {
    patchKey(request, keyAt, key);
    return request;
  };
  return { ...hutchProtocol(bucket, VALUE_BYTES), write };
}

async function kindsOf(cluster: StoreCluster): Promise<Record<string, LoadMaker>> {
  const usual: LoadMaker = (options) => cluster.load(options);
  const plain = { GET: usual, PUT: usual };
  if (cluster.name === "etcd") return plain;
  const { hostname, port } = cluster.targets[SLOW]!;
  const init = { method: "PUT", body: `{"strong":true}` };
  const made = await fetch(`http://${hostname}:${port}/v1/buckets/strong`, init);
  if (!made.ok) throw new Error(`Cannot make the strong bucket: ${await made.text()}`);
  const by =
    (protocol: Protocol): LoadMaker =>
    (options) =>
      new Load({ ...options, protocol });
  return {
    ...plain,
    "PUT with Idempotency-Key": by(idempotentProtocol("idempotent", VALUE_BYTES)),
    PATCH: by(countProtocol("counts")),
    INCR: by(incrProtocol("commands")),
    "strong PUT": by(hutchProtocol("strong", VALUE_BYTES)),
  };
}

/** Stops the process for a part of each second. The result ends that, and leaves the process running. */
function stutter(pid: number): () => Promise<void> {
  const ending = new AbortController();
  const ended = (async () => {
    while (!ending.signal.aborted) {
      process.kill(pid, "SIGSTOP");
      await Bun.sleep(STOPPED_MS);
      process.kill(pid, "SIGCONT");
      await Bun.sleep(PERIOD_MS - STOPPED_MS);
    }
  })();
  return () => {
    ending.abort();
    return ended;
  };
}

async function talliesAfter(ms: number, loads: ReadonlyMap<string, RunningLoad>): Promise<Tallies> {
  await Bun.sleep(ms);
  const tallies = new Map([...loads].map(([kind, load]) => [kind, (load.tally = new Tally())]));
  await Bun.sleep(Number(values.seconds) * 1000);
  for (const load of loads.values()) load.tally = new Tally();
  return tallies;
}

async function measure(cluster: StoreCluster, roundCount: number): Promise<Round[]> {
  const common = {
    targets: cluster.targets.toSpliced(SLOW, 1),
    connections: CONNECTIONS,
    valueBytes: VALUE_BYTES,
  };
  const kinds = Object.entries(await kindsOf(cluster));
  for (const [kind, loadOf] of kinds)
    if (kind !== "GET")
      await runThrough(loadOf({ ...common, workload: eachKeyOnce("write", KEYS) }));
  const loads = new Map<string, RunningLoad>();
  for (const [kind, loadOf] of kinds) {
    const workload = only(kind === "GET" ? "read" : "write", uniform(new Prng(kind), KEYS));
    const warmUp = loadOf({ ...common, workload });
    await warmUp.start();
    await Bun.sleep(WARMUP_SECONDS * 1000);
    await warmUp.stop();
    const load = loadOf({ ...common, workload, ratePerSecond: Number(values.rate) });
    loads.set(kind, load);
    await load.start();
  }
  const rounds: Round[] = [];
  while (rounds.length < roundCount) {
    const calm = await talliesAfter(SETTLE_MS, loads);
    const endStutter = stutter(cluster.pid(SLOW));
    rounds.push({ calm, slow: await talliesAfter(NOTICE_MS[cluster.name], loads) });
    await endStutter();
  }
  await Promise.all([...loads.values()].map((load) => load.stop()));
  return rounds;
}

function printRows(store: string, rounds: readonly Round[]): void {
  for (const kind of rounds[0]!.calm.keys()) {
    const tallies = (stretch: keyof Round): Tally[] => rounds.map((own) => own[stretch].get(kind)!);
    const p99s = (stretch: keyof Round): number[] =>
      tallies(stretch).map((tally) => tally.latency().quantileMs(0.99));
    const [calm, slow] = [p99s("calm"), p99s("slow")];
    const ratios = slow.map((ms, at) => ms / calm[at]!);
    const problems = [...tallies("calm"), ...tallies("slow")].map((tally) => tally.problemText());
    const cells = [store, kind, ...[calm, slow, ratios].map((own) => rangeText(own, inMs))];
    console.log(`| ${cells.join(" | ")} | ${problems.join("").replace(" · ", "") || "none"} |`);
  }
}

const stores = storesOf(values);
const roundCount = Number(values.rounds);
const rounds = stores.map((): Round[] => []);
for (const [at, store] of stores.entries())
  while (rounds[at]!.length < roundCount) {
    const cluster = await store.start();
    rounds[at]!.push(...(await measure(cluster, store.name === "hutch" ? 1 : roundCount)));
    await discard(cluster);
  }
console.log(
  `One node of three is stopped for ${STOPPED_MS} ms of each second; of etcd it is the leader.\n`,
);
console.log("| store | request | calm p99, ms | p99 beside it, ms | ratio (goal: 2) | failed |");
console.log(`|${" --- |".repeat(6)}`);
for (const [at, { name }] of stores.entries()) printRows(name, rounds[at]!);
