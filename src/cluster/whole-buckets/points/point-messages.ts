/** The messages of the topic `point`, and the marker that a backup keeps. Frozen: markers are in manifests. */
import {
  type Message,
  type ValueOf,
  bytes,
  list,
  message,
  node,
  optional,
  struct,
  text,
  variants,
  varint,
} from "../../../base/encoding/message-table.ts";
import { position } from "../watching/changes-message.ts";

export const PAGE_KEYS_MAX = 8192;
const NODES_MAX = 65_536;
const TEXT_BYTES_MAX = 64;

const marker = struct({
  clusterId: bytes,
  /** The beginnings of the previous point and of this one, by the clocks of their coordinators. */
  sinceMs: varint,
  beganMs: varint,
  /** A node has an `until` as long as it has responded to every request of this point. */
  nodes: list(struct({ node, since: position, until: optional(position) }), NODES_MAX),
});
export type Positions = ValueOf<typeof marker>;
export const POSITIONS: Message<Positions> = message(marker, 1);

const READ = {
  bucket: text(TEXT_BYTES_MAX),
  /** The version of the read layout, which makes the receiver a replica of these keys. */
  layoutVersion: varint,
  /** A response ends with the record that reaches it. */
  bytesMax: varint,
};
const changed = struct({
  ...READ,
  since: position,
  /** Requests with the same text may share a snapshot. */
  point: text(TEXT_BYTES_MAX),
  partitions: bytes,
  /** The partitions whose records are wanted. Of the others, digests will do (`record-digest.ts`). */
  whole: bytes,
  after: bytes,
  keysMax: varint,
});
export type ChangedQuestion = ValueOf<typeof changed>;
const held = struct({ ...READ, keys: list(bytes, PAGE_KEYS_MAX) });
export type HeldQuestion = ValueOf<typeof held>;

const question = variants(
  {
    position: [1, struct({})],
    drain: [2, struct({})],
    changed: [3, changed],
    held: [4, held],
    /** As `position`, after the node has looked for an earlier one in its history. */
    positionAfter: [5, struct({ earlier: position })],
  },
  "question",
);
export type PointQuestion = ValueOf<typeof question>;
export const POINT_QUESTION: Message<PointQuestion> = message(question);

export const POSITION: Message<ValueOf<typeof position>> = message(position);

const records = struct({
  /** In key order. */
  entries: list(struct({ key: bytes, record: bytes }), PAGE_KEYS_MAX),
  /** The response is complete only up to this key; empty if it is complete. */
  end: bytes,
});
export type Records = ValueOf<typeof records>;
export const RECORDS: Message<Records> = message(records);
