/**
 * The records in a bucket's chunk bucket (`buckets/chunk-bucket.ts`).
 *
 *   ticket   0x00 | upload id 16              key that the upload is for, a string | count varint |
 *                                             free since varint
 *   chunk    0x01 | upload id 16 | index u32  the bytes
 *
 * The ticket is written before the first chunk and deleted after the last one, and no chunk has an index of `count` or
 * above. So however an upload ends, its ticket says which chunks to delete. A chunk is immutable: any replica of it is
 * correct, and a missing one only means that another replica has to be asked. Tickets and chunks have one actor,
 * because they never have siblings.
 */
import {
  type Message,
  type ValueOf,
  bytes,
  message,
  struct,
  varint,
} from "../../../base/encoding/message-table.ts";
import { type Actor, joinActor } from "../../../causality/actor.ts";
import { UPLOAD_ID_BYTES } from "../../../causality/large-value.ts";
import { clusterWideNode } from "../../../causality/timeline.ts";
import { TICKET, chunkBucketOf } from "../../local/buckets/chunk-bucket.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import type { NodeWith } from "../../local/node/local-node.ts";

type NodeParts = NodeWith<"buckets">;

const CHUNK = 1;
const INDEX_AT = 1 + UPLOAD_ID_BYTES;
/** The first byte of every ticket's key in its bucket. */
export const TICKET_MARK: Uint8Array = Uint8Array.of(TICKET);

const TICKET_FIELDS = struct({
  /** A copy: a ticket is kept for longer than the record that it was in. */
  key: { ...bytes, read: (reader) => reader.view().slice() },
  count: varint,
  /** Unix ms when it was first seen that no version of the key needs the chunks; 0 while one does, or may. */
  freeSinceMs: varint,
});
export type Ticket = ValueOf<typeof TICKET_FIELDS>;
export const TICKET_VALUE: Message<Ticket> = message(TICKET_FIELDS);

/** Identifies an upload, and so its ticket and chunks. */
export interface Upload {
  /** The bucket that the value is in. */
  readonly bucketName: string;
  readonly uploadId: Uint8Array;
}

export const chunkActor = (clusterId: Uint8Array): Actor =>
  joinActor(clusterWideNode("chunks", clusterId), 1);

export function ticketPlace(node: NodeParts, { bucketName, uploadId }: Upload): KeyPlace {
  return placeOf(node, bucketName, Uint8Array.of(TICKET, ...uploadId));
}

export function chunkPlace(node: NodeParts, upload: Upload, index: number): KeyPlace {
  const key = new Uint8Array(INDEX_AT + 4);
  key[0] = CHUNK;
  key.set(upload.uploadId, 1);
  new DataView(key.buffer).setUint32(INDEX_AT, index);
  return placeOf(node, upload.bucketName, key);
}

function placeOf(node: NodeParts, bucketName: string, key: Uint8Array): KeyPlace {
  return node.buckets.placeOf(node.buckets.get(chunkBucketOf(bucketName)), key);
}

/** The upload id in a ticket's key. */
export const uploadIdIn = (key: Uint8Array): Uint8Array => key.slice(1);
