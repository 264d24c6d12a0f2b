/**
 * A bucket with a watcher on each node. A watch may coalesce rapid changes of a key, so each watcher must have seen a
 * write when its key is written again after `LAG_MS_MAX`, and every last write in the end.
 */
import { messageOf } from "../../../src/base/errors.ts";
import { HutchClient, text } from "../../../src/client/index.ts";
import { type KeySet, WrongAnswer } from "./key-ledger.ts";
import { textSet } from "./key-sets.ts";
import { VersionedText } from "./versioned-text.ts";

const VALUE_LENGTH = 300;
const LAG_MS_MAX = 20_000;
const POLL_MS = 50;

export class WatchedOrders implements KeySet {
  readonly name = "orders";
  readonly keyCount = 2000;
  readonly #plain: KeySet;
  readonly #texts = new VersionedText(this.name, VALUE_LENGTH);
  readonly #acknowledged = new Uint32Array(this.keyCount);
  readonly #acknowledgedAtMs = new Float64Array(this.keyCount);
  /** For each watcher, the newest version of each key that it has received. */
  readonly #seen: Uint32Array[] = [];
  readonly #failures: string[] = [];
  readonly #ending = new AbortController();

  constructor(client: HutchClient) {
    this.#plain = textSet(client, this.name, this.keyCount, VALUE_LENGTH);
  }

  /** Settles when the watcher is ready. */
  watchOn(url: string): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    this.#follow(url, resolve).catch((thrown: unknown) => {
      if (this.#ending.signal.aborted) return;
      this.#failures.push(`a watcher failed: ${messageOf(thrown)}`);
      reject(thrown);
    });
    return promise;
  }

  async write(key: number, version: number): Promise<void> {
    const isOverdue = performance.now() > this.#acknowledgedAtMs[key]! + LAG_MS_MAX;
    if (isOverdue && this.#isUnseen(key)) throw new WrongAnswer("watch", this.name, key);
    await this.#plain.write(key, version);
    this.#acknowledged[key] = version;
    this.#acknowledgedAtMs[key] = performance.now();
  }

  read(key: number): Promise<number> {
    return this.#plain.read(key);
  }

  /** Waits for the last changes, and returns a sentence for each kind of loss. */
  async losses(waitMs: number = LAG_MS_MAX): Promise<string[]> {
    const unseen = (): number[] => [
      ...this.#acknowledged.keys().filter((key) => this.#isUnseen(key)),
    ];
    const deadlineMs = performance.now() + waitMs;
    while (unseen().length > 0 && performance.now() < deadlineMs) await Bun.sleep(POLL_MS);
    const { length } = unseen();
    return [
      ...this.#failures,
      ...(length === 0 ? [] : [`a watcher missed the last write of ${length} keys`]),
    ];
  }

  close(): void {
    this.#ending.abort();
  }

  #isUnseen(key: number): boolean {
    return this.#seen.some((seen) => seen[key]! < this.#acknowledged[key]!);
  }

  async #follow(url: string, onReady: () => void): Promise<void> {
    const seen = new Uint32Array(this.keyCount);
    this.#seen.push(seen);
    const bucket = new HutchClient({ urls: [url] }).bucket(this.name, { codec: text() });
    for await (const change of bucket.watch({ onReady, signal: this.#ending.signal })) {
      const key = Number(change.key);
      if (change.entry.kind !== "value")
        throw new Error(`Key ${key} has an entry of kind "${change.entry.kind}"`);
      seen[key] = Math.max(seen[key]!, this.#texts.versionIn(change.entry.value, key));
    }
  }
}
