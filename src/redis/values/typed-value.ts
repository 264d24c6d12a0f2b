/**
 * The value of a key as commands see it: a string, which is any value with its bytes as they are,
 * or one of four collections.
 *
 *   string   the bytes that `GET /v1/kv/...` shows, however they were written
 *   others   JSON with a content type of its own, so that `curl` shows them, too:
 *
 *     hash   {"name":"Ann"}      list, set   ["tea","milk"]      zset   {"ann":12.5}
 *
 * A value that only calls itself one is a string. Strings in them are written as `byte-text.ts`
 * says.
 */
import { utf8, utf8Text } from "../../base/bytes.ts";
import { byteText, byteTextOfJson, bytesOfText, jsonTextOf } from "../byte-text.ts";
import { scoreOf, scoreText } from "../reply.ts";
import type { EditedList } from "./edited-list.ts";

export type Value =
  | { readonly kind: "string"; readonly text: string }
  | { readonly kind: "hash"; readonly items: Map<string, string> }
  | { readonly kind: "list"; readonly items: string[] | EditedList }
  | { readonly kind: "set"; readonly items: Set<string> }
  | { readonly kind: "zset"; readonly items: Map<string, number> };

export type Kind = Value["kind"];
export type ValueOf<K extends Kind> = Extract<Value, { readonly kind: K }>;

export interface StoredValue {
  readonly bytes: Uint8Array;
  readonly contentType: string;
}

/** These strings are on disk and must not change. */
const contentTypeOf = (kind: Exclude<Kind, "string">): string =>
  `application/vnd.hutch.${kind}+json`;

const KIND_OF_TYPE = new Map(
  (["hash", "list", "set", "zset"] as const).map((kind) => [contentTypeOf(kind), kind]),
);

export function encodeValue(value: Value): StoredValue {
  if (value.kind === "string") return { bytes: bytesOfText(value.text), contentType: "" };
  return { bytes: utf8(jsonOf(value)), contentType: contentTypeOf(value.kind) };
}

function jsonOf(value: Exclude<Value, { readonly kind: "string" }>): string {
  if (value.kind === "hash" || value.kind === "zset") return `{${memberTexts(value).join(",")}}`;
  const items = value.kind === "list" ? value.items.slice() : [...value.items];
  return JSON.stringify(items.map(jsonTextOf));
}

export function jsonStringOf(text: string): string {
  return JSON.stringify(jsonTextOf(text));
}

/** The JSON text of each member: `"name":value`, or a string. */
export function memberTexts(value: ValueOf<"hash" | "set" | "zset">): string[] {
  if (value.kind === "set") return Array.from(value.items, jsonStringOf);
  if (value.kind === "hash") return pairsOf(value.items, jsonStringOf);
  return pairsOf(value.items, (score) =>
    Number.isFinite(score) ? scoreText(score) : `"${scoreText(score)}"`,
  );
}

/** An object would put names that look like numbers first. */
function pairsOf<Member>(
  members: ReadonlyMap<string, Member>,
  write: (value: Member) => string,
): string[] {
  const written: string[] = [];
  members.forEach((value, name) => written.push(`${jsonStringOf(name)}:${write(value)}`));
  return written;
}

/** The total length of its strings. Its encoding has at least as many bytes. */
export function textLengthOf(value: Value): number {
  if (value.kind === "string") return value.text.length;
  let length = 0;
  for (const name of value.kind === "list" ? value.items.slice() : value.items.keys())
    length += name.length;
  if (value.kind === "hash") for (const text of value.items.values()) length += text.length;
  return length;
}

/** The type that the key may hold, judged from the content type alone. */
export function kindOf(contentType: string): Kind {
  return contentType === "" ? "string" : (KIND_OF_TYPE.get(contentType) ?? "string");
}

export function decodeValue({ bytes, contentType }: StoredValue): Value {
  const kind = kindOf(contentType);
  const collection = kind === "string" ? undefined : collectionOf(kind, parsed(bytes));
  return collection ?? { kind: "string", text: byteText(bytes) };
}

function parsed(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(utf8Text(bytes) ?? "");
  } catch {
    return undefined;
  }
}

function collectionOf(kind: Exclude<Kind, "string">, json: unknown): Value | undefined {
  if (typeof json !== "object" || json === null) return undefined;
  if (kind === "list" || kind === "set") {
    if (!Array.isArray(json) || !json.every((item) => typeof item === "string")) return undefined;
    const items = json.map(byteTextOfJson);
    return kind === "list" ? { kind, items } : { kind, items: new Set(items) };
  }
  // `JSON.parse` made it, so all its members are its own.
  const members = json as Readonly<Record<string, unknown>>;
  if (kind === "hash") {
    const fields = new Map<string, string>();
    for (const name of Object.keys(members)) {
      const text = members[name];
      if (typeof text !== "string") return undefined;
      fields.set(byteTextOfJson(name), byteTextOfJson(text));
    }
    return { kind, items: fields };
  }
  const scores = new Map<string, number>();
  for (const member of Object.keys(members)) {
    const given = members[member];
    const score = typeof given === "string" ? scoreOf(given) : given;
    if (typeof score !== "number") return undefined;
    scores.set(byteTextOfJson(member), score);
  }
  return { kind, items: scores };
}
