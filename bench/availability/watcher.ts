/** Watches a bucket by plain HTTP. It has no timeout of its own, and resumes from its last id when its response ends. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Ledger } from "./ledger.ts";

const AGAIN_MS = 250;
const CATCH_UP_MS_MAX = 30_000;

export interface Watched {
  readonly connectionCount: number;
  readonly changeCount: number;
  /** The keys whose last acknowledged write has not arrived. */
  readonly missedKeys: readonly string[];
}

interface Line {
  readonly id?: string;
  readonly key?: string;
  readonly value?: string;
  readonly siblings?: number | readonly { readonly value?: string }[];
}

export class Watcher {
  readonly #values = new Map<string, string[]>();
  #since = "0";
  #connectionCount = 0;
  #changeCount = 0;

  /** Goes on until the process ends. */
  async follow(url: string, headers: Record<string, string>): Promise<never> {
    for (; ; await sleep(AGAIN_MS)) {
      this.#connectionCount++;
      // A failure shows in the count of connections, and in the keys that are missed.
      await this.#read(url, headers).catch(() => undefined);
    }
  }

  /** No write may be in flight. */
  async check(ledger: Ledger): Promise<Watched> {
    const missed = (): string[] => ledger.missingFrom(this.#values);
    const endMs = performance.now() + CATCH_UP_MS_MAX;
    while (missed().length > 0 && performance.now() < endMs) await sleep(AGAIN_MS);
    const [connectionCount, changeCount] = [this.#connectionCount, this.#changeCount];
    return { connectionCount, changeCount, missedKeys: missed() };
  }

  async #read(url: string, headers: Record<string, string>): Promise<void> {
    const response = await fetch(`${url}?values=1&since=${encodeURIComponent(this.#since)}`, {
      headers: { ...headers, Accept: "application/x-ndjson" },
    });
    if (!response.ok) return response.body?.cancel();
    let rest = "";
    for await (const text of response.body!.pipeThrough(new TextDecoderStream())) {
      const lines = (rest + text).split("\n");
      rest = lines.pop()!;
      for (const line of lines) if (line !== "") this.#note(JSON.parse(line));
    }
  }

  #note({ id, key, value, siblings }: Line): void {
    this.#since = id ?? this.#since;
    if (key === undefined) return;
    this.#changeCount++;
    const all = typeof siblings === "object" ? siblings : [{ value }];
    const values = all.flatMap((each) => each.value ?? []);
    this.#values.set(key, [...(this.#values.get(key) ?? []), ...values]);
  }
}
