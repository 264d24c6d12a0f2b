/**
 * A dump of Redis or Valkey (`dump.rdb`) as it comes in pieces: its keys with their values and
 * expiry.
 *
 *   "REDIS" version 4 digits, or "VALKEY" version 3 digits | entry ... | 0xff | crc64
 *   entry   0xfa 0xfe 0xfb 0xf5 ...  about the file, the database, the server
 *           0xf2 field names that hashes share (`hash-templates.ts`)
 *           0xfc ms u64 | 0xfd s u32  when the next key expires
 *           type u8 | key string | value, by its type (`rdb-values.ts`)
 */
import { DecodeError } from "../../base/encoding/byte-reader.ts";
import { byteText, bytesOfText } from "../byte-text.ts";
import { APPEND_ONLY, MAKE_A_DUMP, beginsCommands } from "./append-only.ts";
import { HashTemplates } from "./hash-templates.ts";
import { DumpInput } from "./rdb-input.ts";
import {
  type DumpedValue,
  REDIS_VALUES,
  VALKEY_VALUES,
  type ValueReaders,
  passModule,
  passModuleFields,
  unsupported,
} from "./rdb-values.ts";

export interface DumpedKey {
  readonly database: number;
  /** "" where the key itself is too large. */
  readonly key: string;
  /** `undefined` where key and value together are too large; they were skipped. */
  readonly value: DumpedValue | undefined;
  /** Unix milliseconds; 0 for never. */
  readonly expiresAtMs: number;
}

/** The dump is whole, but is only a part of the input, so its keys may be out of date. */
export class TrailingDataError extends DecodeError {}

interface Dialect {
  readonly versionMin: number;
  /** A later version is read too, until it has an unknown code. */
  readonly versionMax: number;
  readonly values: ValueReaders;
  /** The code of metadata that modules have attached to the next key. */
  readonly keyMetadata?: number;
}

const REDIS: Dialect = { versionMin: 1, versionMax: 15, values: REDIS_VALUES, keyMetadata: 0xf3 };
const VALKEY: Dialect = { versionMin: 80, versionMax: 80, values: VALKEY_VALUES };
const HEADER = /^(?:REDIS(\d{4})|VALKEY(\d{3}))$/;
const HEADER_BYTES = 9;
const [EXPIRES_MS, EXPIRES_SECONDS, DATABASE, END] = [0xfc, 0xfd, 0xfe, 0xff];
const HASH_TEMPLATE = 0xf2;
/** `redis-cli --rdb -` cannot cut off the mark that ends a diskless transfer. */
const END_MARK = /^[0-9a-f]{40}/;
/** Enough for that mark, and to recognise the data after it. */
const TRAILER_BYTES = 64;
/** Block devices and shells add these. */
const PADDING: ReadonlySet<number> = new Set(Buffer.from("\0\n\r "));
const WITH_METADATA = unsupported("has metadata of a module, and only that can read it");
/** Entries that are not data, by their codes: they are skipped. */
const NOTES: Readonly<Record<number, (input: DumpInput) => Promise<unknown>>> = {
  107: (input) => input.length(), // these two are hints of Redis Enterprise
  121: (input) => input.length(),
  0xf4: (input) => input.skipLengths(3), // the sizes of a cluster slot
  0xf5: (input) => input.string(), // a library of functions
  0xf7: passModule,
  0xf8: (input) => input.length(), // how long the next key was idle
  0xf9: (input) => input.byte(), // how often it is used
  0xfa: (input) => input.texts(2), // a property of the server
  0xfb: (input) => input.skipLengths(2), // the sizes of the database
};

export function isDump(bytes: Uint8Array): boolean {
  return HEADER.test(byteText(bytes.subarray(0, HEADER_BYTES)));
}

/**
 * @param bytesMax of a key and its value, unpacked
 * @throws DecodeError where the file is damaged, or has a type that is not known
 */
export async function* dumpedKeys(
  chunks: AsyncIterable<Uint8Array>,
  bytesMax: number,
  onLaterVersion?: (version: number) => void,
): AsyncGenerator<DumpedKey, void, undefined> {
  const input = new DumpInput(chunks);
  const { dialect, version } = headerOf(byteText(await input.raw(HEADER_BYTES)));
  if (version > dialect.versionMax) onLaterVersion?.(version);
  const templates = dialect === REDIS && version >= 15 ? new HashTemplates() : undefined;
  const values = { ...dialect.values, ...templates?.readers };
  let database = 0;
  let expiresAtMs = 0;
  let hasMetadata = false;
  for (let code = await input.byte(); code !== END; code = await input.byte()) {
    input.allow(0);
    if (code === DATABASE) database = await input.length();
    else if (code === EXPIRES_MS) expiresAtMs = await input.little(8);
    else if (code === EXPIRES_SECONDS) expiresAtMs = 1000 * (await input.little(4));
    else if (code in NOTES) await NOTES[code]!(input);
    else if (code === HASH_TEMPLATE && templates !== undefined) await templates.define(input);
    else if (code === dialect.keyMetadata) {
      await input.each(() => input.skip(4).then(() => passModuleFields(input)));
      hasMetadata = true;
    } else {
      input.allow(bytesMax);
      const key = await input.text();
      const value = await readValue(input, values, code, key);
      yield { database, key, value: hasMetadata ? WITH_METADATA : value, expiresAtMs };
      expiresAtMs = 0;
      hasMetadata = false;
    }
  }
  if (version >= 5) await input.expectChecksum();
  await expectEnd(input);
}

async function expectEnd(input: DumpInput): Promise<void> {
  let trailer = "";
  let isPadded = true;
  for await (const chunk of input.rest()) {
    const wantedBytes = TRAILER_BYTES - trailer.length;
    trailer += byteText(chunk.subarray(0, wantedBytes));
    isPadded = isPadding(chunk.subarray(wantedBytes));
    if (!isPadded) break;
  }
  const rest = bytesOfText(trailer.replace(END_MARK, ""));
  if (isPadded && isPadding(rest)) return;
  throw new TrailingDataError(`Cannot import the dump: ${whyNotOver(rest)}`);
}

function isPadding(bytes: Uint8Array): boolean {
  return bytes.every((byte) => PADDING.has(byte));
}

function whyNotOver(rest: Uint8Array): string {
  if (isDump(rest)) return "another dump follows it; import each of them by itself";
  const why = beginsCommands(byteText(rest))
    ? `it begins ${APPEND_ONLY}`
    : "unknown data follows its end";
  return `${why}; ${MAKE_A_DUMP}`;
}

function headerOf(header: string): { dialect: Dialect; version: number } {
  const [, ofRedis, ofValkey] = HEADER.exec(header) ?? [];
  const dialect = ofValkey === undefined ? REDIS : VALKEY;
  const version = Number(ofValkey ?? ofRedis);
  if (version >= dialect.versionMin) return { dialect, version };
  throw new DecodeError(
    `Cannot read the dump: its version is ${version}, want ${dialect.versionMin} at least`,
  );
}

async function readValue(
  input: DumpInput,
  values: ValueReaders,
  code: number,
  key: string,
): Promise<DumpedValue | undefined> {
  const read = values[code];
  if (read === undefined)
    throw new DecodeError(
      `Cannot read on in the dump: "${key.slice(0, 64)}" is of type ${code}, whose length is not ` +
        "known, so the keys behind it are not imported; delete it in a copy of the server, and save again",
    );
  const value = await read(input);
  return input.hasSkipped && value.kind !== "unsupported" ? undefined : value;
}
