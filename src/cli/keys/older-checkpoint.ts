/**
 * The checkpoint of an import up to 0.8.0 has no witnesses, and does not say whether increments were applied. The rows
 * before it tell both. Most rows have no version, so their key counts as unchanged if it has their value.
 */
import { base64url } from "../../base/bytes.ts";
import { HutchError, attempt } from "../../base/errors.ts";
import { type Client, keyPath } from "../../client/client.ts";
import { isAwayOrBusy } from "../../client/transport/retry.ts";
import { readPresence } from "../../client/wire/readings.ts";
import type { BucketProperties } from "../../quorum/operation.ts";
import { type Members, readMembers } from "../../records/members.ts";
import type { Row } from "../../records/row.ts";
import { withRetries } from "../../backup/transfer/with-retries.ts";
import {
  WITNESSES_MAX,
  type Witness,
  fateOf,
  isLiving,
  witnessOfRecord,
} from "../../backup/transfer/witnesses.ts";
import { INCREMENT, keyBytesIn } from "./import-rows.ts";

interface Sampled {
  readonly key: Uint8Array;
  readonly valueHash: string | undefined;
  /** `undefined` if the key may be absent by itself. */
  readonly witness: Witness | undefined;
}

export class EarlierRows {
  hasIncrements = false;
  readonly #sample: Sampled[] = [];
  /** The number of rows that each sampled one stands for. */
  readonly #step: number;

  /** @param count at least the number of rows before the checkpoint */
  constructor(count: number) {
    this.#step = Math.ceil(count / WITNESSES_MAX);
  }

  /** @param record the number of the row, from 0 */
  add(row: Row, record: number): void {
    this.hasIncrements ||= INCREMENT.test(row.json);
    if (record < this.#sample.length * this.#step || row.dumped?.isUnselected === true) return;
    const members = attempt(HutchError, () => readMembers(row.json)) ?? {};
    const key = keyBytesIn(members);
    if (key === undefined) return;
    this.#sample.push({ key, valueHash: valueHashOf(members), witness: witnessOf(key, members) });
  }

  /**
   * Returns whether the bucket has lost the keys of the rows, or `undefined` if there is no telling.
   *
   * @param unwrittenCount the rows that the import did not write, which cannot be told from the others
   */
  async areLost(
    client: Client,
    bucket: string,
    unwrittenCount: number,
  ): Promise<boolean | undefined> {
    try {
      for (const sampled of this.#sample)
        if (await withRetries(() => hasValue(client, bucket, sampled))) return false;
      const witnesses = this.#sample.flatMap(({ witness }) => witness ?? []);
      if (witnesses.length * this.#step <= 2 * unwrittenCount) return undefined;
      if ((await fateOf(client, bucket, witnesses)) !== "lost") return false;
      return (await dropsKeysByItself(client, bucket)) ? undefined : true;
    } catch (error) {
      // The token may not read a key, or the node has refused it in the import too.
      if (error instanceof HutchError && !isAwayOrBusy(error)) return undefined;
      throw error;
    }
  }
}

function valueHashOf({ value, valueB64 }: Members): string | undefined {
  const content = valueB64 === undefined ? value : Buffer.from(valueB64, "base64");
  return content === undefined ? undefined : Bun.SHA256.hash(content, "hex");
}

function witnessOf(key: Uint8Array, { record, ttl, expiresAt }: Members): Witness | undefined {
  if (record !== undefined) return witnessOfRecord(key, JSON.parse(record));
  const witness = { key: base64url(key), etag: null, expiresAt: expiresAt ?? null };
  return (ttl === undefined || ttl === "never") && isLiving(witness) ? witness : undefined;
}

async function hasValue(
  client: Client,
  bucket: string,
  { key, valueHash }: Sampled,
): Promise<boolean> {
  if (valueHash === undefined) return false;
  return client.exchange({ method: "GET", path: keyPath(bucket, key) }, async (response) => {
    if (response.ok) return Bun.SHA256.hash(await response.bytes(), "hex") === valueHash;
    await readPresence(response); // It throws for a failure.
    return false;
  });
}

async function dropsKeysByItself(client: Client, bucket: string): Promise<boolean> {
  const shown = await withRetries(() => client.json(`/v1/buckets/${bucket}`));
  const { ttl, cache } = shown as Partial<BucketProperties>; // by the OpenAPI document
  return Boolean(ttl) || Boolean(cache);
}
