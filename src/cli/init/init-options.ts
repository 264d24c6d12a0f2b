/** Turns the options of `hutch init` into a deployment. Repeating an earlier command changes nothing. */
import { HutchError } from "../../base/errors.ts";
import { isEverywhere } from "../../base/machine/this-machine.ts";
import { HOST_NAMES_MAX, SETTINGS } from "../../config.ts";
import { LAYOUT_MEMBERS_MAX } from "../../ring/layout.ts";
import { periodIfGiven } from "../backup/save-points.ts";
import { PORT_MAX } from "../cluster/cluster-plan.ts";
import { flagOf, numberIfGiven, type Options, refusedOption } from "../console/option-values.ts";
import type { Deployment } from "./deployment.ts";
import { checkTogether, hostOf, type Machine, parseMachines, showMachine } from "./machines.ts";

export const PARTITIONS_PER_NODE = 10;
/** The service runs without the capability to bind lower ports. */
const PORT_MIN = 1024;

/** The smallest power of two that gives each node its share, and at least the default. */
function partitionsFor(nodes: number): number {
  const enough = 2 ** Math.ceil(Math.log2(nodes * PARTITIONS_PER_NODE));
  return Math.max(SETTINGS.partitions.default, enough);
}

/** @throws HutchError `bad-config` */
export function newDeployment(options: Options): Deployment {
  const machines = parseMachines(String(options["machines"]));
  const founders = machines.length;
  const expected = numberIfGiven(options, "expectNodes", LAYOUT_MEMBERS_MAX, founders) ?? founders;
  return checked({
    machines,
    founders,
    port: portIn(options, "port") ?? SETTINGS.listen.default.port,
    peerPort: portIn(options, "peerPort") ?? SETTINGS.peer.default.port,
    redisPort: redisPortIn(options) ?? 0,
    partitions: partitionsFor(expected),
    pointsEveryMs: pointsEveryIn(options) ?? 0,
    hostNames: hostNamesIn(options) ?? [],
    certifiedNames: [],
    removed: [],
    removedBeforeFounding: 0,
    replaces: {},
    written: {},
  });
}

/** @throws HutchError `bad-config`, `usage` */
export function changedDeployment(stored: Deployment, options: Options): Deployment {
  refuseOtherFounding(stored, options);
  const asked = typeof options["add"] === "string" ? parseMachines(options["add"]) : [];
  const known = stored.machines.map(showMachine);
  const added = asked.filter((machine) => !known.includes(showMachine(machine)));
  const leaving = leavingNames(stored, options);
  const staying = stored.machines.filter(({ name }) => !leaving.includes(name));
  if (staying.length === 0)
    throw new HutchError("bad-config", "Cannot remove all machines; add another one first");
  const machines = [...staying, ...added];
  const removed = [...stored.removed, ...leaving];
  return checked({
    ...stored,
    machines,
    founders: leaving.length === 0 ? stored.founders : machines.length,
    redisPort: redisPortIn(options) ?? stored.redisPort,
    pointsEveryMs: pointsEveryIn(options) ?? stored.pointsEveryMs,
    hostNames: hostNamesIn(options) ?? stored.hostNames,
    certifiedNames: [...new Set([...stored.certifiedNames, ...stored.hostNames])],
    removed,
    replaces: { ...stored.replaces, ...replacementIn(stored, options, asked) },
    ...(options["foundAgain"] === true && {
      founders: machines.length,
      removedBeforeFounding: removed.length,
      replaces: {},
    }),
  });
}

function refuseOtherFounding(stored: Deployment, options: Options): void {
  const founders = stored.machines.slice(0, stored.founders).map(showMachine).join();
  const known = stored.machines.map(showMachine).join();
  const machines = parseMachines(String(options["machines"] ?? founders))
    .map(showMachine)
    .join();
  if (machines !== founders && machines !== known)
    throw new HutchError(
      "bad-config",
      `Cannot use --machines: the cluster already has ${known}; ` +
        "use --add for another machine, or another directory for another cluster",
    );
  const expected = numberIfGiven(options, "expectNodes", LAYOUT_MEMBERS_MAX);
  const fixed = [
    ["port", "port", portIn(options, "port")],
    ["peerPort", "peerPort", portIn(options, "peerPort")],
    ["expectNodes", "partitions", expected && partitionsFor(expected)],
  ] as const;
  for (const [option, field, asked] of fixed)
    if (asked !== undefined && asked !== stored[field])
      throw new HutchError(
        "bad-config",
        `Cannot use ${flagOf(option)}: the cluster was created with ${field} ${stored[field]}; ` +
          "omit the option, or use another directory for another cluster",
      );
}

/** The machines that `--remove` and `--replace` name, without those that an earlier run has removed. */
function leavingNames(stored: Deployment, options: Options): readonly string[] {
  const present = stored.machines.map(({ name }) => name);
  const named = ["remove", "replace"].flatMap((option) => {
    const names = wordsIn(options, option) ?? [];
    const isKnown = (name: string): boolean => [...present, ...stored.removed].includes(name);
    if (options[option] === undefined || (names.length > 0 && names.every(isKnown))) return names;
    throw refusedOption(options, option, `the name of a machine: ${present.join(", ")}`);
  });
  return present.filter((name) => named.includes(name));
}

function replacementIn(
  stored: Deployment,
  options: Options,
  added: readonly Machine[],
): Deployment["replaces"] {
  const lost = wordsIn(options, "replace");
  if (lost === undefined) return {};
  const [name, successor] = [lost[0]!, added[0]?.name ?? ""];
  const isRepeated = stored.replaces[successor] === name;
  const isNew = !stored.machines.some((machine) => machine.name === successor);
  if (lost.length === 1 && added.length === 1 && (isNew || isRepeated))
    return { [successor]: name };
  throw new HutchError(
    "usage",
    "Cannot use --replace: want one lost machine and one with a new name, as in --replace a --add e=10.0.0.5",
  );
}

function portIn(options: Options, name: string): number | undefined {
  return numberIfGiven(options, name, PORT_MAX, PORT_MIN);
}

function redisPortIn(options: Options): number | undefined {
  return options["redisPort"] === "0" ? 0 : portIn(options, "redisPort");
}

function pointsEveryIn(options: Options): number | undefined {
  return options["pointsEvery"] === "0" ? 0 : periodIfGiven(options, "pointsEvery");
}

function hostNamesIn(options: Options): readonly string[] | undefined {
  const hosts = wordsIn(options, "hostNames")?.map((word) => {
    const host = hostOf(word);
    if (host !== undefined && !host.includes(":") && !isEverywhere(host)) return host;
    throw refusedOption(options, "hostNames", "host names without a port, such as kv.example.org");
  });
  if (hosts !== undefined && hosts.length > HOST_NAMES_MAX)
    throw refusedOption(options, "hostNames", `at most ${HOST_NAMES_MAX} names`);
  return hosts && [...new Set(hosts)];
}

function wordsIn(options: Options, name: string): readonly string[] | undefined {
  const text = options[name];
  return typeof text === "string" ? text.split(/[\s,]+/).filter((word) => word !== "") : undefined;
}

/** Checks the deployment as a whole, because `cluster.json` may have been edited. */
function checked(deployment: Deployment): Deployment {
  const { machines, removed, hostNames, port, peerPort, redisPort } = deployment;
  checkTogether(machines);
  const names = machines.map(({ name }) => name);
  const reused = names.find((name) => removed.includes(name));
  if (reused !== undefined)
    throw new HutchError(
      "bad-config",
      `Cannot use the name "${reused}": a removed machine had it, and its certificate is still valid; ` +
        "choose another name",
    );
  // Peers know a node by the names in its certificate, so a shared name would let every node pose as that one.
  const shared = hostNames.find((name) => names.includes(name));
  if (shared !== undefined)
    throw new HutchError(
      "bad-config",
      `Cannot use "${shared}" for all machines and for one of them; choose another name`,
    );
  const twice = [peerPort, redisPort].includes(port) ? port : peerPort === redisPort && peerPort;
  if (twice !== false)
    throw new HutchError(
      "bad-config",
      `Cannot use port ${twice} twice; set --port, --peer-port and --redis-port to different ports`,
    );
  return deployment;
}
