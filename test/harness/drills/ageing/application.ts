/**
 * The clients of the ageing drill. They remember every acknowledged write, and so know what a read must return and how
 * many bytes the replicas must keep. Values are random, so compression does not change that number.
 */
import { randomBytes } from "node:crypto";
import { forEachConcurrently } from "../../../../src/cluster/peers/pacing/for-each-concurrently.ts";
import { until } from "../../until.ts";
import type { Requests, Result } from "./requests.ts";

export interface Write {
  readonly bucket: string;
  readonly key: string;
  readonly bytes: number;
  readonly ttlSeconds?: number;
}

/** The live bytes of all nodes together lie between the two, once the cluster has dropped all dead values. */
export interface ExpectedBytes {
  readonly min: number;
  readonly max: number;
}

interface Stored {
  readonly write: Write;
  readonly digest: number | bigint;
  isRead: boolean;
}

interface Bucket {
  n: number;
  isDropped: boolean;
  readonly keys: Map<string, Stored>;
}

const DEFAULT_N = 3;
/** The key, version and index entry of one replica, or its tombstone. */
const RECORD_BYTES_MAX = 80;
const BATCH_OPERATIONS_MAX = 500;
const BATCH_BYTES_MAX = 512 * 1024;
const BATCHES_AT_ONCE = 2;
const DELETION_MS_MAX = 300_000;
const DELETION_POLL_MS = 200;
const VIOLATIONS_MAX = 50;

export class Application {
  /** The first `VIOLATIONS_MAX`. */
  readonly violations: string[] = [];
  acknowledgedCount = 0;
  readonly #requests: Requests;
  readonly #buckets = new Map<string, Bucket>();

  constructor(requests: Requests) {
    this.#requests = requests;
  }

  async setProperties(name: string, properties: Readonly<Record<string, unknown>>): Promise<void> {
    const { n } = await this.#requests.json<{ n: number }>(
      "PATCH",
      `/v1/buckets/${name}`,
      properties,
    );
    this.#bucket(name).n = n;
  }

  /** Writes in batches and in this order. The keys are distinct. */
  async writeAll(writes: readonly Write[]): Promise<void> {
    await forEachConcurrently(BATCHES_AT_ONCE, batchesOf(writes), async (batch) => {
      const values = batch.map(({ bytes }) => randomBytes(bytes));
      const ops = batch.map(({ bucket, key, ttlSeconds: ttl }, index) => {
        return { op: "put", bucket, key, ttl, valueB64: values[index]!.toString("base64") };
      });
      for (const [index, result] of (await this.#requests.batch(ops)).entries())
        this.#noteOutcome(batch[index]!, values[index]!, result);
    });
  }

  /** One PUT. No other write of the key may be in flight. */
  async put(write: Write, value: Uint8Array = randomBytes(write.bytes)): Promise<void> {
    const path = `/v1/kv/${write.bucket}/${write.key}`;
    this.#noteOutcome(write, value, await this.#requests.send("PUT", path, { body: value }));
  }

  /** Deletes the keys and then the properties, as `hutch buckets delete --with-keys` does. */
  async drop(name: string): Promise<void> {
    const path = `/v1/deletions/${name}`;
    const { id } = await this.#requests.json<{ id: string }>("POST", `${path}?all=1`);
    const job = await until(
      `the keys of ${name} are deleted`,
      () => this.#requests.json<{ state: string }>("GET", `${path}/${id}`),
      ({ state }) => state !== "running",
      DELETION_MS_MAX,
      DELETION_POLL_MS,
    );
    if (job.state !== "done") throw new Error(`Cannot drop ${name}: ${JSON.stringify(job)}`);
    await this.#requests.json("DELETE", `/v1/buckets/${name}`);
    this.#bucket(name).isDropped = true;
  }

  /** Counts each value with a TTL as expired. */
  get expectedBytes(): ExpectedBytes {
    let [valueBytes, recordCount] = [0, 0];
    for (const { n, isDropped, keys } of this.#buckets.values()) {
      recordCount += n * keys.size;
      if (isDropped) continue;
      for (const { write } of keys.values())
        if (write.ttlSeconds === undefined) valueBytes += n * write.bytes;
    }
    return { min: valueBytes, max: valueBytes + recordCount * RECORD_BYTES_MAX };
  }

  /**
   * Lists every dropped bucket, and reads all keys of the others, or those whose last write was not read yet. No write
   * may be in flight, and all TTLs must have passed.
   */
  async verify(which: "all" | "unread"): Promise<void> {
    const due: Write[] = [];
    for (const [name, { isDropped, keys }] of this.#buckets) {
      if (isDropped) await this.#verifyEmpty(name);
      else
        for (const { write, isRead } of keys.values())
          if (which === "all" || !isRead) due.push(write);
    }
    await this.#verifyKeys(due);
  }

  async #verifyEmpty(name: string): Promise<void> {
    const { keys } = await this.#requests.json<{ keys: unknown[] }>(
      "GET",
      `/v1/kv/${name}?limit=1`,
    );
    if (keys.length > 0) this.#report(`the dropped bucket ${name} has ${JSON.stringify(keys)}`);
  }

  async #verifyKeys(writes: readonly Write[]): Promise<void> {
    await forEachConcurrently(BATCHES_AT_ONCE, batchesOf(writes), async (batch) => {
      const results = await this.#requests.batch(
        batch.map(({ bucket, key }) => ({ op: "get", bucket, key })),
      );
      for (const [index, { bucket, key }] of batch.entries()) {
        const stored = this.#bucket(bucket).keys.get(key)!;
        stored.isRead = true;
        const complaint = complaintOf(stored, results[index]!);
        if (complaint !== undefined) this.#report(`${bucket}/${key} ${complaint}`);
      }
    });
  }

  #noteOutcome(write: Write, value: Uint8Array, { status, problem }: Result): void {
    if (status !== 204)
      return this.#report(
        `a write of ${write.bucket}/${write.key} got ${status}: ${problem?.detail}`,
      );
    this.acknowledgedCount++;
    this.#bucket(write.bucket).keys.set(write.key, {
      write,
      digest: Bun.hash(value),
      isRead: false,
    });
  }

  #report(violation: string): void {
    if (this.violations.length < VIOLATIONS_MAX) this.violations.push(violation);
  }

  #bucket(name: string): Bucket {
    const bucket = this.#buckets.get(name) ?? { n: DEFAULT_N, isDropped: false, keys: new Map() };
    this.#buckets.set(name, bucket);
    return bucket;
  }
}

function batchesOf(writes: readonly Write[]): Write[][] {
  const batches: Write[][] = [];
  let bytes = Infinity;
  for (const write of writes) {
    if (bytes >= BATCH_BYTES_MAX || batches.at(-1)!.length === BATCH_OPERATIONS_MAX) {
      batches.push([]);
      bytes = 0;
    }
    batches.at(-1)!.push(write);
    bytes += write.bytes;
  }
  return batches;
}

/** A repeated write may have left its value as two siblings. */
function complaintOf({ write, digest }: Stored, result: Result): string | undefined {
  const { status, siblings = [result] } = result;
  if (write.ttlSeconds !== undefined)
    return status === 404 ? undefined : `has expired, and its read got ${status}`;
  if (status !== 200 && status !== 300) return `was acknowledged, and its read got ${status}`;
  const isAcknowledged = siblings.every(
    ({ value = "", valueB64 }) =>
      Bun.hash(valueB64 === undefined ? value : Buffer.from(valueB64, "base64")) === digest,
  );
  return isAcknowledged ? undefined : "has another value than the acknowledged one";
}
