/**
 * `hutch repair` and `maintain`: start a long job on one node and follow it to its end. A repair
 * runs anti-entropy against the other replicas; `--all` takes one node after the other; `--show`
 * and `--watch` report the progress. The job runs on the node that `--node` names, or else on the
 * first node that responds, because later requests may reach another node.
 */
import { HutchError } from "../../base/errors.ts";
import { formatBytes, formatSpanMs } from "../../base/text/rounded.ts";
import type { Client } from "../../client/client.ts";
import { ANSWER_TIMEOUT_MS, connect, connectTo } from "../console/connect.ts";
import { askJob, followJob, type Standing } from "../console/follow-job.ts";
import { ask } from "../../administration/answers.ts";
import { note, styled, visible } from "../console/terminal.ts";
import type { Job, NodeSummary, RepairSummary, UpkeepKind } from "../../administration/reports.ts";
import { bar, countText, counted } from "../console/table.ts";
import { VIEW_TIMEOUT_MS, showView } from "../console/view.ts";
import { confirm } from "../console/confirm.ts";
import type { Options } from "../console/option-values.ts";

/** With `--data-dir`, repairs the directory of a stopped node. */
export async function repair(options: Options): Promise<void> {
  if (options["dataDir"] !== undefined)
    return (await import("../inspect/repair-directory.ts")).repairDirectory(options);
  if (options["acceptLoss"] === true)
    throw new HutchError("usage", "Cannot accept loss on a running node; pass --data-dir too");
  if (options["show"] === true || options["watch"] === true) return showRepair(options);
  if (options["all"] !== true) return startWork(await connectToOne(options), "repair", options);
  await workOnAll("repair", options);
}

type NodeState = NodeSummary["state"];

/** A syncing node is being repaired already, but it can work on its own files. */
function canWork(state: NodeState, work: UpkeepKind): boolean {
  return state === "up" || state === "leaving" || (state === "syncing" && work !== "repair");
}

/** Runs the job on every member that can when its turn comes, and fails at the end if it has skipped any. */
async function workOnAll(work: UpkeepKind, options: Options): Promise<void> {
  const client = connect(options, ANSWER_TIMEOUT_MS);
  const skipped: string[] = [];
  const { nodes } = await ask(client, "/v1/cluster/nodes");
  const members = nodes.filter(({ state }) => state !== "left");
  for (const { id } of members) {
    // A job takes long, so the state from the start of the command may be out of date.
    const current = await ask(client, "/v1/cluster/nodes");
    const state = current.nodes.find((node) => node.id === id)?.state ?? "left";
    if (canWork(state, work)) {
      note(headingOf(work, id));
      await startWork(await connectTo(options, id, ANSWER_TIMEOUT_MS), work, options);
    } else if (state !== "left") {
      note(`node ${id} is skipped: it is ${state}`);
      skipped.push(`${id} (${state})`);
    }
  }
  if (skipped.length === 0) return;
  const command = work === "repair" ? work : `maintain ${work}`;
  throw new HutchError(
    "unavailable",
    `Cannot ${work} all nodes: ${skipped.length} of ${members.length} were skipped: ` +
      `${skipped.join(", ")}; run \`hutch ${command} --node NAME\` for each when it is up`,
  );
}

const HEADINGS = {
  repair: "node",
  flush: "flushing node",
  compact: "compacting node",
  scrub: "scrubbing node",
  drain: "draining node",
} as const satisfies Record<UpkeepKind, string>;

function headingOf(work: UpkeepKind, node: string): string {
  return `${HEADINGS[work]} ${visible(node)}`;
}

function connectToOne(
  { node, ...options }: Options,
  timeoutMs = ANSWER_TIMEOUT_MS,
): Promise<Client> {
  return connectTo(options, typeof node === "string" ? node : undefined, timeoutMs);
}

export async function maintain(work: UpkeepKind, options: Options): Promise<void> {
  if (options["all"] === true) return maintainAll(work, options);
  const client = await connectToOne(options);
  const name = await client.nodeName();
  if (work === "drain") {
    const question = `Let ${name} take no more requests until it is started again?`;
    if (!(await confirm(question, options))) return;
  }
  const couldMeanAll = work !== "drain" && options["node"] === undefined;
  const hint = couldMeanAll && (await hasPeers(client)) ? ` only; add --all for every node` : "";
  note(headingOf(work, name) + hint);
  await startWork(client, work, options);
}

async function maintainAll(work: UpkeepKind, options: Options): Promise<void> {
  if (work === "drain")
    throw new HutchError(
      "usage",
      "Cannot drain all nodes: none would take requests; name one with --node",
    );
  if (options["node"] !== undefined)
    throw new HutchError("usage", "Cannot use --all with --node; pass only one of them");
  await workOnAll(work, options);
}

async function hasPeers(client: Client): Promise<boolean> {
  const { up, suspect, down } = (await ask(client, "/v1/cluster")).nodes;
  return up + suspect + down > 1;
}

async function startWork(client: Client, work: UpkeepKind, options: Options): Promise<void> {
  const { id } = (await client.post(`/v1/admin/${work}`)) as Job;
  const ask = (): Promise<Standing> => askJob(client, id);
  // A repair that runs is joined, not started again.
  const how = work === "repair" ? "`hutch repair`" : `\`curl\` of /v1/admin/jobs/${id}`;
  await followJob(id, options, { ask, how, failure: "unavailable" });
}

const BAR_PLACES = 20;

async function showRepair(options: Options): Promise<void> {
  const client = await connectToOne(options, VIEW_TIMEOUT_MS);
  let downCount = 0;
  const look = async (): Promise<RepairSummary> => {
    if (options["json"] !== true) downCount = (await ask(client, "/v1/cluster")).nodes.down;
    return ask(client, "/v1/admin/repair");
  };
  await showView(options, look, (answer) => [
    ...repairLines(answer, Date.now()),
    ...downLines(downCount),
  ]);
}

function downLines(count: number): string[] {
  if (count === 0) return [];
  return [
    styled("yellow", `incomplete  the replicas on ${counted(count, "down node")} are not compared`),
  ];
}

function repairLines({ totals, partitions, jobs }: RepairSummary, nowMs: number): string[] {
  if (totals === undefined || partitions === undefined)
    return ["a single node has no other replicas to compare with"];
  const oldestMs = partitions.reduce((least, one) => Math.min(least, one.lastVerifiedMs), nowMs);
  const differed = partitions.filter((one) => one.differed).length;
  const verified =
    partitions.length === 0
      ? "no partition yet"
      : `${countText(partitions.length)} partitions, the oldest ${formatSpanMs(nowMs - oldestMs)} ago`;
  const found = differed === 0 ? "none" : styled("yellow", `${countText(differed)} partitions`);
  const failed =
    totals.exchangesFailed === 0 ? "" : styled("yellow", `, ${totals.exchangesFailed} failed`);
  const running = jobs.filter(({ state }) => state === "running");
  return [
    `compared    ${verified}`,
    `differed    ${found} when last compared`,
    `rounds      ${countText(totals.rounds)}, ${countText(totals.treesEqual)} hash trees ` +
      `were equal, ${countText(totals.exchanges)} exchanges${failed}`,
    `keys        ${countText(totals.keysSent)} sent, ${countText(totals.keysReceived)} received`,
    `bytes       ${formatBytes(totals.bytesSent)} sent, ${formatBytes(totals.bytesReceived)} received`,
    ...running.map(
      ({ id, progress, detail }) => `${id}  ${bar(progress, BAR_PLACES)}  ${visible(detail)}`,
    ),
  ];
}
