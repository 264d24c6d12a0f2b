/** `hutch snapshot verify`: reads a whole backup and compares it with its manifest. It needs no cluster. */

import { HutchError } from "../../base/errors.ts";
import { counted } from "../console/table.ts";
import { note, print, visible } from "../console/terminal.ts";
import type { Backup } from "./manifest.ts";
import { isDamage } from "./saved-file.ts";
import { SavedKeys, contentsText } from "./saved-keys.ts";

/** Further damaged buckets are only counted. */
const DAMAGED_SHOWN_MAX = 20;

export async function verifyBackup(backup: Backup): Promise<void> {
  const { place, manifest } = backup;
  const count = await verifyBuckets(backup, SavedKeys.of(backup));
  const { buckets, contents, cluster, at } = manifest;
  const held = contents === undefined ? counted(count, "key") : contentsText(contents);
  const verdict = contents === undefined ? "is readable" : "is whole";
  print(
    `${place.shown} ${verdict}: ${counted(buckets.length, "bucket")} of ${visible(cluster)} as of ${at}, ${held}`,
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
  for (const [name, keys] of buckets)
    try {
      count += await keys.verify();
    } catch (error) {
      if (!isDamage(error)) throw error;
      if (damaged.push(name) <= DAMAGED_SHOWN_MAX) note(visible(error.message));
    }
  if (damaged.length === 0) return count;
  const names = damaged.slice(0, DAMAGED_SHOWN_MAX).join(", ");
  throw new HutchError(
    "data-corrupt",
    `Cannot rely on "${place.shown}": it is damaged in ${counted(damaged.length, "bucket")} (${names}); ` +
      "use another backup, or restore its other buckets with --bucket",
  );
}
