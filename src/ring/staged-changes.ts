/**
 * Layout changes that are requested but not applied yet: one last-writer-wins register per node id.
 *
 * Changes are staged on top of the newest layout version. As soon as a newer version exists, they are applied or void.
 *
 *   change: node id 8 | kind u8 | body                     a `join` names its node in the member
 *     0 none
 *     1 join      member (layout.ts) | u8 0, or u8 1 and the id 8 of the node that it replaces
 *     2 leave
 *     3 remove
 *     4 update    u8 flags | weight varint if 1 | dc, rack, host if 2
 *     from 5 on   kinds of later versions: length varint, bytes. They are passed on, and do not prevent a node from
 *                 decoding the rest of the state
 */
import { assert } from "../base/assert.ts";
import { type ByteReader, DecodeError } from "../base/encoding/byte-reader.ts";
import { ByteWriter } from "../base/encoding/byte-writer.ts";
import { compareBytes, utf8 } from "../base/bytes.ts";
import { readFlags, readNodeId, writeNodeId } from "../base/encoding/message-fields.ts";
import { type Field, node, optional, struct } from "../base/encoding/message-table.ts";
import {
  type LayoutMember,
  MEMBER,
  MEMBER_TEXT_BYTES_MAX,
  WEIGHT,
  WEIGHT_MAX,
  ZONE,
} from "./layout.ts";

export type LayoutChange =
  /** `replaces`: takes over every partition of that member. */
  | { readonly kind: "join"; readonly member: LayoutMember; readonly replaces?: string | undefined }
  /** The node leaves after it has handed over all its data. */
  | { readonly kind: "leave"; readonly node: string }
  /** The node is permanently lost, and no node waits for it. */
  | { readonly kind: "remove"; readonly node: string }
  | {
      readonly kind: "update";
      readonly node: string;
      readonly weight?: number;
      readonly zone?: LayoutMember["zone"];
    }
  /** Withdraws the change that was staged for the node. */
  | { readonly kind: "none"; readonly node: string }
  /** A later version has staged this change, and can apply it. `code` and `body` are kept as received. */
  | {
      readonly kind: "unknown";
      readonly node: string;
      readonly code: number;
      readonly body: Uint8Array;
    };

export interface ChangeStamp {
  readonly hlc: number;
  /** The node that staged the change. */
  readonly node: string;
}

export interface StagedChange {
  readonly stamp: ChangeStamp;
  readonly change: LayoutChange;
}

/** The maximum number of nodes with a staged change. Beyond it, the lowest ids are kept. */
export const STAGED_MAX = 1024;

const KINDS = ["none", "join", "leave", "remove", "update"] as const;
/** The limit for the body of an unknown kind. */
const BODY_BYTES_MAX = 4096;
const HAS_WEIGHT = 1;
const HAS_ZONE = 2;

/** The node that a change is about. */
export function changedNode(change: LayoutChange): string {
  return change.kind === "join" ? change.member.id : change.node;
}

/** Keeps the latest change of each node, sorted by node id. The bytes break ties between equal stamps. */
export function mergeStaged(
  ...sides: readonly Iterable<StagedChange>[]
): ReadonlyMap<string, StagedChange> {
  const latest = new Map<string, StagedChange>();
  for (const side of sides)
    for (const staged of side) {
      const node = changedNode(staged.change);
      const known = latest.get(node);
      if (known === undefined || isLater(staged, known)) latest.set(node, staged);
    }
  return new Map([...latest].sort(([a], [b]) => (a < b ? -1 : 1)).slice(0, STAGED_MAX));
}

function isLater(a: StagedChange, b: StagedChange): boolean {
  if (a.stamp.hlc !== b.stamp.hlc) return a.stamp.hlc > b.stamp.hlc;
  if (a.stamp.node !== b.stamp.node) return a.stamp.node > b.stamp.node;
  return compareBytes(changeBytes(a.change), changeBytes(b.change)) > 0;
}

function changeBytes(change: LayoutChange): Uint8Array {
  const writer = new ByteWriter(128);
  CHANGE.write(writer, change);
  return writer.finish();
}

/** Combines `change` with the node's earlier staged change: an update adds to a join or to another update. */
export function onTopOf(earlier: LayoutChange | undefined, change: LayoutChange): LayoutChange {
  if (change.kind !== "update") return change;
  if (earlier?.kind === "update") return { ...earlier, ...change };
  return earlier?.kind === "join"
    ? { ...earlier, member: updatedMember(earlier.member, change) }
    : change;
}

export function updatedMember(
  member: LayoutMember,
  { weight, zone }: { readonly weight?: number; readonly zone?: LayoutMember["zone"] },
): LayoutMember {
  return { ...member, weight: weight ?? member.weight, zone: zone ?? member.zone };
}

const JOIN = struct({ member: MEMBER, replaces: optional(node) });
const UPDATE: Field<Pick<Extract<LayoutChange, { kind: "update" }>, "weight" | "zone">> = {
  bytesMin: 1,
  write: (writer, { weight, zone }) => {
    writer.u8((weight === undefined ? 0 : HAS_WEIGHT) | (zone === undefined ? 0 : HAS_ZONE));
    if (weight !== undefined) WEIGHT.write(writer, weight);
    if (zone !== undefined) ZONE.write(writer, zone);
  },
  read: (reader) => {
    const flags = readFlags(reader, HAS_WEIGHT | HAS_ZONE);
    return {
      ...(flags & HAS_WEIGHT && { weight: WEIGHT.read(reader) }),
      ...(flags & HAS_ZONE && { zone: ZONE.read(reader) }),
    };
  },
};

export const CHANGE: Field<LayoutChange> = {
  bytesMin: 9,
  write: (writer, change) => {
    writeNodeId(writer, changedNode(change));
    writer.u8(change.kind === "unknown" ? change.code : KINDS.indexOf(change.kind));
    if (change.kind === "unknown") writer.bytes(change.body);
    else if (change.kind === "join")
      JOIN.write(writer, { member: change.member, replaces: change.replaces });
    else if (change.kind === "update") UPDATE.write(writer, change);
  },
  read: (reader) => {
    const changed = readNodeId(reader);
    const code = reader.u8();
    const kind = KINDS[code];
    if (kind === undefined) return { kind: "unknown", node: changed, code, body: readBody(reader) };
    if (kind === "update") return { kind, node: changed, ...UPDATE.read(reader) };
    if (kind !== "join") return { kind, node: changed };
    const join = JOIN.read(reader);
    if (join.member.id === changed) return { kind, ...join };
    throw new DecodeError(`Cannot read layout: "${join.member.id}" is staged as "${changed}"`);
  },
};

function readBody(reader: ByteReader): Uint8Array {
  const body = reader.view();
  if (body.length <= BODY_BYTES_MAX) return body.slice();
  throw new DecodeError(`Cannot read layout: a change of ${body.length} bytes`);
}

/** Callers validate operator input. This assertion prevents writing a change that could not be decoded. */
export function assertEncodable(change: LayoutChange): void {
  const { weight, zone } =
    change.kind === "join" ? change.member : change.kind === "update" ? change : {};
  const others = change.kind === "join" ? [change.member.name, change.member.peerAddress] : [];
  const texts = [...others, ...(zone === undefined ? [] : [zone.dc, zone.rack, zone.host])];
  assert(
    texts.every((text) => utf8(text).length <= MEMBER_TEXT_BYTES_MAX),
    "a text of a member has at most 255 bytes",
  );
  assert(
    weight === undefined || (Number.isInteger(weight) && weight >= 1 && weight <= WEIGHT_MAX),
    "a weight is 1..1000",
  );
}
