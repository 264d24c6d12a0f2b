/** Finds out whether a bucket recognises the retry of a write. A cache does not. */
import { bucketNameMistake } from "../base/bucket-name.ts";
import { isDurable } from "../client/transport/moving-writes.ts";
import type { Transport } from "../client/transport/transport.ts";
import { RecentMap } from "../client/values/recent-map.ts";
import { readJson } from "../client/wire/readings.ts";
import { bucketPath } from "../client/wire/wire.ts";
import type { Incoming } from "./incoming.ts";

/** A bucket can be deleted and become a cache, so a durable write vouches for it only this long. */
const KNOWN_MS = 10_000;
/** The buckets of one batch that the nodes are asked about. A batch with more is not repeated. */
const ASKED_MAX = 16;

export class Recognition {
  readonly #transport: Transport;
  /** The time of each bucket's last durable write. */
  #durableMs = new RecentMap<{ atMs: number }>();

  constructor(transport: Transport) {
    this.#transport = transport;
  }

  /** @param headers of the response to a write */
  note(bucket: string, headers: Headers): void {
    const acks = headers.get("X-Acks");
    if (acks === null) return;
    if (!isDurable(acks)) return this.#durableMs.delete(bucket);
    const [known, atMs] = [this.#durableMs.get(bucket), this.#nowMs];
    if (known) known.atMs = atMs;
    else this.#durableMs.set(bucket, { atMs });
  }

  /** Call this when a bucket may have changed its kind. */
  clear(): void {
    this.#durableMs = new RecentMap();
  }

  isKnown(bucket: string): boolean {
    return this.#nowMs - (this.#durableMs.get(bucket)?.atMs ?? -Infinity) < KNOWN_MS;
  }

  /** Asks with the caller's token about the buckets that are not known. Without an answer, it returns `undefined`. */
  async holdsFor(
    buckets: readonly unknown[],
    { head, signal }: Incoming,
    timeoutMs: number,
  ): Promise<boolean | undefined> {
    const headers = { Authorization: head.authorization ?? "" };
    const ask = async (bucket: unknown): Promise<boolean | undefined> => {
      if (typeof bucket !== "string" || bucketNameMistake(bucket) !== "") return false;
      const request = {
        method: "GET",
        path: bucketPath("buckets", bucket),
        headers,
      } as const;
      const call = { isWrite: false, isSmall: true, timeoutMs, signal };
      return this.#transport.run(request, call, readJson).then(
        (properties) => !Object(properties).cache,
        () => undefined,
      );
    };
    const unknown = [...new Set(buckets)].filter((bucket) => !this.isKnown(String(bucket)));
    if (unknown.length > ASKED_MAX) return undefined;
    const answers = await Promise.all(unknown.map(ask));
    return answers.includes(false) ? false : answers.every(Boolean) || undefined;
  }

  get #nowMs(): number {
    return this.#transport.options.platform.nowMs();
  }
}
