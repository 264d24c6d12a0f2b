/**
 * Selects the keys of an exact or timed restore by a merge join of the backup with an export of the cluster. Both
 * are in key order, so the memory does not grow with the bucket.
 *
 * Invariants:
 *
 * - A key counts as absent from the backup only after the backup has shown a later key, or has ended without an error.
 * - Keys are written only behind the export's position, so the export never shows the restore its own writes.
 * - The command's clock decides no write. The node reads each key again, and judges every expiry.
 */

import { Buffer } from "node:buffer";
import type { RestoreCounts } from "../../administration/restore.ts";
import { EMPTY_BYTES, compareBytes, concatBytes, utf8 } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import { UNVERSIONED } from "../../causality/restore-plan.ts";
import type { Client } from "../../client/client.ts";
import { keyMember } from "../../http/text/problem.ts";
import { exportedLines, keyOfLine } from "../transfer/export-lines.ts";
import type { KeyRange } from "../transfer/selection.ts";
import type { SavedKey } from "../format/saved-keys.ts";
import { parseSavedLine } from "../format/saved-line.ts";

const NEWLINE = 0x0a;
/** The mode `exact` deletes a key for any dead state, and stores nothing of that state. */
const ABSENT = {
  v: 1,
  entries: [{ actor: UNVERSIONED, counterMax: 1, values: [{ counter: 1, deleted: true }] }],
};
/** A line without any of these has a live value at every time. */
const MORTAL_MARKS = ['"deleted":', '"expiresAtMs":', '"memo":'].map((mark) => Buffer.from(mark));

interface HeldKey {
  readonly key: Uint8Array;
  readonly line: Buffer;
}

/** A write that a backup lacks is at most this much older than it, whether it was in flight or its clock was behind. */
const WRITE_LAG_MS_MAX = 60_000;

export interface TimeCounts {
  /** The keys that were written or deleted since the given time. */
  selected: number;
  /** The other keys that have changed since the backup. */
  earlier: number;
  /** Those among them that are older than the backup. They have arrived at an unknown time, as by an import. */
  backdated: number;
  /** Those among the earlier ones that are backdated or have got a sibling, as an import over a saved value gives. */
  suspect: number;
}

export interface Rollback {
  readonly savedFromMs: number;
  readonly byTime: TimeCounts;
  readonly isExact: boolean;
  readonly changedSinceMs: number | undefined;
  /** Gets the keys that are known to be unchanged, which are not sent. */
  readonly counts: RestoreCounts;
}

/** Both sources must have the same selection. */
export async function* keysToRollBack(
  savedKeys: AsyncIterable<SavedKey>,
  heldKeys: AsyncGenerator<HeldKey, undefined>,
  rollback: Rollback,
): AsyncGenerator<SavedKey> {
  const { isExact, changedSinceMs, counts, byTime } = rollback;
  for await (const [saved, held] of joined(savedKeys, heldKeys)) {
    if (changedSinceMs !== undefined && !hasChanged(held, changedSinceMs)) {
      if (held !== undefined) countSkipped(saved, held, rollback);
      continue;
    }
    byTime.selected++;
    if (saved !== undefined) {
      if (isExact && isSameAndLive(saved, held)) counts.unchanged++;
      else yield saved;
    } else if (isExact && parseSavedLine(held.line, 0).isLive) {
      const line = utf8(`${JSON.stringify({ ...keyMember(held.key), record: ABSENT })}\n`);
      yield { line, large: [] };
    }
  }
}

/** An absent key has not changed, because the time is within `gc-delay`. */
function hasChanged(held: HeldKey | undefined, sinceMs: number): boolean {
  return held !== undefined && parseSavedLine(held.line, 0).writtenByMs > sinceMs;
}

/** A touch, an expiry and a pruned version vector change a line, but add neither a timestamp nor a value. */
function countSkipped(
  saved: SavedKey | undefined,
  held: HeldKey,
  { savedFromMs, byTime }: Rollback,
): void {
  if (saved !== undefined && held.line.equals(saved.line)) return;
  const now = parseSavedLine(held.line, savedFromMs);
  const { writtenByMs = 0, liveCount = 0 } =
    saved === undefined ? {} : parseSavedLine(saved.line, 0);
  const isRewritten = liveCount > 0 && now.writtenByMs !== writtenByMs;
  if (!isRewritten && now.liveCount <= liveCount) return;
  byTime.earlier++;
  const isBackdated = now.isLive && now.writtenByMs < savedFromMs - WRITE_LAG_MS_MAX;
  if (isBackdated) byTime.backdated++;
  if (isBackdated || (liveCount > 0 && now.liveCount > liveCount)) byTime.suspect++;
}

function isSameAndLive({ line }: SavedKey, held: HeldKey | undefined): boolean {
  return held?.line.equals(line) === true && !MORTAL_MARKS.some((mark) => held.line.includes(mark));
}

async function* joined(
  savedKeys: AsyncIterable<SavedKey>,
  heldKeys: AsyncGenerator<HeldKey, undefined>,
): AsyncGenerator<[SavedKey, HeldKey | undefined] | [undefined, HeldKey]> {
  const nextHeld = async (): Promise<HeldKey | undefined> => (await heldKeys.next()).value;
  try {
    let held = await nextHeld();
    let before: Uint8Array = EMPTY_BYTES;
    for await (const saved of savedKeys) {
      const key = keyOfLine(saved.line);
      if (compareBytes(before, key) >= 0) throw outOfOrder();
      before = key;
      for (; held && compareBytes(held.key, key) < 0; held = await nextHeld())
        yield [undefined, held];
      const isHeld = held !== undefined && compareBytes(held.key, key) === 0;
      yield [saved, isHeld ? held : undefined];
      if (isHeld) held = await nextHeld();
    }
    for (; held; held = await nextHeld()) yield [undefined, held];
  } finally {
    await heldKeys.return(undefined);
  }
}

function outOfOrder(): HutchError {
  return new HutchError(
    "data-corrupt",
    "Cannot compare the backup with the cluster: its keys are not in order; use another backup, or only --overwrite",
  );
}

/** The keys and tombstones that a quorum has in the ranges. Fails where one may be missing. */
export async function* heldKeysIn(
  client: Client,
  bucket: string,
  ranges: readonly KeyRange[],
): AsyncGenerator<HeldKey, undefined> {
  nextRange: for (const range of ranges)
    for await (const { bytes } of exportedLines(client, bucket, shortlyBefore(range.start))) {
      const lines = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
      for (let start = 0; start < lines.length;) {
        const line = lines.subarray(start, lines.indexOf(NEWLINE, start) + 1);
        start += line.length;
        const key = keyOfLine(line);
        if (compareBytes(key, range.start) < 0) continue;
        if (!range.has(key)) continue nextRange;
        range.isMatched = true;
        yield { key, line };
      }
    }
  return undefined;
}

/** An export starts after a key. Only keys that are not UTF-8 can lie between the result and `key`. */
function shortlyBefore(key: Uint8Array): Uint8Array {
  const [head, last = 0] = [key.subarray(0, -1), key.at(-1)];
  return last === 0 ? head : concatBytes(head, Uint8Array.of(last - 1, 0xff));
}
