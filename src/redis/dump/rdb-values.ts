/**
 * The values of a Redis dump, by the code of their type. Lists, hashes and sets get the
 * representation of hutch's own commands (`typed-value.ts`). Other types are read to their end, so
 * that the keys after them can be imported.
 *
 * From code 22 on, Redis and Valkey give the same codes to different types.
 */
import { byteText } from "../byte-text.ts";
import { intsetItems, listpackItems, ziplistItems } from "./packed-lists.ts";
import { type DumpInput, damaged } from "./rdb-input.ts";
import { scoreOf } from "../reply.ts";
import type { Value } from "../values/typed-value.ts";
import { pairsOf } from "../words.ts";

/** A value that hutch cannot store. */
export interface Unsupported {
  readonly kind: "unsupported";
  /** Completes a sentence that begins with the key. */
  readonly why: string;
}

export type DumpedValue = Value | Unsupported;
/** Its result is incomplete if `input.hasSkipped`. */
export type ReadValue = (input: DumpInput) => Promise<DumpedValue>;
export type ValueReaders = Readonly<Record<number, ReadValue>>;

const STREAM = unsupported("is a stream, which has no place here");
const ARRAY = unsupported("is an array, which has no place here");
const OF_MODULE = unsupported("belongs to a module, and only that can read it");
const EXPIRING_FIELDS = unsupported(
  "is a hash whose fields expire, and only whole keys expire here; HPERSIST removes the expiry",
);
const TIME_BYTES = 8;
const STREAM_ID_BYTES = 16;

const COMMON_VALUES: ValueReaders = {
  0: async (input) => ({ kind: "string", text: await input.text() }),
  1: async (input) => listOf(await input.texts(await input.length())),
  2: async (input) => setOf(await input.texts(await input.length())),
  3: async (input) => ({ kind: "zset", items: await readScores(input, false) }),
  4: async (input) => hashOf(await input.texts(2 * (await input.length()))),
  5: async (input) => ({ kind: "zset", items: await readScores(input, true) }),
  7: (input) => passModule(input).then(() => OF_MODULE),
  10: packed(ziplistItems, listOf),
  11: packed(intsetItems, setOf),
  12: packed(ziplistItems, scoresOf),
  13: packed(ziplistItems, hashOf),
  14: async (input) => listOf(await readQuicklist(input, false)),
  15: (input) => passStream(input, 1),
  16: packed(listpackItems, hashOf),
  17: packed(listpackItems, scoresOf),
  18: async (input) => listOf(await readQuicklist(input, true)),
  19: (input) => passStream(input, 2),
  20: packed(listpackItems, setOf),
  21: (input) => passStream(input, 3),
};

export const REDIS_VALUES: ValueReaders = {
  ...COMMON_VALUES,
  // The release candidates of Redis 7.4 wrote 22 and 23; the release puts the earliest expiry in front.
  22: readExpiringHash,
  23: packed(listpackItems, expiringHashOf),
  24: behindTime(readExpiringHash),
  25: behindTime(packed(listpackItems, expiringHashOf)),
  26: (input) => passStream(input, 4),
  27: (input) => passStream(input, 5),
  28: passArray,
};

export const VALKEY_VALUES: ValueReaders = { ...COMMON_VALUES, 22: readValkeyHash };

export function unsupported(why: string): Unsupported {
  return { kind: "unsupported", why };
}

/** A collection that is packed into one string: how, and what it is. */
function packed(
  itemsOf: (bytes: Uint8Array) => string[],
  of: (items: string[]) => DumpedValue,
): ReadValue {
  return async (input) => {
    const bytes = await input.string();
    return of(input.hasSkipped ? [] : itemsOf(bytes));
  };
}

function behindTime(read: ReadValue): ReadValue {
  return (input) => input.skip(TIME_BYTES).then(() => read(input));
}

function listOf(items: string[]): Value {
  return { kind: "list", items };
}

function setOf(items: string[]): Value {
  return { kind: "set", items: new Set(items) };
}

function hashOf(items: readonly string[]): Value {
  return { kind: "hash", items: new Map(pairsOf(items)) };
}

function scoresOf(items: readonly string[]): Value {
  const scores = pairsOf(items).map(([member, score]) => [member, scoreOf(score) ?? 0] as const);
  return { kind: "zset", items: new Map(scores) };
}

async function readScores(input: DumpInput, isBinary: boolean): Promise<Map<string, number>> {
  const scores = new Map<string, number>();
  for (let left = await input.length(); left > 0; left--) {
    const member = await input.text();
    const score = isBinary ? await input.double() : await input.writtenDouble();
    if (!input.hasSkipped) scores.set(member, score);
  }
  return scores;
}

/** Packed nodes, and plain strings that were too long to be packed. */
async function readQuicklist(input: DumpInput, hasPlain: boolean): Promise<string[]> {
  const items: string[] = [];
  for (let left = await input.length(); left > 0; left--) {
    const isPlain = hasPlain && (await input.length()) === 1;
    const part = await input.string();
    if (input.hasSkipped) continue;
    if (isPlain) items.push(byteText(part));
    else for (const item of hasPlain ? listpackItems(part) : ziplistItems(part)) items.push(item);
  }
  return items;
}

/** Field, value and expiry in turn; the expiry is 0 for none. */
function expiringHashOf(items: readonly string[]): DumpedValue {
  const isExpiry = (at: number): boolean => at % 3 === 2;
  if (items.some((item, at) => isExpiry(at) && item !== "0")) return EXPIRING_FIELDS;
  return hashOf(items.filter((_, at) => !isExpiry(at)));
}

/** Each field has its expiry in front, 0 for none. */
async function readExpiringHash(input: DumpInput): Promise<DumpedValue> {
  const items: string[] = [];
  let expires = false;
  await input.each(async () => {
    if ((await input.length()) !== 0) expires = true;
    items.push(...(await input.texts(2)));
  });
  return expires ? EXPIRING_FIELDS : hashOf(items);
}

/** Each field has its expiry after it, -1 for none. */
async function readValkeyHash(input: DumpInput): Promise<DumpedValue> {
  const items: string[] = [];
  let expires = false;
  await input.each(async () => {
    items.push(...(await input.texts(2)));
    if ((await input.raw(TIME_BYTES)).some((byte) => byte !== 0xff)) expires = true;
  });
  return expires ? EXPIRING_FIELDS : hashOf(items);
}

/** Entries, ids and consumer groups. @param version of the encoding, from 1; each adds to the one before */
async function passStream(input: DumpInput, version: number): Promise<Unsupported> {
  input.allow(0);
  await input.each(() => input.texts(2));
  await input.skipLengths(version >= 2 ? 8 : 3);
  await input.each(() => passConsumerGroup(input, version));
  if (version >= 4) await passProducers(input);
  return STREAM;
}

async function passConsumerGroup(input: DumpInput, version: number): Promise<void> {
  const passIds = async (): Promise<unknown> =>
    input.skip(STREAM_ID_BYTES * (await input.length()));
  await input.string();
  await input.skipLengths(version >= 2 ? 3 : 2);
  // Pending entries with their delivery counts, then the consumers, then the entries that XNACK released.
  await input.each(() => input.skip(STREAM_ID_BYTES + TIME_BYTES).then(() => input.length()));
  await input.each(async () => {
    await input.string();
    await input.skip(version >= 3 ? 2 * TIME_BYTES : TIME_BYTES);
    await passIds();
  });
  if (version >= 5) await passIds();
}

/** The state of `XADD IDMP`: two settings, the producers with their entries, two counters. */
async function passProducers(input: DumpInput): Promise<void> {
  await input.skipLengths(2);
  await input.each(async () => {
    await input.string();
    await input.each(() => input.string().then(() => input.skipLengths(2)));
  });
  await input.skipLengths(2);
}

/** Count, whether a position for inserts follows, and each element with its index and its tag. */
async function passArray(input: DumpInput): Promise<Unsupported> {
  input.allow(0);
  const count = await input.length();
  if ((await input.length()) !== 0) await input.length();
  for (let left = count; left > 0; left--) {
    await input.length();
    const tag = await input.length();
    if (tag === 0 || tag === 3) await input.string();
    else if (tag === 1 || tag === 2) await input.skip(8);
    else throw damaged(`an array has an element with the tag ${tag}`);
  }
  return ARRAY;
}

/** The id of a module, and its fields. */
export async function passModule(input: DumpInput): Promise<void> {
  await input.length();
  await passModuleFields(input);
}

/** Each names its type: 1 and 2 integers, 3 a float, 4 a double, 5 a string. A 0 ends them. */
export async function passModuleFields(input: DumpInput): Promise<void> {
  input.allow(0);
  for (let type = await input.length(); type !== 0; type = await input.length()) {
    if (type <= 2) await input.length();
    else if (type <= 4) await input.skip(type === 3 ? 4 : 8);
    else if (type === 5) await input.string();
    else throw damaged(`a module has a field of type ${type}`);
  }
}
