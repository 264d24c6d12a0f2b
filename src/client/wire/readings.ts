/** Responses for one key, still in bytes, and how they become entries with values. */

import { utf8, utf8Text } from "../../base/bytes.ts";
import { HutchError, attempt, messageOf } from "../../base/errors.ts";
import type { SiblingJson } from "../../base/encoding/sibling-json.ts";
import { fromBase64url } from "../values/base64.ts";
import type { Codec } from "../values/codecs.ts";
import { decodeContent, expectDecoded } from "../values/content-encoding.ts";
import { RequestError, ValueError } from "../values/errors.ts";
import type {
  AbsentEntry,
  Entry,
  FailedEntry,
  Metadata,
  Sibling,
  ValueEntry,
  Written,
} from "../values/types.ts";
import { etagIn } from "./etags.ts";
import { readBytes, readText } from "./long-body.ts";
import { isRetry, problemOf, textOfHeader } from "./wire.ts";

const META_PREFIX = "x-meta-";
const NO_METADATA: Metadata = {};

/** One key of many, in a list or a batch. */
export interface EntryJson extends SiblingJson {
  readonly context?: string;
  readonly etag?: string;
  /** How many; or, with values, the siblings themselves where there are several. */
  readonly siblings?: number | readonly SiblingJson[];
}

/** A response whose body has been read. */
export type RawEntry =
  | { readonly kind: "value"; readonly bytes: Uint8Array; readonly headers: Headers }
  | {
      readonly kind: "siblings";
      readonly siblings: readonly SiblingJson[];
      readonly headers: Headers;
    }
  | { readonly kind: "absent"; readonly context: string; readonly headers: Headers };

/** Throws the error of a problem document, except for an absent key. A CRDT update may have left no value. */
export async function readRawEntry(response: Response): Promise<RawEntry> {
  const { headers } = response;
  if (response.status === 200) return { kind: "value", bytes: await readBytes(response), headers };
  if (response.status === 300) {
    const text = await readText(response);
    const json: unknown = attempt(SyntaxError, () => JSON.parse(text));
    return { kind: "siblings", siblings: listIn(json, "siblings", 300), headers };
  }
  if (response.status === 204)
    return { kind: "absent", context: headers.get("X-Causal-Context") ?? "", headers };
  const problem = await problemOf(response);
  if (problem.code !== "key-not-found") throw problem;
  return { kind: "absent", context: problem.context, headers };
}

/** For a cached entry, so that callers never share an object. Headers are only read. */
export function copyOf(raw: RawEntry): RawEntry {
  if (raw.kind === "value")
    return { kind: "value", bytes: raw.bytes.slice(), headers: raw.headers };
  return raw.kind === "absent" ? raw : { ...raw, siblings: structuredClone(raw.siblings) };
}

export async function entryOf<Value, Input>(
  raw: RawEntry,
  key: string,
  codec: Codec<Value, Input>,
): Promise<Entry<Value>> {
  if (raw.kind === "absent") return absentEntry(key, raw.context);
  const facts = factsOf(raw.headers);
  if (raw.kind === "value")
    return { kind: "value", key, value: await codec.decode(valueBytesOf(raw)), ...facts };
  const siblings = await siblingsOf(raw.siblings, codec);
  return { kind: "siblings", key, siblings, context: facts.context, etag: facts.etag };
}

/** @throws ValueError if the runtime has not undone the content encoding */
export function valueBytesOf({
  bytes,
  headers,
}: RawEntry & { readonly kind: "value" }): Uint8Array {
  expectDecoded(bytes, headers.get("Content-Encoding"));
  return bytes;
}

/** The metadata of one value. */
export function factsOf(headers: Headers): Omit<ValueEntry<unknown>, "kind" | "key" | "value"> {
  return {
    context: headers.get("X-Causal-Context") ?? "",
    etag: etagIn(headers),
    expiresAt: headers.get("X-Expires-At") ?? undefined,
    metadata: metadataOf(headers),
    contentType: headers.get("Content-Type") ?? "",
    // `Content-Encoding` may be a proxy's, and `update` must not store the value so.
    contentEncoding: headers.get("X-Stored-Encoding") ?? undefined,
  };
}

/** Whether a read has found a value or a tombstone. The context of any other covers nothing. */
export function hasVersion({ kind, headers }: RawEntry): boolean {
  return kind !== "absent" || headers.has("X-Tombstone");
}

export function absentEntry(key: string, context: string): AbsentEntry {
  return { kind: "absent", key, value: undefined, context };
}

function metadataOf(headers: Headers): Metadata {
  let metadata: Record<string, string> | undefined;
  headers.forEach((value, name) => {
    if (!name.startsWith(META_PREFIX)) return;
    // A null prototype, because names are the caller's: `__proto__` is a name like any other.
    metadata ??= Object.create(null) as Record<string, string>;
    metadata[name.slice(META_PREFIX.length)] = textOfHeader(value);
  });
  return metadata ?? NO_METADATA;
}

export async function siblingsOf<Value, Input>(
  siblings: readonly SiblingJson[],
  codec: Codec<Value, Input>,
  status = 300,
): Promise<Sibling<Value>[]> {
  return Promise.all(
    siblings.map(async (sibling) => ({
      value:
        sibling.deleted === true || sibling.large === true
          ? undefined
          : await valueIn(sibling, codec, status),
      sizeBytes: sibling.large === true ? sibling.size : undefined,
      isDeleted: sibling.deleted === true,
      dot: sibling.dot ?? "",
      hlc: sibling.hlc ?? "",
      contentType: sibling.contentType ?? "",
      metadata: sibling.meta ?? NO_METADATA,
      expiresAt: sibling.expiresAt ?? undefined,
      contentEncoding: sibling.contentEncoding,
    })),
  );
}

/** A value that cannot be read fails alone. */
export async function entryIn<Value, Input>(
  json: EntryJson,
  key: string,
  codec: Codec<Value, Input>,
): Promise<Entry<Value> | FailedEntry> {
  const { context = "", etag = "", siblings = 1 } = json;
  try {
    if (typeof siblings !== "number") {
      if (!isList(siblings)) throw unreadable("siblings are no list");
      const all = await siblingsOf(siblings, codec, 200);
      return { kind: "siblings", key, context, etag, siblings: all };
    }
    return {
      kind: "value",
      key,
      value: await valueIn(json, codec, 200),
      context,
      etag,
      expiresAt: json.expiresAt ?? undefined,
      metadata: json.meta ?? NO_METADATA,
      contentType: json.contentType ?? "",
      contentEncoding: json.contentEncoding,
    };
  } catch (thrown) {
    // An invalid response fails the whole call.
    if (thrown instanceof RequestError) throw thrown;
    return new UnreadableEntry(key, json, thrown);
  }
}

class UnreadableEntry implements FailedEntry {
  readonly kind = "failed";
  declare readonly key: string;
  declare readonly context: string;
  declare readonly etag: string;
  declare readonly metadata: Metadata;
  declare readonly expiresAt: string | undefined;
  declare readonly error: HutchError;

  constructor(key: string, json: EntryJson, thrown: unknown) {
    this.key = key;
    this.context = json.context ?? "";
    this.etag = json.etag ?? "";
    this.metadata = json.meta ?? NO_METADATA;
    this.expiresAt = json.expiresAt ?? undefined;
    this.error =
      thrown instanceof HutchError
        ? thrown
        : new ValueError(`Cannot read the value: ${messageOf(thrown)}`, [], thrown);
  }

  get value(): never {
    throw this.error;
  }

  get siblings(): never {
    throw this.error;
  }
}

async function valueIn<Value, Input>(
  json: SiblingJson,
  codec: Codec<Value, Input>,
  status: number,
): Promise<Value> {
  if (json.large === true)
    throw new ValueError(
      `Cannot read the value among others: it has ${json.size} bytes; use download()`,
    );
  return codec.decode(await decodeContent(bytesOf(json, status), json.contentEncoding));
}

/** The value as it is stored. */
export function bytesOf({ value = "", valueB64 }: SiblingJson, status: number): Uint8Array {
  if (valueB64 !== undefined) return bytesOfBase64url(valueB64, status);
  if (typeof value === "string") return utf8(value);
  throw unreadable("a value is no text", status);
}

export function bytesOfBase64url(text: string, status = 200): Uint8Array {
  try {
    return fromBase64url(text);
  } catch (cause) {
    throw unreadable("something is not base64url", status, cause);
  }
}

/** The list of objects called `name`. */
export function listIn<Item extends object>(json: unknown, name: string, status = 200): Item[] {
  const list = (json as Readonly<Record<string, unknown>> | null)?.[name];
  // The objects have the shape in docs/reference/rest.md, because the response comes from a node.
  if (isList(list)) return list as Item[];
  throw unreadable(`it has no list of ${name}`, status);
}

export function isList(json: unknown): boolean {
  return Array.isArray(json) && json.every((item) => typeof item === "object" && item !== null);
}

/** An intermediary has changed the response, or it comes from an unknown server. */
export function unreadable(why: string, status = 200, cause?: unknown): RequestError {
  return new RequestError("internal", `Cannot read the node's response: ${why}`, { status, cause });
}

/** Throws the error of a problem document. */
export async function readWritten(response: Response, key: string): Promise<Written> {
  if (!response.ok) throw await problemOf(response);
  const { headers } = response;
  return {
    key,
    context: headers.get("X-Causal-Context") ?? "",
    etag: etagIn(headers),
    acks: headers.get("X-Acks") ?? "",
    siblingCount: Number(headers.get("X-Siblings") ?? 1),
    fencingToken: Number(headers.get("X-Fencing-Token") ?? 0),
  };
}

/** The node has chosen the key, and names it in `Location`. */
export async function readAdded(response: Response): Promise<Written> {
  const location = response.headers.get("Location") ?? "";
  const [, base64, sent = ""] = /\/v1\/kv(64)?\/[^/]+\/(.*)/.exec(location) ?? [];
  const key = base64 ? utf8Text(bytesOfBase64url(sent)) : decodeURIComponent(sent);
  return readWritten(response, key ?? sent);
}

export async function readJson(response: Response): Promise<unknown> {
  if (!response.ok) throw await problemOf(response);
  return JSON.parse(await readText(response));
}

/** The body as it comes. */
export async function readStream(response: Response): Promise<ReadableStream<Uint8Array>> {
  if (response.ok && response.body !== null) return response.body;
  throw await problemOf(response);
}

const KEY_STATUSES: readonly number[] = [200, 206, 300, 404, 416];

/** Returns a response with a key's state, before its body is read. Throws all other problems. */
export async function readBegun(response: Response): Promise<Response> {
  if (KEY_STATUSES.includes(response.status)) return response;
  throw await problemOf(response);
}

/** Whether the key is there. Throws where a status has a body that is another problem. */
export async function readPresence(response: Response): Promise<boolean> {
  if (response.ok || response.status === 300 || response.status === 304) {
    // A proxy may have dropped the condition, and the value is not wanted.
    await response.body?.cancel();
    return true;
  }
  const problem = await problemOf(response);
  if (problem.code === "key-not-found") return false;
  throw problem;
}

export async function readSiblingCount(response: Response): Promise<number> {
  return (await readPresence(response)) ? Number(response.headers.get("X-Siblings")) || 1 : 0;
}

/** The error for a problem inside a batch. */
export function problemIn(
  problem: Readonly<Record<string, unknown>>,
  status: number,
): RequestError {
  const { code, detail, retry, requestId } = problem;
  const isText = typeof code === "string" && typeof detail === "string";
  // The codes are those of our own server.
  return new RequestError(isText ? (code as RequestError["code"]) : "internal", String(detail), {
    status,
    retry: isRetry(retry) ? retry : "no",
    requestId: String(requestId ?? ""),
    context: String(problem["context"] ?? ""),
    data: problem,
  });
}
