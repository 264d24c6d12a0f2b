/**
 * Buckets change their kind, or are deleted, while clients write to them through every interface. Meanwhile a node is
 * cut off, or dies at one of the messages of the change. Invariants:
 *
 *   - every acknowledged write is readable at every node afterwards; only a cache may lose one, at a fault or a deletion
 *   - a refused change leaves the properties as they were, and an acknowledged one is in force at every node
 *   - when the proposer dies, the other nodes serve the bucket again without it
 */
import { Prng } from "../../../../src/base/prng.ts";
import type { Answer } from "../../../../src/simulator/clients.ts";
import { SimCluster } from "../../../../src/simulator/cluster.ts";
import type { Scenes } from "../../../planted/scenes.ts";

const CACHE = { cache: { bytesMax: 64 * 1024 } };
const LARGE = { valueBytesMax: 32 * 1024 * 1024 };
/** The properties before and after; `undefined` for a bucket that is new, or that is deleted. */
type Change = readonly [from: object | undefined, to: object | undefined];
/** Without a choice of kind, a Redis write may make the empty bucket strong right after the change. */
const ORDINARY = { strong: false };

export const CHANGES: readonly Change[] = [
  [undefined, { strong: true }],
  [undefined, CACHE],
  [{ ttl: 3600 }, { strong: true, n: 2 }],
  [{ strong: true }, ORDINARY],
  [{ strong: true }, { strong: true, n: 2 }],
  [{ strong: true }, CACHE],
  [{ strong: true }, undefined],
  [CACHE, ORDINARY],
  [CACHE, { strong: true }],
  [CACHE, undefined],
  [LARGE, CACHE],
  [LARGE, undefined],
  [LARGE, ORDINARY],
  [{}, { conflicts: "lww" }],
  [{ conflicts: "lww" }, ORDINARY],
  [{ ttl: 3600 }, undefined],
];
export const FAULTS = ["none", "cut", "proposer dies", "voter dies", "cut before"] as const;
export type Fault = (typeof FAULTS)[number];

const ROUNDS = 12;
/** Five steps between three nodes, each with a request and a response. */
const MESSAGES_MAX = 16;
const RECOVERY_MS = 8000;
const JSON_TYPE = { "Content-Type": "application/json" };

class Violation extends Error {}

/** Returns what is wrong, or "". */
export function runKindChanges(seed: number | string, rounds = ROUNDS): string {
  const run = new KindChangeRun(seed);
  const prng = new Prng(`kind changes/${seed}`);
  try {
    for (let round = 0; round < rounds; round++)
      run.round(CHANGES[prng.below(CHANGES.length)]!, FAULTS[prng.below(FAULTS.length)]!);
    run.missedOutcome(prng.pick([{ strong: true }, CACHE]));
    return "";
  } catch (thrown) {
    if (thrown instanceof Violation) return thrown.message;
    throw thrown;
  }
}

interface Write {
  readonly path: string;
  readonly init: RequestInit;
  isAcknowledged?(answer: Answer): boolean;
}

/** A bucket's document without its size, which follows the writes. */
function propertiesIn(text: string): string {
  return JSON.stringify({ ...JSON.parse(text), size: undefined });
}

export class KindChangeRun {
  readonly cluster: SimCluster;
  readonly #prng: Prng;
  /** One key whose value is "1", as an export and as a backup has it. */
  readonly #saved: { readonly exported: string; readonly backup: string };
  #rounds = 0;

  constructor(seed: number | string) {
    this.#prng = new Prng(`kind change run/${seed}`);
    const flags = { requestTimeoutMaxMs: "2s" };
    const cluster = new SimCluster(`kinds/${seed}`, { nodes: 3, flags }).form();
    this.cluster = cluster;
    // A cache drops the values of the first moments after a start.
    cluster.world.run(4000);
    cluster.request(0, "/v1/kv/source/KEY", { method: "PUT", body: "1" });
    this.#saved = {
      exported: cluster.request(0, "/v1/export/source").text,
      backup: cluster.request(0, "/v1/backup/source?key=KEY").text,
    };
  }

  /** One write of the value "1" through each interface. */
  writes(bucket: string, key: string): readonly Write[] {
    const kv = `/v1/kv/${bucket}/${key}`;
    const post = (body: string, type: string): RequestInit => ({
      method: "POST",
      headers: { "Content-Type": type },
      body: body.replace("KEY", key),
    });
    const ops = [{ op: "put", bucket, key, value: "1" }];
    const nowMs = Math.floor(this.cluster.machines[0]!.clock.wallMs());
    return [
      { path: kv, init: { method: "PUT", body: "1" } },
      { path: kv, init: { method: "PUT", body: "1", headers: { "X-Consistency": "ONE" } } },
      { path: kv, init: { method: "PATCH", body: '{"increment":1}', headers: JSON_TYPE } },
      {
        path: "/v1/batch",
        init: post(JSON.stringify({ ops }), "application/json"),
        isAcknowledged: ({ text }) => text.includes('"status":204'),
      },
      {
        path: `/redis/${bucket}`,
        init: post('["SET","KEY","1"]', "application/json"),
        isAcknowledged: ({ text }) => text.includes('"OK"'),
      },
      ...["merge", "write"].map((mode) => ({
        path: `/v1/import/${bucket}?mode=${mode}`,
        init: post(this.#saved.exported, "application/x-ndjson"),
        isAcknowledged: ({ text }: Answer) => text.includes('"imported":1'),
      })),
      {
        path: `/v1/restore/${bucket}?from=${nowMs}&until=${nowMs}`,
        init: post(this.#saved.backup, "application/octet-stream"),
        isAcknowledged: ({ text }) => text.includes('"restored":1'),
      },
    ];
  }

  round([from, to]: Change, fault: Fault): void {
    const { cluster } = this;
    const bucket = `b${this.#rounds++}`;
    const path = `/v1/buckets/${bucket}`;
    const what = `${bucket}: ${JSON.stringify(from)} to ${JSON.stringify(to)}, ${fault}`;
    const setting = (body: object): RequestInit => ({ method: "PUT", body: JSON.stringify(body) });
    if (from !== undefined && cluster.request(0, path, setting(from)).status !== 200)
      throw new Violation(`${what}: the bucket cannot be made`);
    const before = propertiesIn(cluster.request(0, path).text);
    const proposer = this.#prng.below(3);
    this.#arm(fault, proposer);
    const change = cluster
      .sleep(5)
      .then(() => cluster.send(proposer, path, to ? setting(to) : { method: "DELETE" }));
    const writes = Array.from({ length: 4 }, (_, i) => this.#write(bucket, `k${i}`, fault));
    const [answer, ...keys] = cluster.world.runUntil(Promise.all([change, ...writes]));
    cluster.onHappening = undefined;
    if (!cluster.isUp(proposer)) keys.push(this.#writeWithout(proposer, bucket, what));
    this.#recover(fault);

    const shown = cluster.present.map((index) => propertiesIn(cluster.request(index, path).text));
    if (new Set(shown).size > 1) throw new Violation(`${what}: the nodes differ: ${shown.join()}`);
    const status = typeof answer === "string" ? 504 : answer.status;
    if (status >= 400 && status !== 504 && shown[0] !== before)
      throw new Violation(`${what}: refused with ${status}, but the bucket is ${shown[0]}`);
    if (status === 200 && shown[0] !== propertiesIn((answer as Answer).text))
      throw new Violation(`${what}: acknowledged, but the bucket is ${shown[0]}`);
    const wasCache = [before, shown[0]!].some((text) => !text.includes('"cache":null'));
    const mayLoseCached = wasCache && (fault !== "none" || to === undefined);
    for (const written of keys)
      if (written !== undefined && !(written.mayBeCached && mayLoseCached))
        this.#expectReadable(bucket, written.key, what);
  }

  /** A voter is cut off between its vote and the commit, and gets writes for longer than any fence lasts. */
  missedOutcome(to: object): void {
    const { cluster } = this;
    const { names, world } = cluster;
    const bucket = `b${this.#rounds++}`;
    const what = `${bucket}: to ${JSON.stringify(to)}, a voter misses the outcome`;
    const voter = this.#prng.below(3);
    const others = names.filter((_, at) => at !== voter);
    const proposer = (voter + 1) % 3;
    const { buckets } = cluster.clusterOf(proposer).local;
    const merge = buckets.merge.bind(buckets);
    // The proposer adopts the entry at the moment at which it announces the commit.
    buckets.merge = (entries) => {
      if (cluster.clusterOf(voter).local.buckets.fences.all.some(({ vote }) => vote !== undefined))
        world.network.partition([names[voter]!], others);
      return merge(entries);
    };
    const setting = { method: "PUT", body: JSON.stringify(to) };
    const { status } = cluster.request(proposer, `/v1/buckets/${bucket}`, setting);
    buckets.merge = merge;
    if (status !== 200) throw new Violation(`${what}: the change got ${status}`);
    const writes = Array.from({ length: RECOVERY_MS / 1000 }, async (_, at) => {
      await cluster.sleep(at * 1000);
      const atOne = this.writes(bucket, `k${at}`)[1]!;
      return this.#send(voter, bucket, `k${at}`, atOne);
    });
    const keys = world.runUntil(Promise.all(writes));
    this.#recover("cut");
    for (const written of keys)
      if (written !== undefined) this.#expectReadable(bucket, written.key, what);
  }

  #arm(fault: Fault, proposer: number): void {
    const { cluster } = this;
    const voter = (proposer + 1 + this.#prng.below(2)) % 3;
    const cut = (index: number): void => {
      const others = cluster.names.filter((_, at) => at !== index);
      cluster.world.network.partition([cluster.names[index]!], others);
    };
    if (fault === "cut before") cut(voter);
    if (fault === "cut before" || fault === "none") return;
    const victim = this.#prng.below(3);
    let left = 1 + this.#prng.below(MESSAGES_MAX);
    cluster.onHappening = ({ event }) => {
      if (!event.includes("fence") || --left !== 0) return;
      cluster.after(0, () =>
        fault === "cut"
          ? cut(victim)
          : cluster.powerLoss(fault === "voter dies" ? voter : proposer),
      );
    };
  }

  /** Most writes fall into the milliseconds of the change; under a fault, some come after a fence may have expired. */
  async #write(bucket: string, key: string, fault: Fault): Promise<Written | undefined> {
    const prng = this.#prng;
    const isLate = fault !== "none" && prng.below(2) === 0;
    const [node, delayMs] = [
      prng.below(3),
      isLate ? prng.below(RECOVERY_MS) : 4 + prng.below(200) / 10,
    ];
    const writes = this.writes(bucket, key);
    const write = writes[prng.below(2) === 0 ? prng.below(2) : prng.below(writes.length)]!;
    await this.cluster.sleep(delayMs);
    return this.#send(node, bucket, key, write);
  }

  async #send(
    node: number,
    bucket: string,
    key: string,
    write: Write,
  ): Promise<Written | undefined> {
    const { cluster } = this;
    const isCache = (): boolean =>
      cluster.isStarted(node) && !cluster.clusterOf(node).local.buckets.get(bucket).kind.isDurable;
    const wasCache = isCache();
    const answer = await cluster.send(node, write.path, write.init);
    if (typeof answer === "string" || answer.status >= 300) return undefined;
    return write.isAcknowledged?.(answer) === false
      ? undefined
      : { key, mayBeCached: wasCache || isCache() };
  }

  #writeWithout(dead: number, bucket: string, what: string): Written {
    const { world } = this.cluster;
    world.run(RECOVERY_MS);
    const write = this.writes(bucket, "after")[0]!;
    const written = world.runUntil(this.#send((dead + 1) % 3, bucket, "after", write));
    if (written === undefined) throw new Violation(`${what}: the fence outlives its proposer`);
    return written;
  }

  #recover(fault: Fault): void {
    const { cluster } = this;
    if (fault === "none") return void cluster.world.run(100);
    cluster.heal();
    for (const index of cluster.present) if (!cluster.isUp(index)) cluster.restart(index);
    cluster.quiesce();
    const locals = cluster.present.map((index) => cluster.clusterOf(index).local);
    const isCalm = (): boolean =>
      locals.every(
        ({ buckets }) =>
          buckets.fences.all.length === 0 && buckets.hash === locals[0]!.buckets.hash,
      );
    cluster.waitFor("all fences are lifted", isCalm, 30_000);
  }

  #expectReadable(bucket: string, key: string, what: string): void {
    for (const index of this.cluster.present) {
      const { status, text } = this.cluster.request(index, `/v1/kv/${bucket}/${key}`);
      if (status !== 200 || text !== "1")
        throw new Violation(
          `${what}: acknowledged key ${key} is ${status} at node ${index}: ${text}`,
        );
    }
  }
}

interface Written {
  readonly key: string;
  readonly mayBeCached: boolean;
}

export const NAMED_SCENES: Scenes = {
  "kind changes": (seed) => runKindChanges(seed),
};
