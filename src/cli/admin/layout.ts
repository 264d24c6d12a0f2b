/**
 * `hutch layout`, `leave`, `remove`, `replace`: layout changes. Each previews the data movement,
 * asks for confirmation, and follows the change to its end.
 *
 * A departing node cannot report its progress, so the change is submitted to another node if there
 * is one.
 */

import { HutchError } from "../../base/errors.ts";
import type { Client } from "../../client/client.ts";
import type {
  ChangeRequest,
  LayoutNode,
  LayoutSummary,
  NodeChange,
} from "../../administration/reports.ts";
import { confirm } from "../console/confirm.ts";
import { ANSWER_TIMEOUT_MS, connect, connectBeside } from "../console/connect.ts";
import { askChange, followJob } from "../console/follow-job.ts";
import { type Options, numberIfGiven } from "../console/option-values.ts";
import { layoutLines } from "./layout-lines.ts";
import { withAll } from "./node-rows.ts";
import { ask } from "../../administration/answers.ts";
import { printAnswer } from "../console/screen.ts";
import { note } from "../console/terminal.ts";
import { showView } from "../console/view.ts";
import { type WithTransfer, askTransfer } from "./transfer.ts";

/** The same limit as for the node's setting. */
const WEIGHT_MAX = 1000;

/** The options of `stage` that apply to one node. */
const STAGE_ONE = ["node", "weight", "dc", "rack", "host", "action", "with"] as const;

const LAYOUT = "/v1/cluster/layout";

export async function showLayout(options: Options): Promise<void> {
  await showView(options, askLayout, withAll(options, layoutLines));
}

async function askLayout(client: Client): Promise<LayoutSummary & WithTransfer> {
  return { ...(await ask(client, LAYOUT)), ...(await askTransfer(client)) };
}

export async function stageLayout(options: Options): Promise<void> {
  const client = connect(options, ANSWER_TIMEOUT_MS);
  const changes =
    options["weights"] === undefined ? [changeFrom(options)] : await weighAll(client, options);
  if (changes.length === 0) return note("all nodes already have the recommended weights");
  const layout = (await client.post(`${LAYOUT}/stage`, { changes })) as LayoutSummary;
  printAnswer(layout, options, layoutLines);
  if (layout.preview === undefined) return note("nothing is staged any more");
  note("`hutch layout apply` applies the changes, `hutch layout revert` discards them");
}

/** Returns the recommended weight changes for all nodes together, because weights are relative. */
async function weighAll(client: Client, options: Options): Promise<readonly ChangeRequest[]> {
  if (STAGE_ONE.some((name) => options[name] !== undefined))
    throw new HutchError("usage", "Cannot stage --weights together with a change of one node");
  const [{ nodes }, { of }] = await Promise.all([
    ask(client, LAYOUT),
    ask(client, "/v1/cluster/scale"),
  ]);
  const wanted = new Map(of.map(({ node, weight }) => [node, weight]));
  const silent = nodes.find(({ id }) => !wanted.has(id));
  if (silent !== undefined)
    throw new HutchError(
      "unavailable",
      `Cannot weigh the nodes: ${silent.id} does not report its capacity; start it, and try again`,
    );
  return changedWeights(nodes, wanted);
}

/** Returns no changes if all weights scale by the same factor, because no data would move. */
export function changedWeights(
  nodes: readonly Pick<LayoutNode, "id" | "weight">[],
  wanted: ReadonlyMap<string, number>,
): readonly ChangeRequest[] {
  const ratios = new Set(nodes.map(({ id, weight }) => weight / wanted.get(id)!));
  return ratios.size <= 1 ? [] : nodes.map(({ id }) => ({ id, weight: wanted.get(id)! }));
}

/** The change that the options of `stage` describe. */
export function changeFrom(options: Options): ChangeRequest {
  const text = (name: string) => options[name] as string | undefined; // they all take a text
  const zone = { dc: text("dc"), rack: text("rack"), host: text("host") };
  const hasZone = Object.values(zone).some((part) => part !== undefined);
  const weight = numberIfGiven(options, "weight", WEIGHT_MAX);
  const id = text("node");
  if (id === undefined)
    throw new HutchError("usage", "Cannot stage a change: pass --node, or --weights auto");
  const action = text("action") as ChangeRequest["action"];
  if ((action === undefined) === (weight === undefined && !hasZone))
    throw new HutchError(
      "usage",
      "Cannot stage a change: pass either --action, or --weight, --dc, --rack, --host",
    );
  return { id, action, with: text("with"), weight, zone: hasZone ? zone : undefined };
}

export async function applyLayout(options: Options): Promise<void> {
  const client = connect(options, ANSWER_TIMEOUT_MS);
  const layout = await ask(client, LAYOUT);
  const { preview } = layout;
  if (preview === undefined)
    throw new HutchError("layout-conflict", "Cannot apply a layout: nothing is staged");
  const version = numberIfGiven(options, "version") ?? preview.version;
  if (!(await isAgreed(layout, `Apply version ${version}?`, options))) return;
  const body = { version, force: options["force"] === true };
  await follow(client, await client.post(`${LAYOUT}/apply`, body), options);
}

export async function revertLayout(options: Options): Promise<void> {
  const client = connect(options, ANSWER_TIMEOUT_MS);
  const layout = await ask(client, LAYOUT);
  if (layout.staged.length === 0 && layout.change === null)
    return note("nothing is staged, and no change is under way");
  const question =
    layout.staged.length > 0
      ? "Discard the staged changes?"
      : `Go back from version ${layout.change!.version} to the previous layout?`;
  if (options["json"] !== true) printAnswer(layout, options, layoutLines);
  if (!(await confirm(question, options))) return;
  printAnswer((await client.post(`${LAYOUT}/revert`)) as LayoutSummary, options, layoutLines);
}

export async function leave(node: string, options: Options): Promise<void> {
  await changeNode(
    { id: node, action: "leave" },
    `Let ${node} hand over its data and leave the cluster?`,
    options,
  );
}

export async function remove(node: string, options: Options): Promise<void> {
  await changeNode(
    { id: node, action: "remove" },
    `Remove ${node} permanently, and lose any data that only it has?`,
    options,
  );
}

export async function replace(node: string, options: Options): Promise<void> {
  const heir = String(options["with"]);
  await changeNode(
    { id: node, action: "replace", with: heir },
    `Replace the lost node ${node} permanently with ${heir}?`,
    options,
  );
}

async function changeNode(change: NodeChange, question: string, options: Options): Promise<void> {
  const client = await clientBeside(change.id, options);
  const changes = [change];
  const layout = (await client.post(`${LAYOUT}/preview`, { changes })) as LayoutSummary;
  if (!(await isAgreed(layout, question, options))) return;
  const path = `/v1/cluster/nodes/${encodeURIComponent(change.id)}/${change.action}`;
  const body = { with: change.with, force: options["force"] === true };
  await follow(client, await client.post(path, body), options);
}

/** Returns a client for a node other than the departing one, if one is up and reachable. */
async function clientBeside(name: string, options: Options): Promise<Client> {
  const client = connect(options, ANSWER_TIMEOUT_MS);
  const asked = await client.nodeName();
  if (asked !== name) return client;
  const { nodes } = await ask(client, "/v1/cluster/nodes");
  const beside = nodes.find(
    ({ id, state, address }) => id !== name && state === "up" && address !== "",
  );
  if (beside === undefined) return client;
  const other = await connectBeside(options, beside.address, ANSWER_TIMEOUT_MS);
  // All nodes may be behind one address and not reachable directly. Then any node serves the next
  // request.
  return other.nodeName().then(
    () => other,
    () => client,
  );
}

/** Previews the data movement, rejects a change that the node would reject, and asks for confirmation. */
async function isAgreed(layout: LayoutSummary, question: string, options: Options) {
  const isForced = options["force"] === true;
  if (options["json"] !== true)
    printAnswer(isForced ? asForced(layout) : layout, options, layoutLines);
  const [objection] = layout.preview?.objections ?? [];
  if (objection !== undefined && !isForced)
    // The codes are those of the server.
    throw new HutchError(objection.code as HutchError["code"], objection.detail);
  return confirm(question, options);
}

/** Rewords each "Cannot ACTION: REASON; ADVICE", because the change goes ahead. */
function asForced(layout: LayoutSummary): LayoutSummary {
  const { preview } = layout;
  if (preview === undefined) return layout;
  const objections = preview.objections.map(({ code, detail }) => ({
    code,
    detail: detail.replace(/^Cannot (.+?): ([^;]+).*/, "forced to $1, although $2"),
  }));
  return { ...layout, preview: { ...preview, objections } };
}

async function follow(client: Client, started: unknown, options: Options): Promise<void> {
  const { id } = started as { id: string };
  await followJob(id, options, {
    ask: () => askChange(client, id),
    how: "`hutch layout --watch`",
    failure: "layout-conflict",
  });
}
