/** `hutch config print`: the configuration as a file that would give the same, with the origin of each value. */

import {
  type Config,
  SETTING_KEYS,
  type SettingKey,
  settingName,
  SETTINGS,
  showValue,
} from "../../config.ts";
import { configFrom } from "../console/setting-options.ts";
import { note, print, styled } from "../console/terminal.ts";
import type { Options } from "../console/option-values.ts";

export function printConfig(options: Options): void {
  const { config, origins, warnings } = configFrom(options);
  warnings.forEach(note);
  if (options["json"] === true) {
    const entries = SETTING_KEYS.map((key) => {
      return [
        settingName(key),
        { value: JSON.parse(tomlValue(config, key)), origin: origins[key] },
      ];
    });
    return print(JSON.stringify(Object.fromEntries(entries), null, 2));
  }
  let group = "";
  for (const key of SETTING_KEYS) {
    if (SETTINGS[key].group !== group) {
      if (group !== "") print();
      group = SETTINGS[key].group;
      print(styled("bold", `# ${group}`));
    }
    const line = `${settingName(key)} = ${tomlValue(config, key)}`;
    if (options["origin"] !== true) print(line);
    else print(`${line.padEnd(44)} ${styled("dim", `# ${origins[key]}`)}`);
  }
}

/**
 * Numbers and booleans are written as they are, everything else as a string; JSON's and TOML's
 * basic strings are written alike.
 */
function tomlValue(config: Config, key: SettingKey): string {
  const shown = showValue(key, config[key] as never);
  const isBare =
    typeof config[key] === "boolean" ||
    (typeof config[key] === "number" && shown === String(config[key]));
  return isBare ? shown : JSON.stringify(shown);
}
