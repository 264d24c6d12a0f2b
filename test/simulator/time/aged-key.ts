/** One key with a single writer, which knows the value that the key must have, and each kind of write to it. */
import { hlcOfWallMs } from "../../../src/causality/hlc.ts";
import type { Answer } from "../../../src/simulator/clients.ts";
import type { SimCluster } from "../../../src/simulator/cluster.ts";

/** As in docs/reference/limits.md. */
const CONTEXT_CHARACTERS_MAX = 8192;
const JOB_LOOKS_MAX = 100;
const JSON_TYPE = { "Content-Type": "application/json" };

type Headers = Record<string, string>;

export class AgedKey {
  readonly cluster: SimCluster;
  readonly bucket: string;
  readonly name: string;
  /** `undefined` while the key is absent. */
  value: any = undefined;
  /** The node that takes the next request. */
  node = 0;
  /** Counts the writes. */
  age = 0;
  #etag = "";
  #context = "";

  constructor(cluster: SimCluster, bucket: string, name: string) {
    this.cluster = cluster;
    this.bucket = bucket;
    this.name = name;
  }

  get path(): string {
    return `/v1/kv/${this.bucket}/${this.name}`;
  }

  /** The condition that the last response allows. */
  get ifUnchanged(): Headers {
    return this.value === undefined ? { "If-None-Match": "*" } : { "If-Match": this.#etag };
  }

  get context(): Headers {
    return this.#context === "" ? {} : { "X-Causal-Context": this.#context };
  }

  /** Throws unless the first attempt succeeds. */
  async send(method: string, path: string, body?: unknown, more: Headers = {}): Promise<Answer> {
    const init = { method, headers: { ...JSON_TYPE, ...more }, body: JSON.stringify(body) };
    const heard = await this.cluster.send(this.node, path, init);
    const what = `${method} ${path} at write ${this.age}`;
    if (typeof heard === "string") throw this.cluster.broken(what, heard);
    const isMiss = method === "GET" && heard.status === 404;
    if ((heard.status < 300 || isMiss) && !/"error(s":\[\{|":)/.test(heard.text)) return heard;
    throw this.cluster.broken(what, `${heard.status} ${heard.text.slice(0, 400)}`);
  }

  /** @param value what the key holds afterwards */
  async write(method: string, body: unknown, value: unknown, headers: Headers = {}): Promise<void> {
    const answer = await this.send(method, this.path, body, headers);
    this.value = value;
    this.#keepVersion(answer, value !== undefined);
  }

  put(value: unknown, headers: Headers = {}): Promise<void> {
    return this.write("PUT", value, value, headers);
  }

  async post(path: string, body: unknown, value: unknown): Promise<Answer> {
    const answer = await this.send("POST", path, body);
    this.value = value;
    return answer;
  }

  async read(): Promise<unknown> {
    const answer = await this.send("GET", this.path);
    this.#keepVersion(answer, answer.status !== 404);
    return answer.status === 404 ? undefined : JSON.parse(answer.text);
  }

  async expectValue(): Promise<void> {
    const shown = await this.read();
    if (!Bun.deepEquals(shown, this.value)) throw this.#wrong("value", JSON.stringify(shown));
  }

  #keepVersion({ headers }: Answer, isLive: boolean): void {
    this.#etag = headers.get("ETag") ?? "";
    this.#context = headers.get("X-Causal-Context") ?? "";
    if (!isLive) return;
    if (!/^"[0-9a-f]{16}"$/.test(this.#etag)) throw this.#wrong("ETag", this.#etag);
    if (this.#context === "" || this.#context.length > CONTEXT_CHARACTERS_MAX)
      throw this.#wrong("context", this.#context);
  }

  #wrong(what: string, found = "none"): Error {
    const how = `"${found.slice(0, 400)}"`;
    return this.cluster.broken(`the ${what} of ${this.path} at write ${this.age}`, how);
  }
}

export type Write = (key: AgedKey) => Promise<unknown>;

function replace(key: AgedKey, headers: Headers = {}): Promise<void> {
  const value = { n: key.age, path: [52, key.age, 52], tags: ["a", "b"] };
  return key.write("PATCH", { replace: value }, value, headers);
}

function increment(key: AgedKey, headers: Headers = {}): Promise<void> {
  const value = { ...key.value, n: (key.value?.n ?? 0) + 1 };
  return key.write("PATCH", { increment: { n: 1 } }, value, headers);
}

function remove(key: AgedKey, headers: Headers = {}): Promise<void> {
  return key.write("DELETE", undefined, undefined, headers);
}

async function removeByPrefix(key: AgedKey): Promise<void> {
  const path = `/v1/deletions/${key.bucket}?prefix=${key.name}`;
  const job = (await key.post(path, undefined, undefined)).headers.get("Location")!;
  for (let looks = 0; looks < JOB_LOOKS_MAX; looks++) {
    await key.cluster.sleep(400);
    if ((await key.send("GET", job)).text.includes('"state":"done"')) return;
  }
  throw key.cluster.broken(`${job} does not end`);
}

/** As an export of another cluster has the key. */
function exported({ cluster, node, name, age }: AgedKey): object {
  const counter = hlcOfWallMs(cluster.machines[node]!.clock.wallMs() - 1000);
  const values = [{ counter, value: `${age}` }];
  const entries = [{ actor: "e".repeat(24), counterMax: counter, values }];
  return { key: name, record: { v: 1, entries } };
}

function redis(key: AgedKey, command: readonly string[], value: unknown): Promise<Answer> {
  return key.post(`/redis/${key.bucket}`, command, value);
}

const inTurn =
  (...writes: readonly Write[]): Write =>
  (key) =>
    writes[key.age % writes.length]!(key);

/** The writes that every bucket takes, by the names of their keys. */
export const PLAIN_WRITES: Record<string, Write> = {
  "put-with-context": (key) => key.put(key.age, key.context),
  "put-if-match": (key) => key.put(key.age, { ...key.ifUnchanged, ...key.context }),
  "create-and-delete": (key) =>
    key.value === undefined
      ? key.put(key.age, { ...key.ifUnchanged, ...key.context })
      : remove(key, key.ifUnchanged),
  touch: (key) =>
    key.value === undefined
      ? key.put(key.age, { "X-TTL": "1h" })
      : key.send("POST", `/v1/touch/${key.bucket}/${key.name}`, undefined, {
          "X-TTL": `${Math.round(3600 * 1.2 ** (key.age % 50))}`,
        }),
  "redis-counter": (key) => redis(key, ["INCR", key.name], (key.value ?? 0) + 1),
  "import-of-an-export": (key) =>
    key.post(`/v1/import/${key.bucket}?mode=write`, exported(key), key.age),
};

/** These leave siblings in a bucket with `"blindPut":"sibling"`. */
export const BLIND_WRITES: Record<string, Write> = {
  put: (key) => key.put(key.age, { "Idempotency-Key": `${key.age}` }),
  batch: (key) => {
    const put = { op: "put", bucket: key.bucket, key: key.name, value: `${key.age}` };
    return key.post("/v1/batch", { ops: [put] }, key.age);
  },
};

/** A cache has no list of its keys. */
export const LISTED_WRITES: Record<string, Write> = {
  "deletion-by-prefix": (key) => (key.age % 10 === 5 ? removeByPrefix(key) : key.put(key.age)),
};

/** An `lww` bucket refuses these. */
export const UPDATES: Record<string, Write> = {
  replace: (key) => replace(key),
  "replace-if-match": (key) => replace(key, key.ifUnchanged),
  increment: (key) => increment(key, { "Idempotency-Key": `${key.age}` }),
  "all-if-match": inTurn(
    (key) => replace(key, key.ifUnchanged),
    (key) => increment(key, key.ifUnchanged),
    (key) => (key.value === undefined ? replace(key) : remove(key, key.ifUnchanged)),
    (key) => increment(key, key.ifUnchanged),
  ),
  "members-and-fields": (key) => {
    const { age } = key;
    const change = {
      add: { tags: [age] },
      remove: { tags: [age - 1] },
      increment: { [`n${age}`]: 1 },
      delete: [`n${age - 1}`],
      set: { last: age },
    };
    return key.write("PATCH", change, { tags: [age], [`n${age}`]: 1, last: age });
  },
};
