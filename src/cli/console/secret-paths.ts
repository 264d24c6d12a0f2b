/**
 * Resolves the relative paths of secrets and certificates against the configuration file that names
 * them. Earlier releases looked in the working directory, so a file that exists there is still
 * used, with a warning: an upgrade must not change the keys or tokens of a node.
 */
import { existsSync, realpathSync, statSync } from "node:fs";
import { dirname, isAbsolute, resolve } from "node:path";
import { atHome } from "../../base/machine/home.ts";
import { withoutSecrets } from "../../base/text/secrets.ts";
import { type SettingKey, settingName } from "../../config.ts";
import type { ConfigFile } from "../../config/load-config.ts";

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

export function withSecretPaths(file: ConfigFile, workingDirectory: string): ConfigFile {
  // A pipe, such as that of `<(...)`, lies in no directory.
  if (!statSync(file.path).isFile()) return file;
  const content = { ...file.content };
  const warnings: string[] = [];
  for (const name of SECRET_FILES.map(settingName)) {
    const path = content[name];
    if (typeof path !== "string" || !isRelativePath(path)) continue;
    const [beside, old] = [resolve(dirname(file.path), path), resolve(workingDirectory, path)];
    if (beside === old) continue;
    if (!existsSync(old)) content[name] = beside;
    else if (!existsSync(beside) || realpathSync(beside) !== realpathSync(old))
      warnings.push(
        `${file.path}: ${name}: using ${old} from the working directory, not ${beside}; ` +
          "move the file there, or write an absolute path",
      );
  }
  return { ...file, content, warnings };
}

/** A secret that was written in the place of its file is left for the reader of the file to refuse. */
function isRelativePath(text: string): boolean {
  return text !== "" && !isAbsolute(atHome(text, "/")) && withoutSecrets(text) === text;
}
