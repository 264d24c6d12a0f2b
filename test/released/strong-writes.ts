/** Clients that write new and old keys of a strong bucket while its nodes are restarted, and check every result. */
import { expect } from "bun:test";
import { Prng } from "../../src/base/prng.ts";
import { checkRegister } from "../../src/checkers/linearizable.ts";
import type { RegisterCall, RegisterValue } from "../../src/checkers/register.ts";
import type { ClusterProcess } from "../harness/node-process.ts";
import { until } from "../harness/until.ts";

const BUCKET = "registers";
const CLIENTS = 3;
const LAST_READERS = 8;
const FIRST_KEYS = 32;
const PAUSE_MS = 300;
/** More than a client can make before the test's time is up. */
const ROUNDS_MAX = 10_000;
/** The acknowledged writes of each age that count as progress. */
const PROGRESS_WRITES = 5;
const [REFUSED, UNAVAILABLE, TIMED_OUT] = [412, 503, 504];

interface Reply {
  readonly call: Pick<RegisterCall, "id" | "startMs" | "endMs" | "outcome">;
  /** `undefined` if the connection has failed. */
  readonly status?: number;
  readonly value?: RegisterValue;
  readonly etag?: string;
}

export class StrongWrites {
  readonly #cluster: ClusterProcess;
  readonly #prng = new Prng("strong writes");
  /** By the number of the key. */
  readonly #calls: RegisterCall[][] = [];
  readonly #acknowledged = { new: 0, old: 0 };
  readonly #unexpected: string[] = [];
  #clients: Promise<void>[] = [];
  #isStopped = false;
  #serial = 0;

  constructor(cluster: ClusterProcess) {
    this.#cluster = cluster;
  }

  async start(): Promise<void> {
    const init = { method: "PUT", body: '{"strong":true}' };
    expect((await fetch(`${this.#cluster.url(0)}/v1/buckets/${BUCKET}`, init)).status).toBe(200);
    await Promise.all(Array.from({ length: FIRST_KEYS }, () => this.#writeNew()));
    this.#clients = Array.from({ length: CLIENTS }, () => this.#runClient());
    await this.expectProgress();
  }

  /** Waits until more writes of new keys and of old ones have been acknowledged. */
  async expectProgress(): Promise<void> {
    const before = { ...this.#acknowledged };
    await until(
      `strong writes go on from ${JSON.stringify(before)}`,
      () => this.#acknowledged,
      (now) => Math.min(now.new - before.new, now.old - before.old) >= PROGRESS_WRITES,
    );
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#clients);
  }

  /** Stops the clients, and reads each key a last time. */
  async expectLinearizable(): Promise<void> {
    await this.stop();
    const keys = this.#calls.keys();
    const readKeys = async (): Promise<void> => {
      for (const key of keys)
        await until(`k${key} is read`, async () => (await this.#read(key)).call.outcome === "ok");
    };
    await Promise.all(Array.from({ length: LAST_READERS }, readKeys));
    expect(this.#unexpected).toEqual([]);
    expect(this.#calls.flatMap((calls, key) => checkRegister(calls, `k${key}`))).toEqual([]);
  }

  async #runClient(): Promise<void> {
    for (let round = 0; round < ROUNDS_MAX && !this.#isStopped; round++) {
      await this.#writeNew();
      await this.#writeOld();
      await Bun.sleep(PAUSE_MS);
    }
  }

  async #writeNew(): Promise<void> {
    if (await this.#swap(this.#calls.push([]) - 1)) this.#acknowledged.new++;
  }

  /** Only the compare-and-swap reads first, because a read could bring the leader's copy up to date. */
  async #writeOld(): Promise<void> {
    const key = this.#prng.below(this.#prng.pick([FIRST_KEYS, this.#calls.length]));
    const write = this.#prng.pick([
      () => this.#put(key),
      () => this.#delete(key),
      () => this.#swap(key),
      async () => this.#swap(key, await this.#read(key)),
    ]);
    if (await write()) this.#acknowledged.old++;
  }

  async #read(key: number): Promise<Reply> {
    const reply = await this.#ask(key, {}, [200, 404]);
    this.#calls[key].push({ ...reply.call, kind: "read", result: reply.value });
    return reply;
  }

  async #put(key: number): Promise<boolean> {
    const arg = `v${this.#serial++}`;
    const { call } = await this.#ask(key, { method: "PUT", body: arg }, [204]);
    this.#calls[key].push({ ...call, kind: "write", arg });
    return call.outcome === "ok";
  }

  async #delete(key: number): Promise<boolean> {
    const { call } = await this.#ask(key, { method: "DELETE" }, [204]);
    this.#calls[key].push({ ...call, kind: "delete" });
    return call.outcome === "ok";
  }

  /** Expects the value that `read` has found, and an absent key otherwise. */
  async #swap(key: number, read?: Reply): Promise<boolean> {
    const [expected, arg] = [read?.value, `v${this.#serial++}`];
    const headers = expected === undefined ? { "If-None-Match": "*" } : { "If-Match": read.etag };
    const init = { method: "PUT", body: arg, headers };
    const { call, status } = await this.#ask(key, init, [204, REFUSED]);
    this.#calls[key].push({ ...call, kind: "swap", expected, arg, hasSwapped: status !== REFUSED });
    return status === 204;
  }

  /** Asks any node, also one that is down. */
  async #ask(key: number, init: RequestInit, definite: readonly number[]): Promise<Reply> {
    const url = this.#cluster.key(this.#prng.below(this.#cluster.urls.length), BUCKET, `k${key}`);
    const begun = { id: this.#serial++, startMs: performance.now() };
    // On a connection that it has used before, `fetch` may send a request twice.
    const [result] = await Promise.allSettled([
      fetch(url, { ...init, keepalive: false }).then(async (response) => ({
        status: response.status,
        etag: response.headers.get("ETag"),
        text: await response.text(),
      })),
    ]);
    const ended = { ...begun, endMs: performance.now() };
    if (result.status === "rejected") return { call: { ...ended, outcome: "info" } };
    const { status, etag, text } = result.value;
    if (![...definite, UNAVAILABLE, TIMED_OUT].includes(status))
      this.#unexpected.push(`${init.method ?? "GET"} ${url}: ${status} ${text}`);
    const outcome = definite.includes(status) ? "ok" : status === UNAVAILABLE ? "fail" : "info";
    return { call: { ...ended, outcome }, status, etag, value: status === 200 ? text : undefined };
  }
}
