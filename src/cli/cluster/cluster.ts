/**
 * `hutch cluster`: nodes as child processes of this one, which stays in the foreground and stops them when it is
 * stopped.
 *
 *   1. all start at once; one that cannot start (a port in use, say) ends the whole, with its exit code
 *   2. all are ready: the screen with what to try
 *   3. a node that dies is reported and the others go on; it starts again only with `--restart`, as what it has to say
 *      would be lost in the noise of a loop
 *   4. `hutch cluster --scale N` of another process makes nodes join or leave (`cluster-scale.ts`), and so does
 *      `--autoscale` of this one (`autoscale.ts`)
 *   5. Ctrl-C stops all of them at once and cleanly, the second one makes them end at once
 */

import { existsSync, mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { HutchError } from "../../base/errors.ts";
import { BunDisk } from "../../bun/disk.ts";
import { variableName } from "../../config.ts";
import { type DiskLock, LockedError } from "../../ports/disk.ts";
import { LOCK_FILE } from "../../storage/file-names.ts";
import { knobText } from "../console/knob-options.ts";
import { type Options, wholeNumber } from "../console/option-values.ts";
import { TypingMistake, note } from "../console/terminal.ts";
import { autoscale, autoscaleFrom, nodesWithin } from "./autoscale.ts";
import { type ClusterOrder, order, serveControl } from "./cluster-control.ts";
import { forget, recall, remember, rememberNodes } from "./cluster-memory.ts";
import { LOCAL_NODES_MAX, type NodePlan, numberOf, planCluster } from "./cluster-plan.ts";
import { type ScaleOptions, scale } from "./cluster-scale.ts";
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
  // Nodes know each other by these ports. A new cluster takes them from the other ones, so that a second one needs one
  // flag for both. A fork is a new cluster too, and the ports of its original may be in use.
  const keptPort = knobText(options, "forkCluster") === "" ? known.peerBasePort : undefined;
  const peerBasePort =
    options["peerBasePort"] ?? String(keptPort ?? Number(options["basePort"]) + PEER_PORTS_ABOVE);
  // Each node needs its own, and would take the one of the environment or the file as it is.
  const redisPort = knobText(options, "redisPort") || undefined;
  const asked = { ...options, peerBasePort, redisPort };
  const defaults = defaultsFor(options);
  // What cannot be is refused before anything is made.
  planCluster({ ...asked, nodes }, defaults);
  mkdirSync(dataDir, { recursive: true, mode: 0o700 });
  const security = options["secure"] === true ? secureCluster(dataDir, Date.now()) : undefined;
  const planned = planCluster({ ...asked, nodes }, defaults, security);
  // A number that somebody asks for brings removed nodes back, as new ones.
  const isCountAsked = options["nodes"] !== undefined || limits !== undefined;
  const removed = (known.removed ?? []).filter((each) => !isCountAsked || each > planned.length);
  const plans = planned.filter((plan) => !removed.includes(numberOf(plan)));
  // Nodes that are added later start empty and join the fork like any cluster, so they must not get the flag.
  const planFor = (nodes: unknown): readonly NodePlan[] =>
    planCluster({ ...asked, nodes, forkCluster: undefined }, defaults, security);
  lookAtData(dataDir, isFresh);
  if (isFresh) forget(dataDir);
  tellMissing(dataDir, plans);
  // Nodes that are left out this time stay members. Data of earlier versions say nothing of how many there are.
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
  // It never ran: the next start should not have to repeat what did not work. Ports go with the data.
  if (made.length === 0) forget(dataDir);
  else remember(dataDir, { nodes: nodesAfterFailure(known.nodes, before, planned.length, made) });
}

/** Takes signals and orders meanwhile, and sets the exit code. */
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
  // However this process ends, no node stays behind unseen.
  process.on("exit", () => cluster.stop());
  const resize = (count: number, tell: (note: string) => void): Promise<void> =>
    scale(cluster, { count, dataDir, planFor, tell });
  let control: ReturnType<typeof serveControl>;
  void cluster.up.then(() => {
    control = serveControl(dataDir, async (wanted, tell) => {
      if ("kill" in wanted) cluster.kill(wanted.kill);
      else if ("start" in wanted) await cluster.startAgain(wanted.start);
      else if (!("nodes" in wanted))
        throw new HutchError("usage", "Cannot cut: this is one cluster, want --clusters eu,us");
      else await resize(wanted.nodes, tell);
    });
    if (limits !== undefined) void autoscale(cluster, limits, (count) => resize(count, () => {}));
  });
  process.exitCode = await cluster.run();
  control?.close();
}

/**
 * Nodes that have data may have joined a cluster that was there before. A new one is founded when all of its nodes are
 * there.
 *
 * @param before how many it had; 0 for a new one
 * @param made numbers of those that have data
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

/** For the cluster that another process runs; `undefined` where this one is to run one. */
function orderFrom({ scale: nodes, kill, start }: Options): ClusterOrder | undefined {
  if (typeof kill === "string") return { kill };
  if (typeof start === "string") return { start };
  return nodes === undefined
    ? undefined
    : { nodes: wholeNumber({ scale: nodes }, "scale", LOCAL_NODES_MAX) };
}

/**
 * Knobs that a cluster on one machine sets unless a person did. Logs are read here where nobody pipes them elsewhere.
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
 * Refuses data on which somebody else runs, before anything starts. For a fresh cluster it deletes what earlier runs
 * left, of nodes that this run does not have too.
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

/** The others go on with a node of an earlier run as with one that is down, and its keys lack an owner. */
function tellMissing(dataDir: string, plans: readonly NodePlan[]): void {
  const missing = nodesWithData(dataDir).filter((id) => plans.every((plan) => plan.id !== id));
  if (missing.length === 0) return;
  note(
    `hutch: not started, with data in "${dataDir}": ${missing.join(", ")}; where they have not left ` +
      `the cluster, keys lack copies: want --nodes ${missing.at(-1)!.slice(1)}, or --fresh`,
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
