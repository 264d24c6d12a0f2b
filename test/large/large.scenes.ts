/**
 * Clients that store values in chunks of a few bytes, replace and delete them, and read them slowly, in a simulated cluster in which everything goes wrong.
 *
 * A reader that reads to the end has one value as somebody sent it, never a part and never two. When all is well again each key can be read, shows a write that
 * nothing later has replaced, and after `gc-delay` nothing is left of any other upload.
 */
import { deepStrictEqual as same, throws } from "node:assert";
import { HutchError, messageOf } from "../../src/base/errors.ts";
import { Prng } from "../../src/base/prng.ts";
import { utf8, utf8Text } from "../../src/base/bytes.ts";
import type { ClientRequests } from "../../src/cluster/interface/clients/client-requests.ts";
import { levelConsistency } from "../../src/quorum/parse-consistency.ts";
import type { ReadRequest, WriteRequest } from "../../src/quorum/operation.ts";
import { decodeRecord } from "../../src/causality/record.ts";
import { bucketNameOf } from "../../src/ring/partition.ts";
import { SimCrash } from "../../src/simulated-world/crash.ts";
import { Changes } from "../../src/simulator/changes.ts";
import type { Flags } from "../../src/simulator/cluster-config.ts";
import { SimCluster } from "../../src/simulator/cluster.ts";
import { recordsAt } from "../../src/simulator/contents.ts";
import { type DrawOptions, drawPlan } from "../../src/simulator/draw-plan.ts";
import { Nemesis } from "../../src/simulator/nemesis.ts";
import { WriteBatch } from "../../src/storage/store.ts";
import { withoutHorizon } from "../support/without-horizon.ts";
import type { Scenes } from "../planted/scenes.ts";

const BUCKET = "films";
const CHUNKS = `~${BUCKET}`;
const KEYS = ["a", "b", "c"];
const CLIENTS = 4;
const CHUNK_BYTES = 64;
const HALF = "a".repeat(3 * CHUNK_BYTES);
const SIZE_MAX = 20 * CHUNK_BYTES;
const GIVE_UP_MS = 15_000;
const CHANGES: DrawOptions["changes"] = ["join", "leave", "reweigh"];
const GC_DELAY_MS = 20_000;
/** Between two looks at all tickets. */
const SWEEP_MS = 1000;
/** Long enough for the sweep to delete an abandoned upload. */
const SILENCE_MS = 2 * GC_DELAY_MS;
/** To a node that is slow to hear, and to be heard. */
const FAR_MS = 100;
/** `gc-delay` has to be longer. */
const SHORT_DELAYS = { requestTimeoutMaxMs: "2s", hintTtlMs: "3s", driftMaxMs: "10s" };
/** Each chunk lies in one. */
const BLOBS = { blobValueBytes: "32" };

/** Or the node is dead, and there is none. */
const isAnswer = (thrown: unknown): boolean =>
  thrown instanceof HutchError || thrown instanceof SimCrash;

interface Sent {
  readonly key: string;
  readonly startMs: number;
  /** Infinity where nobody knows what came of it. */
  endMs: number;
  /** Nothing for a deletion. */
  readonly text: string | undefined;
  wasDone: boolean;
}

export class LargeRun {
  readonly figures = { uploads: 0, done: 0, failed: 0, reads: 0, broken: 0 };
  readonly cluster: SimCluster;
  readonly #prng: Prng;
  readonly #plan: ReturnType<typeof drawPlan>;
  readonly #sent: Sent[] = [];
  readonly #wrong: string[] = [];
  readonly #leaving: ReadonlySet<number>;
  readonly #changes: Changes;
  readonly #nemesis: Nemesis;

  constructor(seed: number | string) {
    this.#prng = new Prng(`large/${seed}`);
    const knobs = { ...SHORT_DELAYS, ...BLOBS, partitions: "16", gcDelayMs: `${GC_DELAY_MS}ms` };
    const changes = this.#prng.chance(0.4) ? CHANGES : [];
    this.#plan = drawPlan(`large/${seed}`, { changes, knobs, clients: 0, counters: 0 });
    const { nodes, racks, knobs: flags } = this.#plan;
    this.cluster = new SimCluster(`large/${seed}`, { nodes, racks, flags }).form();
    this.#nemesis = new Nemesis(this.cluster, this.#plan);
    this.#changes = new Changes(this.cluster, this.#nemesis.troubles);
    this.#leaving = this.#changes.leaving;
  }

  /** What is wrong, "" for nothing. */
  run(): string {
    const cluster = this.cluster;
    const { world } = cluster;
    const body = `{"valueBytesMax":"1GiB"}`;
    const made = cluster.request(0, `/v1/buckets/${BUCKET}`, { method: "PUT", body });
    if (made.status !== 200) return `the bucket was not made: ${made.text}`;
    this.#nemesis.schedule(this.#plan.faults);
    const untilMs = cluster.nowMs + this.#plan.durationMs;
    const clients = Promise.all(
      Array.from({ length: CLIENTS }, (_, i) => this.#client(this.#prng.fork(`${i}`), i, untilMs)),
    );
    const changed = this.#changes.run(this.#plan.changes);
    world.run(this.#plan.durationMs);
    this.#changes.end();
    this.#nemesis.end();
    world.runUntil(clients, 120_000);
    cluster.heal();
    world.runUntil(changed, 120_000);
    this.#nemesis.troubles.bringAllBack();
    cluster.quiesce();
    for (const key of KEYS) this.#judgeKey(key);
    world.run(4 * GC_DELAY_MS);
    cluster.quiesce();
    for (const key of KEYS) this.#judgeKey(key);
    this.#judgeRoom();
    return this.#wrong.join("\n");
  }

  async #client(prng: Prng, client: number, untilMs: number): Promise<void> {
    const cluster = this.cluster;
    for (let number = 0; cluster.nowMs < untilMs; number++) {
      await cluster.sleep(prng.between(1, 400));
      const key = prng.pick(KEYS);
      const asked = cluster.present.filter(
        (i) => !this.#leaving.has(i) && cluster.isStarted(i) && cluster.isUp(i),
      );
      if (asked.length === 0) continue;
      const node = prng.pick(asked);
      if (prng.chance(0.4)) await this.#read(prng, node, key);
      else if (prng.chance(0.15)) await this.#send(node, key, undefined, prng);
      else {
        const mark = `<${client}.${number}>`;
        const size = prng.between(1, SIZE_MAX);
        await this.#send(node, key, mark.repeat(size).slice(0, Math.max(size, mark.length)), prng);
      }
    }
  }

  /** Runs at the node, as long as it lives; `undefined` where no answer came. */
  async #at<T>(
    node: number,
    work: (clients: ClientRequests) => Promise<T>,
  ): Promise<T | undefined> {
    const cluster = this.cluster;
    const { clients } = cluster.clusterOf(node);
    const working = new Promise<T>((resolve, reject) => {
      cluster.machines[node]!.clock.after(1, () => void work(clients).then(resolve, reject));
    });
    return Promise.race([working, cluster.sleep(GIVE_UP_MS).then(() => undefined)]);
  }

  async #send(node: number, key: string, text: string | undefined, prng: Prng): Promise<void> {
    const cluster = this.cluster;
    const sent: Sent = { key, startMs: cluster.nowMs, endMs: Infinity, text, wasDone: false };
    this.#sent.push(sent);
    this.figures.uploads++;
    try {
      const answer = await this.#at(node, (clients) => {
        const request = writeRequest(text === undefined ? "delete" : "put", clients);
        if (text === undefined) return clients.keys.write(BUCKET, utf8(key), request);
        const body = this.#slowly(utf8(text), prng);
        return clients.keys.writeLarge(BUCKET, utf8(key), request, body, CHUNK_BYTES);
      });
      if (answer === undefined) return;
      sent.endMs = cluster.nowMs;
      sent.wasDone = true;
      this.figures.done++;
    } catch (thrown) {
      if (!isAnswer(thrown)) this.#wrong.push(`a write threw ${messageOf(thrown)}`);
      this.figures.failed++;
    }
  }

  async *#slowly(bytes: Uint8Array, prng: Prng): AsyncGenerator<Uint8Array> {
    for (let at = 0; at < bytes.length;) {
      const end = at + prng.between(1, 3 * CHUNK_BYTES);
      if (prng.chance(0.2)) await this.cluster.sleep(prng.between(1, 300));
      yield bytes.subarray(at, end);
      at = end;
    }
  }

  async #read(prng: Prng, node: number, key: string): Promise<void> {
    this.figures.reads++;
    try {
      const texts = await this.#at(node, (clients) => this.#textsAt(clients, key, prng));
      for (const text of texts ?? []) this.#expectSent(key, text, `a read at n${node + 1}`);
    } catch (thrown) {
      if (!isAnswer(thrown)) this.#wrong.push(`a read threw ${messageOf(thrown)}`);
      this.figures.broken++;
    }
  }

  /** Of each sibling; "" for one that is a deletion. */
  async #textsAt(clients: ClientRequests, key: string, prng?: Prng): Promise<string[]> {
    const { siblings } = await clients.keys.read(BUCKET, utf8(key), readRequest(clients));
    const texts: string[] = [];
    for (const { value, large } of siblings) {
      if (large === undefined) {
        texts.push(utf8Text(value)!);
        continue;
      }
      let text = "";
      for await (const bytes of clients.keys.readLarge(BUCKET, large, 0, large.sizeBytes)) {
        text += utf8Text(bytes);
        if (prng?.chance(0.2) === true) await this.cluster.sleep(prng.between(1, 500));
      }
      texts.push(text);
    }
    return texts;
  }

  #expectSent(key: string, text: string, who: string): void {
    if (text === "") return;
    if (this.#sent.some((sent) => sent.key === key && sent.text === text)) return;
    this.#wrong.push(
      `${who} got of "${key}" what nobody sent: ${text.length} of ${text.slice(0, 20)}`,
    );
  }

  /** All is well. */
  #judgeKey(key: string): void {
    const cluster = this.cluster;
    const node = cluster.present.find((i) => !this.#leaving.has(i))!;
    let texts: string[] | undefined;
    try {
      texts = cluster.world.runUntil(
        this.#at(node, (clients) => this.#textsAt(clients, key)),
        GIVE_UP_MS * 2,
      );
    } catch (thrown) {
      this.#wrong.push(`"${key}" cannot be read when all is well: ${messageOf(thrown)}`);
      return;
    }
    if (texts === undefined) {
      this.#wrong.push(`"${key}" is not answered when all is well`);
      return;
    }
    for (const text of texts) this.#expectSent(key, text, "the last reader");
    const sent = this.#sent.filter((one) => one.key === key);
    // A deletion is forgotten after a while.
    const seen = texts.length === 0 ? [""] : texts;
    const shown = sent.filter(({ text = "" }) => seen.includes(text));
    const isLost = (by: Sent): boolean =>
      by.wasDone && shown.every(({ endMs }) => endMs < by.startMs);
    const lost = sent.find(isLost);
    if (lost !== undefined)
      this.#wrong.push(`"${key}" has lost "${lost.text?.slice(0, 10)}", which was acknowledged`);
  }

  /** Chunks and tickets that are left, of uploads that no key needs. */
  #judgeRoom(): void {
    const cluster = this.cluster;
    const needed = new Set<string>();
    for (const index of cluster.present)
      for (const [key, value] of recordsAt(cluster, index)) {
        if (bucketNameOf(key) !== BUCKET) continue;
        for (const { values } of decodeRecord(value))
          for (const { payload } of values) {
            const [name, id] = payload.meta.at(-1) ?? [];
            if (name === ":chunks") needed.add(id!);
          }
      }
    for (const [id, count] of chunksIn(cluster))
      if (!needed.has(id))
        this.#wrong.push(`${count} chunks of ${id} are left, and no key needs them`);
  }
}

/** "" for nothing wrong. */
export function runLarge(seed: number | string): string {
  for (const scenario of [
    slowUpload,
    staleTicket,
    missedTicket,
    lateMark,
    lastChunks,
    onlyCopyOfKeys,
    onlyCopyOnRelease,
  ]) {
    const wrong = scenario(seed);
    if (wrong !== "") return wrong;
  }
  return new LargeRun(seed).run();
}

/** Three nodes with the bucket of large values. */
function withBucket(name: string, own: Flags = {}): SimCluster {
  const flags = { ...SHORT_DELAYS, gcDelayMs: `${GC_DELAY_MS}ms`, ...own };
  const cluster = new SimCluster(name, { nodes: 3, flags }).form();
  cluster.request(0, `/v1/buckets/${BUCKET}`, { method: "PUT", body: `{"valueBytesMax":"1GiB"}` });
  return cluster;
}

/** Uploads `half` twice as the key `film`, and calls `pause` in between. */
function uploadHalves(cluster: SimCluster, half: string, pause: () => Promise<void>): void {
  const { clients } = cluster.clusterOf(0);
  const body = async function* (): AsyncGenerator<Uint8Array> {
    yield utf8(half);
    await pause();
    yield utf8(half);
  };
  const request = writeRequest("put", clients);
  const writing = clients.keys.writeLarge(BUCKET, utf8("film"), request, body(), CHUNK_BYTES);
  cluster.world.runUntil(writing, GIVE_UP_MS + SILENCE_MS);
}

/** An upload pauses for several sweeps, during which no key refers to its chunks. */
function slowUpload(seed: number | string): string {
  const cluster = withBucket(`slow/${seed}`);
  uploadHalves(cluster, HALF, () => cluster.sleep(4 * SWEEP_MS));
  const { text } = cluster.request(1, `/v1/kv/${BUCKET}/film`);
  return text === HALF + HALF ? "" : "the value of a slow upload cannot be read";
}

/** The client sends nothing for longer than `gc-delay`. */
function silentClient(): void {
  const cluster = withBucket("silent");
  uploadHalves(cluster, HALF, () => cluster.sleep(SILENCE_MS));
  same(cluster.request(1, `/v1/kv/${BUCKET}/film`).text, HALF + HALF);
  cluster.request(0, `/v1/kv/${BUCKET}/film`, { method: "DELETE" });
  cluster.world.run(SILENCE_MS);
  same(chunksIn(cluster).size, 0);
}

/** The uploading node cannot renew the ticket. */
function suspendedUploader(): void {
  const uploadBeside = (sleepMs: number): SimCluster => {
    const cluster = withBucket("suspended");
    const upload = () =>
      uploadHalves(cluster, HALF, async () => {
        await cluster.sleep(100);
        cluster.machines[0]!.sleep(sleepMs);
        await cluster.sleep(sleepMs + 2 * SWEEP_MS);
      });
    if (sleepMs < GC_DELAY_MS) upload();
    else throws(upload, { code: "unavailable", message: /upload it again/ });
    return cluster;
  };
  same(uploadBeside(GC_DELAY_MS / 4).request(1, `/v1/kv/${BUCKET}/film`).text, HALF + HALF);
  const cluster = uploadBeside(SILENCE_MS);
  cluster.quiesce();
  same([cluster.request(1, `/v1/kv/${BUCKET}/film`).status, chunksIn(cluster).size], [404, 0]);
}

/** `restore` sends a key with two large siblings to a new cluster. Its first call has `pause` between them. */
function siblingsToRestore(pause: (cluster: SimCluster) => Promise<void>) {
  const [origin, cluster] = [withBucket("origin"), withBucket("restored")];
  const init = { method: "PUT", body: `{"valueBytesMax":"1GiB","blindPut":"sibling"}` };
  same(origin.request(0, `/v1/buckets/${BUCKET}`, init).status, 200);
  for (const half of [HALF, `${HALF}a`]) uploadHalves(origin, half, async () => {});
  const key = utf8("film");
  const saved = origin.world.runUntil(origin.clusterOf(0).clients.backups.save(BUCKET, key))!;
  same(saved.large.length, 2);
  let count = 0;
  const source = async function* (sizeBytes: number): AsyncGenerator<Uint8Array> {
    if (count++ === 1) await pause(cluster);
    yield utf8("a".repeat(sizeBytes));
  };
  const request = { mode: "merge", isDryRun: false, fromMs: 0, untilMs: 0 } as const;
  const { backups } = cluster.clusterOf(0).clients;
  const restore = () =>
    cluster.world.runUntil(backups.restore(BUCKET, { key, record: saved.record }, request, source));
  return { cluster, restore };
}

function slowSibling(): void {
  const { cluster, restore } = siblingsToRestore((restored) => restored.sleep(SILENCE_MS));
  restore();
  const { status, headers } = cluster.request(1, `/v1/kv/${BUCKET}/film`);
  same([status, chunksIn(cluster).size], [300, 2]);
  const context = { "X-Causal-Context": headers.get("X-Causal-Context")! };
  cluster.request(0, `/v1/kv/${BUCKET}/film`, { method: "DELETE", headers: context });
  cluster.world.run(SILENCE_MS);
  same(chunksIn(cluster).size, 0);
}

function suspendedRestore(): void {
  const suspend = async (cluster: SimCluster): Promise<void> => {
    await cluster.sleep(100);
    cluster.machines[0]!.sleep(SILENCE_MS);
    await cluster.sleep(SILENCE_MS + 2 * SWEEP_MS);
  };
  const { cluster, restore } = siblingsToRestore(suspend);
  throws(restore, { code: "unavailable", message: /upload it again/ });
  restore();
  same(cluster.request(1, `/v1/kv/${BUCKET}/film`).status, 300);
}

export const LONG_UPLOADS: Readonly<Record<string, () => void>> = {
  "an upload keeps its chunks while its client is silent for longer than gc-delay": silentClient,
  "an upload fails if its node was suspended for gc-delay, and not after less": suspendedUploader,
  "a restored sibling keeps its chunks while the next one arrives": slowSibling,
  "a restore fails if its node was suspended for gc-delay between two siblings": suspendedRestore,
};

/** The node that sweeps keeps an early version of a ticket. No round of the horizon repairs that. */
export function staleTicket(seed: number | string): string {
  const cluster = withBucket(`stale/${seed}`, { repairIntervalMs: "1h" });
  withoutHorizon(cluster);
  let makeStale = async (): Promise<void> => {};
  uploadHalves(cluster, "a".repeat(16 * CHUNK_BYTES), async () => {
    await cluster.sleep(100);
    const sweeper = sweeperOf(cluster, 0);
    const { local } = cluster.clusterOf(sweeper);
    const [key, early] = [...recordsAt(cluster, sweeper)].find(([one]) => isTicket(one))!;
    makeStale = () => {
      const [batch, place] = [new WriteBatch(), local.buckets.locate(key)];
      local.data.replica.writer.put(batch, place, local.store.get(key)!.value, early);
      return local.data.replica.writer.apply(batch, [place]);
    };
  });
  cluster.world.run(200);
  cluster.world.runUntil(makeStale());
  cluster.request(0, `/v1/kv/${BUCKET}/film`, { method: "DELETE" });
  cluster.world.run(4 * GC_DELAY_MS);
  return chunksIn(cluster).size === 0 ? "" : "chunks of the deleted value are left";
}

const isTicket = (key: Uint8Array): boolean =>
  bucketNameOf(key) === CHUNKS && key[2 + CHUNKS.length + 1] === 0;

/** The node that sweeps has missed the last version of a ticket, and with it that there are more chunks. */
export function missedTicket(seed: number | string): string {
  return growingUploads(`ticket/${seed}`, async (cluster, sweeper) => {
    const { names, world } = cluster;
    const rest = names.filter((_, index) => index !== sweeper);
    world.network.partition([names[sweeper]!], rest);
  });
}

/** The node that sweeps writes a ticket anew that it has read a while ago, and there are more chunks by now. */
export function lateMark(seed: number | string): string {
  return growingUploads(`mark/${seed}`, async (cluster, sweeper) => {
    const { names, world } = cluster;
    for (const other of names)
      for (const path of [[other, names[sweeper]!] as const, [names[sweeper]!, other] as const])
        world.network.path(...path).faults = { delayMs: FAR_MS };
    // It asks both others for the key, and then for the ticket.
    let reads = 0;
    const isRead = Promise.withResolvers<void>();
    cluster.onHappening = ({ event }) => {
      if (event === "read" && ++reads === 3) isRead.resolve();
    };
    await Promise.race([isRead.promise, cluster.sleep(3 * FAR_MS + SWEEP_MS)]);
    cluster.onHappening = undefined;
  });
}

/** Something happens to the node that sweeps before the last chunks of each upload come. Once the keys are deleted all chunks have to go. */
function growingUploads(
  name: string,
  happen: (cluster: SimCluster, sweeper: number) => Promise<void>,
): string {
  const cluster = withBucket(name, { repairIntervalMs: "1h" });
  const { clients } = cluster.clusterOf(0);
  let happened = 0;
  for (let number = 0; number < 6; number++) {
    const body = async function* (): AsyncGenerator<Uint8Array> {
      yield utf8("a".repeat(16 * CHUNK_BYTES));
      await cluster.sleep(100);
      const sweeper = sweeperOf(cluster, 0);
      // The upload's own node has to go on as it was.
      if (sweeper > 0) {
        await happen(cluster, sweeper);
        happened++;
      }
      yield utf8("b".repeat(6 * CHUNK_BYTES));
    };
    const request = writeRequest("put", clients);
    const key = utf8(`film${number}`);
    cluster.world.runUntil(clients.keys.writeLarge(BUCKET, key, request, body(), CHUNK_BYTES));
    cluster.heal();
    cluster.world.run(200);
    cluster.request(0, `/v1/kv/${BUCKET}/film${number}`, { method: "DELETE" });
    cluster.quiesce();
  }
  if (happened === 0) return "the upload's own node has swept all tickets";
  cluster.world.run(4 * GC_DELAY_MS);
  const left = chunksIn(cluster).size;
  return left === 0 ? "" : `of ${left} deleted values there are chunks left`;
}

/** Two of five nodes are known to be away when the last chunks come, and the upload's own node dies soon after. What was acknowledged is whole. */
export function lastChunks(seed: number | string): string {
  const cluster = new SimCluster(`last/${seed}`, { nodes: 5, flags: SHORT_DELAYS }).form();
  const { names, world } = cluster;
  cluster.request(0, `/v1/buckets/${BUCKET}`, { method: "PUT", body: `{"valueBytesMax":"1GiB"}` });
  const { clients } = cluster.clusterOf(0);
  const text = "a".repeat(3 * CHUNK_BYTES);
  const isCut = Promise.withResolvers<void>();
  const done: string[] = [];
  // One in four ends: all of its last chunks have two owners on this side of the cut.
  for (const key of Array.from({ length: 60 }, (_, i) => `film${i}`)) {
    const body = async function* (): AsyncGenerator<Uint8Array> {
      yield utf8(text.slice(0, CHUNK_BYTES));
      await isCut.promise;
      yield utf8(text.slice(CHUNK_BYTES));
    };
    const request = writeRequest("put", clients);
    const writing = clients.keys.writeLarge(BUCKET, utf8(key), request, body(), CHUNK_BYTES);
    writing.then(
      () => done.push(key),
      () => undefined,
    );
  }
  world.run(1000);
  world.network.partition(names.slice(0, 3), names.slice(3));
  world.run(GIVE_UP_MS);
  isCut.resolve();
  world.run(GIVE_UP_MS);
  cluster.crash(0);
  cluster.heal();
  cluster.restart(0);
  cluster.quiesce();
  if (done.length === 0) return "no upload has ended";
  const lost = done.filter((key) => cluster.request(1, `/v1/kv/${BUCKET}/${key}`).text !== text);
  return lost.length === 0 ? "" : `${lost.join()} were acknowledged, and are not whole`;
}

/**
 * One node alone has the keys, and is cut off for longer than `gc-delay`. The others know of no version that needs the chunks, and have to keep them all the same.
 */
export function onlyCopyOfKeys(seed: number | string, hasHorizon = true): string {
  const cluster = withBucket(`only/${seed}`);
  if (!hasHorizon) withoutHorizon(cluster);
  const { names, world } = cluster;
  const { clients } = cluster.clusterOf(0);
  const all = Array.from({ length: 60 }, (_, i) => `film${i}`);
  const keys = all.filter((key) => cluster.ownersOf(BUCKET, key)[0] === 0).slice(0, 6);
  const text = "a".repeat(3 * CHUNK_BYTES);
  // All chunks are stored, and no key is.
  const isCut = Promise.withResolvers<void>();
  const write = clients.keys.write.bind(clients.keys);
  clients.keys.write = (...args) => isCut.promise.then(() => write(...args));
  const one = { ...readRequest(clients), consistency: levelConsistency("ONE", 3, false) };
  const writing = keys.map((key) => {
    const body = async function* (): AsyncGenerator<Uint8Array> {
      yield utf8(text);
    };
    const request = { ...writeRequest("put", clients), ...one };
    return clients.keys.writeLarge(BUCKET, utf8(key), request, body(), CHUNK_BYTES);
  });
  world.run(1000);
  world.network.partition([names[0]!], names.slice(1));
  isCut.resolve();
  world.runUntil(Promise.all(writing), GIVE_UP_MS);
  clients.keys.write = write;
  world.run(3 * GC_DELAY_MS);
  cluster.heal();
  cluster.quiesce();
  const lost = keys.filter((key) => cluster.request(1, `/v1/kv/${BUCKET}/${key}`).text !== text);
  return lost.length === 0 ? "" : `${lost.join()} cannot be read any more`;
}

/** No horizon protects the chunks. */
function onlyCopyOnRelease(seed: number | string): string {
  return onlyCopyOfKeys(seed, false);
}

/** Of the youngest upload: the node that looks after its ticket. */
function sweeperOf(cluster: SimCluster, asked: number): number {
  const { view } = cluster.clusterOf(asked);
  let newest = { counter: 0, partition: 0 };
  for (const index of cluster.present)
    for (const [key, value] of recordsAt(cluster, index)) {
      const [entry] = decodeRecord(value);
      if (isTicket(key) && entry!.counterMax > newest.counter)
        newest = { counter: entry!.counterMax, partition: key[0]! * 256 + key[1]! };
    }
  const [first] = view.walk(newest.partition);
  return cluster.present.find((index) => cluster.clusterOf(index).view.self === first)!;
}

/** Records that are no deletions, by the id of their upload. */
export function chunksIn(cluster: SimCluster): ReadonlyMap<string, number> {
  const found = new Map<string, number>();
  for (const index of cluster.present)
    for (const [key, value] of recordsAt(cluster, index)) {
      if (bucketNameOf(key) !== CHUNKS) continue;
      const payloads = decodeRecord(value).flatMap(({ values }) => values);
      if (payloads.every(({ payload }) => payload.isTombstone)) continue;
      const at = 2 + CHUNKS.length + 2;
      const id = key.subarray(at, at + 16);
      const name = id.toBase64({ alphabet: "base64url", omitPadding: true });
      found.set(name, (found.get(name) ?? 0) + 1);
    }
  return found;
}

export function readRequest(clients: ClientRequests): ReadRequest {
  const n = clients.keys.effectiveN(BUCKET);
  return { consistency: levelConsistency("QUORUM", n, false), timeoutMs: 2000, session: "" };
}

export function writeRequest(kind: "put" | "delete", clients: ClientRequests): WriteRequest {
  return {
    ...readRequest(clients),
    ...{ kind, value: new Uint8Array(0), contentType: "", contentEncoding: "", meta: [] },
    ...{
      expiry: { kind: "default" },
      context: "",
      condition: { kind: "none" },
      idempotencyKey: "",
    },
  };
}

export const NAMED_SCENES: Scenes = {
  large: (seed) => runLarge(seed),
  "long uploads": () => {
    for (const scene of Object.values(LONG_UPLOADS)) scene();
    return "";
  },
};
