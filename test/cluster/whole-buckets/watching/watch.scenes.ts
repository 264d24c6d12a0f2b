/**
 * Readers watch a bucket while its keys are written, deleted, touched and expire, and while nodes join, leave and lose
 * power. One reader stays, and one stops and resumes at other nodes. A crowd follows (`watch-crowd.ts`).
 *
 * Invariant: each reader's last event of a key is its final state, and no expiry is reported early or for a live key.
 */
import { Prng } from "../../../../src/base/prng.ts";
import { SimCluster } from "../../../../src/simulator/cluster.ts";
import { SimOperator } from "../../../../src/simulator/operator.ts";
import { listen } from "../../../support/listen.ts";
import { WatchCrowd } from "./watch-crowd.ts";
import type { Scenes } from "../../../planted/scenes.ts";

const LINES = { headers: { Accept: "application/x-ndjson" } };
const DRIFT_MS = 2000;
const GC_DELAY_MS = 200_000;
const FLAGS = {
  driftMaxMs: "2s",
  gcDelayMs: "200s",
  hintTtlMs: "100s",
  hintWindowMs: "100s",
  // A partition with one larger value is then shipped as a table.
  tableBytes: "16KiB",
};
const BUCKETS = [{}, { strong: true }, { conflicts: "lww" }];
const FATES = ["stays", "deleted", "expires", "expires", "touched", "rewritten"];
const UPSETS = ["none", "join", "leave", "power loss", "only replica moves", "slow clock", "joins"];

export class Reader {
  readonly events: { key: string; state: string; atMs: number }[] = [];
  marker = "";
  failure = "";
  readonly #cluster: SimCluster;
  readonly #path: string;
  #connection = 0;

  constructor(cluster: SimCluster, bucket = "b", withValues = false) {
    this.#cluster = cluster;
    this.#path = `/v1/watch/${bucket}?values=${withValues}`;
  }

  connect(index: number): void {
    this.#read(index, ++this.#connection).catch((thrown) => (this.failure = String(thrown)));
  }

  disconnect(): void {
    this.#connection++;
  }

  async #read(index: number, connection: number): Promise<void> {
    const path = `${this.#path}&since=${encodeURIComponent(this.marker)}`;
    for await (const text of listen(this.#cluster, index, path, LINES)) {
      if (connection !== this.#connection) return;
      for (const { id, key, deleted, expired } of text
        .trim()
        .split("\n")
        .map((line) => JSON.parse(line))) {
        this.marker = id ?? this.marker;
        const state = expired ? "expired" : deleted ? "deleted" : "live";
        if (key !== undefined) this.events.push({ key, state, atMs: this.#cluster.nowMs });
      }
    }
  }
}

/** Returns what is wrong, or "" for nothing. */
export function runWatches(seed: number, upset = UPSETS[seed % UPSETS.length]): string {
  const prng = new Prng(`watches/${seed}`);
  // Further replicas would hide a miss of the one that moves, or whose clock leads.
  const hasOneReplica = upset === "only replica moves" || upset === "slow clock";
  const properties = hasOneReplica ? { n: 1 } : BUCKETS[seed % BUCKETS.length];
  const cluster = new SimCluster(`watches/${seed}`, {
    nodes: upset === "leave" ? 4 : 3,
    flags: FLAGS,
  }).form();
  const send = (method, path, body?) => {
    const { status, text } = cluster.request(0, path, { method, body });
    if (status >= 300) throw cluster.broken(`${method} ${path}`, text);
  };
  send("PUT", "/v1/buckets/b", JSON.stringify({ ...properties, expiryEvents: true }));
  cluster.world.run(10_000);

  const ends = new Map<string, { state: string; notBeforeMs: number }>();
  const write = (key, ttl = 0) => {
    const notBeforeMs = cluster.nowMs + 1000 * ttl;
    const path = `/v1/kv/b/${key}${ttl > 0 ? `?ttl=${ttl}` : ""}`;
    if (key.endsWith("count")) send("PATCH", path, '{"increment":1}');
    else send("PUT", path, "v".repeat(prng.pick([1, 2000])));
    ends.set(key, { state: ttl > 0 ? "expired" : "live", notBeforeMs });
  };
  for (let at = 0; at < 30; at++) send("PUT", `/v1/kv/b/old-${at}`, "v");
  // The last write of this key is older than `gc-delay` when it expires.
  if (upset === "none") write("long", GC_DELAY_MS / 1000 + 100);
  cluster.world.run(upset === "none" ? GC_DELAY_MS + 90_000 : 10_000);

  const [staying, resuming] = [new Reader(cluster), new Reader(cluster)];
  staying.connect(0);
  resuming.connect(1);
  cluster.world.run(3000);
  const hasCounters = !("conflicts" in properties);
  const round = (name) => {
    for (let at = 0; at < 18; at++) {
      const fate = FATES[at % FATES.length];
      const key = `${name}-${at}${fate === "expires" && hasCounters && prng.chance(0.3) ? "-count" : ""}`;
      write(key, fate === "stays" || fate === "deleted" ? 0 : prng.between(8, 30));
      if (fate === "deleted") send("DELETE", `/v1/kv/b/${key}`);
      if (fate === "touched") send("POST", `/v1/touch/b/${key}?ttl=1d`);
      if (fate === "rewritten") write(key);
      if (fate !== "expires")
        ends.set(key, { state: fate === "deleted" ? "deleted" : "live", notBeforeMs: 0 });
      cluster.world.run(prng.between(0, 100));
    }
  };
  round("before");
  cluster.world.run(prng.between(0, 3000));
  resuming.disconnect();
  const join = () => cluster.add();
  if (upset === "join" || upset === "joins" || upset === "only replica moves") join();
  if (upset === "leave") void new SimOperator(cluster).leave(3);
  if (upset === "power loss") cluster.powerLoss(2);
  // Until the loss is detected, a write may have an unknown outcome.
  if (upset === "power loss") cluster.world.run(8000);
  const skewMs = upset === "slow clock" ? 0.8 * DRIFT_MS : 0;
  cluster.machines[0].clock.step(-skewMs);
  cluster.machines[2].clock.step(skewMs);
  if (prng.chance(0.5)) cluster.world.run(prng.between(0, 2000));
  round("during");
  // These replace all first replicas of some keys while the second reader is away.
  for (let count = upset === "joins" ? 4 : 0; count > 0; count--) {
    cluster.world.run(12_000);
    join();
  }
  cluster.world.run(prng.between(5000, 40_000));
  if (upset === "power loss") cluster.restart(2);
  resuming.connect(prng.below(2));
  cluster.world.run(50_000);

  const memberCount = cluster.json(0, "/v1/cluster/layout").nodes.length;
  if (memberCount !== cluster.present.length || !cluster.isOneLayout())
    return `the layout has ${memberCount} members`;
  const isPrompt = upset === "none";
  for (const [name, { events, failure }] of Object.entries({ staying, resuming })) {
    if (failure !== "") return `${name}: ${failure}`;
    for (const [key, { state, notBeforeMs }] of ends) {
      const own = events.filter((event) => event.key === key);
      const expiry = own.find((event) => event.state === "expired");
      if (own.at(-1)?.state !== state)
        return `${name}: ${key} is ${state}, and was last told as ${own.at(-1)?.state}`;
      if (expiry === undefined) continue;
      const lateMs = expiry.atMs - notBeforeMs;
      if (state !== "expired" || lateMs < -skewMs)
        return `${name}: ${key} was told as expired while it lived`;
      if (isPrompt && name === "staying" && lateMs > DRIFT_MS + 5000)
        return `${key} was told ${lateMs} ms late`;
    }
  }
  const crowd = () => new WatchCrowd(cluster, prng).run();
  if (upset === "none")
    return afterBurst(cluster) || repeatsOf(staying) || besideDelete(cluster) || crowd();
  return (upset === "joins" || hasOneReplica ? "" : repeatsOf(staying)) || crowd();
}

/** A reader with values has read small ones many at a time, and then meets more large ones than fit into a round. */
function afterBurst(cluster: SimCluster): string {
  const reader = new Reader(cluster, "b", true);
  reader.connect(0);
  cluster.world.run(2000);
  reader.disconnect();
  for (const [count, bytes] of [
    [100, 1],
    [24, 100_000],
  ]) {
    const put = (_, at) =>
      cluster.send(at % 3, `/v1/kv/b/burst-${bytes}-${at}`, {
        method: "PUT",
        body: "v".repeat(bytes),
      });
    cluster.world.runUntil(Promise.all(Array.from({ length: count }, put)));
  }
  reader.connect(0);
  cluster.world.run(5000);
  const { size } = new Set(
    reader.events.map(({ key }) => key).filter((key) => key.startsWith("burst-")),
  );
  return size === 124 ? "" : `a reader with values got ${size} of 124 keys`;
}

/** A value with a TTL and a delete are concurrent, in either order, so the key lives until the expiry. */
function besideDelete(cluster: SimCluster): string {
  cluster.request(0, "/v1/buckets/raced", { method: "PUT", body: '{"expiryEvents":true}' });
  const reader = new Reader(cluster, "raced");
  reader.connect(2);
  cluster.world.run(2000);
  const values = {
    small: { method: "PUT", body: "v" },
    trimmed: { method: "PUT", body: "v".repeat(2000) },
    counter: { method: "PATCH", body: '{"increment":1}' },
  };
  const keys = Object.entries(values).flatMap(([name, value]) =>
    ["first", "last"].map((order) => {
      const path = `/v1/kv/raced/${name}-${order}`;
      const context = cluster.request(0, `${path}?ttl=3`, value).headers.get("X-Causal-Context")!;
      const headers = { "X-Causal-Context": context };
      const writes = [
        () => cluster.request(0, `${path}?ttl=3`, { ...value, headers }),
        () => cluster.request(1, path, { method: "DELETE", headers }),
      ];
      for (const write of order === "first" ? writes : writes.reverse()) write();
      return `${name}-${order}`;
    }),
  );
  cluster.world.run(3000 + DRIFT_MS + 5000);
  const missed = keys.filter(
    (key) => reader.events.findLast((event) => event.key === key)?.state !== "expired",
  );
  return missed.length === 0 ? "" : `no expiry beside a delete was told for ${missed.join(", ")}`;
}

function repeatsOf({ events }: Reader): string {
  const repeated = events.filter(({ key }) => key.startsWith("old-"));
  return repeated.length > 0 ? `${repeated.length} old keys were repeated` : "";
}

export const NAMED_SCENES: Scenes = {
  watches: Object.fromEntries(
    UPSETS.map((upset) => [upset, (seed: number) => runWatches(seed, upset)]),
  ),
};
