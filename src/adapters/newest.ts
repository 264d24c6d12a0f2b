/** Code that was written for other stores does not handle siblings, so the last write wins. */

import { type Bucket, bytes, type HutchClient, type Sibling } from "../client/index.ts";

export function newest<Value>(siblings: readonly Sibling<Value>[]): Sibling<Value> {
  return siblings.reduce((a, b) => (b.hlc > a.hlc ? b : a));
}

/** For reads: the older siblings stay, so that a read deletes nothing. The next write replaces them. */
export const KEEP_SIBLINGS = { writeBack: false } as const;

/** A bucket of bytes in which each key resolves to its newest value. */
export function plainBucket(client: HutchClient, name: string): Bucket<Uint8Array> {
  return client.bucket(name, { codec: bytes(), resolve: (siblings) => newest(siblings).value });
}
