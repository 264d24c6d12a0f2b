/** Code that was written for other stores knows no siblings: the last write is the value. */

import { type Bucket, bytes, type HutchClient, type Sibling } from "../client/index.ts";

export function newest<Value>(siblings: readonly Sibling<Value>[]): Sibling<Value> {
  return siblings.reduce((a, b) => (b.hlc > a.hlc ? b : a));
}

/** For reads: the older siblings stay, so that a read deletes nothing. The next write replaces them. */
export const KEEP_SIBLINGS = { writeBack: false } as const;

/** Of bytes, each key with the newest of its values. */
export function plainBucket(client: HutchClient, name: string): Bucket<Uint8Array> {
  return client.bucket(name, { codec: bytes(), resolve: (siblings) => newest(siblings).value });
}
