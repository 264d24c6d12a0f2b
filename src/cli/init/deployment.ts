/**
 * What `hutch init` knows of a cluster, and its file `operator/cluster.json`.
 *
 *   version 1   has no field `version`; `machines` is one text, as `--machines` takes it
 *   version 2   `machines` is a list; adds `redisPort`, `hostNames`, `removed` and `replaces`;
 *               `certifiedNames`, `pointsEveryMs` and `removedBeforeFounding` are optional
 */
import { HutchError } from "../../base/errors.ts";
import { parseSecretFile, writeSecretFile } from "../console/key-file.ts";
import { isMachineName, type Machine, parseMachines, showMachine } from "./machines.ts";

const VERSION = 2;

export interface Deployment {
  /** In the order in which they were added. The first one makes the backups. */
  readonly machines: readonly Machine[];
  /**
   * This many of the first machines are each other's seeds: those that founded the cluster, or those
   * that it had after the last removal.
   */
  readonly founders: number;
  readonly port: number;
  readonly peerPort: number;
  /** 0 for none. */
  readonly redisPort: number;
  readonly partitions: number;
  /** The time between two recovery points; 0 for nightly backups. */
  readonly pointsEveryMs: number;
  /** The names and addresses under which clients reach any of the machines. */
  readonly hostNames: readonly string[];
  /**
   * The shared names that earlier runs may have put into certificates. They reveal a removal from `hostNames` by an
   * edit of the file, or by a run that was interrupted.
   */
  readonly certifiedNames: readonly string[];
  /** The names of former machines. Their certificates stay valid, so no new machine gets one of these names. */
  readonly removed: readonly string[];
  /** This many of them were removed before the last `--found-again`, and were never members of the present cluster. */
  readonly removedBeforeFounding: number;
  /** The name of the lost machine, by the name of the machine that took its place. */
  readonly replaces: Readonly<Record<string, string>>;
  /** The SHA-256 of each derived file as it was last written, by its path in the directory. */
  readonly written: Readonly<Record<string, string>>;
}

const isCount = (value: unknown): boolean => Number.isSafeInteger(value) && Number(value) > 0;
const isText = (value: unknown): boolean => typeof value === "string";
const isTexts = (value: unknown): boolean => Array.isArray(value) && value.every(isText);
const isTable = (value: unknown): boolean =>
  value instanceof Object && isTexts(Object.values(value));

const FIELD_CHECKS: Readonly<Record<keyof Deployment, (value: unknown) => boolean>> = {
  machines: (value) => isText(value) || isTexts(value),
  founders: isCount,
  port: isCount,
  peerPort: isCount,
  redisPort: (value) => value === 0 || isCount(value),
  partitions: isCount,
  pointsEveryMs: (value) => value === 0 || isCount(value),
  hostNames: isTexts,
  certifiedNames: isTexts,
  removed: (value) => Array.isArray(value) && value.every(isMachineName),
  removedBeforeFounding: (value) => value === 0 || isCount(value),
  replaces: isTable,
  written: isTable,
};
const DEFAULTS_OF_VERSION_1 = { redisPort: 0, hostNames: [], removed: [], replaces: {} };

/** @throws HutchError `bad-config` */
export function readDeployment(path: string): Deployment {
  return parseSecretFile(path, (text) => {
    const stored = {
      ...DEFAULTS_OF_VERSION_1,
      certifiedNames: [],
      pointsEveryMs: 0,
      removedBeforeFounding: 0,
      ...JSON.parse(text),
    };
    if (stored.version > VERSION)
      throw new HutchError("bad-config", "a later version of hutch wrote it; use that version");
    for (const [field, isValid] of Object.entries(FIELD_CHECKS))
      if (!isValid(stored[field]))
        throw new HutchError(
          "bad-config",
          `the field "${field}" is missing or invalid; correct it, or restore the file from a backup`,
        );
    return { ...stored, machines: parseMachines([stored.machines].flat().join()) };
  });
}

export function writeDeployment(path: string, deployment: Deployment): void {
  const { machines, founders, port, peerPort, redisPort, partitions, pointsEveryMs } = deployment;
  const { hostNames, certifiedNames, removed, removedBeforeFounding, replaces, written } =
    deployment;
  const stored = {
    ...{ version: VERSION, machines: machines.map(showMachine), founders },
    ...{ port, peerPort, redisPort, partitions, pointsEveryMs },
    ...{ hostNames, certifiedNames, removed, removedBeforeFounding, replaces, written },
  };
  writeSecretFile(path, `${JSON.stringify(stored, undefined, 2)}\n`);
}
