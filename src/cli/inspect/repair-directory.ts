/**
 * `hutch repair --data-dir`: makes the data directory of a stopped node openable again.
 *
 * The directory is opened as by a node and closed as after a crash. The repair may have lost
 * writes, so the next start takes a new incarnation and never assigns a dot under the old name. In
 * a cluster, the node runs anti-entropy on all its data before it serves.
 */

import { statSync } from "node:fs";
import { join } from "node:path";
import { HutchError } from "../../base/errors.ts";
import { createBunLogger } from "../../bun/logger/logger.ts";
import { loadConfig } from "../../config/load-config.ts";
import { DataDirectory, readIdentity } from "../../storage/data-directory.ts";
import { LOCK_FILE } from "../../storage/file-names.ts";
import { repairStore } from "../../storage/repair.ts";
import { createBunPorts } from "../serve/bun-ports.ts";
import { handOver, ownerToKeep } from "../console/file-owner.ts";
import { printAnswer } from "../console/screen.ts";
import { withReason } from "../console/with-reason.ts";
import type { Options } from "../console/option-values.ts";

export async function repairDirectory(options: Options): Promise<void> {
  const dataDir = String(options["dataDir"]);
  // Opening the disk would make a directory that is not there.
  withReason("data-dir-unusable", `Cannot repair "${dataDir}"`, () => statSync(dataDir));
  const ports = createBunPorts({ dataDir, logger: createBunLogger() });
  const { disk, clock, random, workers } = ports;
  const before = readIdentity(disk);
  if (before === undefined)
    throw new HutchError("data-refused", `Cannot repair "${dataDir}": no node's data are there`);
  const owner = ownerToKeep(join(dataDir, LOCK_FILE), dataDir);
  const directory = DataDirectory.open(disk, clock, random, "hutch repair", before.q);
  try {
    const acceptLoss = options["acceptLoss"] === true;
    const { config } = loadConfig({ flags: {}, environment: {} });
    // Nothing is garbage-collected.
    const usual = { ...config, retention: () => ({}) };
    const report = await repairStore(ports, usual, directory, acceptLoss);
    printAnswer(report, options, reportLines);
  } finally {
    await workers.close();
    directory.release();
    if (owner !== undefined) handOver(dataDir, owner);
  }
}

type Report = Awaited<ReturnType<typeof repairStore>>;

function reportLines({ tablesKept, entriesReplayed, setAside, losses }: Report): string[] {
  return [
    `kept ${tablesKept} tables, replayed ${entriesReplayed} entries of the log`,
    ...setAside.map((file) => `set aside ${file}`),
    ...losses.map((loss) => `lost: ${loss}`),
    ...(losses.length === 0 ? ["nothing that was acknowledged is missing"] : []),
  ];
}
