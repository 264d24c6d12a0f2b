/**
 * `hutch cluster`: nodes as child processes of this one, which stays in the foreground and stops
 * them when it is stopped.
 *
 *   1. all start at once; one that cannot start (a port in use, say) stops the cluster, with its exit code
 *   2. all are ready: a screen suggests commands
 *   3. a node that dies is reported and the others go on; it starts again only with `--restart`, as its last output
 *      would be lost in the noise of a loop
 *   4. `hutch cluster --scale N` of another process makes nodes join or leave (`cluster-scale.ts`), and so does
 *      `--autoscale` of this one (`autoscale.ts`)
 *   5. Ctrl-C stops all of them at once and cleanly, the second one makes them end at once
 */

import { existsSync, mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { HutchError } from "../../base/errors.ts";
import { BunDisk } from "../../bun/disk/disk.ts";
import { variableName } from "../../config.ts";
import { type DiskLock, LockedError } from "../../ports/disk.ts";
import { LOCK_FILE } from "../../storage/file-names.ts";
import { settingText } from "../console/setting-options.ts";
import { type Options, wholeNumber } from "../console/option-values.ts";
import { TypingMistake, note } from "../console/terminal.ts";
import { autoscale, autoscaleFrom, nodesWithin } from "./autoscale.ts";
import { type ClusterOrder, order, serveControl } from "./cluster-control.ts";
import { forget, recall, remember, rememberNodes } from "./cluster-memory.ts";
import { LOCAL_NODES_MAX, type NodePlan, numberOf, planCluster } from "./cluster-plan.ts";
import { type ScaleOptions, scale } from "./cluster-scale.ts";
import { clusterCommand } from "./cluster-screen.ts";
import { secureCluster } from "./cluster-security.ts";
import { ASIDE } from "./crew.ts";
import { LocalCluster } from "./local-cluster.ts";

const NODES_DEFAULT = 3;
const PEER_PORTS_ABOVE = 100;

export async function runCluster(options: Options): Promise<void> {
  const dataDir = String(options["dataDir"]);
  const wanted = orderFrom(options);
  if (wanted !== undefined) return order(dataDir, wanted, note);
  const isFresh = options["fresh"] === true;
  const known = isFresh ? {} : recall(dataDir);
  const limits = autoscaleFrom(options);
  const usual = limits ? nodesWithin(limits, known.nodes) : (known.nodes ?? NODES_DEFAULT);
  const nodes = options["nodes"] ?? String(usual);
  // Nodes know each other by these ports. A new cluster derives them from the client ports, so that
  // one flag moves both for a second cluster. A fork is a new cluster too, and the ports of its
  // original may be in use.
  const keptPort = settingText(options, "forkCluster") === "" ? known.peerBasePort : undefined;
  const peerBasePort =
    options["peerBasePort"] ?? String(keptPort ?? Number(options["basePort"]) + PEER_PORTS_ABOVE);
  // Each node needs its own port, but would use the one from the environment or the file unchanged.
  const redisPort = settingText(options, "redisPort") || undefined;
  const asked = { ...options, peerBasePort, redisPort };
  const defaults = defaultsFor(options);
  // Rejects invalid options before anything is created.
  planCluster({ ...asked, nodes }, defaults);
  mkdirSync(dataDir, { recursive: true, mode: 0o700 });
  const security = options["secure"] === true ? secureCluster(dataDir, Date.now()) : undefined;
  const planned = planCluster({ ...asked, nodes }, defaults, security).map(withStartCommand);
  // An explicit node count brings removed nodes back, as new ones.
  const isCountAsked = options["nodes"] !== undefined || limits !== undefined;
  const removed = (known.removed ?? []).filter((each) => !isCountAsked || each > planned.length);
  const plans = planned.filter((plan) => !removed.includes(numberOf(plan)));
  // Nodes that are added later start empty and join the fork like any cluster, so they must not get the flag.
  const planFor = (nodes: unknown): readonly NodePlan[] =>
    planCluster({ ...asked, nodes, forkCluster: undefined }, defaults, security).map(
      withStartCommand,
    );
  lookAtData(dataDir, isFresh);
  if (isFresh) forget(dataDir);
  tellMissing(dataDir, plans);
  // Nodes that are left out this time stay members. Earlier versions did not record the node count.
  const before = nodesWithData(dataDir).length === 0 ? 0 : (known.nodes ?? NODES_DEFAULT);
  remember(dataDir, {
    peerBasePort: Number(peerBasePort),
    nodes: Math.max(before, planned.length),
    removed,
  });
  const onLeftOut = (): void =>
    rememberNodes(
      dataDir,
      cluster.nodes.map(({ plan }) => plan),
    );
  const canRestart = options["restart"] === true;
  const cluster: LocalCluster = new LocalCluster(
    plans,
    canRestart,
    isCountAsked ? undefined : onLeftOut,
  );
  await runUntilStopped(cluster, { dataDir, planFor }, limits);
  if (cluster.isShown) return;
  const made = nodesWithData(dataDir).map((id) => Number(id.slice(1)));
  // The cluster never ran, so the next start need not reuse the settings that failed. Ports are
  // kept only with data.
  if (made.length === 0) forget(dataDir);
  else remember(dataDir, { nodes: nodesAfterFailure(known.nodes, before, planned.length, made) });
}

/** Tells a node how its neighbours are started, for the remedy of `node-down`. */
function withStartCommand(plan: NodePlan): NodePlan {
  return { ...plan, args: [...plan.args, "--start-command", clusterCommand("--start NODE", plan)] };
}

/** Handles signals and commands while the cluster runs, and sets the exit code. */
async function runUntilStopped(
  cluster: LocalCluster,
  { dataDir, planFor }: Pick<ScaleOptions, "dataDir" | "planFor">,
  limits: ReturnType<typeof autoscaleFrom>,
): Promise<void> {
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const)
    process.on(signal, () => {
      note("");
      cluster.stop();
    });
  // Leaves no orphaned node, however this process ends.
  process.on("exit", () => cluster.stop());
  const resize = (count: number, tell: (note: string) => void, isAdvised = false): Promise<void> =>
    scale(cluster, { count, dataDir, planFor, tell, isAdvised });
  let control: ReturnType<typeof serveControl>;
  void cluster.up.then(() => {
    control = serveControl(dataDir, async (wanted, tell) => {
      if ("kill" in wanted) await cluster.kill(wanted.kill);
      else if ("start" in wanted) await cluster.startAgain(wanted.start);
      else if (!("nodes" in wanted))
        throw new HutchError(
          "usage",
          "Cannot cut: this is one cluster; start with --clusters eu,us",
        );
      else await resize(wanted.nodes, tell);
    });
    if (limits !== undefined)
      void autoscale(cluster, limits, (count) => resize(count, () => {}, true));
  });
  process.exitCode = await cluster.run();
  control?.close();
}

/**
 * Nodes that have data may have joined a cluster that was there before. A new one is founded when
 * all of its nodes are there.
 *
 * @param before the previous node count; 0 for a new cluster
 * @param made the numbers of the nodes that have data
 */
export function nodesAfterFailure(
  known: number | undefined,
  before: number,
  wanted: number,
  made: readonly number[],
): number | undefined {
  const mayHaveMembers = before > 0 || made.length === wanted;
  return mayHaveMembers ? Math.max(before, ...made) : known;
}

/** Returns the command for a cluster that another process runs; `undefined` if this process is to run one. */
function orderFrom({ scale: nodes, kill, start }: Options): ClusterOrder | undefined {
  if (typeof kill === "string") return { kill };
  if (typeof start === "string") return { start };
  return nodes === undefined
    ? undefined
    : { nodes: wholeNumber({ scale: nodes }, "scale", LOCAL_NODES_MAX) };
}

/**
 * The default settings of a local cluster, unless the user has set them. On a terminal, logs are
 * formatted for people.
 */
function defaultsFor(options: Options): Record<string, string> {
  const isOpen = (key: "preset" | "logFormat" | "logLevel"): boolean =>
    options[key] === undefined && (process.env[variableName(key)] ?? "") === "";
  const isWatched = process.stderr.isTTY === true;
  return {
    ...(isOpen("preset") ? { preset: "local" } : {}),
    ...(isOpen("logFormat") && isWatched ? { "log-format": "human" } : {}),
    ...(isOpen("logLevel") && isWatched && options["verbose"] !== true
      ? { "log-level": "warn" }
      : {}),
  };
}

/**
 * Refuses data that another process is using, before anything starts. For a fresh cluster it
 * deletes the data of earlier runs, including that of nodes which this run does not have.
 */
function lookAtData(dataDir: string, isFresh: boolean): void {
  const directories = nodesWithData(dataDir).map((id) => join(dataDir, id));
  const locks: DiskLock[] = [];
  try {
    for (const directory of directories) locks.push(lockOf(directory, dataDir));
    if (!isFresh) return;
    for (const directory of directories)
      for (const path of [directory, `${directory}${ASIDE}`])
        rmSync(path, { recursive: true, force: true });
  } finally {
    for (const lock of locks) lock.release();
  }
}

function nodesWithData(dataDir: string): readonly string[] {
  const ids = Array.from({ length: LOCAL_NODES_MAX }, (_, index) => `n${index + 1}`);
  return ids.filter((id) => existsSync(join(dataDir, id, LOCK_FILE)));
}

/** The cluster treats an omitted node of an earlier run as down, so its keys lack a replica. */
function tellMissing(dataDir: string, plans: readonly NodePlan[]): void {
  const missing = nodesWithData(dataDir).filter((id) => plans.every((plan) => plan.id !== id));
  if (missing.length === 0) return;
  note(
    `hutch: not started, with data in "${dataDir}": ${missing.join(", ")}; where they have not left ` +
      `the cluster, keys lack replicas; pass --nodes ${missing.at(-1)!.slice(1)}`,
  );
}

function lockOf(directory: string, dataDir: string): DiskLock {
  try {
    return new BunDisk(directory).lock(LOCK_FILE, "hutch cluster, about to start");
  } catch (cause) {
    if (!(cause instanceof LockedError)) throw cause;
    throw new TypingMistake(
      `Cannot start on the data in "${dataDir}": another process has them (${cause.holder})`,
      "hutch cluster --base-port 8001 --data-dir second",
      "data-dir-in-use",
    );
  }
}
