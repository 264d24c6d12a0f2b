/** `hutch config print`: the configuration as a file that would give the same, with the origin of each value. */

import { type Config, KNOB_KEYS, type KnobKey, knobName, KNOBS, showValue } from "../../config.ts";
import { configFrom } from "../console/knob-options.ts";
import { note, print, styled } from "../console/terminal.ts";
import type { Options } from "../console/option-values.ts";

export function printConfig(options: Options): void {
  const { config, origins, warnings } = configFrom(options);
  warnings.forEach(note);
  if (options["json"] === true) {
    const entries = KNOB_KEYS.map((key) => {
      return [knobName(key), { value: JSON.parse(tomlValue(config, key)), origin: origins[key] }];
    });
    return print(JSON.stringify(Object.fromEntries(entries), null, 2));
  }
  let group = "";
  for (const key of KNOB_KEYS) {
    if (KNOBS[key].group !== group) {
      if (group !== "") print();
      group = KNOBS[key].group;
      print(styled("bold", `# ${group}`));
    }
    const line = `${knobName(key)} = ${tomlValue(config, key)}`;
    if (options["origin"] !== true) print(line);
    else print(`${line.padEnd(44)} ${styled("dim", `# ${origins[key]}`)}`);
  }
}

/**
 * Numbers and booleans are written as they are, everything else as a string; JSON's and TOML's
 * basic strings are written alike.
 */
function tomlValue(config: Config, key: KnobKey): string {
  const shown = showValue(key, config[key] as never);
  const isBare =
    typeof config[key] === "boolean" ||
    (typeof config[key] === "number" && shown === String(config[key]));
  return isBare ? shown : JSON.stringify(shown);
}
