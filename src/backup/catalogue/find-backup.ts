/** Checks the choice of a backup for `verify` and `restore`, and tells the user of it. */

import { counted, countText } from "../../base/text/counts.ts";
import { visible } from "../../base/text/visible.ts";
import { damageOf } from "../format/manifest.ts";
import { observer } from "../observer/observer.ts";
import type { Place } from "../places/place.ts";
import { type Catalogue, UNDATED } from "./catalogue.ts";
import { backupAt } from "./chain.ts";
import { type Candidate, type Wanted, ambiguous, choose } from "./choice.ts";

/** Returns and rejects as `choose`. */
export async function findFullBackup(
  place: Place,
  catalogue: Catalogue,
  wanted: Wanted = { atMs: Infinity, buckets: [] },
): Promise<Candidate | undefined> {
  const choice = choose(catalogue, place.shown, wanted);
  if (choice === undefined) return undefined;
  const { chosen, foreign, notes } = choice;
  for (const text of notes) observer.note(visible(text));
  if (foreign !== undefined) await expectNoSuccessor(chosen, foreign, wanted.atMs);
  const byThen = wanted.atMs === Infinity ? "" : "by then ";
  if (chosen.name !== UNDATED)
    observer.note(`the newest backup ${byThen}is ${visible(chosen.place.shown)}`);
  return chosen;
}

/** The schedule may have saved the nearly empty successor of a lost cluster, before it was restored. */
async function expectNoSuccessor(
  newest: Candidate,
  foreign: Candidate,
  atMs: number,
): Promise<void> {
  const [own, earlier] = [await keysOf(newest, atMs), await keysOf(foreign, atMs)];
  const whose = foreign.name < newest.name ? "an earlier cluster" : "another cluster";
  if (2 * own < earlier)
    throw ambiguous(
      `"${newest.place.shown}" has ${counted(own, "key")}, and ` +
        `"${foreign.place.shown}" of ${whose} has ${countText(earlier)}; name one of them`,
    );
  // The schedule may also have saved a restore that was interrupted in its second half.
  if (own < earlier && foreign.name < newest.name)
    observer.warn(
      `the newest backup has ${counted(own, "key")}, and ${visible(foreign.place.shown)} ` +
        `of ${whose} has ${countText(earlier)}; name that one to finish an interrupted restore`,
    );
}

async function keysOf(full: Candidate, atMs: number): Promise<number> {
  const backup = await backupAt(full, atMs, full.chain).catch(damageOf);
  const { manifest, layers = [manifest] } = typeof backup === "string" ? full : backup;
  // The layers of a chain may repeat their keys, so only the largest one is certain.
  return Math.max(
    ...layers.map(({ contents = [] }) => contents.reduce((sum, { keys }) => sum + keys, 0)),
  );
}
