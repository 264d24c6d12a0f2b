/**
 * The responses that a client gets for each key, without causal state. Unlike an export, they cover the bytes of large
 * values, and they stay the same when a restore gives a key a new version.
 */
import type { BucketContents } from "./contents.ts";

/** Sends one request and returns the response whatever its status, with the body as it is stored. */
export type Send = (path: string, init?: RequestInit) => Promise<Response>;

export interface ValueRead {
  readonly headers: Readonly<Record<string, string>>;
  readonly bytes: number;
  readonly sha256: string;
}

export interface KeyRead {
  readonly bucket: string;
  /** The key in base64url. */
  readonly key: string;
  /** Empty for a deleted key. Siblings are sorted by digest. */
  readonly values: readonly ValueRead[];
}

const STORED_HEADER = /^(content-type|content-encoding|x-expires-at|x-meta-.*)$/;

export const sendTo =
  (url: string): Send =>
  (path, init) =>
    fetch(url + path, { ...init, decompress: false });

/** Lists the keys of `contents`, tombstones included. */
export function keysIn(contents: readonly BucketContents[]): Omit<KeyRead, "values">[] {
  return contents.flatMap(({ bucket, keys }) =>
    keys.map(({ key = "", keyB64 }) => ({
      bucket,
      key: keyB64 ?? Buffer.from(key).toString("base64url"),
    })),
  );
}

export async function readsOf(
  send: Send,
  keys: readonly Omit<KeyRead, "values">[],
): Promise<KeyRead[]> {
  const reads: KeyRead[] = [];
  for (const { bucket, key } of keys)
    reads.push({ bucket, key, values: await valuesAt(send, `/v1/kv64/${bucket}/${key}`) });
  return reads;
}

async function valuesAt(send: Send, path: string): Promise<ValueRead[]> {
  const response = await send(path);
  const body = await response.bytes();
  if (response.status === 404) return [];
  if (response.status === 200) {
    const headers = [...response.headers].filter(([name]) => STORED_HEADER.test(name));
    const sha256 = Bun.SHA256.hash(body, "hex");
    return [{ headers: Object.fromEntries(headers), bytes: body.length, sha256 }];
  }
  const text = new TextDecoder().decode(body);
  if (response.status !== 300) throw new Error(`GET ${path}: ${response.status} ${text}`);
  const { siblings } = JSON.parse(text) as { siblings: { dot: string; deleted?: boolean }[] };
  const values: ValueRead[] = [];
  for (const { dot, deleted } of siblings)
    if (deleted !== true) values.push(...(await valuesAt(send, `${path}?dot=${dot}`)));
  return values.sort((a, b) => (a.sha256 < b.sha256 ? -1 : 1));
}

/** Removes the values that have expired by `nowMs`. */
export function unexpiredReads(reads: readonly KeyRead[], nowMs: number): KeyRead[] {
  const isLive = ({ headers }: ValueRead): boolean => {
    const expiresAt = headers["x-expires-at"];
    return expiresAt === undefined || Date.parse(expiresAt) > nowMs;
  };
  return reads.map((read) => ({ ...read, values: read.values.filter(isLive) }));
}
