/** The rows of `bench watch`, measured on one new cluster. */
import { readFileSync } from "node:fs";
import { Prng } from "../../src/base/prng.ts";
import { bytes, HutchClient } from "../../src/client/index.ts";
import { uniform } from "../../src/load/key-choice.ts";
import { type StoreCluster, urlOf } from "../support/clusters.ts";
import { median, quantile } from "../support/figures.ts";
import { only, throughputOf } from "../support/run-load.ts";
import { Audience } from "./audience.ts";
import { CLIENTS, type Connection, VALUE } from "./clients.ts";

export const ROWS = ["memory", "delay", "resume", "others", "one-key", "copy", "hot"] as const;
type Row = (typeof ROWS)[number];

export interface Plan {
  readonly rows: readonly Row[];
  readonly watcherCount: number;
  readonly seconds: number;
  readonly writesPerSecond: number;
}

/** The title and the goal of each figure. */
export const FIGURES = {
  open: ["all open, s", ""],
  memory: ["resident memory for a watcher, KiB", "16"],
  idle: ["idle, % of a core for all nodes", ""],
  p50: ["write to event, p50 ms", "2x etcd"],
  p99: ["write to event, p99 ms", "25"],
  resume: ["all resume at once, s", "5"],
  slowestRead: ["the slowest read meanwhile, ms", "none fails"],
  rate: ["PUT/s without watchers", ""],
  others: ["share of that, with watchers of other keys", "0.7"],
  hot: ["share of that, with 100 watchers of these keys", ""],
  oneKey: ["one change reaches all watchers of a key, ms", "2x etcd"],
  copy: ["CPU time of an initial copy, in listings", "2"],
} as const;
export type Figures = Partial<Record<keyof typeof FIGURES, number>>;

const CONNECTIONS = 64;
const LOAD_KEYS = 10_000;
const COPY_KEYS = 5000;
const HOT_WATCHERS = 100;
const REPEATS = 7;
const WARMUP_SECONDS = 3;
const AWAY_SECONDS = 3;
const IDLE_MS = 2000;
/** The nodes notice closed connections in this time. */
const SETTLE_MS = 1000;
const READ_EVERY_MS = 10;
const READ_KEY = "bystander";

export class Trial {
  readonly #cluster: StoreCluster;
  readonly #plan: Plan;
  readonly #prefixes: readonly string[];
  readonly #prng = new Prng("bench/watch");
  readonly #figures: Figures = {};
  #connections: readonly Connection[] = [];
  #writeCount = 0;

  constructor(cluster: StoreCluster, plan: Plan) {
    this.#cluster = cluster;
    this.#plan = plan;
    this.#prefixes = Array.from({ length: plan.watcherCount }, (_, index) => `room-${index}-`);
  }

  async run(): Promise<Figures> {
    const { name, targets } = this.#cluster;
    this.#connections = await Promise.all(targets.map((target) => CLIENTS[name].connect(target)));
    await this.#connection(0).put(READ_KEY);
    if (this.#has("memory", "delay", "resume", "others")) await this.#ownPrefixes();
    if (this.#has("one-key")) await this.#oneKey();
    // In etcd, the initial copy is a listing.
    if (this.#has("copy") && name === "hutch") await this.#initialCopy();
    if (this.#has("hot")) await this.#hotKeys();
    for (const connection of this.#connections) connection.close();
    return this.#figures;
  }

  #has(...rows: Row[]): boolean {
    return rows.some((row) => this.#plan.rows.includes(row));
  }

  #connection(turn: number): Connection {
    return this.#connections[turn % this.#connections.length]!;
  }

  async #ownPrefixes(): Promise<void> {
    const figures = this.#figures;
    const audience = new Audience(this.#cluster, this.#prefixes);
    // Memory comes first, because the watchers could reuse what a load has freed.
    const emptyKiB = this.#residentKiB();
    figures.open = (await this.#besideReads(() => audience.open())).seconds;
    if (this.#has("memory")) {
      figures.idle = (100_000 * (await this.#cpuSecondsOf(() => Bun.sleep(IDLE_MS)))) / IDLE_MS;
      figures.memory = (this.#residentKiB() - emptyKiB) / this.#plan.watcherCount;
    }
    if (this.#has("delay")) await this.#delay(audience);
    if (this.#has("resume")) await this.#resume(audience);
    const watchedRate = this.#has("others") ? await this.#warmRate() : undefined;
    // Each watcher proves that it still receives its changes.
    await inLanes(this.#prefixes.length, (index) => this.#write(audience, this.#prefixes[index]!));
    await audience.delivered();
    audience.close();
    await Bun.sleep(SETTLE_MS);
    if (watchedRate === undefined) return;
    figures.rate = await this.#putRate(this.#plan.seconds);
    figures.others = watchedRate / figures.rate;
  }

  async #delay(audience: Audience): Promise<void> {
    await this.#writeSteadily(audience, WARMUP_SECONDS);
    await audience.delivered();
    await this.#writeSteadily(audience, this.#plan.seconds);
    const delaysMs = await audience.delivered();
    this.#figures.p50 = quantile(delaysMs, 0.5);
    this.#figures.p99 = quantile(delaysMs, 0.99);
  }

  async #resume(audience: Audience): Promise<void> {
    audience.close();
    await this.#writeSteadily(audience, AWAY_SECONDS);
    const { seconds, slowestMs } = await this.#besideReads(
      async () => {
        await audience.open();
        await audience.delivered();
      },
      () => this.#writeAnywhere(audience),
    );
    await audience.delivered();
    this.#figures.resume = seconds;
    this.#figures.slowestRead = slowestMs;
  }

  async #oneKey(): Promise<void> {
    const audience = new Audience(
      this.#cluster,
      this.#prefixes.map(() => "flag-"),
    );
    await this.#besideReads(() => audience.open());
    const lastMs: number[] = [];
    for (let i = 0; i < REPEATS; i++) {
      await this.#write(audience, "flag-");
      lastMs.push(quantile(await audience.delivered(), 1));
    }
    this.#figures.oneKey = median(lastMs);
    audience.close();
    await Bun.sleep(SETTLE_MS);
  }

  async #initialCopy(): Promise<void> {
    const [prefix, target] = ["copy-", this.#cluster.targets[0]!];
    await inLanes(COPY_KEYS, (index) => this.#connection(index).put(`${prefix}${index}`));
    const bucket = new HutchClient({ urls: [urlOf(target)] }).bucket("bench", { codec: bytes() });
    const list = async (): Promise<void> =>
      expectAllKeys((await Array.fromAsync(bucket.entries({ prefix }))).length);
    const copy = async (): Promise<void> => {
      const keys = new Set<string>();
      const close = await CLIENTS.hutch.watch(target, {
        prefix,
        position: "0",
        onKey: (key) => keys.add(key),
      });
      close();
      expectAllKeys(keys.size);
    };
    const ratios: number[] = [];
    for (let i = 0; i < REPEATS; i++)
      ratios.push((await this.#cpuSecondsOf(copy)) / (await this.#cpuSecondsOf(list)));
    this.#figures.copy = median(ratios);
  }

  async #hotKeys(): Promise<void> {
    const { name, targets } = this.#cluster;
    const rate = (this.#figures.rate ??= await this.#warmRate());
    const opening = Array.from({ length: HOT_WATCHERS }, (_, index) =>
      CLIENTS[name].watch(targets[index % targets.length]!, { prefix: "", position: "" }),
    );
    const closers = await Promise.all(opening);
    this.#figures.hot = (await this.#putRate(this.#plan.seconds)) / rate;
    for (const close of closers) close();
  }

  #write(audience: Audience, prefix: string): Promise<void> {
    const key = `${prefix}${this.#writeCount++}`;
    audience.expect(prefix, key);
    return this.#connection(this.#writeCount).put(key);
  }

  #writeAnywhere(audience: Audience): Promise<void> {
    return this.#write(audience, this.#prng.pick(this.#prefixes));
  }

  async #writeSteadily(audience: Audience, seconds: number): Promise<void> {
    const { writesPerSecond } = this.#plan;
    const writes: Promise<void>[] = [];
    const startMs = performance.now();
    for (let i = 0; i < writesPerSecond * seconds; i++) {
      await Bun.sleep(Math.max(0, startMs + (1000 * i) / writesPerSecond - performance.now()));
      writes.push(this.#writeAnywhere(audience));
    }
    await Promise.all(writes);
  }

  /** Times `work` beside an open loop of reads, with a `write` after every fifth. */
  async #besideReads(
    work: () => Promise<void>,
    write?: () => Promise<void>,
  ): Promise<{ seconds: number; slowestMs: number }> {
    const calls: Promise<void>[] = [];
    let slowestMs = 0;
    const call = async (turn: number): Promise<void> => {
      const sentMs = performance.now();
      await this.#connection(turn).get(READ_KEY);
      slowestMs = Math.max(slowestMs, performance.now() - sentMs);
      if (turn % 5 === 0) await write?.();
    };
    const timer = setInterval(() => calls.push(call(calls.length)), READ_EVERY_MS);
    const startMs = performance.now();
    await work().finally(() => clearInterval(timer));
    const seconds = (performance.now() - startMs) / 1000;
    await Promise.all(calls);
    return { seconds, slowestMs };
  }

  async #warmRate(): Promise<number> {
    await this.#putRate(WARMUP_SECONDS);
    return this.#putRate(this.#plan.seconds);
  }

  async #putRate(seconds: number): Promise<number> {
    const load = this.#cluster.load({
      targets: this.#cluster.targets,
      valueBytes: VALUE.length,
      workload: only("write", uniform(this.#prng, LOAD_KEYS)),
      connections: CONNECTIONS,
    });
    const { tally } = await throughputOf(this.#cluster, load, seconds);
    if (tally.failed > 0) throw new Error(`PUTs failed:${tally.problemText()}`);
    return tally.rate;
  }

  async #cpuSecondsOf(work: () => Promise<void>): Promise<number> {
    const before = this.#cluster.cpuSeconds();
    await work();
    return this.#cluster.cpuSeconds() - before;
  }

  #residentKiB(): number {
    return this.#cluster.targets
      .map((_, index) => readFileSync(`/proc/${this.#cluster.pid(index)}/status`, "utf8"))
      .reduce((sum, status) => sum + Number(/VmRSS:\s*(\d+)/.exec(status)![1]), 0);
  }
}

async function inLanes(count: number, call: (index: number) => Promise<void>): Promise<void> {
  let next = 0;
  const lane = async (): Promise<void> => {
    while (next < count) await call(next++);
  };
  await Promise.all(Array.from({ length: CONNECTIONS }, lane));
}

function expectAllKeys(count: number): void {
  if (count !== COPY_KEYS) throw new Error(`A copy has ${count} of ${COPY_KEYS} keys`);
}
