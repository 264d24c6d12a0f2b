/**
 * What `hutch init` knows of a cluster, and its file `operator/cluster.json`.
 *
 *   version 1   has no field `version`; `machines` is one text, as `--machines` takes it
 *   version 2   `machines` is a list; adds `redisPort`, `hostNames`, `removed` and `replaces`
 */
import { z } from "zod";
import { HutchError } from "../../base/errors.ts";
import { parseSecretFile, writeSecretFile } from "../console/key-file.ts";
import { type Machine, parseMachines, showMachine } from "./machines.ts";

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
  /** The names and addresses under which clients reach any of the machines. */
  readonly hostNames: readonly string[];
  /** The names of former machines. Their certificates stay valid, so no new machine gets one of these names. */
  readonly removed: readonly string[];
  /** The name of the lost machine, by the name of the machine that took its place. */
  readonly replaces: Readonly<Record<string, string>>;
  /** The SHA-256 of each derived file as it was last written, by its path in the directory. */
  readonly written: Readonly<Record<string, string>>;
}

const COUNT = z.int().positive();
const TEXTS_BY_NAME = z.record(z.string(), z.string());
const STORED = z.object({
  machines: z.union([z.string(), z.array(z.string()).transform((machines) => machines.join())]),
  founders: COUNT,
  port: COUNT,
  peerPort: COUNT,
  redisPort: z.int().nonnegative().default(0),
  partitions: COUNT,
  hostNames: z.array(z.string()).default([]),
  removed: z.array(z.string().regex(/^[a-z0-9-]+$/)).default([]),
  replaces: TEXTS_BY_NAME.default({}),
  written: TEXTS_BY_NAME,
});

/** @throws HutchError `bad-config` */
export function readDeployment(path: string): Deployment {
  return parseSecretFile(path, (text) => {
    const json = JSON.parse(text);
    if (json?.version > VERSION)
      throw new HutchError("bad-config", "a later version of hutch wrote it; use that version");
    const { data, error } = STORED.safeParse(json);
    if (error === undefined) return { ...data, machines: parseMachines(data.machines) };
    const field = error.issues[0]?.path[0] ?? "machines";
    throw new HutchError(
      "bad-config",
      `the field "${String(field)}" is missing or invalid; restore the file from a backup`,
    );
  });
}

export function writeDeployment(path: string, deployment: Deployment): void {
  const { machines, founders, port, peerPort, redisPort, partitions } = deployment;
  const { hostNames, removed, replaces, written } = deployment;
  const stored = {
    ...{ version: VERSION, machines: machines.map(showMachine), founders },
    ...{ port, peerPort, redisPort, partitions, hostNames, removed, replaces, written },
  };
  writeSecretFile(path, `${JSON.stringify(stored, undefined, 2)}\n`);
}
