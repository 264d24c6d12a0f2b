/**
 * A sample of the keys that a transfer has moved. It tells a later run whether the bucket still holds that work,
 * because a bucket has no identity: one that was deleted and filled again has the same name.
 *
 * Clients may write and delete meanwhile, and keys expire. So the work counts as lost only if no witness is unchanged,
 * and most of those that should still live are absent. An export or a backup also starts over if the keys were
 * replaced, because it would mix the values of two buckets.
 */
import { base64url, fromBase64url } from "../../base/bytes.ts";
import { DecodeError } from "../../base/encoding/byte-reader.ts";
import { HutchError, attempt } from "../../base/errors.ts";
import type { LargeValue } from "../../causality/large-value.ts";
import { recordFromJson } from "../../causality/record-json.ts";
import { etagOf } from "../../causality/state-hash.ts";
import { type Client, keyPath } from "../../client/client.ts";
import { readPresence } from "../../client/wire/readings.ts";
import { withRetries } from "./with-retries.ts";

const SAMPLE_KEYS = 8;
/** The first samples are taken at once and kept. Later ones come at intervals, and displace each other. */
const KEPT_SAMPLES = 4;
const SAMPLE_EVERY_MS = 1000;
export const WITNESSES_MAX = 2 * KEPT_SAMPLES * SAMPLE_KEYS;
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
    const read = await Promise.all(
      keys.map((key) => readWitness(this.#client, this.#bucket, key).catch(noWitness)),
    );
    this.all.push(...read.filter((witness) => witness !== undefined));
    this.all.splice(KEPT_SAMPLES * SAMPLE_KEYS, this.all.length - WITNESSES_MAX);
  }

  async areLost(): Promise<boolean> {
    return (await fateOf(this.#client, this.#bucket, this.all)) === "lost";
  }
}

/** `kept` if one witness is unchanged, or all have expired. Otherwise `lost` if most are absent, or else `replaced`. */
export async function fateOf(
  client: Client,
  bucket: string,
  witnesses: Iterable<Witness> | AsyncIterable<Witness>,
): Promise<"kept" | "replaced" | "lost"> {
  let [livingCount, absentCount] = [0, 0];
  for await (const witness of witnesses) {
    if (!isLiving(witness)) continue;
    livingCount++;
    const key = fromBase64url(witness.key)!; // This module has encoded it.
    const now = await withRetries(() => readWitness(client, bucket, key));
    if (now === undefined) absentCount++;
    else if (now.etag === witness.etag) return "kept";
  }
  if (livingCount === 0) return "kept";
  return absentCount > livingCount / 2 ? "lost" : "replaced";
}

export function isLiving({ expiresAt }: Witness): boolean {
  return expiresAt === null || Date.parse(expiresAt) > Date.now() + CLOCK_MARGIN_MS;
}

/** The witness for an exported state. Returns `undefined` if that is invalid, deleted or about to expire. */
export function witnessOfRecord(key: Uint8Array, json: unknown): Witness | undefined {
  const record = attempt(DecodeError, () => recordFromJson(json, anyLargeValue)) ?? [];
  const expiries = record
    .flatMap(({ values }) => values)
    .flatMap(({ payload }) => (payload.isTombstone ? [] : payload.expiresAtMs || Infinity));
  if (expiries.length === 0) return undefined;
  const lastMs = expiries.reduce((a, b) => Math.max(a, b));
  const expiresAt = lastMs === Infinity ? null : new Date(lastMs).toISOString();
  const witness = { key: base64url(key), etag: `"${etagOf(record)}"`, expiresAt };
  return isLiving(witness) ? witness : undefined;
}

/** An ETag does not depend on the values. */
function anyLargeValue(sizeBytes: number): LargeValue {
  const zeros = new Uint8Array(16);
  return { sizeBytes, chunkBytes: 1, digest: zeros, uploadId: zeros };
}

/** `undefined` for an absent key. */
function readWitness(
  client: Client,
  bucket: string,
  key: Uint8Array,
): Promise<Witness | undefined> {
  return client.exchange({ method: "HEAD", path: keyPath(bucket, key) }, async (response) => {
    if (!(await readPresence(response))) return undefined;
    const { headers } = response;
    return {
      key: base64url(key),
      etag: headers.get("ETag"),
      expiresAt: headers.get("X-Expires-At"),
    };
  });
}

/** A key that cannot be read now makes the sample smaller. The transfer reports a node that keeps failing. */
function noWitness(error: unknown): undefined {
  if (error instanceof HutchError) return undefined;
  throw error;
}
