/**
 * The latency of other requests while one node deletes a prefix.
 *
 *   bun bench/prefix-delete.ts [--keys 1000000] [--rounds 5] [--seconds 2] [--rate 2000] [--rounds-only]
 *
 * Calm and busy rounds alternate: a job begins before each busy round and is cancelled after it. The other requests are
 * GETs and PUTs in equal parts, in an open loop, on another bucket. Then one job runs to its end, with a `kill -9` in
 * the middle, and the bench checks that exactly the keys with the prefix are gone. `--rounds-only` skips that.
 */
import { parseArgs } from "node:util";
import { Prng } from "../src/base/prng.ts";
import type { DeletionStatus } from "../src/client/operations/prefix-deletion.ts";
import { uniform } from "../src/load/key-choice.ts";
import { hutchProtocol } from "../src/load/protocol.ts";
import type { Workload } from "../src/load/workload.ts";
import { BuiltStore } from "./depth/built-store.ts";
import { DepthNode } from "./depth/depth-node.ts";
import { BUCKET, keyOf } from "./depth/records.ts";
import { THIS_CHECKOUT } from "./depth/storage-code.ts";
import { inMs, median, perSecond } from "./support/figures.ts";
import { runLoad } from "./support/run-load.ts";

const PREFIX = "user";
const KEPT_KEYS = ["use", "uses"];
const OTHER_KEYS = 1000;
const OTHER_VALUE_BYTES = 100;

const { values: options } = parseArgs({
  options: {
    keys: { type: "string", default: "1000000" },
    rounds: { type: "string", default: "5" },
    seconds: { type: "string", default: "2" },
    rate: { type: "string", default: "2000" },
    "rounds-only": { type: "boolean", default: false },
  },
});
const [keyCount, rounds] = [Number(options.keys), Number(options.rounds)];
const [seconds, ratePerSecond] = [Number(options.seconds), Number(options.rate)];
if (![keyCount, rounds, seconds, ratePerSecond].every((number) => number > 0))
  throw new Error("Cannot measure: want --keys, --rounds, --seconds and --rate above 0");

async function ask<Answer>(node: DepthNode, method: string, path: string): Promise<Answer> {
  const response = await node.fetch(path, { method });
  if (!response.ok) throw new Error(`Cannot ${method} ${path}: ${await response.text()}`);
  return (await response.json()) as Answer;
}

/** Returns the path of the job. */
async function begin(node: DepthNode, prefix: string): Promise<string> {
  const path = `/v1/deletions/${BUCKET}`;
  return `${path}/${(await ask<DeletionStatus>(node, "POST", `${path}?prefix=${prefix}`)).id}`;
}

async function put(node: DepthNode, key: string): Promise<void> {
  const { ok } = await node.fetch(`/v1/kv/${BUCKET}/${key}`, { method: "PUT", body: "kept" });
  if (!ok) throw new Error(`Cannot write "${key}"`);
}

/** Writes each key once, and then reads and writes in turn. */
function otherRequests(): Workload {
  const choose = uniform(new Prng("bench/prefix-delete"), OTHER_KEYS);
  let count = 0;
  return {
    next(operation) {
      operation.kind = count < 2 * OTHER_KEYS || count % 2 === 0 ? "write" : "read";
      operation.key = count < OTHER_KEYS ? count : choose();
      count++;
      return true;
    },
    inserted: () => undefined,
  };
}

async function measureRounds(node: DepthNode): Promise<void> {
  const protocol = hutchProtocol("others", OTHER_VALUE_BYTES, []);
  const load = { ...node.load(otherRequests()), protocol, ratePerSecond };
  const p99Ms = async (): Promise<number> => {
    const tally = await runLoad(load, { seconds, warmupSeconds: 0.2 });
    if (tally.failed > 0) throw new Error(`Cannot measure${tally.problemText()}`);
    return tally.latency().quantileMs(0.99);
  };
  const ratios: number[] = [];
  // Round 0 warms up.
  for (let round = 0; round <= rounds; round++) {
    const calmMs = await p99Ms();
    // Each round has a tenth of the keys to itself, so that it deletes keys and does not pass over tombstones.
    const first = keyOf(Math.floor((round * keyCount) / 10)).toString();
    const job = await begin(
      node,
      first.slice(0, 1 - Math.floor(Math.log10(keyCount)) || undefined),
    );
    const startMs = performance.now();
    const busyMs = await p99Ms();
    const { deleted, state } = await ask<DeletionStatus>(node, "DELETE", job);
    const rate = perSecond((deleted * 1000) / (performance.now() - startMs));
    if (round === 0) continue;
    ratios.push(busyMs / calmMs);
    const remark = state === "cancelled" ? "" : ", but the job ENDED within the round";
    console.log(`p99 calm ${inMs(calmMs)} ms, busy ${inMs(busyMs)} ms, ${rate} keys/s${remark}`);
  }
  console.log(`Median of busy / calm: ${median(ratios).toFixed(2)} (goal: at most 2)`);
}

async function deleteAll(node: DepthNode): Promise<void> {
  const startMs = performance.now();
  const job = await begin(node, PREFIX);
  const later = `${PREFIX}later`;
  for (const key of [...KEPT_KEYS, later]) await put(node, key);
  let status: DeletionStatus;
  let isRestarted = false;
  while ((status = await ask(node, "GET", job)).state === "running") {
    if (!isRestarted && status.deleted >= keyCount / 4) {
      await node.process.stop("SIGKILL");
      await node.start();
      isRestarted = true;
    }
    await Bun.sleep(100);
  }
  const tookSeconds = ((performance.now() - startMs) / 1000).toFixed(0);
  console.log(`The job is ${status.state} after ${tookSeconds} s; restarted: ${isRestarted}`);
  const left: string[] = [];
  let cursor = "";
  do {
    const path = `/v1/kv/${BUCKET}${cursor === "" ? "" : `?cursor=${cursor}`}`;
    const page = await ask<{ keys: { key: string }[]; cursor: string }>(node, "GET", path);
    left.push(...page.keys.map(({ key }) => key));
    cursor = page.cursor;
  } while (cursor !== "");
  const isRight = left.join() === [...KEPT_KEYS, later].sort().join();
  console.log(isRight ? "Exactly the other keys are left" : `WRONG: ${left.length} keys are left`);
  if (!isRight || !isRestarted || status.state !== "done") process.exitCode = 1;
}

using store = await BuiltStore.build(THIS_CHECKOUT, { keyCount, isExpired: false });
const setting = { limits: [], rounds, seconds, warmupSeconds: 0, patienceMs: 0 };
await using server = new DepthNode(store, setting);
await server.start();
await measureRounds(server);
if (!options["rounds-only"]) await deleteAll(server);
