/** Resolves the relative paths of secrets and certificates against the configuration file that names them. */
import { existsSync, statSync } from "node:fs";
import { dirname, isAbsolute, resolve } from "node:path";
import { HutchError } from "../../base/errors.ts";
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

/** @throws HutchError `bad-config` if a path was meant to be relative to the working directory */
export function withSecretPaths(file: ConfigFile, workingDirectory: string): ConfigFile {
  // A pipe, such as that of `<(...)`, lies in no directory.
  if (!statSync(file.path).isFile()) return file;
  const content = { ...file.content };
  const errors: string[] = [];
  for (const name of SECRET_FILES.map(settingName)) {
    const path = content[name];
    if (typeof path !== "string" || !isRelativePath(path)) continue;
    const [beside, meant] = [resolve(dirname(file.path), path), resolve(workingDirectory, path)];
    content[name] = beside;
    if (!existsSync(beside) && existsSync(meant))
      errors.push(
        `${file.path}: ${name}: there is no ${beside}, and a path is relative to the configuration file; ` +
          `move ${meant} there, or write that absolute path`,
      );
  }
  if (errors.length > 0)
    throw new HutchError("bad-config", errors.join("\n"), { data: { errors } });
  return { ...file, content };
}

/** A secret that was written in the place of its file is left for the reader of the file to refuse. */
function isRelativePath(text: string): boolean {
  return text !== "" && !isAbsolute(atHome(text, "/")) && withoutSecrets(text) === text;
}
