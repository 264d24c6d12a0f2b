/**
 * A chain: a full backup with its recovery points, in one folder.
 *
 *   snapshot.json, BUCKET.ndjson ...      the full backup (`manifest.ts`)
 *   points/NUMBER-START-END-ID.json       the manifest of a point, which is written last (`point-manifest.ts`)
 *   changes/ID/BUCKET.ndjson ...          the keys that have changed since its parent, in the files of a backup
 *
 * A restore reads the *path* from the full backup to its point, along the parents.
 *
 * Invariant: no file of a point is ever replaced, and its name is unique. A command that is killed, or a second one,
 * therefore cannot harm a committed point.
 */

import { utf8Text } from "../../base/bytes.ts";
import { rfc3339 } from "../../base/text/dates.ts";
import { HutchError } from "../../base/errors.ts";
import { DEFAULT_BUCKET_PROPERTIES } from "../../quorum/operation.ts";
import { type Backup, type BackupLayer, type ChainStart, damageOf } from "../format/manifest.ts";
import { type Place, isRefused, shownIn } from "../places/place.ts";
import {
  type PointEntry,
  type PointManifest,
  entryNamed,
  parsePoint,
} from "../format/point-manifest.ts";
import { isDamage } from "../format/saved-file.ts";

export const POINTS = "points";
/** A restore opens up to two files for each point of a path. No point is added to a path of this length. */
export const PATH_LENGTH_MAX = 200;

export type Point = PointManifest & BackupLayer;

interface ListedPoint extends PointEntry {
  /** The size and time of its manifest, which show a change. */
  readonly stamp: string;
}

export class Chain {
  readonly place: Place;
  readonly start: ChainStart;
  /** The points that existed when the chain was listed, the oldest first. */
  readonly entries: readonly PointEntry[];
  readonly restorable: readonly PointEntry[];
  readonly #byName: ReadonlyMap<string, ListedPoint>;
  /** The result of the last `intactPath`, by name. */
  #known = new Map<string, Point>();
  readonly #numbers: ReadonlySet<number>;

  private constructor(place: Place, start: ChainStart, entries: readonly ListedPoint[]) {
    this.place = place;
    this.start = start;
    this.entries = entries;
    this.restorable = entries.filter(({ isEarly }) => !isEarly);
    this.#byName = new Map(entries.map((entry) => [entry.name, entry]));
    this.#numbers = new Set([0, ...entries.map(({ number }) => number)]);
  }

  /** The full backup need not be finished. */
  static async listed(place: Place, start: ChainStart): Promise<Chain> {
    return new Chain(place, start, await pointEntriesIn(place));
  }

  /** Returns `undefined` for a plain backup. */
  static async of({ place, manifest }: Backup): Promise<Chain | undefined> {
    return manifest.chain && Chain.listed(place, manifest.chain);
  }

  /** Takes over the unchanged manifests that an earlier listing has read, so that a service reads each once. */
  reuse(earlier: Chain): void {
    if (earlier.place.shown !== this.place.shown) return;
    for (const [name, point] of earlier.#known)
      if (this.#byName.get(name)?.stamp === earlier.#byName.get(name)?.stamp)
        this.#known.set(name, point);
  }

  folderOf(id: string): Place {
    return this.place.child("changes").child(id);
  }

  /** The last point that had ended by then. */
  lastBy(atMs: number): PointEntry | undefined {
    return this.restorable.findLast((entry) => entry.atMs <= atMs);
  }

  /** Rejects with `data-corrupt` for a point that is missing, damaged or foreign, or whose parent is missing. */
  async read(name: string): Promise<Point> {
    const folder = this.place.child(POINTS);
    const entry = this.#byName.get(name);
    const bytes = await folder.read(name);
    try {
      if (entry === undefined || bytes === undefined) throw damaged("it is missing");
      const point = parsePoint(utf8Text(bytes) ?? "");
      if (point.chainId !== this.start.id) throw damaged("it belongs to another backup");
      if (point.name !== name) throw damaged("it has been renamed");
      if (point.parent !== "" && !this.#byName.has(point.parent))
        throw damaged(`it builds on ${point.parent}, which is missing`);
      return { ...point, place: this.folderOf(entry.id) };
    } catch (cause) {
      if (!(cause instanceof HutchError)) throw cause;
      throw new HutchError(cause.code, `Cannot use "${shownIn(folder, name)}": ${cause.message}`, {
        cause,
      });
    }
  }

  expectNoneMissingBefore({ number }: PointEntry): void {
    if (!this.#numbers.has(number - 1))
      throw damaged(
        `Cannot use "${this.place.shown}": its recovery point ${number - 1} is missing`,
      );
  }

  /**
   * The points that a restore of this one reads, the oldest first.
   *
   * @param visited gets their names, also if the call fails
   */
  async pathTo(last: string, visited = new Set<string>()): Promise<readonly Point[]> {
    const path: Point[] = [];
    for (let name = last; name !== ""; name = path[0]!.parent) {
      if (visited.has(name) || path.length === PATH_LENGTH_MAX)
        throw damaged(`Cannot use recovery point ${last}: it does not lead to the full backup`);
      visited.add(name);
      path.unshift(this.#known.get(name) ?? (await this.read(name)));
    }
    return path;
  }

  /** The path to the last of these points whose manifests are whole. Each manifest is read at most once. */
  async intactPath(
    entries = this.entries,
    onDamage?: (why: string) => void,
  ): Promise<readonly Point[]> {
    const visited = new Set<string>();
    for (const { name } of entries.toReversed()) {
      const isFirst = visited.size === 0;
      const path = await this.pathTo(name, visited).catch((error: unknown) =>
        isRefused(error) ? error.message : damageOf(error),
      );
      if (typeof path !== "string") {
        this.#known = new Map(path.map((point) => [point.name, point]));
        return path;
      }
      if (isFirst) onDamage?.(path);
    }
    return [];
  }

  /** A view with only the keys that have changed since the previous restorable point. */
  async changesAt(full: Backup, entry: PointEntry): Promise<Backup> {
    const layers =
      entry === this.restorable[0] ? await this.pathTo(entry.name) : [await this.read(entry.name)];
    const names = new Set(layers.flatMap(({ contents }) => contents.map(({ bucket }) => bucket)));
    const buckets = [...names].map((name) => ({ ...DEFAULT_BUCKET_PROPERTIES, name }));
    return { ...full, manifest: { ...full.manifest, at: rfc3339(entry.atMs), buckets }, layers };
  }
}

export async function pointEntriesIn(place: Place): Promise<readonly ListedPoint[]> {
  const files = await Array.fromAsync(place.child(POINTS).list());
  return files
    .flatMap(({ name, bytes, modifiedMs }) => {
      const entry = entryNamed(name);
      return entry === undefined ? [] : { ...entry, stamp: `${bytes} ${modifiedMs}` };
    })
    .sort((a, b) => a.number - b.number || a.startedMs - b.startedMs);
}

/** The backup at its last point that had ended by then, or the full backup. Rejects with `data-corrupt`. */
export async function backupAt(full: Backup, atMs: number, listed?: Chain): Promise<Backup> {
  const chain = listed ?? (await Chain.of(full));
  if (chain === undefined) return full;
  const { place, manifest } = full;
  const entry = chain.lastBy(atMs);
  try {
    // The time of a missing point is unknown, so it may be the wanted one.
    const next = chain.entries.find(({ number }) => number > (entry?.number ?? 0));
    if (next !== undefined && atMs > (entry?.atMs ?? Date.parse(manifest.at)))
      chain.expectNoneMissingBefore(next);
    if (entry === undefined) return full;
    const path = await chain.pathTo(entry.name);
    const { startedAt, at } = path.at(-1)!;
    const layers = [{ ...manifest, place, contents: manifest.contents ?? [] }, ...path];
    return {
      place,
      manifest: { ...manifest, startedAt, at, buckets: bucketsAfter(path)! },
      layers,
    };
  } catch (cause) {
    if (!isDamage(cause)) throw cause;
    const good = await chain.intactPath(chain.restorable.filter((one) => one.atMs <= atMs));
    throw damaged(`${cause.message}; ${lastGoodText((good.at(-1) ?? manifest).at)}`);
  }
}

/** `undefined` only for an empty path, because the first point of a path has the buckets. */
export function bucketsAfter(path: readonly Point[]): Point["buckets"] {
  return path.findLast(({ buckets }) => buckets !== undefined)?.buckets;
}

export function lastGoodText(at: string): string {
  return `the last good time before the damage is restored with --at ${at}`;
}

function damaged(why: string): HutchError {
  return new HutchError("data-corrupt", why);
}
