/** The keys and values of the bench's stores. They are those of `src/load`, which can therefore check every response. */
import { Prng } from "../../src/base/prng.ts";
import { KEY_BYTES, KEY_TEXT, WINDOWS, noiseWindows, patchKey } from "../../src/load/protocol.ts";

export const BUCKET = "bench";
export const VALUE_BYTES = 1000;
/** A second bucket holds a few small keys that have just expired. */
export const SESSION_BUCKET = "sessions";
export const SESSION_COUNT = 1024;
/** The disk space of one key with its value in a compressed table, as measured. */
export const STORED_BYTES = 905;

/** Base64 has six bits of noise in a byte, so a value compresses by a quarter. */
export const VALUE_WINDOWS: readonly Buffer[] = noiseWindows(VALUE_BYTES).map((noise) =>
  Buffer.from(noise.toString("base64").slice(0, VALUE_BYTES - KEY_BYTES)),
);

const keyBytes = Buffer.from(KEY_TEXT);

/** The number of keys whose tables take so many gigabytes. */
export function keyCountOf(gigabytes: number): number {
  return Math.round((gigabytes * 1e9) / STORED_BYTES);
}

/** The result is valid until the next call. */
export function keyOf(key: number): Buffer {
  patchKey(keyBytes, 0, key);
  return keyBytes;
}

/** Values of one kind. Each is its key, and then one of the windows. */
export class Values {
  readonly windows: readonly Buffer[];
  /** The disk space of one key with its value in a compressed table, as measured. */
  readonly storedBytes: number;
  readonly #value: Buffer;

  constructor(windows: readonly Buffer[], storedBytes: number) {
    this.windows = windows;
    this.storedBytes = storedBytes;
    this.#value = Buffer.alloc(KEY_BYTES + windows[0]!.length, KEY_TEXT);
  }

  get bytes(): number {
    return this.#value.length;
  }

  /** The result is valid until the next call. */
  of(key: number): Buffer {
    patchKey(this.#value, 0, key);
    this.#value.set(this.windows[key % WINDOWS]!, KEY_BYTES);
    return this.#value;
  }
}

/** Sessions with their devices: names that repeat, numbers, and random tokens. */
function jsonWindows(valueBytes: number): Buffer[] {
  const prng = new Prng("bench/json");
  const token = (length: number): string => prng.bytes(length).toBase64().slice(0, length);
  const device = (): object => ({
    id: prng.bytes(8).toHex(),
    kind: prng.pick(["phone", "tablet", "laptop", "television"]),
    seenAt: prng.u32(),
    token: token(64),
  });
  return Array.from({ length: WINDOWS }, () => {
    const devices = Array.from({ length: Math.floor(valueBytes / 160) }, device);
    const bytes = KEY_BYTES + JSON.stringify({ devices, signature: "" }).length;
    return Buffer.from(JSON.stringify({ devices, signature: token(valueBytes - bytes) }));
  });
}

export const VALUES = {
  base64: new Values(VALUE_WINDOWS, STORED_BYTES),
  json: new Values(jsonWindows(VALUE_BYTES), 785),
  "small-json": new Values(jsonWindows(200), 140),
  noise: new Values(noiseWindows(VALUE_BYTES - KEY_BYTES), 1080),
} as const;
export type ValuesName = keyof typeof VALUES;

/** The result is valid until the next call. */
export function valueOf(key: number): Buffer {
  return VALUES.base64.of(key);
}
