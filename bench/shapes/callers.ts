/** One caller with its own connection, to hutch or to etcd. It never retries, and throws the code of an error. */
import { HutchClient } from "../../src/client/index.ts";
import type { Target } from "../../src/load/lane.ts";
import { type EtcdClient, etcdClient } from "../support/etcd-client.ts";
import { HttpConnection } from "./http-connection.ts";

export interface Range {
  readonly prefix?: string;
  readonly start?: string;
  readonly limit: number;
  readonly values?: boolean;
  readonly reverse?: boolean;
}

export interface Entry {
  readonly key: string;
  readonly value: string | undefined;
  readonly size?: number;
}

export interface StoreCaller {
  get(bucket: string, key: string): Promise<string | undefined>;
  put(bucket: string, key: string, value: string): Promise<void>;
  list(bucket: string, range: Range): Promise<Entry[]>;
  /** Deletes the keys that have no value. */
  writeAll(bucket: string, entries: readonly Entry[], isStrong?: boolean): Promise<void>;
  close(): void;
}

export function expectThat(isRight: boolean, problem: string): void {
  if (!isRight) throw new Error(problem);
}

export const JSON_BODY = "Content-Type: application/json\r\n";

export class HutchCaller implements StoreCaller {
  readonly #http: HttpConnection;
  readonly #redisUrl: string;
  readonly #url: string;
  #redis: Bun.RedisClient | undefined;
  #client: HutchClient | undefined;

  constructor(target: Target, redisPort = 0) {
    this.#http = new HttpConnection(target);
    this.#redisUrl = `redis://${target.hostname}:${redisPort}`;
    this.#url = `http://${target.hostname}:${target.port}`;
  }

  /** For the adapters. Unlike the other calls, it retries. */
  get client(): HutchClient {
    return (this.#client ??= new HutchClient({ urls: [this.#url] }));
  }

  /** Returns the body of a successful response. */
  async request(method: string, path: string, body?: string, headers?: string): Promise<string> {
    const response = await this.#http.request(method, path, body, headers);
    if (response.status < 300) return response.body;
    throw new Error(/"code":"([^"]+)"/.exec(response.body)?.[1] ?? `HTTP ${response.status}`);
  }

  redis(command: string, ...words: string[]): Promise<unknown> {
    this.#redis ??= new Bun.RedisClient(this.#redisUrl, { autoReconnect: false });
    return this.#redis.send(command, words);
  }

  get(bucket: string, key: string): Promise<string> {
    return this.request("GET", `/v1/kv/${bucket}/${key}`);
  }

  async put(bucket: string, key: string, value: string): Promise<void> {
    await this.request("PUT", `/v1/kv/${bucket}/${key}`, value, "Content-Type: text/plain\r\n");
  }

  async add(bucket: string, key: string, members: readonly string[]): Promise<void> {
    const body = JSON.stringify({ add: members });
    await this.request("PATCH", `/v1/kv/${bucket}/${key}`, body, "Prefer: return=minimal\r\n");
  }

  /** Follows the cursor of a page that ends early. */
  async list(bucket: string, { limit, ...range }: Range): Promise<Entry[]> {
    const query = Object.entries(range).map(([name, value]) => `&${name}=${value}`);
    const entries: Entry[] = [];
    for (let cursor = ""; ;) {
      const path = `/v1/kv/${bucket}?limit=${limit - entries.length}${query.join("")}${cursor}`;
      const page = JSON.parse(await this.request("GET", path));
      if (page.partial) throw new Error("partial page");
      entries.push(...page.keys);
      if (page.complete || entries.length >= limit) return entries;
      cursor = `&cursor=${page.cursor}`;
    }
  }

  async writeAll(
    bucket: string,
    entries: readonly Entry[],
    isStrong: boolean = false,
  ): Promise<void> {
    const ops = entries.map((entry) => ({
      op: entry.value === undefined ? "delete" : "put",
      bucket,
      ...entry,
    }));
    const level = isStrong ? "" : "X-Consistency: ALL\r\n";
    const headers = `${JSON_BODY}${level}X-Timeout: 20s\r\n`;
    const body = await this.request("POST", "/v1/batch", JSON.stringify({ ops }), headers);
    const failed = JSON.parse(body).results.find(({ status }: Response) => status >= 300);
    if (failed !== undefined) throw new Error(`Cannot load "${bucket}": ${JSON.stringify(failed)}`);
  }

  close(): void {
    this.#http.close();
    this.#redis?.close();
  }
}

export class EtcdCaller implements StoreCaller {
  readonly #target: Target;
  #client: EtcdClient | undefined;

  constructor(target: Target) {
    this.#target = target;
  }

  async #connected(): Promise<EtcdClient> {
    return (this.#client ??= await etcdClient(this.#target));
  }

  async get(bucket: string, key: string): Promise<string | undefined> {
    const [found, further] = await (
      await this.#connected()
    ).range(`${bucket}/${key}`, "", { values: true });
    if (further !== undefined) throw new Error("wrong number of keys");
    return found?.value?.toString("latin1");
  }

  async put(bucket: string, key: string, value: string): Promise<void> {
    await (await this.#connected()).put(`${bucket}/${key}`, Buffer.from(value));
  }

  async list(bucket: string, range: Range): Promise<Entry[]> {
    const { prefix = "", start = prefix } = range;
    const client = await this.#connected();
    const found = await client.range(`${bucket}/${start}`, `${bucket}/${prefix}~`, range);
    return found.map(({ key, value }) => ({
      key: key.toString("latin1", bucket.length + 1),
      value: value?.toString("latin1"),
    }));
  }

  async writeAll(bucket: string, entries: readonly Entry[]): Promise<void> {
    const client = await this.#connected();
    await client.putAll(entries.map(({ key, value }) => [`${bucket}/${key}`, value]));
  }

  close(): void {
    this.#client?.close();
  }
}
