/** A file with settings, as TOML or JSON. Errors never quote its content, because it may hold secrets. */

import { readFileSync, statSync } from "node:fs";
import { textByMark } from "../../base/encoding/byte-order-mark.ts";
import { attempt, HutchError, messageOf } from "../../base/errors.ts";
import { kindOfFile, withoutQuotes } from "../../base/text/secrets.ts";
import type { ConfigFile } from "../../config/load-config.ts";
import { withReason } from "./with-reason.ts";

/** A configuration file is small. */
const FILE_BYTES_MAX = 1024 * 1024;
/** In a longer file, errors are reported without a line number. */
const LINES_TRIED_MAX = 1000;

/** Reads TOML, or JSON where the name ends so. @throws HutchError `bad-config` */
export function readConfigFile(path: string): ConfigFile {
  const refuse = (why: string): HutchError => new HutchError("bad-config", `${path}: ${why}`);
  const { size, mode } = withReason("bad-config", path, () => statSync(path));
  if (size > FILE_BYTES_MAX) throw refuse("larger than 1MiB, not a configuration");
  const text = withReason("bad-config", path, () => textByMark(readFileSync(path)));
  const parse = path.toLowerCase().endsWith(".json") ? JSON.parse : Bun.TOML.parse;
  let content: unknown;
  try {
    content = parse(text);
  } catch (error) {
    const kind = kindOfFile(text);
    throw refuse(
      kind === ""
        ? `${parse === JSON.parse ? "" : placeOfMistake(text)}${withoutQuotes(messageOf(error))}`
        : `it is ${kind}, not a configuration`,
    );
  }
  if (typeof content !== "object" || content === null || Array.isArray(content))
    throw refuse("not a table of keys and values");
  return {
    path,
    content: content as Record<string, unknown>,
    isReadableByOthers: (mode & 0o077) !== 0,
  };
}

/** `line 3: `: the line after the longest prefix that is valid TOML. The parser does not report it. */
function placeOfMistake(text: string): string {
  const lines = text.split("\n");
  if (lines.length > LINES_TRIED_MAX) return "";
  let good = lines.length - 1;
  const isToml = (text: string): boolean =>
    attempt(Error, () => Bun.TOML.parse(text)) !== undefined;
  while (good > 0 && !isToml(lines.slice(0, good).join("\n"))) good--;
  return `line ${good + 1}: `;
}
