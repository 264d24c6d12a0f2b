/** `settings.toml`, in which the operator keeps the settings for all nodes. `init` creates it, and never changes it. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { HutchError } from "../../base/errors.ts";
import { loadConfig } from "../../config/load-config.ts";
import { readConfigFile } from "../console/config-file.ts";
import { writeSecretFile } from "../console/key-file.ts";
import type { Deployment } from "./deployment.ts";
import { ownSettings, SETTINGS_FILE, type Settings } from "./derived-files.ts";

const TEMPLATE = `# Settings for all nodes. After a change, run \`hutch init\` on this folder, and then apply.sh.

# Removes a machine that stays down, and gives up the writes that only it holds.
#remove-dead-after = "1h"
`;

/** The remedies for settings that do not belong in the file. For the others of `ownSettings`, it is an edited copy. */
const REMEDIES: ReadonlyMap<string, string> = new Map([
  ["redis-port", "pass --redis-port to `hutch init`"],
  ["host-names", "pass --host-names to `hutch init`"],
  ["replace", "pass --replace and --add to `hutch init`"],
  ["partitions", "remove the line, because the number cannot change"],
  ["data-dir", "mount the disk at /var/lib/hutch"],
  ["log-format", "remove the line, because the service logs JSON"],
]);

/** Checks the settings as a node would. @throws HutchError `bad-config` */
export function readSharedSettings(directory: string, deployment: Deployment): Settings {
  const path = join(directory, SETTINGS_FILE);
  if (!existsSync(path)) return {};
  const file = readConfigFile(path);
  const own = ownSettings(deployment, 0);
  const taken = Object.keys(file.content).find(
    (name) => REMEDIES.has(name) || Object.hasOwn(own, name),
  );
  if (taken !== undefined)
    throw new HutchError(
      "bad-config",
      `Cannot use ${taken} in "${path}": \`hutch init\` sets it; ` +
        (REMEDIES.get(taken) ?? "remove the line, or edit the hutch.toml of one machine"),
    );
  loadConfig({
    flags: {},
    environment: {},
    file: { ...file, content: { ...own, ...file.content } },
  });
  return file.content;
}

export function createSettingsFile(directory: string): void {
  const path = join(directory, SETTINGS_FILE);
  if (!existsSync(path)) writeSecretFile(path, TEMPLATE);
}
