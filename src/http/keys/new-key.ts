/** The setting `key-bytes-max` is for new keys: a longer one from before is read, changed and deleted as ever. */
import { HutchError } from "../../base/errors.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { readRequestOf } from "../exchange/headers.ts";

/** For a write to a key that is longer than the setting. Throws `key-too-long` unless it is there. */
export async function refuseNewKey(
  exchange: Exchange,
  bucket: string,
  key: Uint8Array,
  keyBytesMax = exchange.services.limits.keyBytesMax,
): Promise<void> {
  const { kv } = exchange.services;
  const { siblings } = await kv.keys.read(bucket, key, readRequestOf(exchange, bucket));
  if (siblings.some(({ isDeleted }) => !isDeleted)) return;
  throw new HutchError(
    "key-too-long",
    `Cannot make the key: it is ${key.length} bytes long, want at most ` +
      `${keyBytesMax}; the setting key-bytes-max of the nodes raises that`,
  );
}
