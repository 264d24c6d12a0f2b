/**
 * A call takes its arguments when it is made. Its request may wait in a queue or be retried, while
 * the caller refills a buffer or changes an object. So a call copies whatever it reads later, and
 * does that before its first `await`.
 */

import { classOf, lacksText } from "./any-value.ts";
import { RequestError, ValueError } from "./errors.ts";
import { CALL_OPTIONS, RANGE_OPTIONS } from "./known-options.ts";

/** For these, `null` means absent, as from `URLSearchParams.get`. A condition or a TTL must not vanish that way. */
const NULLABLE = [...RANGE_OPTIONS, "prefix", "since", "dot", "contentType"];

/** A spread alone would miss inherited options, such as the getters of a class. */
export function takeOptions<Options extends object>(options: Options): Options {
  const taken = { ...options } as Record<string, unknown>;
  // `keys.map(bucket.get, bucket)` passes an index as the options.
  if (options === Object(options) && Object.getPrototypeOf(options) !== Object.prototype)
    for (const name of CALL_OPTIONS) if (name in options) taken[name] = Reflect.get(options, name);
  for (const name in taken) if (taken[name] === null && NULLABLE.includes(name)) delete taken[name];
  const { metadata, range } = taken;
  if (metadata) taken["metadata"] = { ...metadata };
  if (Array.isArray(range)) taken["range"] = [...range];
  // Each member has been replaced by a copy at most.
  return taken as Options;
}

/** Copies all bytes of a buffer or of any view, also from another realm. Returns `undefined` for other values. */
export function takeBytes(value: unknown): Uint8Array | undefined {
  if (ArrayBuffer.isView(value))
    return new Uint8Array(value.buffer, value.byteOffset, value.byteLength).slice();
  const isBuffer = classOf(value).endsWith("ArrayBuffer");
  return isBuffer ? new Uint8Array(value as ArrayBuffer).slice() : undefined;
}

/** Returns the bytes that `fetch` would send for a body, such as a typed array or a `Blob`. */
export async function takeBody(body: unknown): Promise<Uint8Array> {
  const isRead =
    ArrayBuffer.isView(body) ||
    /(?:Buffer|Blob|File|FormData|ReadableStream)$/.test(classOf(body)) ||
    Symbol.asyncIterator in Object(body);
  // `Response` converts any other body to a string.
  if (!isRead && (Array.isArray(body) || lacksText(body ?? "")))
    throw new ValueError(
      `Cannot write this ${classOf(body)} as bytes: its contents would be lost; write it as JSON`,
    );
  try {
    return takeBytes(body) ?? new Uint8Array(await new Response(body as Blob).arrayBuffer());
  } catch (cause) {
    throw new ValueError("Cannot read the bytes of the value", [], cause);
  }
}

/**
 * JavaScript accepts any key, and released clients took two kinds besides strings: a list of bytes, and anything whose
 * text is one word, such as a number or an id object. Other keys could share one value, as `["user", "ann"]` and
 * `["user", "bob"]` did, or as all missing ids would.
 */
export function sentKey(key: unknown): string | Uint8Array {
  if (typeof key === "string") return key;
  if (typeof key === "number" || key instanceof String) return String(key);
  if (Array.isArray(key) || (ArrayBuffer.isView(key) && Symbol.iterator in key)) {
    const parts = Array.from(key as Iterable<unknown>, String);
    if (parts.every((part) => /^\d+$/.test(part) && Number(part) <= 0xff))
      return Uint8Array.from(parts, Number);
  }
  const text = key?.toString?.() ?? "";
  if (/^[\w-]+$/.test(text)) return text;
  throw noString(key);
}

/** A batch is JSON, so it takes no bytes, but it takes a `URL` or a `Date`. */
export function batchKey(key: unknown): string {
  const sent = sentKey(typeof key === "string" ? key : (Object(key).toJSON?.() ?? key));
  if (typeof sent !== "string") throw noString(key);
  return wellFormed(sent);
}

function noString(key: unknown): RequestError {
  const type = Array.isArray(key) ? "array" : key === null ? "null" : typeof key;
  return new RequestError(
    "bad-key",
    `Cannot use a key of type ${type}: want a string, such as "user/7"`,
  );
}

/** JavaScript strings can contain a lone surrogate, for which UTF-8 has no bytes; encoders replace it. */
export function wellFormed(text: string): string {
  if (text.isWellFormed()) return text;
  throw new ValueError(
    `Cannot send the text ${JSON.stringify(text.slice(0, 64))}: it has half of a surrogate pair, want whole characters`,
  );
}
