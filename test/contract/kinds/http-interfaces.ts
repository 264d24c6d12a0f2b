/** The interfaces that are plain HTTP: REST, batches, and import with export. */
import { type Change, type Interface, refusal } from "./interface.ts";
import type { Place } from "./site.ts";

type Fields = Record<string, string>;
type Body = string | Uint8Array<ArrayBuffer>;

/** Throws for a problem document, except that of an absent key. */
export async function call(
  { site, url }: Place,
  method: string,
  path: string,
  body?: Body,
  headers: Fields = {},
): Promise<Response> {
  const response = await site.fetch(url + path, { method, headers, body: body ?? null });
  if (response.status < 400 || response.status === 404) return response;
  const { code, detail } = await response.json();
  throw refusal(code, detail);
}

export const onKey = (at: Place, method: string, key: string, body?: Body, headers?: Fields) =>
  call(at, method, `/v1/kv/${at.bucket}/${key}`, body, headers);

export const rest = {
  covers: ["/v1/kv/", "/v1/kv64/", "/v1/touch/", "/v1/touch64/", "/v1/watch/"],
  write: (at, key, value) => onKey(at, "PUT", key, value),
  async read(at, key) {
    const response = await onKey(at, "GET", key);
    if (response.status === 300) return (await response.json()).siblings;
    return response.status === 404 ? undefined : response.bytes();
  },
  delete: (at, key) => onKey(at, "DELETE", key),
  create: (at, key, value) => onKey(at, "PUT", key, value, { "If-None-Match": "*" }),
  swap: (at, key, value, etag) => onKey(at, "PUT", key, value, { "If-Match": etag }),
  async refusedCreate({ site, url, bucket }, key) {
    const init = { method: "PUT", body: "new", headers: { "If-None-Match": "*" } };
    const response = await site.fetch(`${url}/v1/kv/${bucket}/${key}`, init);
    const { code, expiresAt } = await response.json();
    if (code !== "precondition-failed") throw refusal(code);
    return { isExact: response.headers.get("X-Condition") === "exact", expiresAt };
  },
  readRange: async (at, key) =>
    (await onKey(at, "GET", key, undefined, { Range: "bytes=1-2" })).bytes(),
  writeWithTtl: (at, key, value, ttl) => onKey(at, "PUT", key, value, { "X-TTL": `${ttl}` }),
  writeWithOwner: (at, key, value, owner) =>
    onKey(at, "PUT", key, value, { "X-Meta-Owner": owner }),
  readOwner: async (at, key) => (await onKey(at, "GET", key)).headers.get("X-Meta-Owner"),
  touch: (at, key, ttl) =>
    call(at, "POST", `/v1/touch/${at.bucket}/${key}`, undefined, { "X-TTL": ttl }),
  patch: (at, key, change) => onKey(at, "PATCH", key, change),
  incrementOnce: (at, key, name) =>
    onKey(at, "PATCH", key, `{"increment":1}`, { "Idempotency-Key": name }),
  async list(at, prefix) {
    const page = await (await call(at, "GET", `/v1/kv/${at.bucket}?prefix=${prefix}`)).json();
    return page.keys.map(({ key }: Change) => key);
  },
  async *watch(at, prefix) {
    const path = `/v1/watch/${at.bucket}?since=0&prefix=${prefix}`;
    const { body } = await call(at, "GET", path, undefined, { Accept: "application/x-ndjson" });
    // A node sends whole lines.
    for await (const chunk of body!)
      for (const { key, deleted } of linesOf(new TextDecoder().decode(chunk)))
        if (key !== undefined) yield { key, isDeleted: deleted === true };
  },
} satisfies Interface;

export const linesOf = (text: string) =>
  text.split("\n").flatMap((line) => (line === "" ? [] : [JSON.parse(line)]));

/** The JSON of `members`, and of a `patch` whose numbers keep their digits. */
function withPatch(members: object, change?: string): string {
  const json = JSON.stringify(members);
  return change === undefined ? json : `${json.slice(0, -1)},"patch":${change}}`;
}

async function inBatch(at: Place, members: object, change?: string, headers: Fields = {}) {
  const body = `{"ops":[${withPatch({ bucket: at.bucket, ...members }, change)}]}`;
  const [result] = (await (await call(at, "POST", "/v1/batch", body, headers)).json()).results;
  if (result.status < 400 || result.status === 404) return result;
  throw refusal(result.problem.code, result.problem.detail);
}

export const batch: Interface = {
  covers: ["/v1/batch"],
  write: (at, key, value) => inBatch(at, { op: "put", key, value }),
  async read(at, key) {
    const { siblings, value, valueB64, contentEncoding } = await inBatch(at, { op: "get", key });
    if (valueB64 === undefined) return siblings ?? value;
    const bytes = Uint8Array.fromBase64(valueB64, { alphabet: "base64url" });
    return contentEncoding === "gzip" ? Bun.gunzipSync(bytes) : bytes;
  },
  delete: (at, key) => inBatch(at, { op: "delete", key }),
  swap: (at, key, value, ifMatch) => inBatch(at, { op: "put", key, value, ifMatch }),
  writeWithTtl: (at, key, value, ttl) => inBatch(at, { op: "put", key, value, ttl }),
  readOwner: async (at, key) => (await inBatch(at, { op: "get", key })).meta?.owner,
  patch: (at, key, change) => inBatch(at, { op: "patch", key }, change),
  incrementOnce: (at, key, name) =>
    inBatch(at, { op: "patch", key }, `{"increment":1}`, { "Idempotency-Key": name }),
};

export async function importLines(at: Place, lines: string): Promise<void> {
  const headers = { "Content-Type": "application/x-ndjson" };
  const response = await call(at, "POST", `/v1/import/${at.bucket}`, lines, headers);
  const [error] = (await response.json()).errors;
  if (error !== undefined) throw refusal(error.code, error.detail);
}

const importRow = (at: Place, members: object, change?: string) =>
  importLines(at, `${withPatch(members, change)}\n`);

export const transfer: Interface = {
  covers: ["/v1/import/", "/v1/export/"],
  write: (at, key, value) => importRow(at, { key, value }),
  writeWithTtl: (at, key, value, ttl) => importRow(at, { key, value, ttl }),
  writeWithOwner: (at, key, value, owner) => importRow(at, { key, value, meta: { owner } }),
  patch: (at, key, change) => importRow(at, { key }, change),
  async list(at, prefix) {
    const response = await call(at, "GET", `/v1/export/${at.bucket}?after=${prefix}`);
    const keys: string[] = linesOf(await response.text()).map(({ key }) => key);
    return keys.filter((key) => key.startsWith(prefix));
  },
};
