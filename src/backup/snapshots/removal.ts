/**
 * Removes uploaded snapshots, and then the objects that no manifest and no upload in progress needs.
 *
 * Object storage has no locks, so each side announces itself before it looks for the other:
 *
 *   upload     writes its pending marker, waits until no removal is announced, then lists the objects that it can reuse
 *   removal    announces itself, reads the pending markers, then the manifests, then removes objects
 *
 * Either the removal sees the marker, or the upload lists after the removal has ended. An upload writes its manifest
 * before it removes its marker, so a removal that reads in the opposite order sees at least one of the two.
 */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import { formatDurationMs } from "../../base/text/spellings.ts";
import { forEachConcurrently } from "../../cluster/peers/pacing/for-each-concurrently.ts";
import { observer } from "../observer/observer.ts";
import { shownIn } from "../places/place.ts";
import { PENDING_SUFFIX, type SnapshotArchive } from "./archive.ts";
import { decodeNeeded } from "./manifest.ts";
import { objectOf } from "./node-objects.ts";

const MINUTE_MS = 60_000;
/** An upload that began this long ago counts as abandoned. If it still runs, it fails without a manifest. */
export const PENDING_MS_MAX = 7 * 24 * 60 * MINUTE_MS;
/** A removal renews its announcement this often, and one that is much older was left by a command that died. */
const RENEW_MS = MINUTE_MS;
const ANNOUNCEMENT_MS_MAX = 10 * MINUTE_MS;
const WAIT_MS_MAX = 60 * MINUTE_MS;
const POLL_MS = 500;
const REMOVALS_AT_ONCE = 16;

/** Resolves when no other command removes objects. */
export async function waitForRemovals({ removals, shown }: SnapshotArchive): Promise<void> {
  for (let polls = 0; polls * POLL_MS < WAIT_MS_MAX; polls++) {
    const announced = await Array.fromAsync(removals.list());
    if (announced.every(({ modifiedMs }) => Date.now() - modifiedMs > ANNOUNCEMENT_MS_MAX)) return;
    if (polls === 0)
      observer.note(`waiting for another command that removes snapshots from ${shown}`);
    await Bun.sleep(POLL_MS);
  }
  throw new HutchError(
    "unavailable",
    `Cannot upload to "${shown}": another command has been removing snapshots for ` +
      `${formatDurationMs(WAIT_MS_MAX)}; try again when it has ended`,
  );
}

/** Returns the number of stored bytes that were freed. */
export async function removeUploaded(
  archive: SnapshotArchive,
  names: readonly string[],
): Promise<number> {
  await using announcement = new Announcement(archive);
  await announcement.renew();
  for (const name of names) await archive.snapshots.child(name).removeAll();
  const needed = await neededObjects(archive);
  let freedBytes = 0;
  for (const { name: node, isFolder } of await Array.fromAsync(archive.files.list())) {
    if (!isFolder) continue;
    const place = archive.files.child(node);
    const unused = (await Array.fromAsync(place.list())).filter(({ name }) => {
      const object = objectOf(name);
      return object !== undefined && !needed.has(`${node}/${object}`);
    });
    await forEachConcurrently(REMOVALS_AT_ONCE, unused, async ({ name, bytes }) => {
      await announcement.renew();
      await place.remove(name);
      freedBytes += bytes;
    });
  }
  return freedBytes;
}

/** Returns the snapshots of a cluster that are older than its `count` newest complete ones and not being uploaded. */
export async function outdatedSnapshots(
  archive: SnapshotArchive,
  clusterId: string,
  count: number,
): Promise<readonly string[]> {
  const own: { name: string; createdMs: number; isComplete: boolean }[] = [];
  for (const name of await archive.names()) {
    const found = await archive.find(name);
    if (found?.clusterId === clusterId)
      own.push({ name, createdMs: found.createdMs, isComplete: found.missing.length === 0 });
  }
  own.sort((a, b) => b.createdMs - a.createdMs);
  const oldestKept = own.filter(({ isComplete }) => isComplete)[count - 1];
  if (oldestKept === undefined) return [];
  const outdated: string[] = [];
  for (const { name } of own.slice(own.indexOf(oldestKept) + 1))
    if (!(await archive.isBeingUploaded(name))) outdated.push(name);
  return outdated;
}

/** Rejects if a manifest cannot be read, because the objects that it needs are unknown then. */
async function neededObjects(archive: SnapshotArchive): Promise<ReadonlySet<string>> {
  const needed = new Set<string>();
  for (const name of await archive.names()) {
    const folder = archive.snapshots.child(name);
    for (const marker of await archive.entriesOf(name, PENDING_SUFFIX)) {
      if (Date.now() - marker.modifiedMs > PENDING_MS_MAX) await folder.remove(marker.name);
      const bytes = await folder.read(marker.name);
      if (bytes === undefined) continue;
      for (const object of decodeNeeded(bytes, shownIn(folder, marker.name))) needed.add(object);
    }
    for (const { nodes } of await archive.manifestsOf(name))
      for (const { node, files } of nodes)
        for (const file of files) needed.add(`${node}/${file.name}`);
  }
  return needed;
}

/**
 * Invariant: `renew` resolves only if the announcement has been fresh ever since its first write. A timer renews it
 * during the listings, which can take any time.
 */
class Announcement implements AsyncDisposable {
  readonly #archive: SnapshotArchive;
  readonly #name = crypto.randomUUID();
  readonly #timer = setInterval(() => void Promise.allSettled([this.renew()]), RENEW_MS);
  #writtenMs: number | undefined;
  /** The renewals run in turn, so one failure rejects all later ones. */
  #renewed: Promise<void> = Promise.resolve();

  constructor(archive: SnapshotArchive) {
    this.#archive = archive;
  }

  /** Rejects if this process or the storage was paused for so long that an upload may have stopped waiting. */
  renew(): Promise<void> {
    return (this.#renewed = this.#renewed.then(() => this.#writeIfDue()));
  }

  async #writeIfDue(): Promise<void> {
    const beganMs = Date.now();
    if (this.#writtenMs !== undefined && beganMs - this.#writtenMs < RENEW_MS) return;
    // An empty file needs no data block, so snapshots can be removed from a file system that is full.
    await this.#archive.removals.write(this.#name, EMPTY_BYTES);
    if (Date.now() - (this.#writtenMs ?? beganMs) > ANNOUNCEMENT_MS_MAX / 2)
      throw new HutchError(
        "unavailable",
        `Cannot remove unused files from "${this.#archive.shown}": the command made no progress ` +
          "for minutes; the next removal frees them",
      );
    this.#writtenMs = beganMs;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.#timer);
    await Promise.allSettled([this.#renewed]);
    await this.#archive.removals.remove(this.#name);
  }
}
