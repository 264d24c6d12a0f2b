/**
 * A pending write: its text, type, metadata and TTL, and the causal context of the read that it
 * follows.
 *
 * The caller adds the condition that the key is still as the page showed it.
 */
import { utf8, utf8Text } from "../../base/bytes.ts";
import { encodeContent } from "../../client/values/content-encoding.ts";
import type { Expiry, NewValue, Sibling } from "./key-client.ts";
import { mergedJson } from "./json-text.ts";
import { checkCollection } from "./redis-collection.ts";
import { unionOf } from "./line-diff.ts";
import { EDITED_BYTES_MAX, jsonOf } from "./value-text.ts";

export interface Draft {
  readonly text: string;
  /** The text is JSON that becomes a CRDT, which has no type, encoding or metadata. */
  readonly isCrdt: boolean;
  readonly contentType: string;
  /** The content encoding; empty for none. */
  readonly contentEncoding: string;
  /** One `name: value` per line. */
  readonly meta: string;
  /** `60`, `5m`, `7d`, an RFC 3339 time, `keep`, `never`, or empty for the bucket's default. */
  readonly ttl: string;
}

export const NEW_DRAFT: Draft = {
  text: "",
  isCrdt: false,
  contentType: "text/plain",
  contentEncoding: "",
  meta: "",
  ttl: "",
};

/** A value that an editor of text can hold without changing it. */
export function isEditable(sibling: Sibling): boolean {
  return !sibling.isDeleted && whyNotEditable(sibling) === "";
}

/** A clause about a value; "" if it `isEditable`. */
export function whyNotEditable({ content, contentEncoding, unloaded }: Sibling): string {
  if (unloaded !== undefined || (content?.length ?? 0) > EDITED_BYTES_MAX)
    return `it is larger than ${EDITED_BYTES_MAX / 1024} KiB`;
  if (content === undefined) return `the page cannot undo its encoding "${contentEncoding}"`;
  const text = utf8Text(content);
  if (text === undefined) return "it is not text in UTF-8";
  // An editor of a page has "\n" as its only end of a line.
  return text.includes("\r") ? "it has carriage returns, which a browser's editor would drop" : "";
}

/** Of a value that `isEditable`. */
export function textOf({ content }: Sibling): string {
  return (content && utf8Text(content)) ?? "";
}

export function draftOf(sibling: Sibling): Draft {
  const { isMerged: isCrdt, contentType, contentEncoding, meta } = sibling;
  const text = textOf(sibling);
  return { text, isCrdt, contentType, contentEncoding, meta: metaLines(meta), ttl: "keep" };
}

/** Such siblings are merged into a CRDT. */
export function hasCrdt(siblings: readonly Sibling[]): boolean {
  return siblings.some(({ isMerged }) => isMerged);
}

/**
 * The update that writes a whole value as a CRDT.
 *
 * @throws Error if the text is not JSON
 */
export function replacementOf(json: string): string {
  parsed(json, "a CRDT");
  return `{"replace": ${json}}`;
}

/** Whether one text can hold all of them. Tombstones have no content. */
export function isMergeable(siblings: readonly Sibling[]): boolean {
  const values = siblings.filter(({ isDeleted }) => !isDeleted);
  return values.length > 0 && values.every(isEditable);
}

/** All values in one text, all metadata and the latest expiry; the newest sibling stands first and gives the rest. */
export function mergedDraft(siblings: readonly Sibling[]): Draft {
  const values = siblings.filter(({ isDeleted }) => !isDeleted);
  const newest = values[0];
  if (newest === undefined) return NEW_DRAFT;
  const meta = new Map(values.toReversed().flatMap((value) => value.meta));
  return {
    ...draftOf(newest),
    text: mergedText(values),
    isCrdt: hasCrdt(values),
    meta: metaLines([...meta]),
    ttl: latestExpiry(values),
  };
}

/** An RFC 3339 time, or `never`. */
function latestExpiry(values: readonly Sibling[]): string {
  const latestMs = Math.max(
    ...values.map(({ expiresAt }) => (expiresAt ? Date.parse(expiresAt) : Infinity)),
  );
  return latestMs === Infinity ? "never" : new Date(latestMs).toISOString();
}

/**
 * JSON as one value, everything else line by line. A value stored by `curl` has no type, but may
 * still be JSON.
 */
function mergedText(values: readonly Sibling[]): string {
  const texts = values.map(textOf);
  const isJson =
    isJsonType(values[0]!.contentType) || texts.every((text) => jsonOf(text) !== undefined);
  return (isJson ? mergedJson(texts) : undefined) ?? unionOf(texts);
}

/** `application/json`, and types with its suffix (RFC 6839). */
function isJsonType(contentType: string): boolean {
  return /^\s*(?:application|text)\/json\s*(?:;|$)|^[^;]*\+json\s*(?:;|$)/i.test(contentType);
}

/** Readers of the value go by its type. An editor writes UTF-8. */
function checkText({ text, contentType }: Draft): void {
  const charset = /;\s*charset="?([^\s;"]+)/i.exec(contentType)?.[1] ?? "utf-8";
  if (!/^utf-?8$/i.test(charset) && /[^\x00-\x7f]/.test(text))
    throw new Error(`Cannot save the text as "${contentType}": it is written in UTF-8`);
  if (!isJsonType(contentType)) return;
  checkCollection(contentType.trim(), parsed(text, `"${contentType}"`));
}

function parsed(text: string, form: string): unknown {
  try {
    return JSON.parse(text);
  } catch (thrown) {
    const reason = thrown instanceof Error ? thrown.message : String(thrown);
    throw new Error(`Cannot save the text as ${form}: it is not JSON: ${reason}`);
  }
}

const metaLines = (meta: Sibling["meta"]): string =>
  meta.map(([name, value]) => `${name}: ${value}`).join("\n");

export function metaOf(lines: string): Sibling["meta"] {
  return lines
    .split("\n")
    .filter((line) => line.trim() !== "")
    .map((line) => {
      const colon = line.indexOf(":");
      if (colon < 1) throw new Error(`Cannot read the metadata line "${line}": want name: value`);
      return [line.slice(0, colon).trim(), line.slice(colon + 1).trim()];
    });
}

/** @throws Error where the text is not what its type says, or a line of metadata is none */
export async function valueOfDraft(draft: Draft, context: string): Promise<NewValue> {
  checkText(draft);
  const { contentEncoding, contentType } = draft;
  return {
    bytes: await encodeContent(utf8(draft.text), contentEncoding),
    contentType: contentType.trim(),
    contentEncoding,
    metadata: Object.fromEntries(metaOf(draft.meta)),
    ...expiryOfDraft(draft),
    context,
  };
}

/** @throws Error for a TTL that no header can carry. A node judges any other. */
export function expiryOfDraft(draft: Draft): Expiry {
  const ttl = draft.ttl.trim();
  if (/[^ -~]/.test(ttl))
    throw new Error(`Cannot read the TTL "${ttl}": want a form such as 60s, 5m, 7d, keep or never`);
  return /^\d{4}-/.test(ttl) ? { expiresAt: ttl } : { ttl };
}

/** Returns the sibling unchanged, to replace all versions that the context covers. */
export function valueOfSibling(sibling: Sibling, context: string): NewValue {
  if (sibling.unloaded !== undefined)
    throw new Error("Cannot keep the sibling: the page has not loaded its large value");
  const { bytes, contentType, contentEncoding, meta, expiresAt } = sibling;
  const metadata = Object.fromEntries(meta);
  const end = expiresAt === undefined ? { ttl: "never" } : { expiresAt };
  return { bytes, contentType, contentEncoding, metadata, context, ...end };
}
