/**
 * `hutch init`: writes the files that run a secured cluster on several machines.
 *
 *   DIR/settings.toml       the operator's settings for all nodes
 *   DIR/apply.sh            installs the machines' folders
 *   DIR/operator/           cluster.json, the authority, the cluster key, the tokens and their variables
 *   DIR/operator/removed/   the folders of former machines
 *   DIR/NAME/               the machine's key and certificate, and the files derived from operator/
 *
 * Invariants: all options, settings and certificates are checked before anything is written. An original secret
 * is never replaced (`secrets.ts`). A derived file is replaced only while it is as this command last
 * wrote it, so edits survive. In `backup.env` and `sidecar.env`, which are meant to be edited, the
 * addresses and the token are kept current. Running the command again completes an interrupted run.
 */
import { createHash } from "node:crypto";
import { chmodSync, existsSync, mkdirSync, readdirSync, renameSync } from "node:fs";
import { join, resolve } from "node:path";
import { isDesktopFile } from "../../base/machine/desktop-files.ts";
import { HutchError } from "../../base/errors.ts";
import { readTextFile, writeSecretFile } from "../console/key-file.ts";
import type { Options } from "../console/option-values.ts";
import { note } from "../console/terminal.ts";
import { withReason } from "../console/with-reason.ts";
import { type Deployment, readDeployment, writeDeployment } from "./deployment.ts";
import {
  APPLY_FILE,
  BACKUP_FILE,
  derivedFiles,
  SETTINGS_FILE,
  SIDECAR_FILE,
  withCurrentAccess,
} from "./derived-files.ts";
import { changedDeployment, newDeployment } from "./init-options.ts";
import { printOutcome } from "./init-report.ts";
import { noteDroppedNames } from "./issuer.ts";
import {
  createOperatorFolder,
  DEPLOYMENT_FILE,
  FOLDER_MODE,
  OPERATOR,
  readSecrets,
  UNFINISHED,
} from "./secrets.ts";
import { createSettingsFile, readSharedSettings } from "./shared-settings.ts";

const SCRIPT_MODE = 0o700;
/** These options change an existing cluster. */
const LATER_OPTIONS = ["add", "remove", "replace", "foundAgain", "renew", "renewAuthority"];

export function init(directory: string, options: Options): void {
  if (directory === "") throw new HutchError("usage", "Cannot use an empty DIR: want a directory");
  const nowMs = Date.now();
  const path = join(directory, OPERATOR, DEPLOYMENT_FILE);
  const before = existsSync(path) ? readDeployment(path) : undefined;
  const after = before ? changedDeployment(before, options) : firstOne(directory, options);
  if (before === undefined) createOperatorFolder(directory, after, nowMs);
  for (const { name } of after.machines)
    if (!before?.machines.some((known) => known.name === name))
      refuseFilled(join(directory, name), "choose another name for the machine");
  const settings = readSharedSettings(directory, after);
  const hasNewAuthority = options["renewAuthority"] === true;
  const isRenewal = hasNewAuthority || options["renew"] === true;
  const secrets = readSecrets(directory, nowMs, hasNewAuthority);
  const { issuer } = secrets;
  const { hostNames, certifiedNames } = after;
  const certificates = after.machines.map(({ name, host }) => ({
    name,
    ...issuer.certify(join(directory, name), [name, host, ...hostNames], certifiedNames, isRenewal),
  }));

  // An interrupted run must find its new machines in the file, or it would refuse their folders.
  writeDeployment(path, after);
  const caPath = resolve(directory, OPERATOR, "ca.pem");
  if (hasNewAuthority) writeSecretFile(caPath, issuer.certificatePem);
  const changed = new Set<string>();
  for (const { name, files } of certificates) {
    makeFolder(join(directory, name));
    for (const [file, text] of Object.entries(files)) {
      if (file === "cert.pem") noteDroppedNames(join(directory, name, file), text);
      writeSecretFile(join(directory, name, file), text);
      changed.add(name);
    }
  }
  createSettingsFile(directory);
  const files = derivedFiles(after, secrets, caPath, settings);
  const written = writeDerived(directory, files, after.written, changed);
  const script = join(directory, APPLY_FILE);
  withReason("bad-config", `Cannot write "${script}"`, () => chmodSync(script, SCRIPT_MODE));
  for (const name of after.removed) retireMachine(directory, name, after, files);
  writeDeployment(path, { ...after, certifiedNames: hostNames, written });
  const expiresAtMs = Math.min(...certificates.map((certificate) => certificate.expiresAtMs));
  printOutcome({
    ...{ directory, before, after, issuer, hasNewAuthority, expiresAtMs, nowMs, changed },
    foundsAgain: options["foundAgain"] === true,
    revoked: secrets.revoked,
  });
}

/** @throws HutchError `usage`, `bad-config` */
function firstOne(directory: string, options: Options): Deployment {
  if (options["machines"] === undefined || LATER_OPTIONS.some((name) => options[name]))
    throw new HutchError(
      "usage",
      `Cannot find a cluster in "${directory}"; pass the directory of an earlier \`hutch init\`, or create ` +
        "a cluster with --machines a=ADDRESS,b=ADDRESS,c=ADDRESS and no option that changes an existing one",
    );
  const deployment = newDeployment(options);
  refuseFilled(directory, "choose a new or empty directory");
  return deployment;
}

function refuseFilled(folder: string, advice: string): void {
  if (!existsSync(folder)) return;
  const names = withReason("bad-config", `Cannot use "${folder}"`, () => readdirSync(folder));
  if (names.some((name) => !name.startsWith(UNFINISHED) && !isDesktopFile(name)))
    throw new HutchError("bad-config", `Cannot use "${folder}": it has other files; ${advice}`);
}

function makeFolder(folder: string): void {
  withReason("bad-config", `Cannot create "${folder}"`, () =>
    mkdirSync(folder, { recursive: true, mode: FOLDER_MODE }),
  );
}

/** Returns the new digests, and adds the folders in which a file has changed to `changed`. */
function writeDerived(
  directory: string,
  files: ReadonlyMap<string, string>,
  before: Deployment["written"],
  changed: Set<string>,
): Deployment["written"] {
  const digestOf = (text: string): string => createHash("sha256").update(text).digest("hex");
  const written: Record<string, string> = {};
  for (const [name, text] of files) {
    const path = join(directory, name);
    const found = existsSync(path) ? readTextFile(path) : undefined;
    const isEdited = found !== undefined && found !== text && digestOf(found) !== before[name];
    if (isEdited && !name.endsWith(`/${BACKUP_FILE}`) && name !== SIDECAR_FILE) {
      const lacks =
        digestOf(text) === before[name]
          ? ""
          : `, and lacks ${lacking(found, text, name)}; move it away, run this command again, ` +
            "and repeat your edits in the new file" +
            (name.endsWith("/hutch.toml")
              ? `, or in ${SETTINGS_FILE} if they are for all nodes`
              : "");
      note(`hutch: ${path} was edited and is kept${lacks}`);
      if (before[name] !== undefined) written[name] = before[name];
      continue;
    }
    const wanted = isEdited ? withCurrentAccess(found, text) : text;
    if (isEdited && found !== wanted)
      note(`hutch: ${path} gets a new HUTCH_URL or HUTCH_TOKEN, and keeps its other lines`);
    if (found !== wanted) writeSecretFile(path, wanted);
    if (found !== wanted || before[name] === undefined) changed.add(name.split("/")[0]!);
    written[name] = digestOf(text);
  }
  return written;
}

/** Quotes the lines that an edited configuration lacks. Other files may hold secrets. */
function lacking(found: string, text: string, name: string): string {
  const present = found.split(/\r?\n/);
  const lines = text.split("\n").filter((line) => line !== "" && !present.includes(line));
  const isQuoted = name.endsWith("/hutch.toml") && lines.length > 0;
  return `a newer change${isQuoted ? ` (${lines.join("; ")})` : ""}`;
}

/**
 * Moves the folder of a removed machine out of the way. If that machine made the backups, their
 * settings go to the one that makes them now, since the operator may have added a place and credentials.
 */
function retireMachine(
  directory: string,
  name: string,
  { machines }: Deployment,
  files: ReadonlyMap<string, string>,
): void {
  const folder = join(directory, name);
  if (!existsSync(folder)) return;
  if (existsSync(join(folder, BACKUP_FILE))) {
    const target = `${machines[0]!.name}/${BACKUP_FILE}`;
    const settings = withCurrentAccess(readTextFile(join(folder, BACKUP_FILE)), files.get(target)!);
    writeSecretFile(join(directory, target), settings);
  }
  const removed = join(directory, OPERATOR, "removed");
  makeFolder(removed);
  withReason("bad-config", `Cannot move "${folder}"`, () =>
    renameSync(folder, join(removed, name)),
  );
}
