/**
 * Clusters whose tables are not in the page cache.
 *
 * `runColdPaths` evicts everything before each kind of request, and demands that the request waits for the disk, gets
 * the right answer, and never blocks. `runColdRaces` lets clients count while pages are evicted and tables compacted
 * under their waits.
 */
import { utf8 } from "../../src/base/bytes.ts";
import { Prng } from "../../src/base/prng.ts";
import { levelConsistency } from "../../src/quorum/parse-consistency.ts";
import { emptyWrite } from "../../src/quorum/operation.ts";
import type { ColdDisk } from "../../src/simulated-world/page-cache.ts";
import { SimCluster } from "../../src/simulator/cluster.ts";
import type { Flags } from "../../src/simulator/cluster-config.ts";
import { SimRedis } from "../support/sim-redis.ts";
import type { Scenes } from "../planted/scenes.ts";

const KEYS = 40;
const BLOB = "b".repeat(3000);
const FILM = "0123456789".repeat(100);
const BUCKETS = {
  plain: `{"strong":false}`,
  lww: `{"conflicts":"lww"}`,
  strong: `{"strong":true}`,
  films: `{"valueBytesMax":"1GiB"}`,
};
/** Without maps and without the block cache, the simulated disk sees every access. */
const VISIBLE_READS: Flags = { readMode: "read", blockCacheBytes: "0" };
const SMALL_BLOCKS: Flags = { blockBytes: "512", blobValueBytes: "2KiB" };
const TABLE_OR_BLOB = /\.(?:sst|blob)$/;
/** Jobs run on other threads, which may block. */
const JOB_FRAME =
  /storage\/(?:compaction\/|memory\/flush-memtable|reclaim\/sample-job|scrub\/verify-)/;

const valueOf = (at: number): string => `${at}/`.padEnd(200, "v");
const keyOf = (at: number): string => `k${String(at).padStart(2, "0")}`;

/** What is wrong, "" for nothing. */
export function runColdPaths(seed: number | string, nodes: 1 | 4): string {
  const paths = new ColdPaths(seed, nodes);
  paths.fill();
  for (const bucket of ["plain", "lww", "strong"]) paths.keyRequests(bucket);
  paths.otherRequests();
  if (nodes > 1) paths.clusterWork();
  return [...paths.wrong].join("\n");
}

class ColdPaths {
  readonly wrong = new Set<string>();
  readonly #cluster: SimCluster;
  #turn = 0;

  constructor(seed: number | string, nodes: number) {
    const cold = { fetchMs: { min: 0.2, max: 3 } };
    const flags = { ...VISIBLE_READS, ...SMALL_BLOCKS, memtableBytes: "1MiB", memtableAgeMs: "1h" };
    this.#cluster = new SimCluster(`cold/${seed}`, { nodes, flags, cold }).form();
  }

  fill(): void {
    for (const [name, body] of Object.entries(BUCKETS))
      this.#send(`/v1/buckets/${name}`, "PUT", body);
    for (const bucket of ["plain", "lww", "strong"]) {
      for (let at = 0; at < KEYS; at++)
        this.#send(`/v1/kv/${bucket}/${keyOf(at)}`, "PUT", valueOf(at));
      this.#send(`/v1/kv/${bucket}/blob`, "PUT", BLOB);
    }
    // Enough for the archive of a strong key.
    for (const bucket of ["plain", "strong"])
      for (let at = 0; at < 30; at++) this.#increment(bucket, `first-${at}`);
    this.#redis(["SET", "a", "1"], ["SET", "b", "2"], ["HSET", "h", "f", "v"]);
    const { clients } = this.#cluster.clusterOf(0);
    const write = emptyWrite(
      "put",
      levelConsistency("QUORUM", clients.keys.effectiveN("films"), true),
      5000,
    );
    const body = ReadableStream.from([utf8(FILM)]);
    this.#on(0, () => clients.keys.writeLarge("films", utf8("film"), write, body, 100));
  }

  keyRequests(bucket: string): void {
    const path = (at: number): string => `/v1/kv/${bucket}/${keyOf(at)}`;
    const step = (name: string, work: () => boolean): void =>
      this.#step(`${bucket}: ${name}`, work);
    for (const level of ["ONE", "QUORUM", "ALL"])
      step(`GET at ${level}`, () =>
        [0, 1, 2, 3].every(
          (at) =>
            this.#send(path(at), "GET", undefined, { "X-Consistency": level }) === valueOf(at),
        ),
      );
    step("GET", () => this.#send(path(4)) === valueOf(4));
    step("GET of a blob", () => this.#send(`/v1/kv/${bucket}/blob`) === BLOB);
    step("PUT", () => this.#status(path(5), "PUT", valueOf(5)) < 300);
    step(
      "conditional PUT",
      () => this.#status(path(6), "PUT", "x", { "If-None-Match": "*" }) === 412,
    );
    step("DELETE", () => this.#status(path(7), "DELETE") < 300);
    step("explain", () => this.#cluster.explain(0, bucket, keyOf(8)) !== undefined);
    const live = Array.from({ length: KEYS }, (_, at) => keyOf(at)).filter(
      (key) => key !== keyOf(7),
    );
    const listed = (query: string): string =>
      this.#send(`/v1/kv/${bucket}?prefix=k&${query}`)
        .match(/\bk\d\d\b/g)!
        .join();
    step("listing", () => listed("values=true") === live.join());
    step("reverse listing", () => listed("reverse=true") === live.toReversed().join());
    step("listing of groups", () => this.#send(`/v1/kv/${bucket}?delimiter=1`).includes(`"k1"`));
    step("export", () => this.#send(`/v1/export/${bucket}`).length > BLOB.length + KEYS * 200);
  }

  otherRequests(): void {
    for (const bucket of ["plain", "strong"]) {
      this.#step(`${bucket}: PATCH`, () => this.#increment(bucket, "second") === "31");
      this.#step(`${bucket}: retry`, () => this.#increment(bucket, "first-1") !== "32");
    }
    const exported = this.#send("/v1/export/plain");
    this.#step("import", () => this.#status("/v1/import/plain", "POST", exported) === 200);
    this.#step("large value", () => this.#send("/v1/kv/films/film") === FILM);
    this.#step("Redis pipeline", () => {
      const replies = this.#redis(
        ["GET", "a"],
        ["INCR", "a"],
        ["GET", "a"],
        ["SET", "a", "7"],
        ["MGET", "a", "b"],
      );
      return replies.join() === "1,2,2,OK,7,2";
    });
    this.#step(
      "Redis script",
      () => this.#redis(["EVAL", "return redis.call('HGET', KEYS[1], 'f')", "1", "h"])[0] === "v",
    );
    this.#step("Redis scan", () => String(this.#redis(["KEYS", "*"])).length === "a,b,h".length);
    this.#step("status", () => this.#status("/v1/cluster/nodes") === 200);
  }

  clusterWork(): void {
    const cluster = this.#cluster;
    const writeAll = (): boolean =>
      Array.from({ length: 12 }, (_, at) => 10 + at).every(
        (at) => this.#status(`/v1/kv/lww/${keyOf(at)}`, "PUT", valueOf(at)) < 300,
      );
    cluster.world.runUntil(cluster.stop(3));
    cluster.world.run(10_000);
    this.#step("new hints", () => writeAll() && cluster.hintCount() > 0);
    this.#step("more for the same hints", writeAll);
    this.#step(
      "reads from fallback nodes",
      () => this.#send(`/v1/kv/lww/${keyOf(10)}`) === valueOf(10),
    );
    cluster.restart(3);
    this.#step("hinted handoff", () => (cluster.quiesce(), cluster.hintCount() === 0));
    const join = (): boolean => {
      cluster.add();
      cluster.waitFor("the node has joined", () => cluster.isSettled(), 60_000);
      cluster.quiesce();
      return this.#send(`/v1/kv/plain/blob`) === BLOB;
    };
    this.#step("handover to a new node", join);
    // The votes and the progress of the first handover are in SSTables by now.
    this.#step("second handover", join);
  }

  /** @param work true where the answers are right */
  #step(name: string, work: () => boolean): void {
    const cluster = this.#cluster;
    const started = cluster.present.filter((index) => cluster.isStarted(index));
    for (const index of started) this.#on(index, () => cluster.node(index).inside.store.flush());
    cluster.world.run(200);
    const caches = started.map((index) => cluster.machines[index]!.disk.pageCache!);
    const misses = (): number => caches.reduce((sum, { missCount }) => sum + missCount, 0);
    const before = misses();
    for (const cache of caches) {
      cache.evictAll();
      cache.onBlockingRead = (path) => TABLE_OR_BLOB.test(path) && this.#noteBlocking(name);
    }
    if (!work()) this.wrong.add(`${name}: the answer is wrong`);
    if (misses() === before) this.wrong.add(`${name}: nothing was cold`);
    for (const cache of caches) cache.onBlockingRead = undefined;
  }

  #noteBlocking(name: string): void {
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 40;
    const stack = new Error().stack ?? "";
    Error.stackTraceLimit = stackTraceLimit;
    if (JOB_FRAME.test(stack)) return;
    const callers =
      stack.match(/cluster\/[\w/-]+\.ts:\d+/g) ?? stack.match(/storage\/[\w/-]+\.ts:\d+/g);
    this.wrong.add(`${name}: a read blocked in ${callers?.slice(0, 4).join(" < ")}`);
  }

  /** Runs `work` in the node's process. */
  #on(index: number, work: () => Promise<unknown>): void {
    const { machines, world } = this.#cluster;
    world.runUntil(machines[index]!.clock.sleep(0).then(work));
  }

  #increment(bucket: string, name: string): string {
    return this.#send(`/v1/kv/${bucket}/count`, "PATCH", `{"increment":1}`, {
      "Idempotency-Key": name,
    });
  }

  #redis(...commands: readonly string[][]): unknown[] {
    return new SimRedis(this.#cluster, this.#nextNode()).ask(...commands);
  }

  #send(path: string, method = "GET", body?: string, headers = {}): string {
    return this.#request(path, method, body, headers).text;
  }

  #status(path: string, method = "GET", body?: string, headers = {}): number {
    return this.#request(path, method, body, headers).status;
  }

  #request(
    path: string,
    method: string,
    body: string | undefined,
    headers: Record<string, string>,
  ) {
    return this.#cluster.request(this.#nextNode(), path, { method, headers, body: body ?? null });
  }

  #nextNode(): number {
    const cluster = this.#cluster;
    const started = cluster.present.filter((index) => cluster.isStarted(index));
    return started[this.#turn++ % started.length]!;
  }
}

const RACING: ColdDisk = { fetchMs: { min: 0.2, max: 10 }, keptMs: { min: 0, max: 80 } };
const COUNTERS = 6;
const ROUNDS = 6;
const AT_ONCE = 3;

/** What is wrong, "" for nothing. */
export function runColdRaces(seed: number | string): string {
  const prng = new Prng(`cold-races/${seed}`);
  const nodes = prng.pick([1, 3]);
  const cluster = new SimCluster(`cold-races/${seed}`, {
    nodes,
    flags: SMALL_BLOCKS,
    cold: RACING,
  }).form();
  cluster.request(0, "/v1/buckets/strong", { method: "PUT", body: BUCKETS.strong });
  const paths = Array.from(
    { length: COUNTERS },
    (_, at) => `/v1/kv/${at % 2 === 0 ? "plain" : "strong"}/c${at}`,
  );
  const wrong: string[] = [];
  const redis = new SimRedis(cluster, 0);

  async function increment(path: string): Promise<void> {
    await cluster.sleep(prng.between(0, 10));
    const heard = await cluster.send(prng.below(nodes), path, {
      method: "PATCH",
      body: `{"increment":1}`,
    });
    if (typeof heard === "string" || heard.status !== 200)
      wrong.push(`${path}: ${JSON.stringify(heard)}`);
  }

  async function pipeline(round: number): Promise<void> {
    const replies = await redis.send(
      ["INCR", "n"],
      ["GET", "n"],
      ["APPEND", "log", "x"],
      ["STRLEN", "log"],
    );
    if (replies.some((reply) => Number(reply) !== round))
      wrong.push(`round ${round}: Redis said ${replies.join()}`);
  }

  async function compact(index: number): Promise<void> {
    await cluster.machines[index]!.clock.sleep(prng.between(0, 10));
    await cluster.node(index).inside.store.compact();
  }

  for (let round = 1; round <= ROUNDS && !cluster.isFailed; round++) {
    const increments = paths.flatMap((path) =>
      Array.from({ length: AT_ONCE }, () => increment(path)),
    );
    cluster.world.runUntil(
      Promise.all([...increments, pipeline(round), ...cluster.present.map(compact)]),
    );
    cluster.world.runUntil(Promise.all(cluster.present.map(compact)));
    cluster.world.run(100);
  }
  for (const path of cluster.isFailed ? [] : paths) {
    const { text } = cluster.request(0, path);
    if (text !== String(ROUNDS * AT_ONCE)) wrong.push(`${path} counts ${text}`);
  }
  return [...cluster.failures, ...wrong].join("\n");
}

export const NAMED_SCENES: Scenes = {
  "cold disk": (seed) => runColdRaces(seed) || runColdPaths(seed, 4),
};
