/**
 * Adds a recovery point to a chain: take a marker, list the buckets, save their changes, and write the manifest.
 *
 * Every sixtieth point of a level covers the 59 before it, from their first marker, and has the next level. A day of
 * points at one a minute thus gives paths of at most 82.
 *
 * Invariant (manifest last): the manifest is written only after every page was read from a quorum and is durable.
 */

import type { PointMarker } from "../../administration/recovery-points.ts";
import { counted } from "../../base/text/counts.ts";
import { rfc3339 } from "../../base/text/dates.ts";
import { HutchError, messageOf } from "../../base/errors.ts";
import { visible } from "../../base/text/visible.ts";
import { observer } from "../observer/observer.ts";
import { withRetries } from "../transfer/with-retries.ts";
import { BucketWriter } from "./bucket-writer.ts";
import {
  type Chain,
  PATH_LENGTH_MAX,
  POINTS,
  type Point,
  bucketsAfter,
} from "../catalogue/chain.ts";
import { type ChangeSource, ChangesSaver } from "./changes-saver.ts";
import type { BucketContents, ChainStart, NamedBucket, SavedMarker } from "../format/manifest.ts";
import type { Place } from "../places/place.ts";
import { encodePoint, pointName } from "../format/point-manifest.ts";
import { durableNames } from "../format/saved-keys.ts";

const POINTS_PER_LEVEL = 60;
const PROGRESS_EVERY_MS = 10_000;

export interface PointSource extends ChangeSource {
  buckets(): Promise<readonly NamedBucket[]>;
  /** Twelve random hexadecimal digits. */
  newId(): string;
}

interface Changes {
  marker: string;
  endMarker?: string;
  writtenByMs: number;
  readonly contents: BucketContents[];
}

export class PointSaver {
  readonly #source: PointSource;
  readonly #pointsPerLevel: number;

  constructor(source: PointSource, pointsPerLevel = POINTS_PER_LEVEL) {
    this.#source = source;
    this.#pointsPerLevel = pointsPerLevel;
  }

  /** Call this before the full backup lists its buckets or reads a key. */
  async startChain(): Promise<ChainStart> {
    return { id: this.#source.newId(), ...(await this.#begin("")) };
  }

  /** Call this after a backup has read its last key. */
  async endMarker(): Promise<string> {
    return (await this.#begin("")).marker;
  }

  /**
   * Returns the path to the new point. Rejects with `too-old` if only a full backup can follow.
   *
   * @param isEarly the full backup is not finished
   */
  async add(chain: Chain, isEarly = false): Promise<readonly Point[]> {
    const intact = await chain.intactPath(chain.entries, (why) =>
      observer.warn(`${visible(why)}; going on from an earlier point`),
    );
    const { path, level } = this.#covering(chain, intact);
    if (path.length >= PATH_LENGTH_MAX)
      throw new HutchError("too-old", "Cannot add a recovery point: the chain is too long");
    const parent = path.at(-1);
    const { endMarker } = parent ?? chain.start;
    // A node whose disk went back to a time within that backup notices it here, and then refuses its pages.
    if (endMarker !== undefined) await this.#begin(endMarker);
    const {
      marker: begun,
      lifetimeMs,
      takenMs,
    } = await this.#begin((parent ?? chain.start).marker);
    // The list follows the marker, so the next point has all keys of a bucket that this one lacks.
    const buckets = await this.#source.buckets();
    const id = this.#source.newId();
    const place = chain.folderOf(id);
    const { writtenByMs, contents, ...markers } = await this.#saveChanges(place, buckets, begun);
    const atMs = Math.max(this.#source.nowMs(), writtenByMs, takenMs);
    const number = (chain.entries.at(-1)?.number ?? 0) + 1;
    const isUnchanged = JSON.stringify(buckets) === JSON.stringify(bucketsAfter(path));
    const point = {
      name: pointName({ number, startedMs: takenMs, atMs, id, isEarly }),
      chainId: chain.start.id,
      parent: parent?.name ?? "",
      level,
      startedAt: rfc3339(takenMs),
      at: rfc3339(atMs),
      ...markers,
      lifetimeMs,
      takenMs,
      buckets: isUnchanged ? undefined : buckets,
      contents,
    };
    await chain.place.child(POINTS).write(point.name, encodePoint(point));
    return [...path, { ...point, place }];
  }

  /** The level of the next point, and the part of the path that it does not cover. */
  #covering(chain: Chain, whole: readonly Point[]): { path: readonly Point[]; level: number } {
    const count = this.#pointsPerLevel - 1;
    for (let path = whole, level = 0; ; path = path.slice(0, -count), level++) {
      const isFull = path.length >= count && path.slice(-count).every((one) => one.level === level);
      const { takenMs, lifetimeMs } = path.at(-count - 1) ?? chain.start;
      if (!isFull || this.#source.nowMs() - takenMs > lifetimeMs / 2) return { path, level };
    }
  }

  #begin(previous: string): Promise<SavedMarker> {
    return withRetries(async () => {
      const takenMs = this.#source.nowMs();
      const answer = await this.#source.client.post("/v1/backup", { previous });
      const { marker, lifetimeMs } = answer as PointMarker; // by the node's contract
      return { marker, lifetimeMs, takenMs };
    }, "trying again");
  }

  async #saveChanges(
    place: Place,
    buckets: readonly NamedBucket[],
    marker: string,
  ): Promise<Changes> {
    const changes: Changes = { marker, writtenByMs: 0, contents: [] };
    try {
      for (const bucket of durableNames(buckets)) await this.#saveBucket(place, bucket, changes);
      if (changes.contents.length > 0) changes.endMarker = await this.endMarker();
      return changes;
    } catch (error) {
      await place
        .removeAll()
        .catch((cause: unknown) =>
          observer.note(`the unfinished point stays: ${messageOf(cause)}`),
        );
      throw error;
    }
  }

  async #saveBucket(place: Place, bucket: string, changes: Changes): Promise<void> {
    await using writer = new BucketWriter(place, bucket);
    const saver = new ChangesSaver(this.#source, writer, changes.marker);
    let notedMs = this.#source.nowMs();
    while (await saver.savePage()) {
      if (this.#source.nowMs() - notedMs < PROGRESS_EVERY_MS) continue;
      notedMs = this.#source.nowMs();
      observer.note(`bucket ${bucket}: ${counted(writer.lineCount, "changed key")} so far`);
    }
    if (writer.lineCount > 0) changes.contents.push(await writer.sync());
    changes.marker = saver.marker;
    changes.writtenByMs = Math.max(changes.writtenByMs, writer.writtenByMs);
  }
}
