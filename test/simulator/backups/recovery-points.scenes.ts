/**
 * Recovery points of every durable kind of bucket and value, through crashes, network partitions, layout changes and
 * the collection of tombstones. Each point is restored into another cluster, and compared with the history.
 *
 * Invariant: a point has every write that was acknowledged before it began, and none that began after it ended. Most
 * keys change between points, and must return exactly. One key of each bucket is written all the time.
 */
import { utf8 } from "../../../src/base/bytes.ts";
import { Prng } from "../../../src/base/prng.ts";
import { hlcOfWallMs } from "../../../src/causality/hlc.ts";
import { spanOf } from "../../../src/backup/format/manifest.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { SimOperator } from "../../../src/simulator/operator.ts";
import { WriteBatch } from "../../../src/storage/store.ts";
import { SimChain, savedAt } from "../../support/sim-chain.ts";
import type { Scenes } from "../../planted/scenes.ts";

const GC_DELAY_MS = 40_000;
const FLAGS = {
  partitions: "16",
  requestTimeoutMaxMs: "2s",
  hintTtlMs: "20s",
  hintWindowMs: "20s",
  driftMaxMs: "500ms",
  gcDelayMs: `${GC_DELAY_MS}ms`,
  memtableBytes: "256KiB",
};
const BUCKETS = {
  plain: { blindPut: "supersede", strict: true },
  siblings: { blindPut: "sibling", strict: true },
  lww: { conflicts: "lww", strict: true },
  strong: { strong: true },
  crdt: { strict: true },
  large: { valueBytesMax: 32 * 1024 * 1024, strict: true },
};
/** One variant also takes these, and values in chunks, through all faults. */
const MORE_BUCKETS = {
  sloppy: {},
  resized: { n: 5, strict: true },
  "large-strong": { valueBytesMax: 32 * 1024 * 1024, strong: true },
};
const CHUNKED_BYTES = 1_100_000;
const KEYS = ["a", "b", "c", encodeURIComponent('é\n,"record":')];
const POINTS_PER_LEVEL = 3;
const ATTEMPTS_MAX = 40;
const LIMIT_MS = 120_000;
const JSON_TYPE = { "Content-Type": "application/json" };
const BYTES_TYPE = { "Content-Type": "application/octet-stream" };

class Violation extends Error {}

const VARIANTS = ["every kind of bucket", "lost data", "rollback", "late changes"] as const;

/** What is wrong, "" for nothing. */
export function runPoints(seed: number, variant = VARIANTS[seed % VARIANTS.length]): string {
  try {
    new PointsRun(seed, variant).run();
    return "";
  } catch (thrown) {
    if (thrown instanceof Violation) return thrown.message;
    throw thrown;
  }
}

class PointsRun {
  readonly #variant;
  readonly #buckets;
  readonly #prng;
  readonly #cluster;
  readonly #target;
  readonly #chain;
  /** By path, what a client saw after the last write. */
  readonly #shown = new Map();
  /** By path, the writes to the keys that change all the time. A value is its index. */
  readonly #busy = new Map();
  readonly #points = [];
  #cutOff = -1;
  #count = 0;
  #isSaving = false;

  constructor(seed, variant) {
    this.#variant = variant;
    this.#buckets =
      this.#variant === "every kind of bucket" ? { ...BUCKETS, ...MORE_BUCKETS } : BUCKETS;
    this.#prng = new Prng(`points/${seed}`);
    const clocks = Array.from({ length: 8 }, () => ({}));
    this.#cluster = new SimCluster(`points/${seed}`, { nodes: 3, flags: FLAGS, clocks }).form();
    this.#target = new SimCluster(`points/${seed}/target`, {
      nodes: 1,
      flags: { partitions: "16" },
      clocks,
    }).form();
    this.#chain = new SimChain(this.#cluster, POINTS_PER_LEVEL);
    this.#chain.nodes = () => this.#reachable;
    // The busy keys get writes between the marker and the reads.
    this.#chain.midway = () => this.#cluster.sleep(40);
  }

  run() {
    for (const [bucket, properties] of Object.entries(this.#buckets))
      this.#ask("PUT", `/v1/buckets/${bucket}`, JSON.stringify(properties));
    for (const bucket of ["plain", "lww", "strong", "crdt"])
      void this.#keepWriting(`${bucket}/busy`);
    this.#change();
    this.#until(this.#chain.saveFull());
    const faults = [this.#crash, this.#partition, this.#layoutChanges];
    const traps = {
      "every kind of bucket": [
        this.#newReplicas,
        this.#newProperties,
        this.#expiry,
        this.#collection,
      ],
      "lost data": [this.#largeValues, this.#droppedBucket, this.#lostRanges],
      rollback: [this.#collectionAndOldMarker],
      "late changes": [this.#touches, this.#oldVersions, this.#staleReplica, this.#writeBehindScan],
    };
    const scenes = [...faults, ...traps[this.#variant]];
    while (scenes.length > 0) scenes.splice(this.#prng.below(scenes.length), 1)[0].call(this);
    // It comes last, because strong keys need all replicas after it.
    if (this.#variant === "rollback") this.#rollback();
    this.#check(this.#prng.pick(this.#points), "again");
  }

  // Faults.

  #crash() {
    const cluster = this.#cluster;
    const victim = this.#prng.pick(cluster.present);
    const fault = this.#prng.pick(["crash", "powerLoss"]);
    this.#change();
    cluster.after(this.#prng.between(0, 70), () => cluster[fault](victim));
    this.#point("a node dies");
    cluster.world.run(3000);
    this.#change();
    this.#point("a node is down");
    cluster.restart(victim);
    cluster.world.run(this.#prng.between(0, 500));
    this.#point("a node returns");
    cluster.quiesce();
  }

  /** The minority is cut off after the point has begun through it. */
  #partition() {
    const [cluster, chain] = [this.#cluster, this.#chain];
    const victim = this.#prng.pick(cluster.present);
    const { nodes, midway } = chain;
    chain.nodes = () => [victim];
    chain.midway = async () => void cluster.cutOff([(this.#cutOff = victim)]);
    this.#expectRefusal("a minority", /too few replicas/);
    Object.assign(chain, { nodes, midway });
    this.#change();
    this.#point("a node is cut off");
    this.#change();
    cluster.heal();
    this.#cutOff = -1;
    this.#point("the network heals");
    cluster.quiesce();
  }

  #layoutChanges() {
    const cluster = this.#cluster;
    const leaver = this.#prng.pick(cluster.present);
    const steps = [
      [() => cluster.add(), 4],
      [() => void new SimOperator(cluster).leave(leaver), 3],
    ];
    for (const [begin, count] of steps) {
      begin();
      const endMs = cluster.nowMs + LIMIT_MS;
      for (
        let waitMs = 300;
        cluster.present.length !== count || !cluster.isSettled();
        waitMs = 5000
      ) {
        if (cluster.nowMs > endMs) throw new Violation("the layout does not settle");
        this.#change();
        cluster.world.run(this.#prng.between(0, waitMs));
        this.#point("the layout changes");
      }
    }
  }

  /** No node of the previous point is a replica at the next one. */
  #newReplicas() {
    const cluster = this.#cluster;
    const operator = new SimOperator(cluster);
    const leavers = cluster.present;
    this.#settledPoint("before all nodes are replaced");
    this.#change();
    for (const _ of leavers) cluster.add();
    this.#untilSettled(6);
    this.#change();
    for (const leaver of leavers) this.#until(operator.leave(leaver));
    this.#untilSettled(3);
    this.#point("all nodes are replaced");
  }

  #untilSettled(nodeCount) {
    const cluster = this.#cluster;
    const isSettled = () => cluster.present.length === nodeCount && cluster.isSettled();
    cluster.waitFor("the layout settles", isSettled, LIMIT_MS);
  }

  #newProperties() {
    const set = (bucket, json) => this.#ask("PUT", `/v1/buckets/${bucket}`, JSON.stringify(json));
    for (const n of [1, 3]) {
      this.#change();
      set("resized", { n, strict: true });
      this.#point("the replication factor changes");
      this.#change();
      this.#untilSettled(3);
    }
    this.#put("kind/deleted");
    this.#settledPoint("before a bucket is a cache");
    this.#write("DELETE", "kind/deleted");
    for (const kind of [{ cache: {} }, {}]) set("kind", kind);
    this.#put("kind/new");
    this.#point("a bucket has been a cache");
  }

  // Changes that a watch would not show, or that a merge would get wrong.

  #touches() {
    const paths = ["plain", "lww", "strong"].map((bucket) => `${bucket}/session`);
    for (const path of paths) this.#write("PUT", path, "v", "?ttl=1h");
    this.#cluster.world.run(2000);
    this.#settledPoint("before touches");
    for (const path of paths) {
      this.#ask("POST", `/v1/touch/${path}?ttl=9h`);
      this.#note(path);
    }
    this.#point("after touches");
  }

  /** A lasting value is replaced by one that no point sees alive. */
  #expiry() {
    const paths = ["plain", "lww", "strong"].map((bucket) => `${bucket}/brief`);
    for (const path of paths) this.#write("PUT", path, "lasting");
    this.#settledPoint("before values expire");
    for (const path of paths) this.#write("PUT", path, "brief", "?ttl=1s");
    this.#cluster.world.run(3000);
    for (const path of paths) this.#note(path);
    this.#point("values have expired");
  }

  #oldVersions() {
    const old = hlcOfWallMs(this.#chain.nowMs - 86_400_000);
    const merge = (counter, content, wanted) => {
      const entries = [
        { actor: "1".repeat(24), counterMax: counter, values: [{ counter, ...content }] },
      ];
      this.#ask(
        "POST",
        "/v1/import/old",
        `${JSON.stringify({ key: "k", record: { v: 1, entries } })}\n`,
        { "Content-Type": "application/x-ndjson" },
      );
      if (!this.#note("old/k").includes(wanted)) throw new Violation(`the import is not ${wanted}`);
    };
    merge(old, { value: "ancient" }, "ancient");
    this.#settledPoint("after an old value");
    const hasHorizon = (node) => this.#cluster.clusterOf(node).local.time.horizon.reachedMs > 0;
    for (let count = 0; count < 6 && !this.#cluster.present.every(hasHorizon); count++) {
      this.#cluster.world.run(GC_DELAY_MS / 2);
      this.#settledPoint("the horizon advances");
    }
    merge(old + 1, { deleted: true }, "absent");
    for (const node of this.#cluster.present) {
      this.#cluster.crash(node);
      this.#cluster.restart(node);
      this.#cluster.quiesce();
    }
    this.#cluster.world.run(GC_DELAY_MS / 4);
    this.#collect();
    this.#point("after an old tombstone");
  }

  /** One replica stores a version that the others have replaced before the last point. */
  #staleReplica() {
    const { store, buckets } = this.#cluster.clusterOf(
      this.#prng.pick(this.#cluster.present),
    ).local;
    const { internalKey } = buckets.placeOf(buckets.get("plain"), utf8("stale"));
    const [older, newer] = ["older", "newer"].map((value) => {
      this.#write("PUT", "plain/stale", value);
      this.#cluster.world.run(1000);
      return store.get(internalKey).value.slice();
    });
    this.#settledPoint("before a late version");
    this.#until(store.apply(new WriteBatch().put(internalKey, older)));
    this.#point("after a late version");
    this.#until(store.apply(new WriteBatch().put(internalKey, newer)));
  }

  #writeBehindScan() {
    const [cluster, chain] = [this.#cluster, this.#chain];
    const { beforeRequest } = chain;
    for (const path of ["plain/behind-1", "plain/behind-2"]) {
      chain.beforeRequest = async (asked) => {
        if (asked !== "/v1/backup/strong") return;
        await cluster.send(this.#reachable[0], `/v1/kv/${path}`, { method: "PUT", body: "v" });
        await cluster.sleep(100);
      };
      this.#point("a key is written behind the scan");
      chain.beforeRequest = beforeRequest;
      this.#note(path);
      this.#point("after a write behind the scan");
    }
  }

  #largeValues() {
    for (const sizes of [
      [1, CHUNKED_BYTES],
      [CHUNKED_BYTES, 1],
      [1, 1],
    ]) {
      for (const [at, size] of sizes.entries())
        this.#write("PUT", `large/size-${at}`, `${++this.#count}`.padEnd(size));
      this.#point("values change their size");
    }
    const paths = [0, 1, 2, 3].map((at) => `large/page-${at}`);
    for (const path of paths) this.#write("PUT", path, path.padEnd(720_000));
    this.#point("several pages");
    for (const path of paths) this.#write("DELETE", path);
  }

  #droppedBucket() {
    this.#ask("PUT", "/v1/buckets/dropped", '{"strict":true}');
    this.#write("PUT", "dropped/first", "v");
    this.#settledPoint("before a bucket is dropped");
    this.#write("DELETE", "dropped/first");
    this.#ask("DELETE", "/v1/buckets/dropped");
    this.#cluster.world.run(1000);
    this.#point("a bucket is dropped");
    this.#write("PUT", "dropped/second", "v");
    this.#point("a bucket is used again");
  }

  #lostRanges() {
    const stores = this.#cluster.present
      .slice(1)
      .map((node) => this.#cluster.clusterOf(node).local.store);
    const value = [{ start: new Uint8Array([0]), end: new Uint8Array([1]) }];
    const { midway } = this.#chain;
    this.#chain.midway = async () => {
      for (const store of stores) {
        const snapshot = store.snapshot.bind(store);
        store.snapshot = () => Object.defineProperty(snapshot(), "lostRanges", { value });
      }
    };
    this.#expectRefusal("two damaged replicas", /too few replicas/);
    for (const store of stores) delete store.snapshot;
    this.#chain.midway = midway;
  }

  #collection() {
    const paths = Object.keys(this.#buckets).map((bucket) => `${bucket}/again`);
    for (const path of paths) this.#put(path);
    this.#point("before deletes");
    for (const path of paths) this.#write("DELETE", path);
    for (
      let rounds = 0;
      this.#ask("GET", "/v1/backup/siblings?key=again").status !== 404;
      rounds++
    ) {
      if (rounds > 10) throw new Violation("points hold up the collection");
      this.#point("tombstones wait");
      this.#cluster.world.run(GC_DELAY_MS / 2);
      this.#collect();
    }
    for (const path of paths) this.#put(path);
    this.#point("collected keys are written again");
  }

  #collectionAndOldMarker() {
    this.#collection();
    this.#cluster.world.run(GC_DELAY_MS);
    this.#expectRefusal("an old marker", /too old/);
    this.#until(this.#chain.saveFull());
  }

  #rollback() {
    for (const node of this.#cluster.present.slice(1)) {
      this.#cluster.clusterOf(node).local.data.state.lost("unsynced-crash");
      this.#cluster.quiesce();
    }
    this.#expectRefusal("a quorum that went back", /rolled back/);
    this.#until(this.#chain.saveFull());
    this.#point("after a rollback");
  }

  #collect() {
    for (const node of this.#cluster.present)
      this.#until(this.#cluster.clusterOf(node).tombstones.collector.run());
  }

  // Clients.

  #change() {
    for (const bucket of Object.keys(this.#buckets)) {
      const path = `${bucket}/${this.#prng.pick(KEYS)}`;
      if (this.#prng.chance(0.3)) this.#write("DELETE", path);
      else this.#put(path);
    }
  }

  #put(path) {
    const id = ++this.#count;
    const change = this.#prng.pick([{ increment: { n: id } }, { add: { tags: [`t${id}`] } }]);
    if (path.startsWith("crdt/")) this.#write("PATCH", path, JSON.stringify(change));
    else if (this.#isChunked(path)) this.#write("PUT", path, `${id}`.padEnd(CHUNKED_BYTES));
    else this.#write("PUT", path, `${id}`.padEnd(300 * (id % 2)), this.#prng.pick(["", "?ttl=1d"]));
  }

  /** Each point restores them all, so they are few. The simulated full backup cannot have any. */
  #isChunked(path) {
    return (
      this.#variant === "every kind of bucket" &&
      this.#points.length > 0 &&
      /^large.*\/(a|again)$/.test(path)
    );
  }

  #write(method, path, body?, query = "") {
    this.#ask(method, `/v1/kv/${path}${query}`, body, {
      ...JSON_TYPE,
      "Idempotency-Key": `i${++this.#count}`,
    });
    this.#note(path);
  }

  #note(path) {
    const shown = shownIn(this.#ask("GET", `/v1/kv/${path}`));
    this.#shown.set(path, shown);
    return shown;
  }

  async #keepWriting(path) {
    const writes = this.#busy.getOrInsert(path, []);
    for (let tick = 0; ; tick++, await this.#cluster.sleep(25)) {
      if (!this.#isSaving && tick % 40 > 0) continue;
      const write = { beganMs: this.#chain.nowMs, acknowledgedMs: Infinity };
      const id = writes.push(write) - 1;
      const init = path.startsWith("crdt/")
        ? { method: "PATCH", body: JSON.stringify({ add: { ids: [`${id}`] } }), headers: JSON_TYPE }
        : { method: "PUT", body: `${id}`.padEnd(300) };
      const { status } = await this.#cluster.send(
        this.#prng.pick(this.#reachable),
        `/v1/kv/${path}`,
        init,
      );
      if (status < 300) write.acknowledgedMs = this.#chain.nowMs;
      // The failed write must not overtake the next one.
      else await this.#cluster.sleep(3000);
    }
  }

  get #reachable() {
    return this.#cluster.present.filter(
      (node) => node !== this.#cutOff && this.#cluster.isStarted(node),
    );
  }

  #ask(method, path, body?, headers = JSON_TYPE) {
    let first = "Idempotency-Key" in headers ? { "X-Attempt": "first" } : {};
    for (let attempt = 1; ; attempt++) {
      const init = { method, body, headers: { ...headers, ...first } };
      const answer = this.#until(this.#cluster.send(this.#prng.pick(this.#reachable), path, init));
      if (answer.status !== 503) first = {};
      if (answer.status <= 300 || answer.status === 404) return answer;
      if (attempt === ATTEMPTS_MAX) throw new Violation(`${path}: ${answer.status} ${answer.text}`);
      this.#cluster.world.run(500);
    }
  }

  #until(work) {
    return this.#cluster.world.runUntil(Promise.resolve(work), LIMIT_MS);
  }

  // Points.

  #point(when) {
    this.#isSaving = true;
    this.#cluster.after(150, () => (this.#isSaving = false));
    const { at, level } = this.#until(this.#chain.addPoint());
    const point = {
      when,
      place: this.#chain.place,
      atMs: Date.parse(at),
      shown: new Map(this.#shown),
    };
    this.#check(point, `p${this.#points.push(point)}`);
    return level;
  }

  /** Ends with a point that covers others, so that the next two have only their own changes. */
  #settledPoint(when) {
    for (let count = 0; count < 2 * POINTS_PER_LEVEL && this.#point(when) === 0; count++);
  }

  #expectRefusal(what, reason) {
    const { attemptsMax } = this.#chain;
    this.#chain.attemptsMax = 1;
    const outcome = this.#until(this.#chain.addPoint().then(() => "a point", String));
    this.#chain.attemptsMax = attemptsMax;
    if (!reason.test(outcome)) throw new Violation(`${what} gives ${outcome}`);
  }

  #check({ when, place, atMs, shown }, prefix) {
    const target = this.#target;
    target.world.run(Math.max(0, this.#cluster.nowMs - target.nowMs));
    const { manifest, bodies } = this.#until(savedAt(place, atMs));
    const { fromMs, untilMs } = spanOf(manifest);
    if (untilMs !== atMs || spanOf(this.#until(savedAt(place, atMs - 1)).manifest).untilMs >= atMs)
      throw new Violation(`${when}: a point is not chosen by its end`);
    for (const { name, conflicts, strong, valueBytesMax } of manifest.buckets) {
      const path = `/v1/restore/${prefix}-${name}?until=${untilMs}`;
      const body = JSON.stringify({ conflicts, strong, valueBytesMax });
      target.request(0, path, { method: "PATCH", headers: JSON_TYPE, body });
      const { text } = target.request(0, `${path}&from=${fromMs}`, {
        method: "POST",
        headers: BYTES_TYPE,
        body: bodies.get(name),
      });
      if (!text.includes('"errors":[]') || !/"newer":0,"deleted":0/.test(text))
        throw new Violation(`${when}: the restore of ${name} says ${text}`);
    }
    const read = (path) => target.request(0, `/v1/kv/${prefix}-${path}`);
    for (const path of this.#shown.keys()) {
      const [found, wanted] = [shownIn(read(path)), shown.get(path) ?? "absent"];
      if (found !== wanted) throw new Violation(`${when}: ${path} is ${found}, want ${wanted}`);
    }
    for (const [path, writes] of this.#busy) {
      const id = Math.max(-1, ...(valuesIn(read(path)).join().match(/\d+/g) ?? []));
      const least = writes.findLastIndex(({ acknowledgedMs }) => acknowledgedMs < fromMs);
      const most = writes.findLastIndex(({ beganMs }) => beganMs <= untilMs);
      if (id < least || id > most)
        throw new Violation(`${when}: ${path} is ${id}, want ${least} to ${most}`);
    }
  }
}

function valuesIn({ status, text }) {
  if (status !== 300) return status === 404 ? [] : [text];
  return JSON.parse(text)
    .siblings.map(({ value }) => value ?? "deleted")
    .sort();
}

function shownIn(answer) {
  const values = valuesIn(answer).map((value) => `${value.trim()} (${value.length})`);
  return values.length === 0
    ? "absent"
    : `${values.join(" | ")} until ${answer.headers.get("X-Expires-At")}`;
}

export const NAMED_SCENES: Scenes = {
  "recovery points": Object.fromEntries(
    VARIANTS.map((variant) => [variant, (seed: number) => runPoints(seed, variant)]),
  ),
};
