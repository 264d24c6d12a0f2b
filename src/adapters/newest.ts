/** Code that was written for other stores does not handle siblings, so the last write wins. */

import { type Bucket, bytes, type Codec, type HutchClient, type Sibling } from "../client/index.ts";

export function newest<Value>(siblings: readonly Sibling<Value>[]): Sibling<Value> {
  return siblings.reduce((a, b) => (b.hlc > a.hlc ? b : a));
}

/** For reads: the older siblings stay, so that a read deletes nothing. The next write replaces them. */
export const KEEP_SIBLINGS = { writeBack: false } as const;

/** For puts: those stores have no contexts and no CRDTs, so a put replaces whatever the key holds. */
export const OVERWRITE = { context: "", replaceCrdt: true } as const;

/**
 * The client turns any body of a response into bytes, or throws. A value may be a promise, so that a write takes its
 * place among the writes of its key before its bytes are read.
 */
export type PlainBucket = Bucket<Uint8Array, unknown>;

/** A bucket of bytes in which each key resolves to its newest value. */
export function plainBucket(client: HutchClient, name: string): PlainBucket {
  const codec: Codec<Uint8Array, unknown> = bytes();
  return client.bucket(name, { codec, resolve: (siblings) => newest(siblings).value });
}
