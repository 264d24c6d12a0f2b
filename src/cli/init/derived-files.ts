/** The texts of the files that follow from the deployment and its secrets. This file does no I/O. */
import { isIPv6 } from "node:net";
import { formatDurationMs } from "../../base/text/spellings.ts";
import { isLoopback } from "../../base/machine/this-machine.ts";
import { formatAddress } from "../../config/setting-kinds.ts";
import { shellWord } from "../../base/text/shell-word.ts";
import type { Deployment } from "./deployment.ts";
import type { Machine } from "./machines.ts";
import { OPERATOR, type Secrets, tokenOptions } from "./secrets.ts";
import { APPLY_SCRIPT, SIDECAR_UNIT, SYSTEMD_FILES } from "./systemd.generated.ts";

export const BACKUP_DIRECTORY = "/var/backups/hutch";
export const BACKUP_FILE = "backup.env";
export const SIDECAR_FILE: string = `${OPERATOR}/sidecar.env`;
export const APPLY_FILE = "apply.sh";
export const SETTINGS_FILE = "settings.toml";

/** Values by the names that they have in `hutch.toml`. */
export type Settings = Readonly<Record<string, unknown>>;

/**
 * Returns the texts by their paths in the directory.
 * @param caPath the absolute path of the operator's `ca.pem`
 */
export function derivedFiles(
  deployment: Deployment,
  { shared, tokens }: Secrets,
  caPath: string,
  forAll: Settings,
): Map<string, string> {
  const { machines, founders, port, removed } = deployment;
  const files = new Map([[".gitignore", "# This directory holds secrets.\n*\n"]]);
  for (const [index, machine] of machines.entries()) {
    const config = configText({ ...ownSettings(deployment, index), ...forAll });
    const own = { "hutch.toml": config, ...shared, ...SYSTEMD_FILES };
    for (const [name, text] of Object.entries(own)) files.set(`${machine.name}/${name}`, text);
    // `install.sh` lets the folder take over the machine of one of these.
    if (removed.length > 0) files.set(`${machine.name}/former-nodes`, `${removed.join("\n")}\n`);
  }
  const backupUrls = urlsOf(machines.slice(0, founders), port);
  files.set(`${machines[0]!.name}/${BACKUP_FILE}`, backupVariables(backupUrls, tokens.backup));
  files.set(`${machines[0]!.name}/points.env`, pointVariables(deployment));
  for (const user of ["operator", "app", "metrics"] as const) {
    const variables = {
      HUTCH_URL: urlsOf(machines, port),
      HUTCH_TOKEN: tokens[user],
      HUTCH_CA: caPath,
      ...(user === "app" && { NODE_EXTRA_CA_CERTS: caPath }),
    };
    const lines = Object.entries(variables).map(([name, v]) => `export ${name}=${shellWord(v)}\n`);
    files.set(`${OPERATOR}/${user}.env`, lines.join(""));
  }
  files.set(SIDECAR_FILE, sidecarVariables(urlsOf(machines, port), tokens.sidecar, caPath));
  files.set(`${OPERATOR}/hutch-sidecar@.service`, SIDECAR_UNIT);
  files.set(`${OPERATOR}/machines`, machineTable(deployment));
  files.set(APPLY_FILE, APPLY_SCRIPT);
  return files;
}

function machineTable({ machines, port }: Deployment): string {
  const rows = machines.map((each) => `${each.name} ${each.host} ${urlsOf([each], port)}\n`);
  return `# For ${APPLY_FILE}: the name, the host for ssh, and the URL of each machine.\n${rows.join("")}`;
}

function urlsOf(machines: readonly Machine[], port: number): string {
  return machines.map(({ host }) => `https://${formatAddress({ host, port })}`).join();
}

/**
 * The founders are each other's seeds, and a later machine has all earlier ones as its seeds, so it can
 * never found a cluster. A sole founder gets the later machines too, or it would found a second cluster
 * on an empty disk. No other configuration changes when a machine is added. After a removal no machine
 * is its own seed, until `--found-again`.
 */
function seedsOf(deployment: Deployment, index: number): readonly Machine[] {
  const { machines, founders, removed, removedBeforeFounding } = deployment;
  const isSoleFounder = founders === 1 && index === 0;
  const seeds = isSoleFounder ? machines : machines.slice(0, Math.max(founders, index));
  return removed.length === removedBeforeFounding
    ? seeds
    : seeds.filter((seed) => seed !== machines[index]);
}

/** The settings that follow from the deployment, for one of its machines. */
export function ownSettings(deployment: Deployment, index: number): Settings {
  const { machines, port, peerPort, redisPort, partitions, hostNames, replaces } = deployment;
  const { name, host } = machines[index]!;
  const peerOf = (peer: string): string => formatAddress({ host: peer, port: peerPort });
  // Behind NAT the address belongs to no interface, so the node listens on all of them.
  const bound = isLoopback(host) ? host : isIPv6(host) ? "::" : "0.0.0.0";
  return {
    "node-id": name,
    host: name,
    listen: formatAddress({ host: bound, port }),
    peer: peerOf(bound),
    advertise: peerOf(host),
    seeds: seedsOf(deployment, index).map((seed) => peerOf(seed.host)),
    partitions,
    ...(Object.hasOwn(replaces, name) && { replace: replaces[name] }),
    ...(redisPort !== 0 && { "redis-port": redisPort }),
    ...(hostNames.length > 0 && { "host-names": hostNames.join() }),
    "auth-tokens": "tokens.json",
    "cluster-key-file": "cluster.keys",
    "tls-cert": "cert.pem",
    "tls-key": "key.pem",
    "peer-cert": "cert.pem",
    "peer-key": "key.pem",
    "peer-ca": "ca.pem",
  };
}

function configText(settings: Settings): string {
  const lines = Object.entries(settings).map(
    ([key, value]) => `${key} = ${JSON.stringify(value)}\n`,
  );
  return `# Settings for all nodes belong in ${SETTINGS_FILE}, in the folder of \`hutch init\`.\n${lines.join("")}`;
}

function backupVariables(urls: string, token: string): string {
  return `# The settings of the nightly backup. Write values without quotes.
BACKUP_PLACE=${BACKUP_DIRECTORY}
# For object storage, set BACKUP_PLACE to s3://BUCKET/PATH and fill in these lines.
#AWS_ACCESS_KEY_ID=
#AWS_SECRET_ACCESS_KEY=
#AWS_REGION=us-east-1
#AWS_ENDPOINT_URL=https://s3.example.com
HUTCH_URL=${urls}
HUTCH_TOKEN=${token}
HUTCH_CA=/etc/hutch/ca.pem
`;
}

/** systemd and Docker read no `export`. */
function sidecarVariables(urls: string, token: string, caPath: string): string {
  const advice = `# Without a token, run these commands in this folder, and then ../${APPLY_FILE}:
#   hutch token create ${tokenOptions("sidecar")} --file tokens.json --out sidecar.token
#   hutch init ..
`;
  return `# The settings of \`hutch sidecar\`. Its token finds the nodes, and reads no keys.
${token === "" ? advice : ""}HUTCH_URL=${urls}
HUTCH_TOKEN=${token}
HUTCH_CA=${shellWord(caPath)}
#HUTCH_LISTEN=127.0.0.1:7001
# An address for Prometheus, which serves nothing but /metrics.
#HUTCH_METRICS_LISTEN=0.0.0.0:7201
`;
}

/** An edited file with the addresses and the token of `current`. Without a token there, it keeps its own. */
export function withCurrentAccess(edited: string, current: string): string {
  return edited.replace(
    /^(HUTCH_URL|HUTCH_TOKEN)=.*$/gm,
    (line, name: string) => new RegExp(`^${name}=.+$`, "m").exec(current)?.[0] ?? line,
  );
}

/** An edited `backup.env` gets no new lines, so this setting has a file of its own. */
function pointVariables({ pointsEveryMs }: Deployment): string {
  return `# \`hutch init --points-every\` sets this. Without a time, the backups are nightly.
POINTS_EVERY=${pointsEveryMs === 0 ? "" : formatDurationMs(pointsEveryMs)}
`;
}
