/**
 * The bucket that all servers of an application share, for a cache: what cannot be had is missing, and nothing is
 * thrown.
 *
 * - During `next build` nobody is asked.
 * - Nodes that do not answer are left alone for `PAUSE_MS`, so that pages wait for them once and not for each value.
 * - An entry lives `LIFE_SECONDS` at most, and what is known of a tag as long as the entries from before it.
 */

import { utf8 } from "../../base/bytes.ts";
import { messageOf } from "../../base/errors.ts";
import {
  type Bucket,
  HutchClient,
  type HutchClientOptions,
  HutchError,
} from "../../client/index.ts";
import { plainBucket } from "../newest.ts";
import { pack, unpack, type Unpacked } from "./packed.ts";
import type { World } from "./world.ts";

export const LIFE_SECONDS: number = 30 * 86_400;
const PAUSE_MS = 2000;
/** The same complaint is not repeated for so long. */
const SILENCE_MS = 60_000;
/** As nodes take them unless they are told otherwise. */
const KEY_BYTES_MAX = 256;
const HERE = "http://127.0.0.1:7001";

/** What `HutchClient` takes; nodes and token are those of `HUTCH_URL` and `HUTCH_TOKEN` unless they are named. */
export interface NextCacheOptions extends Partial<HutchClientOptions> {
  /** Default: `next`. */
  readonly bucket?: string | undefined;
  /**
   * Bucket for what is known of tags. Default: `bucket`. Beside one that is a cache it has to be another one: a
   * cache that forgets that a tag was invalidated shows what is older.
   */
  readonly tagBucket?: string | undefined;
}

export class SharedStore {
  readonly world: World;
  readonly #options: NextCacheOptions;
  #buckets: { readonly entries: Bucket<Uint8Array>; readonly tags: Bucket<unknown> } | undefined;
  #awayUntilMs = 0;
  #complaint = "";
  #silentUntilMs = 0;

  constructor(options: NextCacheOptions, world: World) {
    this.#options = options;
    this.world = world;
  }

  get isBuilding(): boolean {
    return this.world.variable("NEXT_PHASE") === "phase-production-build";
  }

  /** Made when it is needed first: by then Next.js has read the files of the environment. */
  get tags(): Bucket<unknown> {
    return this.#made.tags;
  }

  get #made(): { readonly entries: Bucket<Uint8Array>; readonly tags: Bucket<unknown> } {
    if (this.#buckets !== undefined) return this.#buckets;
    const { world } = this;
    const { bucket = "next", tagBucket = bucket, ...options } = this.#options;
    const client = new HutchClient({
      urls: (world.variable("HUTCH_URL") || HERE).split(","),
      token: world.variable("HUTCH_TOKEN"),
      fetch: world.send,
      timeoutMs: 1000,
      ...options,
    });
    const entries = plainBucket(client, bucket);
    return (this.#buckets = { entries, tags: client.bucket(tagBucket) });
  }

  /** What must not wait until the nodes are asked again by themselves. */
  endPause(): void {
    this.#awayUntilMs = 0;
  }

  /** The answer of `work`, or `otherwise` where the store has none. */
  async ask<Answer>(work: () => Promise<Answer>, otherwise: Answer): Promise<Answer> {
    if (this.isBuilding || this.world.nowMs() < this.#awayUntilMs) return otherwise;
    try {
      return await this.world.outside(work);
    } catch (thrown) {
      // An entry that cannot be read says nothing about the nodes.
      const isAway = thrown instanceof HutchError && thrown.retry !== "no";
      if (isAway) this.#awayUntilMs = this.world.nowMs() + PAUSE_MS;
      this.#complain(messageOf(thrown));
      return otherwise;
    }
  }

  #complain(complaint: string): void {
    const nowMs = this.world.nowMs();
    if (complaint === this.#complaint && nowMs < this.#silentUntilMs) return;
    this.#complaint = complaint;
    this.#silentUntilMs = nowMs + SILENCE_MS;
    this.world.warn(`hutch/next: ${complaint}`);
  }

  async read<Head>(kind: string, name: string): Promise<Unpacked<Head> | undefined> {
    const stored = await this.#made.entries.get(await this.keyOf(kind, name));
    return stored === undefined ? undefined : unpack(stored);
  }

  /**
   * Where the entry is refused, the old one is deleted: it would be served for as long as the new ones are refused.
   *
   * @param seconds that it may be used; the store forgets it then
   */
  async write<Head>(
    kind: string,
    name: string,
    entry: Unpacked<Head>,
    seconds: number,
  ): Promise<void> {
    const ttl = Math.ceil(Math.min(Math.max(seconds, 1), LIFE_SECONDS));
    const { entries } = this.#made;
    const key = await this.keyOf(kind, name);
    try {
      await entries.put(key, pack(entry), { context: "", ttl });
    } catch (thrown) {
      if (thrown instanceof HutchError && thrown.retry === "no")
        await entries.delete(key, { context: "" });
      throw thrown;
    }
  }

  /** Names that are too long for a key are hashed. */
  async keyOf(kind: string, name: string): Promise<string> {
    const key = `${kind}/${name}`;
    const written = utf8(key);
    if (written.length <= KEY_BYTES_MAX) return key;
    return `${kind}/sha256/${await this.world.sha256(written)}`;
  }
}
