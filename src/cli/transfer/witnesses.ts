/**
 * A sample of the keys that a transfer has moved. It tells a later run whether the bucket still holds that work,
 * because a bucket has no identity: one that was deleted and filled again has the same name.
 *
 * Clients may write and delete meanwhile, and keys expire. So the work counts as lost only if no witness is unchanged,
 * and most of those that should still live are absent.
 */
import { base64url, fromBase64url } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import { type Client, keyPath } from "../../client/client.ts";
import { readPresence } from "../../client/wire/readings.ts";
import { withRetries } from "../console/with-retries.ts";

const SAMPLE_KEYS = 8;
/** The first samples are taken at once and kept. Later ones come at intervals, and displace each other. */
const KEPT_SAMPLES = 4;
const SAMPLE_EVERY_MS = 1000;
const WITNESSES_MAX = 2 * KEPT_SAMPLES * SAMPLE_KEYS;
/** The clock of a node may be ahead of the command's. */
const CLOCK_MARGIN_MS = 60_000;

export interface Witness {
  /** In base64url. */
  readonly key: string;
  readonly etag: string | null;
  /** RFC 3339; `null` for never. */
  readonly expiresAt: string | null;
}

export class Witnesses {
  readonly all: Witness[];
  readonly #client: Client;
  readonly #bucket: string;
  #sampleCount = 0;
  #sampledAtMs = 0;

  /** @param saved those of an interrupted run */
  constructor(client: Client, bucket: string, saved: readonly Witness[] = []) {
    this.#client = client;
    this.#bucket = bucket;
    this.all = [...saved];
  }

  /** Reads a few of the keys that were just moved, if a sample is due. */
  async sample<Item>(
    items: () => readonly Item[],
    keyOf: (item: Item) => Uint8Array | undefined,
  ): Promise<void> {
    const nowMs = performance.now();
    if (this.#sampleCount++ >= KEPT_SAMPLES && nowMs - this.#sampledAtMs < SAMPLE_EVERY_MS) return;
    this.#sampledAtMs = nowMs;
    const moved = items();
    const step = Math.ceil(moved.length / SAMPLE_KEYS);
    const keys = moved.filter((_, at) => at % step === 0).flatMap((item) => keyOf(item) ?? []);
    const read = await Promise.all(keys.map((key) => this.#read(key).catch(noWitness)));
    this.all.push(...read.filter((witness) => witness !== undefined));
    this.all.splice(KEPT_SAMPLES * SAMPLE_KEYS, this.all.length - WITNESSES_MAX);
  }

  async areLost(): Promise<boolean> {
    const living = this.all.filter(
      ({ expiresAt }) => expiresAt === null || Date.parse(expiresAt) > Date.now() + CLOCK_MARGIN_MS,
    );
    let absentCount = 0;
    for (const { key, etag } of living) {
      const now = await withRetries(() => this.#read(fromBase64url(key)!)); // `#read` has encoded it
      if (now === undefined) absentCount++;
      else if (now.etag === etag) return false;
    }
    return absentCount > living.length / 2;
  }

  /** `undefined` for an absent key. */
  #read(key: Uint8Array): Promise<Witness | undefined> {
    const request = { method: "HEAD", path: keyPath(this.#bucket, key) } as const;
    return this.#client.exchange(request, async (response) => {
      if (!(await readPresence(response))) return undefined;
      const { headers } = response;
      return {
        key: base64url(key),
        etag: headers.get("ETag"),
        expiresAt: headers.get("X-Expires-At"),
      };
    });
  }
}

/** A key that cannot be read now makes the sample smaller. The transfer reports a node that keeps failing. */
function noWitness(error: unknown): undefined {
  if (error instanceof HutchError) return undefined;
  throw error;
}
