/**
 * Decides whether a place gets a recovery point or a new chain. It reads the place anew each time, so it notices
 * removals, and continues the work of other commands.
 */

import { setTimeout } from "node:timers/promises";
import type { ClusterSummary } from "../../../administration/reports.ts";
import { rfc3339 } from "../../../base/text/dates.ts";
import { HutchError } from "../../../base/errors.ts";
import { ask } from "../../console/answers.ts";
import { ANSWER_TIMEOUT_MS, connect } from "../../console/connect.ts";
import { failureText } from "../../console/no-answer.ts";
import { type Options, numberIfGiven } from "../../console/option-values.ts";
import { note, print, visible } from "../../console/terminal.ts";
import { datedFolders, finishedIn, removeOldBackups } from "../catalogue/backup-series.ts";
import { Chain, PATH_LENGTH_MAX, bucketsAfter } from "../catalogue/chain.ts";
import { warnOfHints } from "./hint-warning.ts";
import {
  type Backup,
  type BackupScope,
  type ChainStart,
  MANIFEST,
  isSameSelection,
} from "../format/manifest.ts";
import type { Place } from "../places/place.ts";
import { PointSaver } from "./point-saver.ts";
import { reportBackup } from "./report-backup.ts";
import { checkpointIn } from "../format/checkpoint.ts";
import { expectBuckets, selectedBuckets, selectionIn } from "./save-selection.ts";
import { expectNoBackupIn, saveDated } from "./save.ts";
import { contentsText } from "../format/saved-keys.ts";

const PAGE_TIMEOUT_MS = 120_000;
/** The rest of the limit is for the points during the scan of the next full backup. */
const PATH_LENGTH_DUE = 0.6 * PATH_LENGTH_MAX;
/** A chain whose scan is running gets this many points in the lifetime of a marker, and at least one an hour. */
const EARLY_POINTS_PER_LIFETIME = 4;
const EARLY_EVERY_MS_MAX = 3_600_000;
/** A running backup writes its checkpoint several times in this time. */
const RUNNING_MS = 20_000;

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
  #adding: Promise<unknown> = Promise.resolve();

  constructor(series: Place, options: Options, fullEveryMs: number) {
    const only = selectionIn(options);
    this.#series = series;
    this.#options = options;
    this.#scope = { only };
    this.#keepCount = numberIfGiven(options, "keep");
    this.#fullEveryMs = fullEveryMs;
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
    const previous = await this.#newestChain(cluster);
    const chain = previous && (await Chain.of(previous));
    if (previous === undefined || chain === undefined) return this.#firstChain(cluster);
    try {
      const path = await this.#saver.add(chain);
      const { at, contents } = path.at(-1)!;
      print(`saved a recovery point at ${at} to ${chain.place.shown}: ${contentsText(contents)}`);
      await this.#report();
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

  async #firstChain(cluster: ClusterSummary): Promise<FullDue> {
    await expectBuckets(this.#scope.only, this.#options);
    for await (const { manifest } of this.#backups()) {
      const why =
        manifest.clusterId === cluster.id
          ? "was saved without --incremental"
          : "is of another cluster";
      return { cluster, previous: undefined, gap: `the backup of ${manifest.at} ${why}` };
    }
    return { cluster, previous: undefined };
  }

  async #newestChain({ id }: ClusterSummary): Promise<Backup | undefined> {
    for await (const backup of this.#backups())
      if (backup.manifest.chain !== undefined && backup.manifest.clusterId === id) return backup;
    return undefined;
  }

  async *#backups(): AsyncGenerator<Backup> {
    yield* finishedIn(this.#series, await datedFolders(this.#series), this.#scope);
  }

  /** Whether another command is saving a full backup, or has just finished the one that is due. */
  async isLeftToAnother({ cluster, previous }: FullDue): Promise<boolean> {
    const [name] = await datedFolders(this.#series);
    if (name === undefined) return false;
    const folder = this.#series.child(name);
    const found = await checkpointIn(folder);
    const isRunning =
      found?.clusterId === cluster.id &&
      isSameSelection(found, this.#scope) &&
      Math.abs(Date.now() - found.savedMs) < RUNNING_MS &&
      (await folder.read(MANIFEST)) === undefined;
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
      { cluster, chain, ...this.#scope, beside },
      this.#options,
    );
    await this.#report();
    if (this.#keepCount === undefined) return;
    // A point may still be on its way into the previous chain. Its caller reports a failure.
    await Promise.allSettled([this.#adding]);
    await removeOldBackups(
      this.#series,
      folder,
      { clusterId: cluster.id, ...this.#scope },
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

  async #report(): Promise<void> {
    if (this.#scope.only === undefined) await reportBackup("point", this.#options);
  }
}

/** Returns false as soon as the signal has fired. */
export function pause(forMs: number, signal: AbortSignal): Promise<boolean> {
  return setTimeout(Math.max(0, forMs), true, { signal }).catch(() => false);
}

export function warn(error: unknown): void {
  note(`hutch: warning: ${visible(failureText(error))}`);
}
