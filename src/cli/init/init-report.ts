/** What `hutch init` prints: the state of the deployment, and the commands to run next. */
import { join } from "node:path";
import { formatDurationMs } from "../../base/text/spellings.ts";
import { isExecutable } from "../../bun/own-files.ts";
import { DAY_MS, NODE_DAYS } from "../cluster/certificates.ts";
import { shellWord } from "../../base/text/shell-word.ts";
import { asCalled, note, print } from "../console/terminal.ts";
import type { Deployment } from "./deployment.ts";
import { APPLY_FILE, BACKUP_DIRECTORY, SETTINGS_FILE } from "./derived-files.ts";
import { PARTITIONS_PER_NODE } from "./init-options.ts";
import { dayOf, type Issuer } from "./issuer.ts";
import type { Machine } from "./machines.ts";
import { OPERATOR, type RevokedToken, tokenOptions } from "./secrets.ts";

const REPLICAS = 3;

export interface InitOutcome {
  readonly directory: string;
  /** The deployment that the run has found; `undefined` for a new one. */
  readonly before: Deployment | undefined;
  readonly after: Deployment;
  readonly issuer: Issuer;
  readonly hasNewAuthority: boolean;
  readonly foundsAgain: boolean;
  readonly revoked: readonly RevokedToken[];
  /** When the first certificate of a machine ends. */
  readonly expiresAtMs: number;
  readonly nowMs: number;
  /** The folders in which a file has changed. */
  readonly changed: ReadonlySet<string>;
}

export function printOutcome(outcome: InitOutcome): void {
  printSummary(outcome);
  printWarnings(outcome);
  for (const token of outcome.revoked) noteRevoked(outcome.directory, token);
  if (outcome.foundsAgain)
    note(
      "hutch: warning: these folders begin an empty cluster on empty disks. Install them only if no " +
        "machine has its data any more, and restore a backup before applications connect",
    );
  print();
  const due = outcome.after.machines.filter(
    ({ name }) => outcome.foundsAgain || outcome.changed.has(name),
  );
  if (due.length === 0) return print("This run has changed no file of a machine.");
  printInstallation(outcome, due);
  print("Then check the cluster:");
  print(`  . ${shellWord(join(outcome.directory, OPERATOR, "operator.env"))}`);
  print(`  ${program()} status`);
  if (!outcome.foundsAgain) printRemovals(outcome);
}

function printSummary({ directory, before, after, issuer, expiresAtMs }: InitOutcome): void {
  const { machines, partitions, port, peerPort, redisPort, hostNames } = after;
  const redis = redisPort === 0 ? "" : `, ${redisPort} (TCP) for Redis clients`;
  const backupMachine = machines[0]!.name;
  print(`machines      ${machines.map(({ name }) => name).join(", ")}`);
  if (hostNames.length > 0) print(`shared names  ${hostNames.join(", ")}`);
  print(`partitions    ${partitions}, enough for ${nodesMax(after)} nodes`);
  print(
    `ports         ${port} (TCP) for clients${redis}, ${peerPort} (TCP and UDP) between the machines`,
  );
  print(`certificates  valid until ${dayOf(expiresAtMs)}; --renew renews them`);
  print(`authority     valid until ${dayOf(issuer.expiresAtMs)}`);
  if (before === undefined)
    print(`backups       ${scheduleText(after)}, to ${BACKUP_DIRECTORY} on ${backupMachine}`);
  else if (before.machines[0]!.name !== backupMachine)
    print(`backups       moved to ${backupMachine}, once its folder is installed`);
  else if (before.pointsEveryMs !== after.pointsEveryMs)
    print(`backups       ${scheduleText(after)}, once the folder of ${backupMachine} is installed`);
  print(`settings      ${join(directory, SETTINGS_FILE)}, for all nodes`);
  print(`secrets       ${join(directory, OPERATOR)}; keep it private, and keep a copy`);
}

function scheduleText({ pointsEveryMs }: Deployment): string {
  return pointsEveryMs === 0
    ? "nightly"
    : `a recovery point every ${formatDurationMs(pointsEveryMs)}`;
}

function printWarnings({ directory, after, issuer, hasNewAuthority, nowMs }: InitOutcome): void {
  const { machines, partitions } = after;
  if (machines.length < REPLICAS)
    note(`hutch: a cluster needs ${REPLICAS} machines to survive the failure of one`);
  if (machines.length > nodesMax(after))
    note(`hutch: ${partitions} partitions spread unevenly over more than ${nodesMax(after)} nodes`);
  if (hasNewAuthority)
    note(
      `hutch: give every client the new ${join(directory, OPERATOR, "ca.pem")} before its copy expires`,
    );
  else if (issuer.isOwn && issuer.expiresAtMs < nowMs + NODE_DAYS * DAY_MS)
    note(
      `hutch: no certificate is valid beyond the authority's end on ${dayOf(issuer.expiresAtMs)}; ` +
        "--renew-authority renews it",
    );
}

function noteRevoked(directory: string, { id, hasSuccessor }: RevokedToken): void {
  const at = (name: string): string => shellWord(join(directory, OPERATOR, name));
  const [all, own] = [at("tokens.json"), at(`${id}.token`)];
  note(`hutch: warning: ${all} lacks the token in ${own}, so no file gets it`);
  if (hasSuccessor)
    return note(`Move the file of the new token "${id}" to ${own}, and run this command again.`);
  note("To replace it, run these commands, and then this one again:");
  note(`  rm ${own}`);
  note(`  ${program()} token create ${tokenOptions(id)} --file ${all} --out ${own}`);
}

function printInstallation(outcome: InitOutcome, due: readonly Machine[]): void {
  const { directory, before, foundsAgain } = outcome;
  const isNew = ({ name }: Machine): boolean =>
    foundsAgain || before?.written[`${name}/hutch.toml`] === undefined;
  const executable = isExecutable ? ownPath() : "dist/hutch";
  // An installed package has no build scripts, so the advice says where to run this one.
  if (!isExecutable && due.some(isNew))
    print(
      "The machines need the single executable. Clone hutch's repository, and run " +
        "`bun run build:executable` there to get dist/hutch.",
    );
  const script = shellWord(`${directory.replace(/\/+$/, "")}/${APPLY_FILE}`);
  print(`Install the files of ${due.map(({ name }) => name).join(", ")}:`);
  print(`  ${script}${due.some(isNew) ? ` ${shellWord(executable)}` : ""}`);
}

/** `hutch init` contacts no node, so the cluster still has to be told. A replacement tells it by joining. */
function printRemovals({ before, after }: InitOutcome): void {
  const replaced = Object.values(after.replaces);
  for (const { name, host } of before?.machines ?? []) {
    if (!after.removed.includes(name) || replaced.includes(name)) continue;
    print(
      `If ${name} is still a member, take it out (with "remove" instead of "leave" if it is lost):`,
    );
    print(`  ${program()} leave ${name}`);
    const unit = before?.pointsEveryMs ? "hutch-points" : "hutch-backup.timer";
    const backup = name === before?.machines[0]?.name ? ` ${unit}` : "";
    print(`  ssh root@${host} systemctl disable --now hutch${backup}`);
  }
}

function nodesMax({ partitions }: Deployment): number {
  return Math.floor(partitions / PARTITIONS_PER_NODE);
}

function program(): string {
  return isExecutable ? shellWord(ownPath()) : asCalled("hutch");
}

/** The path of this executable, which need not be on `PATH` yet. */
function ownPath(): string {
  const here = `${process.cwd()}/`;
  return process.execPath.startsWith(here)
    ? `./${process.execPath.slice(here.length)}`
    : process.execPath;
}
