/**
 * Resolves the relative paths of secrets and certificates against the configuration file that names
 * them. Earlier releases looked in the working directory, so a file that exists only there is still
 * used, with a warning. Two files that differ are refused: either could be the one that is meant.
 */
import { existsSync, readFileSync, realpathSync, statSync } from "node:fs";
import { dirname, isAbsolute, resolve } from "node:path";
import { HutchError } from "../../base/errors.ts";
import { atHome } from "../../base/machine/home.ts";
import { withoutSecrets } from "../../base/text/secrets.ts";
import { type SettingKey, settingName } from "../../config.ts";
import type { ConfigFile } from "../../config/load-config.ts";
import { withReason } from "./with-reason.ts";

const SECRET_FILES: readonly SettingKey[] = [
  "authTokens",
  "linkTokens",
  "tlsCert",
  "tlsKey",
  "clusterKeyFile",
  "peerCert",
  "peerKey",
  "peerCa",
];

/** @throws HutchError `bad-config` if a path names two files that differ */
export function withSecretPaths(file: ConfigFile, workingDirectory: string): ConfigFile {
  // A pipe, such as that of `<(...)`, lies in no directory.
  if (!statSync(file.path).isFile()) return file;
  const content = { ...file.content };
  const warnings: string[] = [];
  const errors: string[] = [];
  for (const name of SECRET_FILES.map(settingName)) {
    const path = content[name];
    if (typeof path !== "string" || !isRelativePath(path)) continue;
    const [beside, old] = [resolve(dirname(file.path), path), resolve(workingDirectory, path)];
    if (beside === old) continue;
    if (!existsSync(old)) content[name] = beside;
    else if (!existsSync(beside))
      warnings.push(
        `${file.path}: ${name}: using ${old} from the working directory, not ${beside}; ` +
          "move the file there, or write an absolute path",
      );
    else if (!areAlike(beside, old))
      errors.push(
        `${file.path}: ${name}: ${beside} differs from ${old} in the working directory, ` +
          "which hutch 0.11.0 and earlier used; delete the wrong one, or write an absolute path",
      );
    else content[name] = beside;
  }
  if (errors.length > 0)
    throw new HutchError("bad-config", errors.join("\n"), { data: { errors } });
  return { ...file, content, warnings };
}

function areAlike(one: string, other: string): boolean {
  return withReason("bad-config", `Cannot compare "${one}" with "${other}"`, () => {
    if (realpathSync(one) === realpathSync(other)) return true;
    // Reading a pipe would block.
    if (!statSync(one).isFile() || !statSync(other).isFile()) return false;
    return readFileSync(one).equals(readFileSync(other));
  });
}

/** A secret that was written in the place of its file is left for the reader of the file to refuse. */
function isRelativePath(text: string): boolean {
  return text !== "" && !isAbsolute(atHome(text, "/")) && withoutSecrets(text) === text;
}
