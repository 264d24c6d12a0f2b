/** Each kind of call to hutch, in the bucket of its name. Only the kinds of `hutch/client` retry, and choose their node. */
import { type HutchClient, text } from "../../src/client/index.ts";
import { type Kind, type Read, type Write, counts, deletes, reads, writes } from "./ledgers.ts";
import { CallFailure } from "./open-loop.ts";
import { KINDS, type KindName } from "./plan.ts";

type HeaderValues = Readonly<Record<string, string>>;

export const BUCKETS = {
  ...Object.fromEntries(KINDS.map((name) => [name, {}])),
  incr: { strong: false },
  "hot-incr": { strong: false },
  "strong-put": { strong: true },
  "strong-get": { strong: true },
  cache: { cache: { bytesMax: "16MiB" } },
} as const;

/** Sends each request once, to the nodes in turn. */
export class PlainBucket {
  readonly name: KindName;
  readonly #urls: readonly string[];
  readonly #token: string;
  #turn = 0;

  constructor(name: KindName, urls: readonly string[], token: string) {
    this.name = name;
    this.#urls = urls;
    this.#token = token;
  }

  key(
    method: string,
    key: string,
    body: string | null = null,
    headers: HeaderValues = {},
  ): Promise<Reply> {
    return this.#send(method, `/v1/kv/${this.name}/${key}`, body, headers);
  }

  async command(...words: readonly string[]): Promise<number> {
    const { body } = await this.#send("POST", `/redis/${this.name}`, JSON.stringify(words), {});
    return Number(JSON.parse(body).result);
  }

  async #send(
    method: string,
    path: string,
    sent: string | null,
    own: HeaderValues,
  ): Promise<Reply> {
    const url = this.#urls[this.#turn++ % this.#urls.length] + path;
    const headers = { ...own, Authorization: `Bearer ${this.#token}` };
    const response = await fetch(url, { method, body: sent, headers });
    const body = await response.text();
    const isAbsent = method === "GET" && response.status === 404;
    if (response.ok || isAbsent) return { body, isAbsent, etag: response.headers.get("etag") };
    const code = /"(?:code|error)": ?"([\w-]+)/.exec(body)?.[1] ?? "";
    throw new CallFailure(`${response.status} ${code}`.trim(), `${url}: ${body.trim()}`);
  }
}

interface Reply {
  readonly body: string;
  readonly isAbsent: boolean;
  readonly etag: string | null;
}

export function hutchKind(plain: PlainBucket, client: HutchClient): Kind {
  const texts = client.bucket(plain.name, { codec: text() });
  const numbers = client.bucket<number>(plain.name);
  const put: Write = (key, value) => plain.key("PUT", key, value);
  const putAll: Write = (key, value) => plain.key("PUT", key, value, { "X-Consistency": "ALL" });
  const putKeyed: Write = (key, value) =>
    plain.key("PUT", key, value, { "Idempotency-Key": crypto.randomUUID() });
  const fill: Write = (key, value) => texts.put(key, value);
  const get: Read = (key) =>
    plain.key("GET", key).then(({ body, isAbsent }) => (isAbsent ? [] : [body]));
  const readBack: Read = async (key) => {
    const entry = await texts.getEntry(key);
    return (entry.kind === "siblings" ? entry.siblings : [entry]).flatMap(
      ({ value }) => value ?? [],
    );
  };
  const countOf = async (key: string): Promise<number> => (await numbers.get(key)) ?? 0;
  const incr = (keyCount?: number): Kind =>
    counts(
      (key) => plain.command("INCR", key),
      (key) => plain.command("GET", key),
      keyCount,
    );
  const makers: Record<KindName, () => Kind> = {
    get: () => reads(fill, get),
    put: () => writes(put, readBack),
    patch: () =>
      counts(async (key) => void (await plain.key("PATCH", key, '{"increment":1}')), countOf),
    delete: () => deletes(fill, (key) => plain.key("DELETE", key), readBack),
    "put-if": () => writes(conditionalPut(plain), readBack),
    incr,
    "strong-put": () => writes(put, readBack),
    "strong-get": () => reads(fill, get),
    cache: () => cacheCalls(put, get),
    all: () => writes(putAll, readBack),
    publish: () => ({ call: (index) => plain.command("PUBLISH", "news", `${index}`) }),
    "client-patch": () =>
      counts(async (key) => void (await numbers.patch(key, { increment: 1 })), countOf),
    "client-update": () => writes((key, value) => texts.update(key, () => value), readBack),
    "put-keyed": () => writes(putKeyed, readBack),
    "hot-incr": () => incr(1),
    // The sick node probably coordinates one of these counters.
    "few-incr": () => incr(7),
  };
  return makers[plain.name]();
}

function conditionalPut(plain: PlainBucket): Write {
  const etags = new Map<string, string | null>();
  return async (key, value) => {
    const etag = etags.get(key);
    const condition = etag ? { "If-Match": etag } : { "If-None-Match": "*" };
    etags.set(key, (await plain.key("PUT", key, value, condition)).etag);
  };
}

/** One call of five is a write. It is not read back, because a cache may lose it. */
function cacheCalls(put: Write, get: Read): Kind {
  const reading = reads(put, get, true);
  const writing = writes((key, value) => put(`written-${key}`, value), get);
  return { ...reading, call: (index) => (index % 5 === 0 ? writing : reading).call(index) };
}
