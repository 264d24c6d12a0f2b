/** What `hutch init` knows of a cluster, from its options and from `operator/cluster.json`. */
import { HutchError } from "../../base/errors.ts";
import { SETTINGS } from "../../config.ts";
import { LAYOUT_MEMBERS_MAX } from "../../ring/layout.ts";
import { PORT_MAX } from "../cluster/cluster-plan.ts";
import { parseSecretFile, writeSecretFile } from "../console/key-file.ts";
import { flagOf, numberIfGiven, type Options } from "../console/option-values.ts";
import { checkTogether, type Machine, parseMachines, showMachine } from "./machines.ts";

export const PARTITIONS_PER_NODE = 10;
/** The service runs without the capability to bind lower ports. */
const PORT_MIN = 1024;

export interface Deployment {
  /** In the order in which they were added. The first one makes the backups. */
  readonly machines: readonly Machine[];
  /** The number of machines that founded the cluster. */
  readonly founders: number;
  readonly port: number;
  readonly peerPort: number;
  readonly partitions: number;
  /** The SHA-256 of each derived file as it was last written, by its path in the directory. */
  readonly written: Readonly<Record<string, string>>;
}

/** The smallest power of two that gives each node its share, and at least the default. */
export function partitionsFor(nodes: number): number {
  const enough = 2 ** Math.ceil(Math.log2(nodes * PARTITIONS_PER_NODE));
  return Math.max(SETTINGS.partitions.default, enough);
}

/** @throws HutchError `bad-config` */
export function newDeployment(options: Options): Deployment {
  const machines = parseMachines(String(options["machines"]));
  checkTogether(machines);
  const portOf = (name: string): number | undefined =>
    numberIfGiven(options, name, PORT_MAX, PORT_MIN);
  const port = portOf("port") ?? SETTINGS.listen.default.port;
  const peerPort = portOf("peerPort") ?? SETTINGS.peer.default.port;
  if (port === peerPort)
    throw new HutchError(
      "bad-config",
      `Cannot use port ${port} for clients and peers; set --port and --peer-port to different ports`,
    );
  const founders = machines.length;
  const expected = numberIfGiven(options, "expectNodes", LAYOUT_MEMBERS_MAX, founders) ?? founders;
  return { machines, founders, port, peerPort, partitions: partitionsFor(expected), written: {} };
}

/**
 * Applies `--add`. Repeating an earlier command is harmless, but the founding options cannot change.
 * @throws HutchError `bad-config`
 */
export function changedDeployment(stored: Deployment, options: Options): Deployment {
  const founders = stored.machines.slice(0, stored.founders).map(showMachine).join();
  const asked = newDeployment({ ...options, machines: options["machines"] ?? founders });
  const known = stored.machines.map(showMachine);
  if (![founders, known.join()].includes(asked.machines.map(showMachine).join()))
    throw new HutchError(
      "bad-config",
      `Cannot use --machines: the cluster already has ${known.join()}; ` +
        "use --add for another machine, or another directory for another cluster",
    );
  const fixed = { port: "port", peerPort: "peerPort", expectNodes: "partitions" } as const;
  for (const [option, field] of Object.entries(fixed))
    if (options[option] !== undefined && asked[field] !== stored[field])
      throw new HutchError(
        "bad-config",
        `Cannot use ${flagOf(option)}: the cluster was created with ${field} ${stored[field]}; ` +
          "omit the option, or use another directory for another cluster",
      );
  const added = typeof options["add"] === "string" ? parseMachines(options["add"]) : [];
  const machines = [...stored.machines, ...added.filter((m) => !known.includes(showMachine(m)))];
  checkTogether(machines);
  return { ...stored, machines };
}

/** @throws HutchError `bad-config` */
export function readDeployment(path: string): Deployment {
  return parseSecretFile(path, (text) => {
    const { machines, founders, port, peerPort, partitions, written } = JSON.parse(text) ?? {};
    const isCount = (value: number): boolean => Number.isSafeInteger(value) && value > 0;
    const hasCounts = [founders, port, peerPort, partitions].every(isCount);
    if (!hasCounts || typeof machines !== "string" || !(written instanceof Object))
      throw new HutchError(
        "bad-config",
        "a field is missing or invalid; restore the file from a backup",
      );
    return { machines: parseMachines(machines), founders, port, peerPort, partitions, written };
  });
}

export function writeDeployment(path: string, deployment: Deployment): void {
  const stored = { ...deployment, machines: deployment.machines.map(showMachine).join() };
  writeSecretFile(path, `${JSON.stringify(stored, undefined, 2)}\n`);
}
