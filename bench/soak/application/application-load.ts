/** The load of the workload `application`: calls of the real clients in fixed shares, each checked against a ledger. */
import { Redis } from "ioredis";
import { inParallel } from "../../../scripts/in-parallel.ts";
import { messageOf } from "../../../src/base/errors.ts";
import { Prng } from "../../../src/base/prng.ts";
import { HutchClient, HutchError } from "../../../src/client/index.ts";
import type { Target } from "../../../src/load/lane.ts";
import { Tally } from "../../../src/load/tally.ts";
import { urlOf } from "../../support/clusters.ts";
import type { Rate } from "../plan.ts";
import type { ReadBack } from "../results.ts";
import type { SoakLoad } from "../servers.ts";
import { KeyLedger, type KeySet, WrongAnswer } from "./key-ledger.ts";
import * as sets from "./key-sets.ts";
import { WatchedOrders } from "./watched-orders.ts";

const WAKE_MS = 1;
/** Further calls of an open loop wait, and their latency includes that. */
const IN_FLIGHT_MAX = { open: 1000, closed: 63 } as const;
const CHECKS_IN_FLIGHT = 32;
/** The default of `hutch/client`. */
const REDIS_TIMEOUT_MS = 10_000;

interface Call {
  readonly ledger: KeyLedger;
  readonly kind: "read" | "write";
}

export class ApplicationLoad implements SoakLoad {
  tally = new Tally();
  readonly #urls: readonly string[];
  readonly #client: HutchClient;
  readonly #redis: readonly Redis[];
  readonly #orders: WatchedOrders;
  readonly #prng = new Prng("bench/soak");
  readonly #ledgers: KeyLedger[] = [];
  /** Each call is listed as often as its share in percent. */
  readonly #calls: Call[] = [];
  /** 0 in a closed loop. */
  readonly #intervalMs: number;
  #wake: ReturnType<typeof setInterval> | undefined;
  #startedMs = 0;
  #issuedCount = 0;
  #runningCount = 0;
  #isOver = false;

  constructor(
    targets: readonly Target[],
    redisPorts: readonly number[],
    storeKeyCount: number,
    rate: Rate,
  ) {
    this.#urls = targets.map(urlOf);
    this.#intervalMs = rate === "max" ? 0 : 1000 / rate;
    const client = (this.#client = new HutchClient({ urls: this.#urls }));
    const options = {
      lazyConnect: true,
      commandTimeout: REDIS_TIMEOUT_MS,
      autoResendUnfulfilledCommands: false,
    };
    this.#redis = targets.map(({ hostname }, index) =>
      new Redis(redisPorts[index]!, hostname, options).on("error", (error) =>
        this.tally.problem(problemOf(error)),
      ),
    );
    this.#orders = new WatchedOrders(client);
    this.#add(sets.documents(client, storeKeyCount), 20, 10);
    this.#add(sets.sessions(client), 14, 7);
    this.#add(sets.cachedPages(client), 10, 4);
    this.#add(sets.counters(client), 7, 4);
    this.#add(sets.boundedFlags(client), 8, 1);
    this.#add(sets.strongAccounts(client), 4, 2);
    this.#add(sets.redisHashes(this.#redis), 4, 2);
    this.#add(this.#orders, 2, 1);
  }

  async start(): Promise<void> {
    await this.#client.ensure(sets.BUCKETS);
    await Promise.all(this.#redis.map((connection) => connection.connect()));
    await Promise.all(this.#urls.map((url) => this.#orders.watchOn(url)));
    this.tally = new Tally();
    this.#startedMs = performance.now();
    this.#wake = setInterval(() => this.#issueDue(), WAKE_MS);
  }

  /** Every call has a timeout, so the last ones end. */
  async stop(): Promise<void> {
    this.#isOver = true;
    clearInterval(this.#wake);
    while (this.#runningCount > 0) await Bun.sleep(WAKE_MS);
  }

  /** Reads every key that was written, and then closes the connections. */
  async readBack(): Promise<ReadBack> {
    const losses = await this.#orders.losses();
    let [acknowledgedCount, keyCount] = [0, 0];
    for (const ledger of this.#ledgers) {
      const keys = ledger.writtenKeys();
      acknowledgedCount += ledger.acknowledgedCount;
      keyCount += keys.length;
      losses.push(...(await lossesOf(ledger, keys)));
    }
    this.#orders.close();
    for (const connection of this.#redis) connection.disconnect();
    return { acknowledgedCount, keyCount, losses };
  }

  /** A set has more reads than writes, because each write takes one to be read back. */
  #add(set: KeySet, readPercent: number, writePercent: number): void {
    const ledger = new KeyLedger(set, this.#prng);
    this.#ledgers.push(ledger);
    for (let index = 0; index < readPercent + writePercent; index++)
      this.#calls.push({ ledger, kind: index < readPercent ? "read" : "write" });
  }

  #issueDue(): void {
    const nowMs = performance.now();
    const isClosed = this.#intervalMs === 0;
    while (!this.#isOver && this.#runningCount < IN_FLIGHT_MAX[isClosed ? "closed" : "open"]) {
      const dueMs = isClosed ? nowMs : this.#startedMs + this.#issuedCount * this.#intervalMs;
      if (dueMs > nowMs) return;
      this.#issuedCount++;
      void this.#run(this.#prng.pick(this.#calls), dueMs);
    }
  }

  async #run({ ledger, kind }: Call, dueMs: number): Promise<void> {
    this.#runningCount++;
    try {
      await ledger[kind]();
      this.tally.latencies[kind].record(performance.now() - dueMs);
      // After a failure the next wake-up goes on, so that a closed loop does not spin.
      queueMicrotask(() => this.#issueDue());
    } catch (thrown) {
      this.tally.problem(
        thrown instanceof WrongAnswer
          ? thrown.problem
          : `${problemOf(thrown)} in ${ledger.set.name}`,
      );
    }
    this.#runningCount--;
  }
}

function problemOf(thrown: unknown): string {
  return thrown instanceof HutchError ? thrown.code : messageOf(thrown);
}

async function lossesOf(ledger: KeyLedger, keys: readonly number[]): Promise<string[]> {
  const { name } = ledger.set;
  const failures: string[] = [];
  await inParallel(keys, CHECKS_IN_FLIGHT, (key) =>
    ledger.check(key).catch((thrown: unknown) => void failures.push(messageOf(thrown))),
  );
  if (failures.length > 0)
    return [`${failures.length} keys of ${name} were not read back (${failures[0]})`];
  // Each key of a cache may be absent, but not all of them at all times.
  return keys.length > 0 && ledger.hitCount === 0 ? [`no read of ${name} returned a write`] : [];
}
