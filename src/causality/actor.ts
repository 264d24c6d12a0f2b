/**
 * An actor is the author of a write: one incarnation of one node. A node starts a new incarnation whenever it may have
 * lost data.
 *
 *   actor = node id (8 bytes) + incarnation (u32)      text: 24 hex digits, node id first, both big-endian
 *   dot   = actor + counter                            text: `actor.counter`
 *
 * The text order of actors equals their byte order, which the LWW order and every sorted list of entries use.
 */
import { assert } from "../base/assert.ts";
import { DecodeError, readU32 } from "../base/encoding/byte-reader.ts";
import type { ByteReader } from "../base/encoding/byte-reader.ts";
import type { ByteWriter } from "../base/encoding/byte-writer.ts";
import { hex } from "../base/bytes.ts";

declare const actorBrand: unique symbol;
export type Actor = string & { readonly [actorBrand]: true };

export const NODE_ID_BYTES = 8;
const NODE_ID_DIGITS = 2 * NODE_ID_BYTES;
const ACTOR_TEXT = /^[0-9a-f]{24}$/;

export function makeActor(nodeId: Uint8Array, incarnation: number): Actor {
  assert(nodeId.length === NODE_ID_BYTES, "a node id has 8 bytes");
  assert(incarnation >>> 0 === incarnation, "an incarnation is a u32");
  return joinActor(hex(nodeId), incarnation);
}

/** From a node id in text form: 16 lower-case digits. */
export function joinActor(node: string, incarnation: number): Actor {
  return (node + incarnation.toString(16).padStart(8, "0")) as Actor; // 16 + 8 digits
}

/** An actor in both forms. Records name few actors, so the conversions are cached in each direction. */
interface KnownActor {
  readonly actor: Actor;
  readonly node: string;
  /** The node id as two little-endian words. */
  readonly low: number;
  readonly high: number;
  readonly incarnation: number;
}

/** A power of two. `byText` is emptied at this size, and in `byBytes` an actor replaces the one in its slot. */
const KNOWN_MAX = 4096;
const byText = new Map<Actor, KnownActor>();
const byBytes: (KnownActor | undefined)[] = Array.from({ length: KNOWN_MAX });

function known(actor: Actor): KnownActor {
  return byText.get(actor) ?? learn(actor);
}

function learn(actor: Actor): KnownActor {
  const node = actor.slice(0, NODE_ID_DIGITS);
  const id = Uint8Array.fromHex(node);
  const incarnation = Number.parseInt(actor.slice(NODE_ID_DIGITS), 16);
  const learned = { actor, node, low: readU32(id, 0) | 0, high: readU32(id, 4) | 0, incarnation };
  if (byText.size >= KNOWN_MAX) byText.clear();
  byText.set(actor, learned);
  return learned;
}

function knownAt(bytes: Uint8Array, offset: number, incarnation: number): KnownActor {
  const low = readU32(bytes, offset) | 0;
  const high = readU32(bytes, offset + 4) | 0;
  // The timelines of strong keys differ only in the higher bits of their incarnations.
  const slot = (low ^ high ^ incarnation ^ (incarnation >>> 12)) & (KNOWN_MAX - 1);
  const kept = byBytes[slot];
  if (kept?.low === low && kept.high === high && kept.incarnation === incarnation) return kept;
  const node = hex(bytes.subarray(offset, offset + NODE_ID_BYTES));
  return (byBytes[slot] = known(joinActor(node, incarnation)));
}

/** The actor whose node id is at `bytes[offset, offset + 8)`; the caller has checked the bounds. */
export function actorAt(bytes: Uint8Array, offset: number, incarnation: number): Actor {
  return knownAt(bytes, offset, incarnation).actor;
}

/** The node id of `actor` in text form. */
export function nodeOf(actor: Actor): string {
  return known(actor).node;
}

export function incarnationOf(actor: Actor): number {
  return known(actor).incarnation;
}

/** Writes the node id of `actor`, eight bytes. */
export function writeNode(writer: ByteWriter, actor: Actor): void {
  const { low, high } = known(actor);
  writer.u32(low);
  writer.u32(high);
}

/** Throws `DecodeError` if the text is not an actor. */
export function parseActor(text: string): Actor {
  if (!ACTOR_TEXT.test(text))
    throw new DecodeError(`Cannot read actor: "${text}" is not 24 hex digits`);
  return text as Actor; // just checked
}

export function dotText(actor: Actor, counter: number): string {
  return `${actor}.${counter}`;
}

/** The text of the node id at `bytes[offset, offset + 8)`; the caller has checked the bounds. */
export function nodeAt(bytes: Uint8Array, offset: number): string {
  return knownAt(bytes, offset, 0).node;
}

export function readNode(reader: ByteReader): string {
  const at = reader.offset;
  if (reader.remaining < NODE_ID_BYTES)
    throw new DecodeError(`Cannot read node id at ${at}: input ends at ${reader.end}`);
  reader.offset = at + NODE_ID_BYTES;
  return nodeAt(reader.bytes, at);
}

/** A binary search, because an old key may have thousands of entries. They are sorted by actor. */
export function findByActor<Entry extends { readonly actor: Actor }>(
  entries: readonly Entry[],
  actor: Actor,
): Entry | undefined {
  let low = 0;
  let high = entries.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const entry = entries[middle]!;
    if (entry.actor === actor) return entry;
    if (entry.actor < actor) low = middle + 1;
    else high = middle;
  }
  return undefined;
}

/** Groups entries, which are sorted by actor, by their node, so that each node id is written once. */
export function groupByNode<Entry extends { readonly actor: Actor }>(
  entries: readonly Entry[],
): Entry[][] {
  const groups: Entry[][] = [];
  let node = "";
  for (const entry of entries) {
    if (nodeOf(entry.actor) !== node) groups.push([]);
    node = nodeOf(entry.actor);
    groups.at(-1)!.push(entry);
  }
  return groups;
}

/** Node id and incarnation, a varint. */
export function writeActor(writer: ByteWriter, actor: Actor): void {
  writeNode(writer, actor);
  writer.varint(incarnationOf(actor));
}

export function readActor(reader: ByteReader): Actor {
  const nodeStart = reader.offset;
  readNode(reader);
  return actorAt(reader.bytes, nodeStart, readIncarnation(reader));
}

export function readIncarnation(reader: ByteReader): number {
  const incarnation = reader.varint();
  if (incarnation > 0xffffffff)
    throw new DecodeError(`Cannot read incarnation before ${reader.offset}: above 2^32`);
  return incarnation;
}
