/**
 * `hutch snapshot take|ls|rm`: snapshots that the nodes keep in their own data directories, of all
 * nodes of a cluster under one name.
 *
 * All nodes begin within one round trip. An unresponsive node would be missing from the result, so
 * the command fails before it takes any snapshot; `--node` selects nodes explicitly. A snapshot is
 * never reported as covering all nodes if a member lacks it or may lack it.
 */

import { HutchError, messageOf } from "../../base/errors.ts";
import { formatBytes } from "../../base/text/rounded.ts";
import type { Client } from "../../client/client.ts";
import { isPassing } from "../../client/transport/retry.ts";
import type { KeptSnapshot, NodeSummary } from "../../administration/reports.ts";
import { confirm } from "../console/confirm.ts";
import { ANSWER_TIMEOUT_MS, connect, connectTo } from "../console/connect.ts";
import { askJob } from "../console/follow-job.ts";
import { ask } from "../../administration/answers.ts";
import { printAnswer, terminalWidth } from "../console/screen.ts";
import { type Cell, type Column, tableLines } from "../console/table.ts";
import { asCalled, note, print } from "../console/terminal.ts";
import type { Options } from "../console/option-values.ts";

const POLL_INTERVAL_MS = 100;
/** A node first flushes its in-memory data, which can take a while. */
const MOMENT_MS_MAX = 60_000;

export interface Place {
  readonly node: string;
  readonly client: Client;
}

/** The selected nodes. */
interface SelectedNodes {
  readonly places: readonly Place[];
  /** The nodes that do not respond. */
  readonly silent: readonly string[];
  /** The names of all nodes of the cluster. */
  readonly members: readonly string[];
}

export type Found = KeptSnapshot & { readonly node: string };

export async function takeSnapshots(given: string | undefined, options: Options): Promise<void> {
  if (options["keep"] !== undefined)
    throw new HutchError("usage", "Cannot use --keep without --to: it removes uploaded snapshots");
  const name = given ?? nameOfNow();
  const { places, silent, members } = await nodesMeant(options);
  refuseSilent(silent, places);
  await refuseKnown(name, places);
  const failed = await onEach(places, ({ client }) => takeOne(client, name));
  const done = places.filter(({ node }) => !failed.some((one) => one.node === node));
  const found = await findAll(done, name);
  if (options["json"] === true) print(JSON.stringify({ name, nodes: found }, null, 2));
  else if (found.length > 0) {
    for (const line of nodeLines(found)) print(line);
    const isOfAll = found.length === members.length;
    const nodes = isOfAll ? "" : ` of ${namesOf(found)} alone`;
    print(`snapshot ${name} is taken${nodes}: snapshots/${name} in each data directory`);
  }
  refuse(failed, `Cannot take snapshot "${name}"`);
}

/** `2026-11-22t02-03-04z`: the same for all nodes. */
export function nameOfNow(): string {
  return new Date().toISOString().replace(/\.\d+/, "").toLowerCase().replaceAll(":", "-");
}

export async function takeOne(client: Client, name: string): Promise<void> {
  const { id } = (await client.post("/v1/admin/snapshot", { name })) as { id: string };
  for (;;) {
    const { state, detail } = await askJob(client, id);
    if (state === "done") return;
    if (state === "failed") throw new HutchError("unavailable", detail);
    await Bun.sleep(POLL_INTERVAL_MS);
  }
}

/** A partial snapshot would occupy the name, and block a complete one when the other nodes return. */
export function refuseSilent(silent: readonly string[], places: readonly Place[]): void {
  if (silent.length === 0) return;
  const names = silent.join(", ");
  const why = `${names} ${silent.length === 1 ? "does" : "do"} not respond`;
  const way =
    places.length === 0
      ? ""
      : `, so no node takes one; --node ${namesOf(places, ",")} takes it without ${names}`;
  throw new HutchError("unavailable", `Cannot take the snapshot: ${why}${way}`);
}

/** Runs before any snapshot is taken. Otherwise one name would mix new snapshots with older ones. */
async function refuseKnown(name: string, places: readonly Place[]): Promise<void> {
  const known = await findAll(places, name);
  if (known.length === 0) return;
  throw new HutchError(
    "snapshot-conflict",
    `Cannot take snapshot "${name}": there is one of that name (${namesOf(known)})`,
  );
}

export function namesOf(places: readonly { readonly node: string }[], separator = ", "): string {
  return places.map(({ node }) => node).join(separator);
}

export async function listSnapshots(options: Options): Promise<void> {
  const { places, silent, members } = await nodesMeant(options);
  tellSilent(silent);
  const snapshots = await findAll(places);
  printAnswer({ snapshots }, options, (answer, width) =>
    snapshotLines(answer.snapshots, members.length, width),
  );
}

function tellSilent(silent: readonly string[]): void {
  if (silent.length > 0) note(`not there: ${silent.join(", ")}`);
}

export async function removeSnapshots(name: string, options: Options): Promise<void> {
  const { places, silent } = await nodesMeant(options);
  tellSilent(silent);
  const found = await findAll(places, name);
  if (found.length === 0)
    throw new HutchError("no-such-snapshot", `Cannot find snapshot "${name}": no node has it`);
  const names = found.map(({ node }) => node);
  if (!(await confirm(`Remove snapshot "${name}" of ${names.join(", ")}?`, options))) return;
  const holders = places.filter(({ node }) => names.includes(node));
  await removeFrom(holders, name);
  print(`removed snapshot ${name} of ${names.join(", ")}`);
}

export async function removeFrom(holders: readonly Place[], name: string): Promise<void> {
  const path = `/v1/admin/snapshots/${encodeURIComponent(name)}`;
  const failed = await onEach(holders, ({ client }) => client.ask("DELETE", path));
  refuse(failed, `Cannot remove snapshot "${name}"`);
}

export async function nodesMeant(options: Options): Promise<SelectedNodes> {
  const { nodes } = await ask(connect(options, ANSWER_TIMEOUT_MS), "/v1/cluster/nodes");
  const named = namesIn(options["node"]);
  const unknown = named.filter((name) => !nodes.some(({ id }) => id === name));
  if (unknown.length > 0)
    throw new HutchError(
      "usage",
      `Cannot find node "${unknown.join('", "')}": no node has that name`,
    );
  const members = nodes.filter(({ state }) => state !== "left");
  const meant = named.length === 0 ? members : nodes.filter(({ id }) => named.includes(id));
  const places = (await Promise.all(meant.map((node) => placeOf(node, options)))).filter(
    (place) => place !== undefined,
  );
  const silent = meant.map(({ id }) => id).filter((id) => !places.some(({ node }) => node === id));
  return { places, silent, members: members.map(({ id }) => id) };
}

/** Returns `undefined` if the node does not respond. A paused node still counts as up for some seconds. */
async function placeOf(node: NodeSummary, options: Options): Promise<Place | undefined> {
  const { id, state, address } = node;
  if (state === "down" || state === "left" || address === "") return undefined;
  try {
    return { node: id, client: await connectTo(options, id, ANSWER_TIMEOUT_MS) };
  } catch (thrown) {
    if (thrown instanceof HutchError && isPassing(thrown.code)) return undefined;
    throw thrown;
  }
}

function namesIn(given: unknown): string[] {
  return typeof given === "string" ? given.split(",").map((name) => name.trim()) : [];
}

export async function findAll(places: readonly Place[], name?: string): Promise<readonly Found[]> {
  const found = await Promise.all(
    places.map(async ({ node, client }) => {
      const { snapshots } = await ask(client, "/v1/admin/snapshots");
      return snapshots.map((snapshot) => ({ node, ...snapshot }));
    }),
  );
  return found.flat().filter((one) => name === undefined || one.name === name);
}

/** Runs `work` on all nodes concurrently. Returns the failures, with the names of their nodes. */
export async function onEach(
  places: readonly Place[],
  work: (place: Place) => Promise<unknown>,
): Promise<readonly { readonly node: string; readonly error: unknown }[]> {
  const outcomes = await Promise.allSettled(places.map(work));
  return outcomes.flatMap((outcome, at) =>
    outcome.status === "rejected" ? [{ node: places[at]!.node, error: outcome.reason }] : [],
  );
}

/** A reason that several nodes share is reported once. */
export function refuse(failed: readonly { node: string; error: unknown }[], what: string): void {
  if (failed.length === 0) return;
  const code = failed.map(({ error }) => error).find((error) => error instanceof HutchError)?.code;
  const reasons = [...Map.groupBy(failed, ({ error }) => messageOf(error))];
  const why = reasons.map(([reason, of]) => `${reason} (${of.map(({ node }) => node).join(", ")})`);
  const message = reasons.length === 1 ? why[0]! : `${what}: ${why.join("; ")}`;
  throw new HutchError(code ?? "unavailable", message);
}

/** One snapshot name, with the nodes that have it. */
interface Kept {
  readonly name: string;
  readonly of: readonly Found[];
}

const SIZES: readonly Column<Kept>[] = [
  { title: "tables", align: "right", cell: ({ of }) => sumOf(of, "tables") },
  { title: "data", align: "right", cell: ({ of }) => formatBytes(sumOf(of, "bytes")) },
];

function sumOf(of: readonly Found[], member: "tables" | "bytes"): number {
  return of.reduce((all, one) => all + one[member], 0);
}

function nodeLines(found: readonly Found[]): readonly string[] {
  const rows = found.map((one): Kept => ({ name: one.node, of: [one] }));
  return tableLines([{ title: "node", cell: ({ name }) => name }, ...SIZES], rows, terminalWidth());
}

/** One line for each name, newest first. */
function snapshotLines(
  found: readonly Found[],
  nodeCount: number,
  width: number,
): readonly string[] {
  if (found.length === 0)
    return [asCalled("no snapshots; `hutch snapshot take` takes one of each node")];
  const nodesCell = ({ of }: Kept): Cell => {
    if (of.length === nodeCount) return `all ${nodeCount}`;
    return { text: of.map(({ node }) => node).join(", "), style: "yellow" };
  };
  const columns: readonly Column<Kept>[] = [
    { title: "snapshot", widthMin: 12, cell: ({ name }) => name },
    { title: "taken", cell: takenText },
    { title: "nodes", cell: nodesCell },
    ...SIZES,
  ];
  const rows = [...Map.groupBy(found, ({ name }) => name)].map(([name, of]) => ({ name, of }));
  const sorted = rows.sort((a, b) => (timesOf(a)[0]! < timesOf(b)[0]! ? 1 : -1));
  return tableLines(columns, sorted, width);
}

/** The times from the first node to the last; "" if a node does not know its time. */
function timesOf({ of }: Kept): readonly string[] {
  return of.map(({ created }) => created ?? "").sort();
}

/** Includes the last node's time if it differs, because the snapshot may contain keys deleted in between. */
function takenText(kept: Kept): string {
  const times = timesOf(kept);
  const [first, last] = [times[0]!, times.at(-1)!];
  if (first === "") return "unknown";
  const isOneMoment = Date.parse(last) - Date.parse(first) < MOMENT_MS_MAX;
  return isOneMoment ? shownTime(first) : `${shownTime(first)} to ${shownTime(last)}`;
}

function shownTime(taken: string): string {
  return taken.replace("T", " ").replace(/\.\d+Z$/, "");
}
