/**
 * A call takes its arguments when it is made. Its request may wait in a queue or be retried, while
 * the caller refills a buffer or changes an object. So a call copies whatever it reads later, and
 * does that before its first `await`.
 */

import { RequestError, ValueError } from "./errors.ts";

/** A spread misses these if they are inherited, as the getters of a class are. */
const INHERITED_OPTIONS = [
  ...["signal", "timeoutMs", "consistency", "maxStalenessMs", "resolve", "writeBack", "context"],
  ...["ifMatch", "ifNoneMatch", "idempotencyKey", "contentType", "contentEncoding", "metadata"],
  ...[
    "ttl",
    "expiresAt",
    "range",
    "dot",
    "onProgress",
    "since",
    "onReady",
    "onMarker",
    "resizeCaches",
    "wait",
  ],
  ...["touch", "onError"],
];

export function takeOptions<Options extends object>(options: Options): Options {
  const taken = { ...options } as Record<string, unknown>;
  // `keys.map(bucket.get, bucket)` passes an index as the options.
  if (options === Object(options) && Object.getPrototypeOf(options) !== Object.prototype)
    for (const name of INHERITED_OPTIONS)
      if (name in options) taken[name] = Reflect.get(options, name);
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
  const isBuffer = Object.prototype.toString.call(value).endsWith("ArrayBuffer]");
  return isBuffer ? new Uint8Array(value as ArrayBuffer).slice() : undefined;
}

/** Returns the bytes that `fetch` would send for a body, such as a typed array or a `Blob`. */
export async function takeBody(body: unknown): Promise<Uint8Array> {
  // `Response` would convert these to a string, and lose their contents.
  if (
    Array.isArray(body) ||
    (body?.constructor === Object && !(Symbol.asyncIterator in Object(body)))
  )
    throw new ValueError("Cannot write an array or an object as bytes; use the codec json()");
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

/** The names that other stores give an expiry. */
const FOREIGN_TTL = /^(?:[ep]x(?:at)?|expiration(?:Ttl)?|expires?In)$/i;

interface Warner {
  readonly warn?: (message: string) => void;
}

/** For a function that takes no expiry at all. */
export function warnOfIgnoredTtl(options: object, where: string, platform: Warner): void {
  for (const name in options)
    if (name === "ttl" || name === "expiresAt" || FOREIGN_TTL.test(name))
      platform.warn?.(
        `the option "${name}" of ${where} has no effect; give "ttl" to each write, or to ensure()`,
      );
}

/** JavaScript accepts any option, and the value would then be stored for ever. */
export function warnOfForeignTtl(options: object, platform: Warner): void {
  if (typeof options === "string" || typeof options === "number")
    platform.warn?.(
      `a ${typeof options} in place of the options has no effect; pass a TTL as { ttl: "5m" }`,
    );
  for (const name in options)
    if (FOREIGN_TTL.test(name) && !("ttl" in options || "expiresAt" in options))
      platform.warn?.(`the option "${name}" has no effect; use "ttl", in seconds or as "5m"`);
}
