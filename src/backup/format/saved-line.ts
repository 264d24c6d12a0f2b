/** One line of a backup: a key with its exported state (`causality/record-json.ts`). */

import { fromBase64url, utf8, utf8Text } from "../../base/bytes.ts";
import { HutchError, attempt } from "../../base/errors.ts";
import { wallMsOfHlc } from "../../causality/hlc.ts";
import { type SavedFile, isSavedFile } from "./saved-file.ts";

/** A stored state has at most 32 MiB, and JSON needs up to six bytes for a control character. */
export const LINE_BYTES_MAX = 200 * 1024 * 1024;

export interface SavedLine {
  readonly key: Uint8Array;
  /** The members that a node gets. */
  readonly exported: object;
  readonly isLive: boolean;
  /** The number of its live values. */
  readonly liveCount: number;
  /** The values that belong to no CRDT, including deletes and expired values. */
  readonly plainCount: number;
  /** A Unix time after those of all its values and tombstones, by the clocks of their writers. */
  readonly writtenByMs: number;
  /** The lengths of its large values, in order. */
  readonly largeSizes: readonly number[];
  /** In the index of large values: their files, in the same order. */
  readonly files: readonly SavedFile[];
}

interface ValueJson {
  readonly counter?: unknown;
  readonly hlc?: unknown;
  readonly deleted?: unknown;
  readonly part?: unknown;
  readonly memo?: unknown;
  readonly expiresAtMs?: number;
  readonly large?: { readonly size: number };
}

/** Reads as much as the command needs; the node checks the rest. @throws HutchError `data-corrupt` */
export function parseSavedLine(bytes: Uint8Array, nowMs: number): SavedLine {
  const json: unknown = attempt(SyntaxError, () => JSON.parse(utf8Text(bytes) ?? ""));
  const { values: index, ...exported }: Record<string, unknown> = Object(json);
  const key = keyIn(exported);
  const { entries }: Record<string, unknown> = Object(exported["record"]);
  const { files = [] }: Record<string, unknown> = Object(index);
  if (
    key === undefined ||
    !Array.isArray(entries) ||
    !Array.isArray(files) ||
    !files.every(isSavedFile)
  )
    throw new HutchError("data-corrupt", "the line is no exported key");
  const largeSizes: number[] = [];
  let [liveCount, plainCount, newest] = [0, 0, 0];
  for (const entry of entries) {
    const values: unknown = Object(entry).values ?? [];
    for (const value of Array.isArray(values) ? values : [values]) {
      const {
        counter,
        hlc = counter,
        deleted,
        memo,
        part,
        large,
        expiresAtMs = Infinity,
      }: ValueJson = Object(value);
      if (!deleted && !memo && expiresAtMs > nowMs) liveCount++;
      if (!memo && !part) plainCount++;
      if (large) largeSizes.push(Number(large.size));
      if (typeof hlc === "number") newest = Math.max(newest, hlc);
    }
  }
  const writtenByMs = wallMsOfHlc(newest) + 1;
  return {
    key,
    exported,
    isLive: liveCount > 0,
    liveCount,
    plainCount,
    writtenByMs,
    largeSizes,
    files,
  };
}

export function keyIn({ key, keyB64 }: Record<string, unknown>): Uint8Array | undefined {
  const bytes = typeof key === "string" ? utf8(key) : fromBase64url(String(keyB64 ?? ""));
  return bytes?.length === 0 ? undefined : bytes;
}

/** The line of the index for a key whose large values are in `files`. */
export function indexLine({ exported }: SavedLine, files: readonly SavedFile[]): Uint8Array {
  return utf8(`${JSON.stringify({ ...exported, values: { files } })}\n`);
}
