/**
 * The encoding of gossip updates, which are a node's own record or an opinion about a node, and of whole member tables
 * for the exchange over HTTP/2.
 *
 *   update   kind u8 | 1 record: RECORD  · 2 suspect, 3 down: id 8, incarnation varint, by 8 · of later versions:
 *                                        length varint, bytes · 32 layout: length = 4, hash u32
 *   RECORD   id 8 | incarnation varint | version varint | phase u8 | layout version varint | layout hash u32 | buckets
 *            hash u32 | weight varint | name, peer address, client address, dc, rack, host: each varint length + UTF-8
 *   table    version u8 = 1 | count varint | count x (liveness u8 + RECORD)
 *
 * Weight is in thousandths. The codes of kinds, phases and liveness are frozen. A code from a later version does not
 * affect the rest of the message: an unknown phase is passed on, an unknown kind of update is skipped, and an unknown
 * liveness counts as no accusation.
 */
import { ByteReader, DecodeError } from "../base/encoding/byte-reader.ts";
import { ByteWriter } from "../base/encoding/byte-writer.ts";
import { attempt } from "../base/errors.ts";
import {
  type Field,
  type KindsOf,
  type Message,
  between,
  kinds,
  list,
  message,
  node,
  scaled,
  struct,
  text,
  u32,
  varint,
} from "../base/encoding/message-table.ts";
import type { Liveness, Member, MemberRecord, Phase } from "./member.ts";

export const NAME_BYTES_MAX = 64;
/** A DNS name of 253 characters, brackets and port. */
export const ADDRESS_BYTES_MAX = 261;
export const ZONE_BYTES_MAX = 64;
/** 8 + 8 + 8 + 1 + 8 + 4 + 4 + 8, (1 + 64) + 2 x (2 + 261) + 3 x (1 + 64). */
export const RECORD_BYTES_MAX = 835;
/** The maximum number of members in one table. A longer table is rejected before it is decoded. */
export const TABLE_MEMBERS_MAX = 65_536;
const TABLE_VERSION = 1;
const WEIGHT_SCALE = 1000;

const PHASES: readonly Phase[] = ["syncing", "serving", "leaving", "left"];
const LATER_PHASE = "later-";
const LIVENESS = ["alive", "suspect", "down"] as const satisfies readonly Liveness[];

const phase: Field<Phase> = {
  bytesMin: 1,
  write: (writer, value) =>
    writer.u8(
      value.startsWith(LATER_PHASE)
        ? Number(value.slice(LATER_PHASE.length))
        : PHASES.indexOf(value),
    ),
  read: (reader) => {
    const number = reader.u8();
    return PHASES[number] ?? `${LATER_PHASE}${number}`;
  },
};
const weight = scaled(varint, WEIGHT_SCALE);
const zonePart = text(ZONE_BYTES_MAX);
const RECORD: Field<MemberRecord> = struct({
  id: node,
  incarnation: varint,
  version: varint,
  phase,
  layoutVersion: varint,
  layoutHash: u32,
  bucketsHash: u32,
  weight,
  name: text(NAME_BYTES_MAX),
  peerAddress: text(ADDRESS_BYTES_MAX),
  clientAddress: text(ADDRESS_BYTES_MAX),
  zone: struct({ dc: zonePart, rack: zonePart, host: zonePart }),
});

const liveness: Field<Liveness> = {
  bytesMin: 1,
  write: (writer, value) => writer.u8(LIVENESS.indexOf(value)),
  read: (reader) => LIVENESS[reader.u8()] ?? "alive",
};
const MEMBER: Field<Member> = struct({ liveness, record: RECORD });
/** A node's whole member table. */
export const MEMBERS: Message<readonly Member[]> = message(
  list(MEMBER, TABLE_MEMBERS_MAX),
  TABLE_VERSION,
);

/** `by` is the node that formed this opinion. Nodes that pass it on do not change the field. */
const OPINION = struct({ id: node, incarnation: varint, by: node });
/** The hash of the sender's layout state. It is not passed on. */
export const LAYOUT_HASH_BYTES = 4;
const LAYOUT = struct({
  length: between(varint, LAYOUT_HASH_BYTES, LAYOUT_HASH_BYTES, "length"),
  hash: u32,
});
const UPDATES = {
  record: struct({ record: RECORD }),
  suspect: OPINION,
  down: OPINION,
  layout: LAYOUT,
};
const KINDS = { record: 1, suspect: 2, down: 3, layout: 32 } as const;
const ofKind = kinds(KINDS, UPDATES);
export type Update = KindsOf<typeof UPDATES>;
export type Opinion = Exclude<Update, { readonly kind: "record" | "layout" }>;

export function encodeUpdate(update: Update): Uint8Array {
  const writer = new ByteWriter(128);
  writer.u8(KINDS[update.kind]);
  ofKind.write(writer, update);
  return writer.finish();
}

/** `undefined` for a kind of a later version. Throws `DecodeError`. */
export function readUpdate(reader: ByteReader): Update | undefined {
  const kind = reader.u8();
  if (kind === 0) throw new DecodeError("Cannot read update: there is no kind 0");
  const update = ofKind.read(kind, reader);
  if (update === undefined) reader.view();
  return update;
}

/** True for a record that goes through the codec unchanged. */
export function fitsRecord(record: MemberRecord): boolean {
  const writer = new ByteWriter();
  RECORD.write(writer, record);
  return attempt(DecodeError, () => RECORD.read(new ByteReader(writer.view()))) !== undefined;
}
