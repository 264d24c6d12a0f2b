/**
 * `hutch init`: writes the files that run a secured cluster on several machines.
 *
 *   DIR/operator/   cluster.json, the authority, the cluster key, the tokens and their variables
 *   DIR/NAME/       the machine's key and certificate, and the files derived from operator/
 *
 * Invariants: all options are checked before anything is written. An original secret is never
 * replaced (`secrets.ts`). A derived file is replaced only while it is as this command last wrote
 * it, so edits survive. Running the command again completes an interrupted run.
 */
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readdirSync } from "node:fs";
import { isIPv6 } from "node:net";
import { basename, join, resolve } from "node:path";
import { HutchError } from "../../base/errors.ts";
import { isExecutable } from "../../bun/own-files.ts";
import { readTextFile, writeSecretFile } from "../console/key-file.ts";
import type { Options } from "../console/option-values.ts";
import { shellWord } from "../console/shell-word.ts";
import { asCalled, note, print } from "../console/terminal.ts";
import { withReason } from "../console/with-reason.ts";
import {
  changedDeployment,
  type Deployment,
  newDeployment,
  PARTITIONS_PER_NODE,
  readDeployment,
  writeDeployment,
} from "./deployment.ts";
import { BACKUP_DIRECTORY, derivedFiles } from "./derived-files.ts";
import type { Machine } from "./machines.ts";
import {
  certifyMachine,
  createOperatorFolder,
  DEPLOYMENT_FILE,
  FOLDER_MODE,
  OPERATOR,
  readSecrets,
  UNFINISHED,
} from "./secrets.ts";

const REPLICAS = 3;

export function init(directory: string, options: Options): void {
  if (directory === "") throw new HutchError("usage", "Cannot use an empty DIR: want a directory");
  const nowMs = Date.now();
  const path = join(directory, OPERATOR, DEPLOYMENT_FILE);
  const stored = existsSync(path) ? readDeployment(path) : undefined;
  const deployment = stored ? changedDeployment(stored, options) : firstOne(directory, options);
  if (stored === undefined) createOperatorFolder(directory, deployment, nowMs);
  for (const { name } of deployment.machines.slice(stored?.machines.length ?? 0))
    refuseFilled(join(directory, name), "choose another name for the machine");
  const secrets = readSecrets(directory, nowMs);
  // An interrupted run must find its new machines in the file, or it would refuse their folders.
  writeDeployment(path, deployment);
  const isRenewal = options["renew"] === true;
  const expiries = deployment.machines.map((machine) => {
    const folder = join(directory, machine.name);
    withReason("bad-config", `Cannot create "${folder}"`, () =>
      mkdirSync(folder, { recursive: true, mode: FOLDER_MODE }),
    );
    return certifyMachine(folder, machine, secrets.authority, { isRenewal, nowMs }).toISOString();
  });
  const files = derivedFiles(deployment, secrets, resolve(directory, OPERATOR, "ca.pem"));
  const { written, changed } = writeDerived(directory, files, deployment.written);
  writeDeployment(path, { ...deployment, written });
  printSummary(directory, deployment, expiries.toSorted()[0]!, stored === undefined);
  const due = deployment.machines.filter(({ name }) => isRenewal || changed.has(name));
  printSteps(directory, due, ({ name }) => deployment.written[`${name}/hutch.toml`] === undefined);
}

/** @throws HutchError `usage`, `bad-config` */
function firstOne(directory: string, options: Options): Deployment {
  if (options["machines"] === undefined || options["add"] !== undefined || options["renew"])
    throw new HutchError(
      "usage",
      `Cannot find a cluster in "${directory}"; pass the directory of an earlier \`hutch init\`, or ` +
        "--machines a=ADDRESS,b=ADDRESS,c=ADDRESS without --add and --renew for a new cluster",
    );
  const deployment = newDeployment(options);
  refuseFilled(directory, "choose a new or empty directory");
  return deployment;
}

function refuseFilled(folder: string, advice: string): void {
  if (!existsSync(folder)) return;
  const names = withReason("bad-config", `Cannot use "${folder}"`, () => readdirSync(folder));
  if (names.some((name) => !name.startsWith(UNFINISHED)))
    throw new HutchError("bad-config", `Cannot use "${folder}": it has other files; ${advice}`);
}

/** Returns the new digests, and the folders in which a file has changed. */
function writeDerived(
  directory: string,
  files: ReadonlyMap<string, string>,
  before: Deployment["written"],
): { readonly written: Deployment["written"]; readonly changed: ReadonlySet<string> } {
  const digestOf = (text: string): string => createHash("sha256").update(text).digest("hex");
  const written = { ...before };
  const changed = new Set<string>();
  for (const [name, text] of files) {
    const path = join(directory, name);
    const found = existsSync(path) ? readTextFile(path) : undefined;
    if (found !== undefined && found !== text && digestOf(found) !== before[name]) {
      const lacks = digestOf(text) === before[name] ? "" : ", and lacks a newer change";
      note(`hutch: ${path} was edited and is kept${lacks}; delete it to have it written again`);
      continue;
    }
    if (found !== text) writeSecretFile(path, text);
    if (found !== text || before[name] === undefined) changed.add(name.split("/")[0]!);
    written[name] = digestOf(text);
  }
  return { written, changed };
}

function printSummary(directory: string, plan: Deployment, expiry: string, isNew: boolean): void {
  const { machines, partitions, port, peerPort } = plan;
  const nodesMax = Math.floor(partitions / PARTITIONS_PER_NODE);
  print(`machines      ${machines.map(({ name }) => name).join(", ")}`);
  print(`partitions    ${partitions}, enough for ${nodesMax} nodes`);
  print(`ports         ${port} (TCP) for clients, ${peerPort} (TCP and UDP) between the machines`);
  print(`certificates  valid until ${expiry.slice(0, 10)}; --renew renews them`);
  if (isNew) print(`backups       nightly, to ${BACKUP_DIRECTORY} on ${machines[0]!.name}`);
  print(`secrets       ${join(directory, OPERATOR)}; keep it private, and keep a copy`);
  if (machines.length < REPLICAS)
    note(`hutch: a cluster needs ${REPLICAS} machines to survive the failure of one`);
  if (machines.length > nodesMax)
    note(`hutch: ${partitions} partitions spread unevenly over more than ${nodesMax} nodes`);
}

function printSteps(
  directory: string,
  machines: readonly Machine[],
  isNew: (machine: Machine) => boolean,
): void {
  print();
  if (machines.length === 0) return print("This run has changed no file of a machine.");
  const executable = isExecutable ? ownPath() : "dist/hutch";
  const copied = shellWord(`./${basename(executable)}`);
  const build = " (`bun run build:executable` builds dist/hutch)";
  print(`Install on each machine${!isExecutable && machines.some(isNew) ? build : ""}:`);
  for (const machine of machines) {
    const { name, host } = machine;
    const [source, argument] = isNew(machine)
      ? [` ${shellWord(executable)}`, ` ${copied}`]
      : ["", ""];
    const target = shellWord(`root@${isIPv6(host) ? `[${host}]` : host}:`);
    print(`  scp -r ${shellWord(join(directory, name))}${source} ${target}`);
    print(`  ssh root@${host} sh ${name}/install.sh${argument}`);
  }
  print("A few seconds later, check the cluster:");
  print(`  . ${shellWord(join(directory, OPERATOR, "operator.env"))}`);
  print(`  ${isExecutable ? shellWord(executable) : asCalled("hutch")} status`);
}

/** The path of this executable, which need not be on `PATH` yet. */
function ownPath(): string {
  const here = `${process.cwd()}/`;
  return process.execPath.startsWith(here)
    ? `./${process.execPath.slice(here.length)}`
    : process.execPath;
}
