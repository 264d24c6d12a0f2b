/**
 * A model test of the client. A seeded program of unawaited writes, touches, reused arguments, aborts and leases runs
 * against simulated nodes whose connections hang, are reset and respond late. Three of four seeds coalesce their calls.
 *
 *   registers   a key holds the result of its acknowledged writes in the order of their calls; a write with an unknown
 *               outcome may take effect at any later point, and a refused one never does
 *   counters    every acknowledged increment counts, and none counts twice
 *   additions   the same holds for tasks that share a handle, and each get a number and put the next one
 *   leases      no two holders overlap, and a free lock is never reported as held
 */
import { HutchError } from "../../src/base/errors.ts";
import { Prng } from "../../src/base/prng.ts";
import { isRefused } from "../../src/client/values/errors.ts";
import { HutchClient, bytes } from "../../src/client/index.ts";
import { SimCluster } from "../../src/simulator/cluster.ts";
import { simulatedPlatform } from "../support/client-platform.ts";
import type { Scenes } from "../planted/scenes.ts";

const NODES = 3;
const KEYS = 24;
const WRITES_OF_A_KEY = 7;
const RUN_MS = 12_000;
const ABORTED = new Error("aborted");

type Outcome = "done" | "refused" | "unknown";

interface Write {
  readonly name: string;
  /** A value is a list of numbers as text, and "" is an absent key. */
  readonly apply: (value: string) => string;
  readonly outcome: Outcome;
}

/** Returns what is wrong, or "". */
export function runClient(seed: number): string {
  return new ClientRun(seed).run();
}

function allows(found: string, writes: readonly Write[]): boolean {
  const from = (value: string, at: number, pending: readonly Write[]): boolean => {
    const write = writes[at];
    if (write === undefined && value === found) return true;
    if (pending.some((late, i) => from(late.apply(value), at, pending.toSpliced(i, 1))))
      return true;
    if (write === undefined) return false;
    if (write.outcome === "done") return from(write.apply(value), at + 1, pending);
    return from(value, at + 1, write.outcome === "unknown" ? [...pending, write] : pending);
  };
  return from("", 0, []);
}

class ClientRun {
  readonly #cluster: SimCluster;
  readonly #prng: Prng;
  readonly #client: HutchClient;
  /** Without faults and aborts, every call has to succeed, and no key may have siblings. */
  readonly #isCalm: boolean;
  readonly #hangsUntilMs = Array.from({ length: NODES }, () => 0);
  readonly #checks: (() => Promise<void>)[] = [];
  readonly #wrong: string[] = [];
  #hasFaults = false;

  constructor(seed: number) {
    const clocks = Array.from({ length: NODES }, () => ({ offsetMs: 0, driftPpm: 0 }));
    this.#cluster = new SimCluster(`client/${seed}`, { nodes: NODES, clocks }).form();
    this.#prng = new Prng(`client/${seed}`);
    this.#isCalm = seed % 3 === 0;
    this.#client = new HutchClient({
      urls: Array.from({ length: NODES }, (_, index) => `http://localhost:${index + 1}`),
      routing: this.#prng.pick(["any", "owner"]),
      concurrency: this.#prng.pick([2, 128]),
      coalesce: seed % 4 !== 3,
      platform: simulatedPlatform(this.#cluster, this.#prng, (url, init) => this.#send(url, init)),
    });
  }

  run(): string {
    const { world } = this.#cluster;
    world.runUntil(this.#client.ensure({ strong: { strong: true } }));
    world.runUntil(this.#client.bucket("strong").put("sum", 0));
    this.#hasFaults = !this.#isCalm;
    const keys = Array.from({ length: KEYS }, (_, i) =>
      this.#writeKey(i % 2 ? "plain" : "strong", `k${i}`),
    );
    for (let i = 0; i < KEYS / 2; i++)
      keys.push(this.#overwrite(i % 2 ? "plain" : "strong", `o${i}`));
    world.runUntil(Promise.all([...keys, this.#count(), this.#add(), this.#lock(), this.#hang()]));
    this.#hasFaults = false;
    world.run(RUN_MS);
    for (const check of this.#checks) world.runUntil(check());
    return this.#wrong[0] ?? "";
  }

  async #hang(): Promise<void> {
    for (
      const endMs = this.#cluster.nowMs + RUN_MS;
      this.#hasFaults && this.#cluster.nowMs < endMs;
    ) {
      const forMs = this.#prng.pick([300, 1500, 7000]);
      this.#hangsUntilMs[this.#prng.below(NODES)] = this.#cluster.nowMs + forMs;
      await this.#cluster.sleep(forMs + this.#prng.between(0, 1500));
    }
  }

  async #outcomeOf(call: Promise<unknown>): Promise<Outcome> {
    try {
      await call;
      return "done";
    } catch (thrown) {
      if (thrown === ABORTED) return "unknown";
      if (this.#isCalm || !(thrown instanceof HutchError))
        this.#wrong.push(`a call failed: ${thrown}`);
      return (thrown as HutchError).retry === "safe-with-idempotency-key" ? "unknown" : "refused";
    }
  }

  #signal(): AbortSignal | undefined {
    if (this.#isCalm || !this.#prng.chance(0.1)) return undefined;
    const controller = new AbortController();
    this.#cluster.after(this.#prng.between(0, 100), () => controller.abort(ABORTED));
    return controller.signal;
  }

  async #writeKey(name: string, key: string): Promise<void> {
    const [cluster, prng] = [this.#cluster, this.#prng];
    const handle = () => this.#client.bucket(name, { codec: bytes() });
    const [bucket, buffer] = [handle(), new Uint8Array(1)];
    const options: { signal?: AbortSignal | undefined; ttl: string } = { ttl: "1h" };
    const calls: Promise<Write>[] = [];
    await cluster.sleep(prng.between(0, RUN_MS));
    for (let id = 1; id <= WRITES_OF_A_KEY; id++) {
      const append = async (now: Uint8Array = new Uint8Array()) => {
        await cluster.sleep(prng.between(0, 20));
        return Uint8Array.of(...now, id);
      };
      const inBatch = async () => {
        const { signal } = options;
        const [result] = await bucket.batch([{ op: "put", key, value: buffer }], { signal });
        if (result!.kind === "failed") throw result!.error;
      };
      const [kind, call, apply] = prng.pick<[string, () => Promise<unknown>, Write["apply"]]>([
        ["put", () => bucket.put(key, buffer, options), () => `${id}`],
        ["batch", inBatch, () => `${id}`],
        ["delete", () => bucket.delete(key, options), () => ""],
        ["update", () => bucket.update(key, append, options), (value) => `${value}${id}`],
      ]);
      [buffer[0], options.signal] = [id, this.#signal()];
      calls.push(this.#outcomeOf(call()).then((outcome) => ({ name: kind, apply, outcome })));
      buffer[0] = 0;
      // A write after a read of its handle may be another task's, and conflicts. A calm run allows no conflict.
      const reader = this.#isCalm && id < WRITES_OF_A_KEY ? handle() : bucket;
      if (prng.chance(0.2)) void this.#outcomeOf(reader.getEntry(key));
      // Each has a longer TTL than the one before, so it writes.
      if (prng.chance(0.3)) void this.#outcomeOf(bucket.touch(key, { ttl: `${2 * id}h` }));
      if (prng.chance(0.4)) await cluster.sleep(prng.between(0, 80));
    }
    this.#checkKey(name, key, await Promise.all(calls));
  }

  #checkKey(name: string, key: string, writes: readonly Write[]): void {
    const handle = () => this.#client.bucket(name, { codec: bytes() });
    this.#checks.push(async () => {
      const entry = await handle().getEntry(key, {
        consistency: name === "plain" ? "ALL" : undefined,
      });
      const found = (entry.kind === "siblings" ? entry.siblings : [entry]).map(
        ({ value }) => value?.join("") ?? "",
      );
      // Two attempts of one write may both get a version, of which a later write replaces only one.
      if (found.some((value) => allows(value, writes)) && (found.length === 1 || !this.#isCalm))
        return;
      const program = writes.map(({ name: kind, outcome }) => `${kind} ${outcome}`).join(", ");
      this.#wrong.push(`${name}/${key} holds ${JSON.stringify(found)} after ${program}`);
    });
  }

  /** Puts that wait for each other after one read travel together, and the node passes their contexts on. */
  async #overwrite(name: string, key: string): Promise<void> {
    const bucket = this.#client.bucket(name, { codec: bytes() });
    await this.#cluster.sleep(this.#prng.between(0, RUN_MS));
    const put = async (id: number): Promise<Write> => {
      const outcome = await this.#outcomeOf(
        bucket.put(key, Uint8Array.of(id), { signal: this.#signal() }),
      );
      return { name: "put", apply: () => `${id}`, outcome };
    };
    const first = await put(0);
    await this.#outcomeOf(bucket.getEntry(key));
    this.#checkKey(name, key, [first, ...(await Promise.all([1, 2, 3, 4, 5, 6].map(put)))]);
  }

  async #count(): Promise<void> {
    const bucket = this.#client.bucket<number>("strong");
    const calls: Promise<Outcome>[] = [];
    while (calls.length < 40) {
      calls.push(
        this.#outcomeOf(bucket.patch("count", { increment: 1 }, { signal: this.#signal() })),
      );
      await this.#cluster.sleep(this.#prng.pick([0, RUN_MS / 20]));
    }
    this.#checkCount("count", await Promise.all(calls));
  }

  async #add(): Promise<void> {
    const bucket = this.#client.bucket<number>("strong");
    const add = async () => bucket.put("sum", (await bucket.get("sum"))! + 1);
    const unlessConflict = (thrown: unknown): Promise<Outcome> | Outcome =>
      isRefused(thrown) ? "refused" : this.#outcomeOf(Promise.reject(thrown));
    const calls: Promise<Outcome>[] = [];
    while (calls.length < 40) {
      calls.push(add().then(() => "done", unlessConflict));
      await this.#cluster.sleep(this.#prng.pick([0, 20, 50, RUN_MS / 10]));
    }
    this.#checkCount("sum", await Promise.all(calls));
  }

  #checkCount(key: string, outcomes: readonly Outcome[]): void {
    const { done = [], unknown = [] } = Object.groupBy(outcomes, (outcome) => outcome);
    this.#checks.push(async () => {
      const count = (await this.#client.bucket<number>("strong").get(key)) ?? 0;
      if (count < done.length || count > done.length + unknown.length || done.length === 0)
        this.#wrong.push(
          `${done.length} increments and ${unknown.length} unknown ones gave ${count}`,
        );
    });
  }

  async #lock(): Promise<void> {
    const locks = this.#client.bucket("strong");
    let holder: { signal: AbortSignal } | undefined;
    const compete = async () => {
      await using lease = await locks.lease("shared", { ttl: "5s", wait: "2m" });
      if (lease === undefined) return void this.#wrong.push("a lock stayed held");
      if (holder?.signal.aborted === false) this.#wrong.push("a lock had two holders");
      holder = lease;
      await this.#cluster.sleep(this.#prng.between(0, 7000));
      if (this.#isCalm) lease.signal.throwIfAborted();
      if (holder === lease) holder = undefined;
    };
    const takeFree = async (i: number) => {
      await this.#cluster.sleep(this.#prng.between(0, RUN_MS));
      await using lease = await locks.lease(`free${i}`, { ttl: "5s" });
      if (lease === undefined) this.#wrong.push("a free lock was reported as held");
    };
    const calls = Array.from({ length: 12 }, (_, i) => (i < 3 ? compete() : takeFree(i)));
    await Promise.all(calls.map((call) => this.#outcomeOf(call)));
  }

  /** A request that has left the client arrives, also after the client has abandoned it. */
  async #send(url: string, { method, headers, body }: RequestInit): Promise<Response> {
    const [cluster, prng] = [this.#cluster, this.#prng];
    const { hostname, port, pathname, search } = new URL(url);
    const index = hostname === "localhost" ? Number(port) - 1 : NODES;
    if (index >= NODES) throw Object.assign(new Error("refused"), { code: "ECONNREFUSED" });
    const travel = async () => {
      const lateMs = this.#hasFaults && prng.chance(0.03) ? prng.between(0, 4800) : 0;
      await cluster.sleep(prng.between(1, 30) + lateMs);
      await cluster.sleep(Math.max(0, this.#hangsUntilMs[index]! - cluster.nowMs));
      if (this.#hasFaults && prng.chance(0.03)) throw new Error("the connection was reset");
    };
    await travel();
    const heard = await cluster.send(index, pathname + search, {
      method,
      headers,
      body,
    } as RequestInit);
    await travel();
    if (typeof heard === "string") throw new Error(heard);
    return new Response(heard.text || null, heard);
  }
}

export const NAMED_SCENES: Scenes = {
  client: (seed) => runClient(seed),
};
