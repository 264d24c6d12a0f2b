/** The kinds of value, and what an interface does with a key that another one has written. */
import { expect } from "bun:test";
import { BUCKET_NAMES, type BucketName } from "./buckets.ts";
import { ABSENT, type Cell, type Stored, fingerprint } from "./cell.ts";
import { upstash } from "./client-interfaces.ts";
import { onKey } from "./http-interfaces.ts";
import type { Interface } from "./interface.ts";
import type { Place } from "./site.ts";

export interface ValueKind {
  /** The buckets that can hold it. */
  readonly buckets: readonly BucketName[];
  /** What a reader is to get; of siblings, the newest. */
  readonly bytes: Uint8Array;
  readonly write: (at: Place, key: string) => Promise<unknown>;
}

const DESCRIBED = { "X-Meta-Owner": "ann", "X-TTL": "1h" };
const utf8 = (text: string) => new TextEncoder().encode(text);
const PAGE = utf8("<h1>Hi</h1>");
const PACKED_PAGE = Bun.gzipSync(PAGE);

function put(bytes: Uint8Array<ArrayBuffer>, type: string, buckets = BUCKET_NAMES): ValueKind {
  const headers = { ...DESCRIBED, "Content-Type": type };
  return { buckets, bytes, write: (at, key) => onKey(at, "PUT", key, bytes, headers) };
}

export const VALUES = {
  bytes: put(new Uint8Array([0, 255, 128, 10]), "image/png"),
  encoded: {
    buckets: BUCKET_NAMES,
    bytes: PAGE,
    write: (at, key) =>
      onKey(at, "PUT", key, PACKED_PAGE, { ...DESCRIBED, "Content-Encoding": "gzip" }),
  },
  JSON: put(utf8(`{"id":1234567890123456789,"price":1.10}`), "application/json"),
  CRDT: {
    buckets: ["ordinary", "ordinary:grouped", "large", "linked", "follower"],
    bytes: utf8(`{"tea":2}`),
    write: (at, key) => onKey(at, "PATCH", key, `{"increment":{"tea":2}}`, { "X-TTL": "1h" }),
  },
  "Redis collection": {
    buckets: BUCKET_NAMES,
    bytes: utf8(`{"name":"Ann"}`),
    write: (at, key) => upstash.command!(at, "HSET", key, "name", "Ann"),
  },
  large: put(new Uint8Array(1024 * 1024 + 1).fill(97), "video/mp4", ["large", "strong-large"]),
  siblings: {
    buckets: ["ordinary", "ordinary:grouped", "large", "linked", "follower"],
    bytes: utf8("newer"),
    async write(at, key) {
      const { headers } = await onKey(at, "PUT", key, "base");
      const concurrent = { "X-Causal-Context": headers.get("X-Causal-Context")! };
      await onKey(at, "PUT", key, "older", concurrent);
      await onKey(at, "PUT", key, "newer", concurrent);
    },
  },
} satisfies Record<string, ValueKind>;

export type ValueName = keyof typeof VALUES;
export const VALUE_NAMES = Object.keys(VALUES) as ValueName[];

export interface Crossing {
  readonly needs: keyof Interface;
  /** @param before what the key holds */
  readonly run: (cell: Cell, before: Stored, value: ValueKind) => Promise<string | void>;
}

const crossing = (needs: keyof Interface, run: Crossing["run"]): Crossing => ({ needs, run });

export const CROSSINGS = {
  read: crossing("read", async (cell, before, { bytes }) => {
    const read = await cell.via.read(cell.at, cell.key);
    // Upstash's protocol has strings only; bytes that are not UTF-8 come as Latin-1.
    const is = (wanted: Uint8Array) =>
      (typeof read === "string" ? read : fingerprint(read as Uint8Array)) === fingerprint(wanted);
    const after = await cell.stored();
    if (Array.isArray(read)) expect(read).toHaveLength(2);
    else if (is(PACKED_PAGE)) return "still encoded";
    else expect(is(bytes)).toBe(true);
    expect(after).toEqual(before);
    return before.status === 300 && !Array.isArray(read) ? "the newest" : undefined;
  }),
  write: crossing("write", async (cell) => {
    await cell.via.write(cell.at, cell.key, "new");
    const fresh = { value: "new", encoding: null, owner: null, expiresAt: null };
    expect(await cell.stored()).toMatchObject(fresh);
  }),
  delete: crossing("delete", async (cell) => {
    await cell.via.delete(cell.at, cell.key);
    await cell.expectValue(undefined);
  }),
  list: crossing("list", async (cell) => {
    expect(await cell.via.list(cell.at, cell.prefix)).toEqual([cell.key]);
  }),
  EXISTS: crossing("command", async ({ via, at, key }, { expiresAt }) => {
    expect(await via.command(at, "EXISTS", key)).toBe(1);
    expect(await via.command(at, "PEXPIRETIME", key)).toBe(expiresAt ? Date.parse(expiresAt) : -1);
  }),
  EXPIRE: crossing("command", async (cell, before) => {
    const expiresAt = new Date(cell.at.cluster.machines[0]!.clock.wallMs() + 60_000);
    expect(await cell.via.command(cell.at, "PEXPIREAT", cell.key, `${+expiresAt}`)).toBe(1);
    const after = await cell.stored();
    expect(after).toEqual({ ...before, expiresAt: after.expiresAt });
    expect(Date.parse(after.expiresAt!)).toBe(+expiresAt);
  }),
  touch: crossing("touch", async (cell, before) => {
    await cell.via.touch(cell.at, cell.key, "3h");
    const after = await cell.stored();
    expect(after).toEqual({ ...before, expiresAt: after.expiresAt });
    if (before.expiresAt === null) expect(after.expiresAt).toBeNull();
    else expect(Date.parse(after.expiresAt!) - Date.parse(before.expiresAt)).toBeGreaterThan(7e6);
  }),
  APPEND: crossing("command", async (cell, before) => {
    await cell.via.command(cell.at, "APPEND", cell.key, " ");
    expect(await cell.stored()).toEqual({ ...before, value: `${before.value} ` });
  }),
  COPY: crossing("command", async (cell, before) => {
    expect(await cell.via.command(cell.at, "COPY", cell.key, cell.other)).toBe(1);
    expect([await cell.stored(), await cell.stored(cell.other)]).toEqual([before, before]);
  }),
  RENAME: crossing("command", async (cell, before) => {
    await cell.via.command(cell.at, "RENAME", cell.key, cell.other);
    expect([await cell.stored(), await cell.stored(cell.other)]).toEqual([ABSENT, before]);
  }),
  flush: crossing("flush", async (cell) => {
    await cell.via.flush(cell.at);
    await cell.expectValue(undefined);
  }),
};
