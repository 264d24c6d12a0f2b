/**
 * ioredis over TLS, on strings, counters and lists of two buckets. One is ordinary by choice. The other has no chosen
 * kind, so the first command makes it strong.
 *
 * Each burst sends a few commands on one key through different nodes at once. Bursts do not wait for each other, so a
 * paused node does not stop the load. No command is sent twice.
 */
import { Redis, ReplyError } from "ioredis";
import { messageOf } from "../../../../src/base/errors.ts";
import { Prng } from "../../../../src/base/prng.ts";
import type { Outcome } from "../../../../src/checkers/history.ts";
import { eachOf } from "../../drills/cluster-load.ts";
import { until } from "../../until.ts";
import type { Call, CountCall, KeyCalls } from "../key-calls.ts";
import type { Documents } from "./documents.ts";

/** In the order of their database numbers. */
export const REDIS_BUCKETS = ["redis-ordinary", "redis-default"] as const;
export type RedisBucket = (typeof REDIS_BUCKETS)[number];

const TYPES = ["string", "counter", "list"] as const;
const BURST_EVERY_MS = 125;
const BURST_COMMANDS = 3;
/** Then new keys take over, so that the history of each stays short. */
const WINDOW_MS = 15_000;
const READ_SHARE = 0.3;
const DELETE_SHARE = 0.1;
const CLIENT_OPTIONS = {
  tls: {},
  commandTimeout: 5000,
  enableOfflineQueue: false,
  autoResendUnfulfilledCommands: false,
  retryStrategy: (): number => 250,
};

interface Key {
  readonly bucket: RedisBucket;
  readonly type: (typeof TYPES)[number];
  readonly name: string;
}

interface Reply extends Call {
  readonly node: number;
  readonly value?: unknown;
  readonly error?: string;
}

export class RedisClients {
  readonly calls: Record<RedisBucket, KeyCalls> = {
    "redis-ordinary": { registers: {}, counts: {}, lists: {} },
    "redis-default": { registers: {}, counts: {}, lists: {} },
  };
  /** The error replies that the manual does not name for a failure. */
  readonly strangeReplies = new Set<string>();
  commandCount = 0;
  readonly #prng: Prng;
  readonly #documents: Documents;
  readonly #nowMs: () => number;
  /** By node, and then by database. */
  readonly #connections: Redis[][] = [];
  readonly #keys = new Map<string, Key>();

  constructor(seed: string, documents: Documents, nowMs: () => number) {
    this.#prng = new Prng(`nemesis/${seed}/redis`);
    this.#documents = documents;
    this.#nowMs = nowMs;
  }

  /** Adds the next node. */
  async connect(host: string, port: number): Promise<void> {
    const own = REDIS_BUCKETS.map((_, db) => new Redis({ ...CLIENT_OPTIONS, host, port, db }));
    for (const connection of own) connection.on("error", (error) => this.#outcomeOf(error));
    this.#connections.push(own);
    await this.#untilConnected();
  }

  async run(untilMs: number): Promise<void> {
    const prng = this.#prng;
    const running = new Set<Promise<unknown>>();
    while (this.#nowMs() < untilMs) {
      const [bucket, type] = [prng.pick(REDIS_BUCKETS), prng.pick(TYPES)];
      const name = `${bucket}:${type}:${Math.floor(this.#nowMs() / WINDOW_MS)}`;
      const key = this.#keys.getOrInsert(name, { bucket, type, name });
      const first = prng.below(this.#connections.length);
      for (let i = 0; i < BURST_COMMANDS; i++) {
        const node = (first + i) % this.#connections.length;
        const sent = prng.chance(READ_SHARE) ? this.#read(node, key) : this.#write(node, key);
        const done: Promise<unknown> = sent.then(() => running.delete(done));
        running.add(done);
      }
      await Bun.sleep(BURST_EVERY_MS);
    }
    await Promise.all(running);
  }

  /** Reads every key, after everything has healed. */
  async end(): Promise<void> {
    await this.#untilConnected();
    const isAnswered = ({ outcome }: Call): boolean => outcome === "ok";
    await eachOf([...this.#keys.values()], async (key) => {
      const node = this.#prng.below(this.#connections.length);
      await until(`${key.name} is read`, () => this.#read(node, key), isAnswered);
      if (key.type !== "list") return;
      const list = (): Promise<Reply> => this.#send(node, key, "LRANGE", "0", "-1");
      const { value } = await until(`${key.name} is listed`, list, isAnswered);
      this.calls[key.bucket].lists[key.name] = value as string[]; // the reply of LRANGE
    });
  }

  close(): void {
    for (const connection of this.#connections.flat()) connection.disconnect();
  }

  async #untilConnected(): Promise<void> {
    const states = (): string[] => this.#connections.flat().map(({ status }) => status);
    await until("Redis clients are connected", states, (all) =>
      all.every((one) => one === "ready"),
    );
  }

  async #read(node: number, key: Key): Promise<Call> {
    const id = ++this.commandCount;
    const reply = await this.#send(node, key, key.type === "list" ? "LLEN" : "GET");
    if (key.type !== "string") return this.#noteCount(key, "read", `r${id}`, reply);
    const { value, ...call } = reply;
    const result = typeof value === "string" ? this.#documents.shrink(value) : undefined;
    (this.calls[key.bucket].registers[key.name] ??= []).push({ ...call, id, kind: "read", result });
    return call;
  }

  async #write(node: number, key: Key): Promise<Call> {
    const id = ++this.commandCount;
    const arg = `r${id}`;
    if (key.type === "counter")
      return this.#noteCount(key, "add", arg, await this.#send(node, key, "INCR"));
    if (key.type === "list")
      return this.#noteCount(key, "add", arg, await this.#send(node, key, "RPUSH", arg));
    const call = this.#prng.chance(DELETE_SHARE)
      ? ({ ...(await this.#send(node, key, "DEL")), kind: "delete" } as const)
      : ({
          ...(await this.#send(node, key, "SET", this.#documents.expand(arg))),
          kind: "write",
          arg,
        } as const);
    (this.calls[key.bucket].registers[key.name] ??= []).push({ ...call, id });
    return call;
  }

  #noteCount(key: Key, kind: CountCall["kind"], name: string, { value, ...call }: Reply): Call {
    const result = Number(value ?? 0);
    (this.calls[key.bucket].counts[key.name] ??= []).push({ ...call, kind, name, result });
    return call;
  }

  async #send(node: number, key: Key, command: string, ...args: string[]): Promise<Reply> {
    const connection = this.#connections[node]![REDIS_BUCKETS.indexOf(key.bucket)]!;
    const startMs = this.#nowMs();
    if (connection.status !== "ready") return { node, startMs, endMs: startMs, outcome: "fail" };
    const ending = await connection.call(command, key.name, ...args).then(
      (value) => ({ outcome: "ok", value }) as const,
      (thrown: unknown) => ({ outcome: this.#outcomeOf(thrown), error: messageOf(thrown) }),
    );
    return { node, startMs, endMs: this.#nowMs(), ...ending };
  }

  /** Timeouts and broken connections are expected, and leave the outcome unknown. */
  #outcomeOf(thrown: unknown): Outcome {
    const message = messageOf(thrown);
    if (message.startsWith("UNAVAILABLE")) return "fail";
    if (thrown instanceof ReplyError && !message.startsWith("INDETERMINATE"))
      this.strangeReplies.add(message);
    return "info";
  }
}
