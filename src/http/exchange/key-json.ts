/** A key's state as JSON: the sibling envelope, also used by listings and batches. */
import { base64url, utf8Text } from "../../base/bytes.ts";
import { hlcText } from "../../causality/hlc.ts";
import type { KeyState, Metadata, Sibling } from "../../quorum/operation.ts";
import { rfc3339 } from "../../base/text/dates.ts";
import type { SiblingJson } from "../../base/encoding/sibling-json.ts";

export function envelopeJson(state: KeyState, siblings: readonly Sibling[]) {
  return { context: state.context, siblings: siblings.map(siblingJson) };
}

function siblingJson(sibling: Sibling): SiblingJson {
  const name = { dot: sibling.dot, hlc: hlcText(sibling.hlc) };
  if (sibling.isDeleted) return { ...name, deleted: true };
  return {
    ...name,
    ...(sibling.isMerged === true && { merged: true }),
    ...contentMembers(sibling, true),
  };
}

/** The only value of a key with its metadata, in the JSON form that all routes use, and that an import reads. */
export function valueMembers(sibling: Sibling): SiblingJson {
  const members = contentMembers(sibling, sibling.meta.length > 0);
  return sibling.isMerged === true ? { crdt: true, ...members } : members;
}

/** @param hasMeta false omits the metadata member */
function contentMembers(sibling: Sibling, hasMeta: boolean): SiblingJson {
  return {
    contentType: sibling.contentType || "application/octet-stream",
    ...(sibling.contentEncoding === "" ? {} : { contentEncoding: sibling.contentEncoding }),
    ...(hasMeta ? { meta: metadataJson(sibling.meta) } : {}),
    ...(sibling.expiresAtMs === 0 ? {} : { expiresAt: rfc3339(sibling.expiresAtMs) }),
    ...(sibling.large === undefined
      ? valueJson(sibling.value)
      : { large: true, size: sibling.large.sizeBytes }),
  };
}

/** `value` where the bytes are UTF-8, else `valueB64`. */
function valueJson(value: Uint8Array): { value: string } | { valueB64: string } {
  const text = utf8Text(value);
  return text === undefined ? { valueB64: base64url(value) } : { value: text };
}

/** A null prototype, because names are the client's: `__proto__` is a name like any other. */
function metadataJson(meta: Metadata): Readonly<Record<string, string>> {
  const json: Record<string, string> = Object.create(null);
  for (const [name, value] of meta) json[name] = value;
  return json;
}
