/**
 * A layout as its difference from another one. The size follows the members and the replicas that change, and does not
 * depend on the size of the cluster.
 */
import { assert } from "../base/assert.ts";
import { DecodeError } from "../base/encoding/byte-reader.ts";
import {
  type Field,
  type ValueOf,
  between,
  list,
  node,
  optional,
  struct,
  varint,
} from "../base/encoding/message-table.ts";
import {
  COPIES,
  decodeLayout,
  encodeLayout,
  type Layout,
  LAYOUT_MEMBERS_MAX,
  type LayoutMember,
  MEMBER,
  REPLICAS_MAX,
} from "./layout.ts";
import { PARTITION_COUNT_MAX } from "./partition.ts";

/** `skipped` counts the unchanged replicas since the previous move. `owner` is an index into the new members. */
const MOVE = struct({
  skipped: varint,
  owner: between(varint, 0, LAYOUT_MEMBERS_MAX - 1, "owner"),
});
const FIELDS = struct({
  version: varint,
  n: between(varint, 1, REPLICAS_MAX, "n"),
  left: list(node, LAYOUT_MEMBERS_MAX),
  /** The members that are new, or described differently. */
  changed: list(MEMBER, LAYOUT_MEMBERS_MAX),
  moves: list(MOVE, PARTITION_COUNT_MAX * REPLICAS_MAX),
  copies: optional(COPIES),
});
export type LayoutDifference = ValueOf<typeof FIELDS>;
export const LAYOUT_DIFFERENCE: Field<LayoutDifference> = FIELDS;

export function differenceOf(base: Layout, layout: Layout): LayoutDifference {
  const { version, q, n, members, owners, copies } = layout;
  assert(q === base.q, "the number of partitions never changes");
  const before = new Map(base.members.map((member) => [member.id, member]));
  const ids = new Set(members.map(({ id }) => id));
  const left = [...before.keys()].filter((id) => !ids.has(id));
  const changed = members.filter((member) => !isSameMember(member, before.get(member.id)));
  const kept = keptOwners(base, members, n);
  const moves: ValueOf<typeof MOVE>[] = [];
  let next = 0;
  for (let at = 0; at < owners.length; at++) {
    if (owners[at] === kept[at]) continue;
    moves.push({ skipped: at - next, owner: owners[at]! });
    next = at + 1;
  }
  return { version, n, left, changed, moves, copies };
}

/** Throws `DecodeError` if the result is not a valid layout. */
export function withDifference(base: Layout, difference: LayoutDifference): Layout {
  const { version, n, left, changed, moves, copies } = difference;
  const byId = new Map([...base.members, ...changed].map((member) => [member.id, member]));
  for (const id of left) byId.delete(id);
  if (byId.size > LAYOUT_MEMBERS_MAX)
    throw new DecodeError(`Cannot read layout: ${byId.size} members are too many`);
  const members = [...byId.values()].sort((a, b) => (a.id < b.id ? -1 : 1));
  const owners = keptOwners(base, members, n);
  let at = 0;
  for (const { skipped, owner } of moves) {
    at += skipped;
    if (at >= owners.length) throw new DecodeError(`Cannot read layout: there is no replica ${at}`);
    owners[at++] = owner;
  }
  // The decoder checks every rule of a layout.
  return decodeLayout(
    encodeLayout({ version, q: base.q, n, members, owners, ...(copies && { copies }) }),
  );
}

/** The replicas of `base` as indexes into `members`. A replica that is not among them gets an invalid index. */
function keptOwners(base: Layout, members: readonly LayoutMember[], n: number): Uint16Array {
  const indexes = new Map(members.map(({ id }, at) => [id, at]));
  const moved = base.members.map(({ id }) => indexes.get(id) ?? LAYOUT_MEMBERS_MAX);
  const owners = new Uint16Array(base.q * n).fill(LAYOUT_MEMBERS_MAX);
  for (let partition = 0; partition < base.q; partition++)
    for (let i = 0; i < Math.min(n, base.n); i++)
      owners[partition * n + i] = moved[base.owners[partition * base.n + i]!]!;
  return owners;
}

function isSameMember(a: LayoutMember, b: LayoutMember | undefined): boolean {
  return (
    a.name === b?.name &&
    a.weight === b.weight &&
    a.peerAddress === b.peerAddress &&
    a.zone.dc === b.zone.dc &&
    a.zone.rack === b.zone.rack &&
    a.zone.host === b.zone.host
  );
}
