/**
 * The attributes that are preserved when the client rewrites a value (`update`, `resolve`): its
 * type, metadata and content encoding, and its expiry as with `ttl: "keep"`. The caller's options
 * take precedence.
 */

import { utf8 } from "../../base/bytes.ts";
import { canEncode, hasCompression } from "./content-encoding.ts";
import { ValueError } from "./errors.ts";
import type { Sibling, ValueEntry, WriteOptions } from "./types.ts";

export type Kept = Pick<ValueEntry<unknown>, "contentType" | "contentEncoding" | "metadata">;

/** The type that nodes report for a value that was stored without one. */
const UNTYPED = "application/octet-stream";
/** A node's limit on metadata, names included. */
const METADATA_BYTES_MAX = 4096;

/** @throws ValueError for a list of encodings, which some runtimes undo and others do not */
export function keeping(kept: Kept, options: WriteOptions): WriteOptions {
  const { contentType, contentEncoding, metadata } = kept;
  const isList = contentEncoding?.includes(",") === true && hasCompression(contentEncoding);
  if (isList && options.contentEncoding === undefined)
    throw new ValueError(
      `Cannot write the value as "${contentEncoding}" again: store it with one encoding, such as gzip`,
    );
  const hasEnd = (options.ttl ?? options.expiresAt) !== undefined;
  return {
    ...options,
    // One that has no type gets that of the codec.
    contentType: options.contentType ?? (contentType === UNTYPED ? undefined : contentType),
    // An encoding that `fetch` can decode but this runtime cannot produce is stored uncompressed.
    contentEncoding:
      options.contentEncoding ?? (canEncode(contentEncoding) ? contentEncoding : undefined),
    metadata: options.metadata ?? metadata,
    ttl: hasEnd ? options.ttl : "keep",
  };
}

/**
 * The newest value gives type and encoding, as it gives the expiry. Metadata is merged from all
 * siblings, newest first, up to a node's limit.
 *
 * @param siblings the newest first
 */
export function keptOf(siblings: readonly Sibling<unknown>[]): Kept {
  const values = siblings.filter(({ isDeleted }) => !isDeleted);
  const [newest] = values;
  const metadata = new Map<string, string>();
  let leftBytes = METADATA_BYTES_MAX;
  for (const [name, text] of values.flatMap((value) => Object.entries(value.metadata))) {
    leftBytes -= metadata.has(name) ? 0 : utf8(name + text).length;
    if (leftBytes < 0) break;
    if (!metadata.has(name)) metadata.set(name, text);
  }
  return {
    contentType: newest?.contentType ?? UNTYPED,
    contentEncoding: newest?.contentEncoding,
    metadata: Object.fromEntries(metadata),
  };
}
