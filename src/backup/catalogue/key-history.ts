/** The saved versions of a key, from the newest on. */

import { equalBytes, utf8 } from "../../base/bytes.ts";
import { rfc3339 } from "../../base/text/dates.ts";
import { type Backup, spanOf } from "../format/manifest.ts";
import type { PointEntry } from "../format/point-manifest.ts";
import { isDamage } from "../format/saved-file.ts";
import { SavedKeys } from "../format/saved-keys.ts";
import { parseSavedLine } from "../format/saved-line.ts";
import { isRefused } from "../places/place.ts";
import { type Catalogue, type Entry, UNDATED, timeOfName } from "./catalogue.ts";
import { readAhead } from "./read-ahead.ts";

export interface KeyInBackup {
  readonly state: "value" | "expired" | "deleted" | "absent" | "damaged" | "unreadable";
  /** The time of its last write or delete. */
  readonly written: string | null;
}

/** A full backup, or one of its recovery points. */
interface Moment {
  readonly entry: Entry;
  readonly point?: PointEntry;
  readonly fromMs: number;
  readonly untilMs: number;
}

export interface KeyVersion extends Moment {
  /** `undefined` for a backup that is not complete. */
  readonly key: KeyInBackup | undefined;
}

/** The newest first. The points of a chain may lie on both sides of another backup. */
function timelineOf(catalogue: Catalogue): readonly Moment[] {
  return catalogue
    .flatMap((entry): Moment[] => {
      const { name, backup, chain } = entry;
      const namedMs = name === UNDATED ? 0 : timeOfName(name);
      const span = backup ? spanOf(backup.manifest) : { fromMs: namedMs, untilMs: namedMs };
      const points = (chain?.restorable ?? []).map((point) => ({
        entry,
        point,
        fromMs: point.startedMs,
        untilMs: point.atMs,
      }));
      return [...points.reverse(), { entry, ...span }];
    })
    .sort((a, b) => b.fromMs - a.fromMs);
}

/** Yields each full backup, and each point that has a change of the key `BUCKET/KEY`. */
export async function* historyOf(
  catalogue: Catalogue,
  address: string,
): AsyncGenerator<KeyVersion> {
  const keyAt = async ({
    entry: { backup, chain },
    point,
  }: Moment): Promise<KeyInBackup | undefined> => {
    if (backup === undefined) return undefined;
    try {
      const view = point === undefined ? backup : await chain!.changesAt(backup, point);
      return (await findKeys(view, [address]))[0];
    } catch (error) {
      if (!isDamage(error) && !isRefused(error)) throw error;
      return { state: isDamage(error) ? "damaged" : "unreadable", written: null };
    }
  };
  // A full backup is large, so it is read only in its turn.
  const moments = readAhead(timelineOf(catalogue), async (moment) => ({
    ...moment,
    key: moment.point && (await keyAt(moment)),
  }));
  for await (const moment of moments)
    if (moment.point === undefined) yield { ...moment, key: await keyAt(moment) };
    else if (moment.key?.state !== "absent") yield moment;
}

/** The states of these keys (`BUCKET/KEY`), in their order. Each bucket is read once. */
export async function findKeys(
  backup: Backup,
  addresses: readonly string[],
): Promise<readonly KeyInBackup[]> {
  const savedMs = spanOf(backup.manifest).untilMs;
  const found = addresses.map((): KeyInBackup => ({ state: "absent", written: null }));
  const all = addresses.map((address, index) => {
    const slash = address.indexOf("/");
    return { bucket: address.slice(0, slash), key: utf8(address.slice(slash + 1)), index };
  });
  for (const [bucket, keys] of Map.groupBy(all, (one) => one.bucket)) {
    const missing = new Set(keys);
    for await (const { line } of SavedKeys.of(backup).get(bucket) ?? []) {
      const saved = parseSavedLine(line, savedMs);
      for (const wanted of missing) {
        if (!equalBytes(saved.key, wanted.key)) continue;
        const liveState = parseSavedLine(line, Date.now()).isLive ? "value" : "expired";
        found[wanted.index] = {
          state: saved.isLive ? liveState : "deleted",
          written: rfc3339(saved.writtenByMs - 1),
        };
        missing.delete(wanted);
      }
      if (missing.size === 0) break;
    }
  }
  return found;
}
