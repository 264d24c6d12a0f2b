/**
 * The session token, `X-Session`, records the versions that one client has seen. The client carries it, so it provides
 * read-your-writes and monotonic reads on any node.
 *
 * In base64url:
 *
 *   version u8 = 1 | cluster fingerprint u32 | floor hlc varint
 *   | actors varint, each: node id 8, incarnation varint
 *   | keys varint, most recent first, each: key hash 8 bytes, dots varint, each: index of its actor varint, counter
 *     varint
 *   | marker u8 = 0x53 | SipHash-2-4, 8 bytes
 *
 * The token keeps the version vector of each key. The dots of its values would not do, as they do not imply what is
 * superseded: a node drops duplicates and earlier values without a new dot, and a coordinator that is cut off may apply
 * a context without knowing its single dots. Beyond 64 keys or 192 dots, the oldest keys are dropped and the floor is
 * raised to their newest dot. Reads of unlisted keys then need a quorum of primary replicas.
 */
import { ByteReader, DecodeError, readU32 } from "../base/encoding/byte-reader.ts";
import { ByteWriter } from "../base/encoding/byte-writer.ts";
import { base64url, fromBase64url } from "../base/bytes.ts";
import { attempt, HutchError } from "../base/errors.ts";
import { type Actor, readActor, writeActor } from "./actor.ts";
import type { ContextEntry } from "./causal-context.ts";
import { MAC_BYTES, isSealed, seal } from "./mac.ts";
import type { Siblings } from "./siblings.ts";

export const SESSION_KEYS_MAX = 64;
/** The maximum number of dots for one key. A key with more concurrent actors is dropped, and raises the floor. */
export const SESSION_DOTS_MAX = 16;
/** Of all keys, so that a token fits into a header line of 8 KiB. */
const TOKEN_DOTS_MAX = 192;
const SESSION_TOKEN_CHARACTERS_MAX = 64 * 1024;
const VERSION = 1;
const NEW_SESSION = "new";
/**
 * The last byte before the MAC. It keeps a context token, which is signed with the same secret, from passing as a
 * session.
 */
const SESSION_MARKER = 0x53;

/** Two words that identify bucket and key. */
export interface KeyHash {
  readonly hashLow: number;
  readonly hashHigh: number;
}

export type Dots = readonly ContextEntry[];

export interface SessionKey extends KeyHash {
  readonly dots: Dots;
}

export interface Session {
  /** 0 as long as no key was dropped. */
  readonly floorHlc: number;
  readonly keys: readonly SessionKey[];
}

export const EMPTY_SESSION: Session = { floorHlc: 0, keys: [] };

/** The dots that a session has seen of a key, or `undefined`. */
export function seenOf(session: Session, key: KeyHash): SessionKey | undefined {
  return session.keys.find((seen) => isSameKey(seen, key));
}

/**
 * True if the vector of `state` covers all `dots` that a session has seen of the key.
 *
 * @param outlivedHlc older dots are ignored, because the key may since have been deleted and garbage-collected
 */
export function satisfies<P>(state: Siblings<P>, dots: Dots, outlivedHlc = 0): boolean {
  return dots.every((dot) => dot.counter < outlivedHlc || isKnown(state, dot));
}

function isKnown<P>(state: Siblings<P>, { actor, counter }: ContextEntry): boolean {
  return state.some((entry) => entry.actor === actor && entry.counterMax >= counter);
}

/**
 * The session after it has seen `state` of `key`. Earlier dots that `state` does not cover stay, because a coordinator
 * on the other side of a network partition may not have known them.
 *
 * @param outlivedHlc as for `satisfies`
 */
export function remember<P>(
  session: Session,
  key: KeyHash,
  state: Siblings<P>,
  outlivedHlc = 0,
): Session {
  const before = seenOf(session, key)?.dots ?? [];
  const dots = [...newestDots(state), ...before.filter((dot) => !isKnown(state, dot))];
  if (dots.length < SESSION_DOTS_MAX)
    dots.push(...supersededDots(state, outlivedHlc).slice(0, SESSION_DOTS_MAX - dots.length));
  const others = session.keys.filter((seen) => !isSameKey(seen, key));
  if (dots.length === 0) return session;
  const { hashLow, hashHigh } = key;
  const keys = dots.length > SESSION_DOTS_MAX ? others : [{ hashLow, hashHigh, dots }, ...others];
  const keptCount = fittingCount(keys);
  const forgotten = keys.slice(keptCount).flatMap((seen) => seen.dots);
  if (dots.length > SESSION_DOTS_MAX) forgotten.push(...dots);
  // Counters are clock readings, so the greatest one approximates the time at which the key was seen.
  const floorHlc = forgotten.reduce((floor, dot) => Math.max(floor, dot.counter), session.floorHlc);
  return { floorHlc, keys: keys.slice(0, keptCount) };
}

/** How many of the first keys a token has room for. */
function fittingCount(keys: readonly SessionKey[]): number {
  let dotCount = 0;
  const firstOver = keys.findIndex(({ dots }) => (dotCount += dots.length) > TOKEN_DOTS_MAX);
  return Math.min(SESSION_KEYS_MAX, firstOver === -1 ? keys.length : firstOver);
}

/** The vector's entries of the actors that have a value. */
function newestDots<P>(state: Siblings<P>): ContextEntry[] {
  const dots: ContextEntry[] = [];
  for (const { actor, counterMax, values } of state)
    if (values.length > 0) dots.push({ actor, counter: counterMax });
  return dots;
}

/** Its other entries, the newest first. An outlived one would only make the next read ask a quorum. */
function supersededDots<P>(state: Siblings<P>, outlivedHlc: number): ContextEntry[] {
  return state
    .filter(({ counterMax, values }) => values.length === 0 && counterMax >= outlivedHlc)
    .map(({ actor, counterMax }) => ({ actor, counter: counterMax }))
    .sort((a, b) => b.counter - a.counter);
}

function isSameKey(a: KeyHash, b: KeyHash): boolean {
  return a.hashLow === b.hashLow && a.hashHigh === b.hashHigh;
}

export class SessionTokens {
  private readonly cluster: number;
  private readonly secret: Uint8Array;

  constructor(clusterId: Uint8Array, secret: Uint8Array) {
    this.cluster = readU32(clusterId, 0);
    this.secret = secret;
  }

  encode(session: Session): string {
    const writer = new ByteWriter(256);
    writer.u8(VERSION);
    writer.u32(this.cluster);
    writer.varint(session.floorHlc);
    const actors = distinctActors(session);
    writer.varint(actors.size);
    for (const actor of actors.keys()) writeActor(writer, actor);
    writer.varint(session.keys.length);
    for (const key of session.keys) writeKey(writer, key, actors);
    writer.u8(SESSION_MARKER);
    seal(writer, this.secret);
    return base64url(writer.view());
  }

  /** `new` is the empty session. Throws `bad-session` for any token that this cluster has not issued. */
  decode(token: string): Session {
    if (token === NEW_SESSION) return EMPTY_SESSION;
    const bytes = token.length <= SESSION_TOKEN_CHARACTERS_MAX ? fromBase64url(token) : undefined;
    if (bytes === undefined || !isSealed(bytes, this.secret)) throw badSession();
    const reader = new ByteReader(bytes, 0, bytes.length - MAC_BYTES);
    const session = attempt(DecodeError, () => this.read(reader));
    if (session === undefined) throw badSession();
    return session;
  }

  private read(reader: ByteReader): Session {
    if (reader.u8() !== VERSION || reader.u32() !== this.cluster) throw badSession();
    const floorHlc = reader.varint();
    const actors = readActors(reader);
    const count = reader.varint();
    if (count > SESSION_KEYS_MAX) throw badSession();
    const keys: SessionKey[] = [];
    for (let i = 0; i < count; i++) keys.push(readKey(reader, actors));
    if (reader.u8() !== SESSION_MARKER) throw badSession();
    reader.expectEnd();
    return { floorHlc, keys };
  }
}

function distinctActors(session: Session): Map<Actor, number> {
  const actors = new Map<Actor, number>();
  for (const key of session.keys)
    for (const { actor } of key.dots) if (!actors.has(actor)) actors.set(actor, actors.size);
  return actors;
}

function writeKey(writer: ByteWriter, key: SessionKey, actors: ReadonlyMap<Actor, number>): void {
  writer.u32(key.hashLow);
  writer.u32(key.hashHigh);
  writer.varint(key.dots.length);
  for (const { actor, counter } of key.dots) {
    writer.varint(actors.get(actor)!);
    writer.varint(counter);
  }
}

function readActors(reader: ByteReader): Actor[] {
  const actors: Actor[] = [];
  const count = reader.varint();
  for (let i = 0; i < count; i++) actors.push(readActor(reader));
  return actors;
}

function readKey(reader: ByteReader, actors: readonly Actor[]): SessionKey {
  const hashLow = reader.u32();
  const hashHigh = reader.u32();
  const count = reader.varint();
  const dots: ContextEntry[] = [];
  for (let i = 0; i < count; i++) {
    const actor = actors[reader.varint()];
    if (actor === undefined) throw new DecodeError("Cannot read session: an actor is missing");
    dots.push({ actor, counter: reader.varint() });
  }
  return { hashLow, hashHigh, dots };
}

function badSession(): HutchError {
  return new HutchError("bad-session", "Cannot use the session: it is not a token of this cluster");
}
