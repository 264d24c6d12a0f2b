/**
 * The settings of `config.ts` as flags of a command, and the configuration that flags, variables
 * and file make together.
 */

import { Option } from "commander";
import { HutchError } from "../../base/errors.ts";
import { atHome } from "../../base/machine/home.ts";
import {
  type AnySetting,
  type SettingKey,
  SETTINGS,
  SETTING_KEYS,
  settingName,
  variableName,
} from "../../config.ts";
import { isLinkVariable } from "../../config/foreign-variables.ts";
import { type ConfigFile, type LoadedConfig, loadConfig } from "../../config/load-config.ts";
import { REMOVED_NAMES, removalOf } from "../../config/removed-settings.ts";
import { readConfigFile } from "./config-file.ts";
import type { HutchCommand } from "./hutch-command.ts";
import { homeFolder } from "../../bun/home-folder.ts";
import { withSecretPaths } from "./secret-paths.ts";
import { parseVariable } from "../../base/text/spellings.ts";
import type { Options } from "./option-values.ts";

/** Gives `command` a flag for every setting but those of `except`, under the headings of the table. */
export function addSettingOptions(
  command: HutchCommand,
  except: readonly SettingKey[] = [],
): HutchCommand {
  for (const key of SETTING_KEYS) {
    if (except.includes(key)) continue;
    const { about, group, kind, default: defaultValue }: AnySetting = SETTINGS[key];
    const value = kind.placeholder === "" ? "" : ` <${kind.placeholder}>`;
    const shown = kind.show(defaultValue);
    const suffix = shown === "" || kind.placeholder === "" ? "" : ` (default: ${shown})`;
    const option = new Option(`--${settingName(key)}${value}`, `${about}${suffix}`);
    command.addOption(option.helpGroup(`${group[0]!.toUpperCase()}${group.slice(1)}:`));
    if (shown === "") command.takesEmpty(option.long!);
  }
  for (const name of REMOVED_NAMES) {
    const refuse = (): never => {
      throw new HutchError("bad-config", `--${name}: ${removalOf(name)}`);
    };
    command.addOption(new Option(`--${name} <VALUE>`).argParser(refuse).hideHelp());
  }
  return command;
}

/** The settings among parsed options, by property name, still as strings. */
export function settingFlags(options: Options): Partial<Record<SettingKey, unknown>> {
  const flags: Partial<Record<SettingKey, unknown>> = {};
  for (const key of SETTING_KEYS) {
    const value = options[new Option(`--${settingName(key)}`).attributeName()];
    if (value !== undefined) flags[key] = value;
  }
  return flags;
}

/** The settings among parsed options as arguments for another process, without those of `except`. */
export function settingArguments(options: Options, except: readonly SettingKey[]): string[] {
  const flags = Object.entries(settingFlags(options)) as [SettingKey, unknown][];
  return flags
    .filter(([key]) => !except.includes(key))
    .flatMap(([key, value]) => {
      const flag = `--${settingName(key)}`;
      return value === true ? [flag] : [flag, String(value)];
    });
}

/**
 * The arguments that give one of several nodes its own socket, because processes cannot share one. They come last, to
 * override the setting that all nodes have.
 *
 * @param name appended to the path, except for node 1
 */
export function socketArguments(socket: string, name: number | string): string[] {
  if (socket === "") return [];
  return ["--socket", name === 1 ? socket : `${socket}.${name}`];
}

/** The settings that `hutch cluster` chooses for each of its nodes. */
export const CLUSTER_SETTINGS: readonly SettingKey[] = [
  "nodeId",
  "cores",
  "listen",
  "peer",
  "dataDir",
  "seeds",
  "rack",
];

/** The configuration of this process. `options` are those of the command, `--config` among them. */
export function configFrom(options: Options): LoadedConfig {
  return loadConfig({
    flags: settingFlags(options),
    environment: process.env,
    file: configFileOf(options),
    home: homeFolder(),
  });
}

/** Returns the raw value of a setting from its flag, variable or file; "" if it is not set. */
export function settingText(options: Options, key: SettingKey): string {
  const value = ownVariable(variableName(key));
  const isSet = value !== "" && !isLinkVariable(variableName(key), value);
  const said = settingFlags(options)[key] ?? (isSet ? value : undefined);
  return String(said ?? configFileOf(options)?.content[settingName(key)] ?? "");
}

function configFileOf({ config }: Options): ConfigFile | undefined {
  const named = config ?? ownVariable("HUTCH_CONFIG");
  if (typeof named !== "string" || named === "") return undefined;
  return withSecretPaths(readConfigFile(atHome(named, homeFolder())), process.cwd());
}

/** A variable of the program, such as `HUTCH_URL`, which is not a node setting; "" where it is not set. */
export function ownVariable(name: string): string {
  return parseVariable(process.env[name] ?? "");
}
