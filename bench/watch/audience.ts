/** Watchers that are spread over the nodes, with the ledger of the changes that each has yet to receive. */
import { until } from "../../test/harness/until.ts";
import type { StoreCluster } from "../support/clusters.ts";
import { CLIENTS, type Close, type Reader } from "./clients.ts";

const WAIT_MS_MAX = 30_000;
/** The watches that begin in one turn. A full listen queue would cost a retransmission after a second. */
const OPENS_PER_TURN = 100;

interface Watcher extends Reader {
  /** When each awaited key was sent. */
  readonly awaited: Map<string, number>;
}

export class Audience {
  readonly #cluster: StoreCluster;
  readonly #watchers: readonly Watcher[];
  readonly #byPrefix: ReadonlyMap<string, readonly Watcher[]>;
  readonly #closers: Close[] = [];
  readonly #delaysMs: number[] = [];
  #awaitedCount = 0;
  #openingCount = 0;

  constructor(cluster: StoreCluster, prefixes: readonly string[]) {
    this.#cluster = cluster;
    this.#watchers = prefixes.map((prefix) => this.#watcherOf(prefix));
    this.#byPrefix = Map.groupBy(this.#watchers, ({ prefix }) => prefix);
  }

  #watcherOf(prefix: string): Watcher {
    const awaited = new Map<string, number>();
    const onKey = (key: string): void => {
      if (!key.startsWith(prefix)) throw new Error(`The watcher of "${prefix}" received "${key}"`);
      const sentMs = awaited.get(key);
      // Delivery is at least once.
      if (sentMs === undefined) return;
      awaited.delete(key);
      this.#awaitedCount--;
      this.#delaysMs.push(performance.now() - sentMs);
    };
    return { prefix, position: "", awaited, onKey };
  }

  /** Opens all watches without waiting for each other. Each resumes at its position, on the next node. */
  async open(): Promise<void> {
    const { name, targets } = this.#cluster;
    const shift = this.#openingCount++;
    for (const [index, watcher] of this.#watchers.entries()) {
      const target = targets[(index + shift) % targets.length]!;
      void CLIENTS[name].watch(target, watcher).then((close) => this.#closers.push(close));
      if ((index + 1) % OPENS_PER_TURN === 0) await Bun.sleep(1);
    }
    await untilNone(
      "no watch is still opening",
      () => this.#watchers.length - this.#closers.length,
    );
  }

  close(): void {
    for (const close of this.#closers.splice(0)) close();
  }

  /** Notes that a new key is about to be written. */
  expect(prefix: string, key: string): void {
    const sentMs = performance.now();
    const watchers = this.#byPrefix.get(prefix)!;
    for (const { awaited } of watchers) awaited.set(key, sentMs);
    this.#awaitedCount += watchers.length;
  }

  /** Returns the delays of the events since the last call, and throws if a watcher misses one. */
  async delivered(): Promise<number[]> {
    await untilNone("no change is missing", () => this.#awaitedCount);
    return this.#delaysMs.splice(0);
  }
}

async function untilNone(what: string, count: () => number): Promise<void> {
  await until(what, count, (left) => left === 0, WAIT_MS_MAX);
}
