/**
 * Decides whether a place gets a recovery point or a new chain. It reads the place anew each time, so it notices
 * removals, and continues the work of other commands.
 */

import { setTimeout } from "node:timers/promises";
import type { ClusterSummary } from "../../administration/reports.ts";
import { rfc3339 } from "../../base/text/dates.ts";
import { HutchError } from "../../base/errors.ts";
import { ask } from "../../administration/answers.ts";
import { failureText } from "../../base/text/failure-text.ts";
import { ANSWER_TIMEOUT_MS, connect } from "../console/connect.ts";
import { type Options, numberIfGiven } from "../console/option-values.ts";
import { note, print, visible } from "../console/terminal.ts";
import { type Entry, newestEntry } from "../../backup/catalogue/catalogue.ts";
import { Chain, PATH_LENGTH_MAX, bucketsAfter } from "../../backup/catalogue/chain.ts";
import { warnOfHints } from "../../backup/save/hint-warning.ts";
import {
  type Backup,
  type BackupScope,
  type ChainStart,
  isSameSelection,
} from "../../backup/format/manifest.ts";
import type { Place } from "../../backup/places/place.ts";
import { PointSaver } from "../../backup/save/point-saver.ts";
import { reportBackup } from "../../backup/save/report-backup.ts";
import { removeOldBackups } from "../../backup/save/rotation.ts";
import { contentsText } from "./contents-text.ts";
import { expectBuckets, selectedBuckets, selectionIn } from "./save-selection.ts";
import { expectNoBackupIn, saveDated } from "./save.ts";

const PAGE_TIMEOUT_MS = 120_000;
/** The rest of the limit is for the points during the scan of the next full backup. */
const PATH_LENGTH_DUE = 0.6 * PATH_LENGTH_MAX;
/** A chain whose scan is running gets this many points in the lifetime of a marker, and at least one an hour. */
const EARLY_POINTS_PER_LIFETIME = 4;
const EARLY_EVERY_MS_MAX = 3_600_000;
/** A running backup writes its checkpoint several times in this time. */
const RUNNING_MS = 20_000;
/** A full backup that takes longer is reported as failing. */
const FULL_LATE_MS = 6 * 3_600_000;

/** The reason for a new chain. */
export interface FullDue {
  readonly cluster: ClusterSummary;
  readonly previous: Backup | undefined;
  /** Set if the writes since the last backup or point get no points. */
  readonly gap?: string;
}

export class ChainKeeper {
  readonly #series: Place;
  readonly #options: Options;
  readonly #scope: BackupScope;
  readonly #keepCount: number | undefined;
  readonly #fullEveryMs: number;
  readonly #saver: PointSaver;
  readonly #everyMs: number | undefined;
  /** The chain as it was listed for the last point. */
  #chain: Chain | undefined;
  #hasLookedForLoss = false;
  #hasFullFailed = false;
  #adding: Promise<unknown> = Promise.resolve();

  /** @param everyMs the period of the service, if this is one */
  constructor(series: Place, options: Options, fullEveryMs: number, everyMs?: number) {
    const only = selectionIn(options);
    this.#series = series;
    this.#options = options;
    this.#scope = { only };
    this.#keepCount = numberIfGiven(options, "keep");
    this.#fullEveryMs = fullEveryMs;
    this.#everyMs = everyMs;
    this.#saver = new PointSaver({
      client: connect(options, PAGE_TIMEOUT_MS),
      patientClient: connect(options),
      buckets: () => selectedBuckets(only, options),
      nowMs: Date.now,
      newId: () => crypto.getRandomValues(new Uint8Array(6)).toHex(),
    });
  }

  /** Adds a point to the newest chain if it can. Returns `undefined` unless a full backup has to follow. */
  addPoint(): Promise<FullDue | undefined> {
    return (this.#adding = this.#addPoint());
  }

  async #addPoint(): Promise<FullDue | undefined> {
    await expectNoBackupIn(this.#series);
    const client = connect(this.#options, ANSWER_TIMEOUT_MS);
    const cluster = await ask(client, "/v1/cluster");
    const { backup: previous, chain } = (await this.#newestChain(cluster)) ?? {};
    await this.#follow(chain);
    if (previous === undefined || chain === undefined) return this.#firstChain(cluster);
    try {
      const path = await this.#saver.add(chain);
      const { at, contents } = path.at(-1)!;
      print(`saved a recovery point at ${at} to ${chain.place.shown}: ${contentsText(contents)}`);
      await this.#report(Date.now() - chain.start.takenMs > this.#fullEveryMs + FULL_LATE_MS);
      await warnOfHints(client, cluster, bucketsAfter(path)!).catch(warn);
      const isOld = Date.now() - chain.start.takenMs >= this.#fullEveryMs;
      return isOld || path.length >= PATH_LENGTH_DUE ? { cluster, previous } : undefined;
    } catch (error) {
      if (!(error instanceof HutchError) || error.code !== "too-old") throw error;
      const lastMs = chain.lastBy(Infinity)?.atMs ?? Date.parse(previous.manifest.at);
      return {
        cluster,
        previous,
        gap: `nothing was saved after ${rfc3339(lastMs)} (${error.message})`,
      };
    }
  }

  /** An empty mount point looks like a new place, so the loss of a chain gets a warning. */
  async #follow(chain: Chain | undefined): Promise<void> {
    const earlier = this.#chain;
    const isFirst = !this.#hasLookedForLoss;
    this.#chain = chain;
    this.#hasLookedForLoss = true;
    if (chain?.start.id !== earlier?.start.id) this.#hasFullFailed = false;
    if (chain !== undefined) return earlier && chain.reuse(earlier);
    if (earlier === undefined && !(isFirst && (await this.#hasReportedPoints()))) return;
    note(
      `hutch: warning: the cluster's earlier recovery points are not in ${visible(this.#series.shown)}; ` +
        "unless the place is new, check that it is mounted and readable",
    );
  }

  async #hasReportedPoints(): Promise<boolean> {
    if (this.#scope.only !== undefined) return false;
    const client = connect(this.#options, ANSWER_TIMEOUT_MS);
    return ask(client, "/v1/cluster/findings").then(
      ({ pointAgeMs }) => pointAgeMs !== undefined,
      (error: unknown) => {
        warn(error);
        return false;
      },
    );
  }

  async #firstChain(cluster: ClusterSummary): Promise<FullDue> {
    await expectBuckets(this.#scope.only, this.#options);
    const newest = await newestEntry(this.#series, (entry) => this.#hasSameBuckets(entry));
    if (newest?.backup === undefined) return { cluster, previous: undefined };
    const { at, clusterId } = newest.backup.manifest;
    const why =
      clusterId === cluster.id ? "was saved without --incremental" : "is of another cluster";
    return { cluster, previous: undefined, gap: `the backup of ${at} ${why}` };
  }

  #newestChain({ id }: ClusterSummary): Promise<Entry | undefined> {
    return newestEntry(
      this.#series,
      (entry) =>
        entry.chain !== undefined &&
        entry.backup?.manifest.clusterId === id &&
        this.#hasSameBuckets(entry),
    );
  }

  #hasSameBuckets({ backup }: Entry): boolean {
    return backup !== undefined && isSameSelection(backup.manifest, this.#scope);
  }

  /** Whether another command is saving a full backup, or has just finished the one that is due. */
  async isLeftToAnother({ cluster, previous }: FullDue): Promise<boolean> {
    const { name, checkpoint: found } = (await newestEntry(this.#series)) ?? {};
    if (name === undefined) return false;
    const isRunning =
      found?.clusterId === cluster.id &&
      isSameSelection(found, this.#scope) &&
      Math.abs(Date.now() - found.savedMs) < RUNNING_MS;
    if (isRunning) note(`waiting for the backup in ${name}, which may still be running`);
    return isRunning || (await this.#newestChain(cluster))?.place.shown !== previous?.place.shown;
  }

  async saveFull({ cluster, gap }: FullDue): Promise<void> {
    const chain = { ...(await this.#saver.startChain()), gap };
    note(
      gap === undefined
        ? "beginning a full backup"
        : `beginning a full backup after a gap: ${visible(gap)}`,
    );
    const beside = (place: Place, start: ChainStart): AsyncDisposable => {
      const scan = new AbortController();
      const adding = this.#addEarlyPoints(place, start, scan.signal);
      return {
        async [Symbol.asyncDispose]() {
          scan.abort();
          await adding;
        },
      };
    };
    const folder = await saveDated(
      this.#series,
      { cluster, chain, ...this.#scope, beside, endMarker: () => this.#saver.endMarker() },
      this.#options,
    ).catch((error: unknown) => {
      this.#hasFullFailed = true;
      throw error;
    });
    this.#hasFullFailed = false;
    await this.#report(false);
    if (this.#keepCount === undefined) return;
    // A point may still be on its way into the previous chain. Its caller reports a failure.
    await Promise.allSettled([this.#adding]);
    await removeOldBackups(
      this.#series,
      folder,
      { clusterId: cluster.id, chain, ...this.#scope },
      this.#keepCount,
    );
  }

  /** The scan may outlast the marker from before it, so these points carry the marker forward. */
  async #addEarlyPoints(place: Place, start: ChainStart, ended: AbortSignal): Promise<void> {
    const everyMs = Math.min(EARLY_EVERY_MS_MAX, start.lifetimeMs / EARLY_POINTS_PER_LIFETIME);
    for (let lastMs = start.takenMs; await pause(lastMs + everyMs - Date.now(), ended);) {
      lastMs = Date.now();
      await Chain.listed(place, start)
        .then((chain) => this.#saver.add(chain, true))
        .catch(warn);
    }
  }

  async #report(isFullLate: boolean): Promise<void> {
    if (this.#scope.only !== undefined) return;
    const everyMs = this.#everyMs;
    const isFullFailing = isFullLate || this.#hasFullFailed;
    await reportBackup(
      connect(this.#options, ANSWER_TIMEOUT_MS),
      "point",
      everyMs === undefined ? undefined : { everyMs, isFullFailing },
    );
  }
}

/** Returns false as soon as the signal has fired. */
export function pause(forMs: number, signal: AbortSignal): Promise<boolean> {
  return setTimeout(Math.max(0, forMs), true, { signal }).catch(() => false);
}

export function warn(error: unknown): void {
  note(`hutch: warning: ${visible(failureText(error))}`);
}
