/**
 * The bucket that all servers of an application share as a cache. A failed read counts as a miss,
 * and nothing is thrown.
 *
 * - No requests are sent during `next build`.
 * - Unresponsive nodes are skipped for `PAUSE_MS`, so that pages wait for them once and not for
 *   each value.
 * - An entry lives `LIFE_SECONDS` at most, and a tag's state lives as long as the entries that
 *   precede it.
 */

import { utf8 } from "../../base/bytes.ts";
import { messageOf } from "../../base/errors.ts";
import {
  type Bucket,
  HutchClient,
  type HutchClientOptions,
  HutchError,
} from "../../client/index.ts";
import { withoutAdvice } from "../../base/text/repeat-advice.ts";
import { OVERWRITE, plainBucket, type PlainBucket } from "../newest.ts";
import { unpack, type Unpacked } from "./packed.ts";
import type { World } from "./world.ts";

export const LIFE_SECONDS: number = 30 * 86_400;
const PAUSE_MS = 2000;
/** The same warning is not repeated within this time. */
const SILENCE_MS = 60_000;
/** The default limit of nodes. */
const KEY_BYTES_MAX = 256;
const HERE = "http://127.0.0.1:7001";

/**
 * The options of `HutchClient`. Nodes and token are those of `HUTCH_URL` and `HUTCH_TOKEN` unless
 * they are named.
 */
export interface NextCacheOptions extends Partial<HutchClientOptions> {
  /** Default: `next`. */
  readonly bucket?: string | undefined;
  /**
   * The bucket for the state of tags. Default: `bucket`. If that is a cache, this must be another
   * bucket, because an evicted invalidation would let stale entries be served.
   */
  readonly tagBucket?: string | undefined;
}

/** Stores a packed entry with a TTL in seconds. */
export type Write = (
  kind: string,
  name: string,
  entry: Uint8Array,
  seconds: number,
) => Promise<void>;

export class SharedStore {
  readonly world: World;
  readonly #options: NextCacheOptions;
  #buckets: { readonly entries: PlainBucket; readonly tags: Bucket<unknown> } | undefined;
  /** For each entry with a pending write: the numbers of the last call, of the last one sent, and of those ended. */
  readonly #writes = new Map<string, { called: number; sent: number; ended: number }>();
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

  /** Created lazily, because by then Next.js has read its environment files. */
  get tags(): Bucket<unknown> {
    return this.#made.tags;
  }

  get #made(): { readonly entries: PlainBucket; readonly tags: Bucket<unknown> } {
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

  /** Ends the pause, for operations that must not wait for it. */
  endPause(): void {
    this.#awayUntilMs = 0;
  }

  /** Returns the result of `work`, or `otherwise` if the store fails. */
  async ask<Answer>(work: () => Promise<Answer>, otherwise: Answer): Promise<Answer> {
    if (this.isBuilding || this.world.nowMs() < this.#awayUntilMs) return otherwise;
    try {
      return await this.world.outside(work);
    } catch (thrown) {
      // An entry that cannot be read says nothing about the nodes.
      const isUnavailable = thrown instanceof HutchError && thrown.retry !== "no";
      if (isUnavailable) this.#awayUntilMs = this.world.nowMs() + PAUSE_MS;
      this.#complain(messageOf(withoutAdvice(thrown)));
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
   * Runs `prepare`, which may take long before it writes. Its write is skipped if a later call for the same `id` has
   * been sent by then, so the last call wins without waiting for an earlier render.
   *
   * Where the entry is refused, the old one is deleted: it would be served for as long as the new
   * ones are refused.
   */
  async inOrder(id: string, prepare: (write: Write) => Promise<void>): Promise<void> {
    const writes = this.#writes.get(id) ?? { called: 0, sent: 0, ended: 0 };
    const own = ++writes.called;
    this.#writes.set(id, writes);
    const write: Write = async (kind, name, entry, seconds) => {
      const ttl = Math.ceil(Math.min(Math.max(seconds, 1), LIFE_SECONDS));
      const { entries } = this.#made;
      const key = await this.keyOf(kind, name);
      if (writes.sent > own) return;
      writes.sent = own;
      try {
        await entries.put(key, entry, { ...OVERWRITE, ttl });
      } catch (thrown) {
        if (thrown instanceof HutchError && thrown.retry === "no" && writes.sent === own)
          await entries.delete(key, { context: "" });
        throw thrown;
      }
    };
    try {
      await prepare(write);
    } finally {
      if (++writes.ended === writes.called) this.#writes.delete(id);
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
