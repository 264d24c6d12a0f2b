/**
 * From values to bytes and back. A codec is an object with two functions; these are the usual ones.
 *
 *   bytes()  text()  json<Cart>()  json(schema)
 *
 * With a schema, a written value is validated and stored as it was given; a read value is validated
 * and transformed by the schema (defaults filled in, strings turned into dates). So `Input` of a
 * write and `Value` of a read may differ.
 */

import { utf8Text } from "../../base/bytes.ts";
import { classOf } from "./any-value.ts";
import { takeBody, wellFormed } from "./arguments.ts";
import { ValueError, type ValueIssue } from "./errors.ts";
import type { InputOf, OutputOf, SchemaIssue, StandardSchema } from "./standard-schema.ts";

export interface Codec<Value, Input = Value> {
  /** Stored with the value; "" for none. */
  readonly contentType: string;
  /** An asynchronous encoder has to read or copy the value before its first `await`. */
  encode(value: Input): Uint8Array | string | Promise<Uint8Array | string>;
  decode(bytes: Uint8Array): Value | Promise<Value>;
}

/** The result shares no memory with the value, or with a buffer that the codec reuses. */
export async function encodedBy<Value, Input>(
  codec: Codec<Value, Input>,
  value: Input,
): Promise<Uint8Array | string> {
  const result = codec.encode(value);
  // An `await` of ready bytes would let the caller change them before they are copied.
  const isPending = typeof (result as Partial<Promise<unknown>> | null)?.then === "function";
  const encoded = isPending ? await result : result;
  return typeof encoded === "string" ? wellFormed(encoded) : takeBody(encoded);
}

/** Returns a codec for reading one key, whose `ValueError` names that key. */
export function naming<Value, Input>(
  codec: Codec<Value, Input>,
  bucket: string,
  key: string,
): Codec<Value, Input> {
  const fail = (thrown: unknown): never => {
    if (thrown instanceof ValueError) thrown.message += ` (key "${key}" of bucket "${bucket}")`;
    throw thrown;
  };
  const decode = (stored: Uint8Array): Value | Promise<Value> => {
    try {
      const value = codec.decode(stored);
      return value instanceof Promise ? value.catch(fail) : value;
    } catch (thrown) {
      return fail(thrown);
    }
  };
  return { contentType: codec.contentType, encode: (value) => codec.encode(value), decode };
}

/** Values as they are. */
export function bytes(contentType = "application/octet-stream"): Codec<Uint8Array> {
  return { contentType, encode: (value) => value, decode: (value) => value };
}

/** UTF-8. Throws `ValueError` on reading invalid UTF-8. */
export function text(contentType = "text/plain; charset=utf-8"): Codec<string> {
  return {
    contentType,
    encode: (value) => value,
    decode: (value) => textIn(value, "text"),
  };
}

function textIn(value: Uint8Array, what: string): string {
  const decoded = utf8Text(value);
  if (decoded !== undefined) return decoded;
  throw new ValueError(`Cannot read the value as ${what}: it is not UTF-8`);
}

/** JSON whose shape is taken on trust. */
export function json<Value = unknown>(): Codec<Value>;
/** JSON that is checked by a schema on the way in and out. */
export function json<Schema extends StandardSchema<any, any>>(
  schema: Schema,
): Codec<OutputOf<Schema>, InputOf<Schema>>;
export function json(schema?: StandardSchema<unknown, unknown>): Codec<unknown> {
  const contentType = "application/json";
  if (schema === undefined) return { contentType, encode: encodeJson, decode: decodeJson };
  return {
    contentType,
    async encode(value) {
      const checking = checked(schema, value, "write");
      try {
        return encodeJson(value);
      } finally {
        // The value is encoded before the caller can change it, but the schema's error comes first.
        await checking;
      }
    },
    decode: (value) => checked(schema, decodeJson(value), "read"),
  };
}

/** Whether plain `json()` has got bytes of which JSON would keep nothing. */
export function isOpaqueBytes(codec: Codec<unknown, never>, value: unknown): boolean {
  return codec.encode === encodeJson && OPAQUE_BYTES.test(classOf(value));
}

const OPAQUE_BYTES = /^(?:Blob|File|DataView|(?:Shared)?ArrayBuffer)$/;

/** What to do with a value whose contents JSON would lack; "" if it keeps them. */
function lossRemedy(value: unknown): string {
  if (typeof value !== "object" || value === null) return "";
  if ("then" in value && typeof value.then === "function") return "await it first";
  if (Symbol.asyncIterator in value && ("pipe" in value || JSON.stringify(value) === "{}"))
    return "use upload() for a stream";
  if (hasOnlyHiddenState(value))
    return "give its class a toJSON(), or convert it to a plain object";
  if (/^(?:Object|Array)$/.test(classOf(value)) || JSON.stringify(value) !== "{}") return "";
  return OPAQUE_BYTES.test(classOf(value))
    ? "use the codec bytes()"
    : "convert it to an object or an array";
}

/** An instance without fields of its own, whose methods or getters lead to its state, such as `#` fields. */
function hasOnlyHiddenState(value: object): boolean {
  if (classOf(value) !== "Object" || Object.keys(value).length > 0) return false;
  // The last prototype is that of all objects, also in another realm.
  let prototype: object | null = Object.getPrototypeOf(value);
  for (
    ;
    prototype && Object.getPrototypeOf(prototype);
    prototype = Object.getPrototypeOf(prototype)
  )
    if (Reflect.ownKeys(prototype).some((name) => name !== "constructor")) return true;
  return false;
}

/** A replacer for `JSON.stringify` that replaces nothing. */
function expectKept(this: unknown, name: string, value: unknown): unknown {
  const place = name && ` in "${name}"`;
  // `toJSON` has already made `null` of an invalid date.
  const given: unknown = value === null ? Object(this)[name] : value;
  if ((typeof given === "number" || classOf(given) === "Date") && !Number.isFinite(Number(given)))
    throw new ValueError(
      `Cannot write ${String(given)}${place} as JSON: it would become null; write null or a text instead`,
    );
  const remedy = lossRemedy(value);
  if (remedy === "") return value;
  throw new ValueError(
    `Cannot write this ${classOf(value)}${place} as JSON: its contents would be lost; ${remedy}`,
  );
}

/** @throws ValueError if JSON cannot hold the value, or would drop a number or the contents of an object in it */
export function encodeJson(value: unknown): string {
  let encoded: string | undefined;
  try {
    encoded = JSON.stringify(value);
  } catch (cause) {
    throw new ValueError("Cannot write the value as JSON", [], cause);
  }
  if (encoded === undefined)
    throw new ValueError(`Cannot write the value as JSON: JSON has no ${typeof value}`);
  // A replacer is slow, so it runs only if some object has come out empty, or some value as null.
  if (encoded.includes("{}") || encoded.includes("null")) JSON.stringify(value, expectKept);
  else if (!Object(value).toJSON) expectKept("", value);
  return encoded;
}

function decodeJson(value: Uint8Array): unknown {
  // A byte-order mark is not part of the JSON text (RFC 8259, section 8.1).
  const encoded = textIn(value, "JSON").replace(/^\ufeff/, "");
  try {
    return JSON.parse(encoded);
  } catch (cause) {
    throw new ValueError(
      `Cannot read the value as JSON: it begins with "${encoded.slice(0, 32)}"; pass the codec it was written with`,
      [],
      cause,
    );
  }
}

async function checked(
  schema: StandardSchema<unknown, unknown>,
  value: unknown,
  what: "read" | "write",
): Promise<unknown> {
  const result = await schema["~standard"].validate(value);
  if (result.issues === undefined) return result.value;
  const issues = result.issues.map(issueOf);
  const first = issues[0];
  const at = first === undefined || first.path === "" ? "" : `${first.path}: `;
  throw new ValueError(
    `Cannot ${what} the value: it is not what the schema wants: ${at}${first?.message ?? "no reason given"}`,
    issues,
  );
}

function issueOf({ message, path = [] }: SchemaIssue): ValueIssue {
  const parts = path.map((part) => String(typeof part === "object" ? part.key : part));
  return { message, path: parts.join(".") };
}
