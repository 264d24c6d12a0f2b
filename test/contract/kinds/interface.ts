/** A column of the matrix: what an interface can do with a key. An interface leaves out what it does not offer. */
import type { Place } from "./site.ts";

export interface Change {
  readonly key: string;
  readonly isDeleted: boolean;
}

/** Each method throws an error with a `code` where the request is refused. */
export interface Interface {
  /** Beginnings of the paths in `ROUTES`, and exports of the package, that belong to it. */
  readonly covers: readonly string[];
  write?(at: Place, key: string, value: string): Promise<unknown>;
  /** A string where the client gives no bytes; a list for siblings. */
  read?(at: Place, key: string): Promise<Uint8Array | string | unknown[] | undefined>;
  delete?(at: Place, key: string): Promise<unknown>;
  /** Writes only where the key is absent. */
  create?(at: Place, key: string, value: string): Promise<unknown>;
  /** Writes only where the key has that ETag. */
  swap?(at: Place, key: string, value: string, etag: string): Promise<unknown>;
  /** What a refused `create` reports: whether its condition was exact, and when the key expires. */
  refusedCreate?(at: Place, key: string): Promise<{ isExact: boolean; expiresAt: unknown }>;
  /** Bytes 1 and 2. */
  readRange?(at: Place, key: string): Promise<Uint8Array>;
  writeWithTtl?(at: Place, key: string, value: string, seconds: number): Promise<unknown>;
  writeWithOwner?(at: Place, key: string, value: string, owner: string): Promise<unknown>;
  /** The metadata `owner`. */
  readOwner?(at: Place, key: string): Promise<unknown>;
  touch?(at: Place, key: string, ttl: string): Promise<unknown>;
  /** @param change as JSON text */
  patch?(at: Place, key: string, change: string): Promise<unknown>;
  /** Adds 1, under an idempotency key. */
  incrementOnce?(at: Place, key: string, idempotencyKey: string): Promise<unknown>;
  list?(at: Place, prefix: string): Promise<string[]>;
  /** Deletes the keys below `prefix`, which ends with a slash. */
  clear?(at: Place, prefix: string): Promise<unknown>;
  /** Deletes all keys of the bucket. */
  flush?(at: Place): Promise<unknown>;
  /** The keys that exist, then their changes. */
  watch?(at: Place, prefix: string): AsyncGenerator<Change, void>;
  command?(at: Place, ...words: string[]): Promise<unknown>;
  /** Stores a rendered page in a format of the interface's own, and reads it back. */
  cachePage?(at: Place, key: string, html: string): Promise<unknown>;
}

export function refusal(code: string, detail = code): Error {
  return Object.assign(new Error(detail), { code });
}
