/**
 * Scales a running local cluster. New nodes join together in one layout change. The last nodes
 * leave gracefully, one at a time, after handing over their data. The node count is stored beside
 * the data for the next start.
 */

import { rmSync } from "node:fs";
import { HutchError } from "../../base/errors.ts";
import { ask } from "../../administration/answers.ts";
import { changeText } from "../console/follow-job.ts";
import { counted } from "../console/table.ts";
import { note } from "../console/terminal.ts";
import { rememberNodes } from "./cluster-memory.ts";
import { type NodePlan, LOCAL_NODES_MAX } from "./cluster-plan.ts";
import { clusterCommand } from "./cluster-screen.ts";
import type { ChildNode } from "./crew.ts";
import type { LocalCluster } from "./local-cluster.ts";

const LOOK_EVERY_MS = 300;
/** The duration of a handover grows with the node's data. */
const STEP_MS_MAX = 3_600_000;
/** The other nodes learn of a departure with a short delay. */
const NEWS_MS_MAX = 10_000;

export interface ScaleOptions {
  readonly count: number;
  readonly dataDir: string;
  /** The cluster has recommended this count, and so can reach it without the members that are down. */
  readonly isAdvised?: boolean;
  planFor(count: number): readonly NodePlan[];
  tell(note: string): void;
}

/** Runs one command at a time, and also shows its progress messages here. */
export async function scale(cluster: LocalCluster, options: ScaleOptions): Promise<void> {
  const { isShown, isStopping, isScaling } = cluster;
  if (!isShown || isStopping || isScaling)
    throw new HutchError(
      "unavailable",
      `Cannot scale: the cluster ${isScaling ? "is being scaled" : "starts or stops"}`,
    );
  cluster.isScaling = true;
  const tell = (text: string): void => {
    note(`scaling to ${options.count}: ${text}`);
    options.tell(text);
  };
  try {
    await resize(cluster, { ...options, tell });
  } finally {
    cluster.isScaling = false;
  }
}

async function resize(cluster: LocalCluster, options: ScaleOptions): Promise<void> {
  const { count, dataDir, planFor, tell } = options;
  if (!Number.isSafeInteger(count) || count < 1 || count > LOCAL_NODES_MAX)
    throw new HutchError(
      "bad-config",
      `Cannot use --scale "${count}": outside 1 to ${LOCAL_NODES_MAX}`,
    );
  await forgetRemoved(cluster, options.isAdvised === true);
  const save = (): void =>
    rememberNodes(
      dataDir,
      cluster.nodes.map(({ plan }) => plan),
    );
  const isThere = (plan: NodePlan): boolean =>
    cluster.nodes.some((node) => node.plan.id === plan.id);
  const missing = planFor(count).filter((wanted) => !isThere(wanted));
  for (const plan of missing) await cluster.makeRoom(plan, tell);
  const added = await Promise.allSettled(
    missing.map((plan) => {
      tell(`starting ${plan.id}`);
      return cluster.add(plan);
    }),
  );
  save();
  for (const end of added) if (end.status === "rejected") throw end.reason;
  for (const { id } of missing) await settled(cluster, id, tell);
  while (cluster.nodes.length > count) {
    await letLastGo(cluster, count, tell);
    save();
  }
  tell(counted(count, "node"));
}

/**
 * Nodes that are down and were removed meanwhile do not come back. The operator has to decide about
 * other down nodes, unless `maySomeBeDown`.
 */
async function forgetRemoved(cluster: LocalCluster, maySomeBeDown: boolean): Promise<void> {
  const down = cluster.nodes.filter(({ isReady, isRunning }) => !isReady || !isRunning);
  if (down.length === 0) return;
  const members = await cluster.members();
  const missing = down.filter(({ plan }) => members.has(plan.id));
  if (missing.length === 0 || maySomeBeDown)
    return down.filter((node) => !missing.includes(node)).forEach((node) => cluster.forget(node));
  const ids = missing.map(({ plan }) => plan.id);
  throw new HutchError(
    "unavailable",
    `Cannot scale while ${ids.join(", ")} is not up; start it with ` +
      `\`${clusterCommand(`--start ${ids[0]}`, missing[0]!.plan)}\`, or if it is lost for good, run ` +
      `\`hutch remove ${ids[0]}\``,
  );
}

/** Waits until the node owns its share and no layout change is under way. */
async function settled(
  cluster: LocalCluster,
  id: string,
  tell: (note: string) => void,
): Promise<void> {
  const client = cluster.client();
  let told = "";
  for (const untilMs = performance.now() + STEP_MS_MAX; performance.now() < untilMs;) {
    if (cluster.isStopping) throw ended();
    const layout = await ask(client, "/v1/cluster/layout");
    const isIn = layout.nodes.some((node) => node.id === id && node.partitions > 0);
    if (isIn && layout.change === null) return tell(`${id} has joined`);
    const note = layout.change === null ? "" : `${id}: ${changeText(layout.change)}`;
    if (note !== told && note !== "") tell((told = note));
    await Bun.sleep(LOOK_EVERY_MS);
  }
  throw new HutchError("unavailable", `Cannot wait any longer for ${id} to join`);
}

async function letLastGo(
  cluster: LocalCluster,
  count: number,
  tell: (note: string) => void,
): Promise<void> {
  const last = cluster.nodes.at(-1)!;
  const { id, dataDir } = last.plan;
  const client = cluster.client();
  const end = cluster.lastEnds();
  try {
    await client.post(`/v1/cluster/nodes/${id}/leave`, { force: false });
  } catch (error) {
    cluster.lastStays();
    throw isTooFew(error) ? tooFew(count, error) : error;
  }
  tell(`${id} hands over its data`);
  const { exitCode, how } = await end;
  if (cluster.isStopping) throw ended();
  if (exitCode !== 0 || !(await hasLeft(cluster, last)))
    throw new HutchError(
      "unavailable",
      `Cannot let ${id} go: it ${how} before it had handed over its data; start it with ` +
        `\`${clusterCommand(`--start ${id}`, last.plan)}\``,
    );
  cluster.forget(last);
  // The node has handed over all its data, and would refuse to start with this directory.
  rmSync(dataDir, { recursive: true, force: true });
  tell(`${id} has left`);
}

/** Returns false for a node that was restarted meanwhile. */
async function hasLeft(cluster: LocalCluster, node: ChildNode): Promise<boolean> {
  for (const untilMs = performance.now() + NEWS_MS_MAX; ; await Bun.sleep(LOOK_EVERY_MS)) {
    const members = await cluster.members();
    if (!members.has(node.plan.id) && !node.isRunning) return true;
    if (performance.now() >= untilMs) return false;
  }
}

function isTooFew(thrown: unknown): thrown is HutchError {
  return thrown instanceof HutchError && thrown.code === "would-underreplicate";
}

/**
 * Reports an invalid value, because the advice for the code of `cause` is `--force`, which scaling
 * does not have.
 */
function tooFew(count: number, cause: HutchError): HutchError {
  const reason = cause.message.replace(/^C/, "c");
  return new HutchError("bad-config", `Cannot use --scale "${count}": ${reason}`, { cause });
}

function ended(): HutchError {
  return new HutchError("unavailable", "Cannot go on: the cluster is stopped");
}
