/** `hutch snapshot verify`: reads a whole backup and compares it with its manifest. It needs no cluster. */

import { rfc3339 } from "../../base/text/dates.ts";
import { HutchError } from "../../base/errors.ts";
import { Progress } from "../console/progress.ts";
import { counted } from "../console/table.ts";
import { note, print, visible } from "../console/terminal.ts";
import { type Chain, lastGoodText } from "../../backup/catalogue/chain.ts";
import type { Candidate } from "../../backup/catalogue/choice.ts";
import type { Backup } from "../../backup/format/manifest.ts";
import { isDamage } from "../../backup/format/saved-file.ts";
import { SavedKeys, verifyLayer } from "../../backup/format/saved-keys.ts";
import { contentsText } from "./contents-text.ts";

/** Further damaged buckets are only counted. */
const DAMAGED_SHOWN_MAX = 20;
const PROGRESS_KEYS = 256;

/** @param backup a full backup; all its recovery points are verified too */
export async function verifyBackup(backup: Candidate): Promise<void> {
  const { place, manifest, chain } = backup;
  const count = await verifyBuckets(backup, SavedKeys.of(backup));
  if (chain !== undefined) await verifyPoints(backup, chain);
  const { buckets, contents, cluster, at } = manifest;
  const held = contents === undefined ? counted(count, "key") : contentsText(contents);
  const verdict = contents === undefined ? "is readable" : "is whole";
  print(
    `${place.shown} ${verdict}: ${counted(buckets.length, "bucket")} of ${visible(cluster)} as of ${at}, ${held}`,
  );
  const last = chain?.lastBy(Infinity);
  if (chain !== undefined && last !== undefined)
    print(
      `it has ${counted(chain.restorable.length, "whole recovery point")}, until ${rfc3339(last.atMs)}`,
    );
}

/** Names every damaged point, and then rejects with `data-corrupt`. */
async function verifyPoints({ place, manifest }: Backup, chain: Chain): Promise<void> {
  const progress = new Progress();
  let lastGoodAt = manifest.at;
  let damagedCount = 0;
  for (const [index, entry] of chain.entries.entries()) {
    progress.counted(index / chain.entries.length, index, "points");
    try {
      chain.expectNoneMissingBefore(entry);
      const point = await chain.read(entry.name);
      for (const contents of point.contents) await verifyLayer({ place: point.place, contents });
      if (damagedCount === 0 && !entry.isEarly) lastGoodAt = point.at;
    } catch (error) {
      if (!isDamage(error)) throw error;
      if (++damagedCount <= DAMAGED_SHOWN_MAX) note(visible(error.message));
    }
  }
  progress.stop();
  if (damagedCount === 0) return;
  throw new HutchError(
    "data-corrupt",
    `Cannot rely on "${place.shown}": it is damaged in ${counted(damagedCount, "recovery point")}; ` +
      lastGoodText(lastGoodAt),
  );
}

/** Returns the number of keys. Names every damaged bucket, and then rejects with `data-corrupt`. */
export async function verifyBuckets(
  { place, manifest }: Backup,
  buckets: ReadonlyMap<string, SavedKeys>,
): Promise<number> {
  if (manifest.contents === undefined)
    note(
      "an older version wrote this backup without checksums: missing lines and changed values cannot be detected",
    );
  let count = 0;
  const damaged: string[] = [];
  /** "" stands for damage in the full backup, and sorts first. */
  const goodTimes: string[] = [];
  const progress = new Progress();
  const total = buckets
    .values()
    .reduce((sum, { contents: one }) => sum + (one ? one.keys + one.tombstones : 0), 0);
  let done = 0;
  const onKey = (): void => {
    if (++done % PROGRESS_KEYS === 0) progress.counted(done / total, done, "keys verified");
  };
  for (const [name, keys] of buckets)
    try {
      count += await keys.verify(onKey);
    } catch (error) {
      if (!isDamage(error)) throw error;
      goodTimes.push(String(error.data["lastGoodAt"] ?? ""));
      if (damaged.push(name) <= DAMAGED_SHOWN_MAX) note(visible(error.message));
    }
  progress.stop();
  if (damaged.length === 0) return count;
  const [lastGoodAt] = goodTimes.sort();
  const names = damaged.slice(0, DAMAGED_SHOWN_MAX).join(", ");
  throw new HutchError(
    "data-corrupt",
    `Cannot rely on "${place.shown}": it is damaged in ${counted(damaged.length, "bucket")} (${names}); ` +
      (lastGoodAt
        ? lastGoodText(lastGoodAt)
        : "use another backup, or restore its other buckets with --bucket"),
  );
}
