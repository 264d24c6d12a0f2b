/**
 * `hutch status`, `nodes` and `hints`: the cluster at a glance, the details of each node, and the
 * hints held for nodes that were down.
 */

import { HutchError } from "../../base/errors.ts";
import { formatBytes, formatSpanMs } from "../../base/text/rounded.ts";
import type { Client } from "../../client/client.ts";
import { readJson } from "../../client/wire/readings.ts";
import type { NodeSummary, ClusterSummary, Zone } from "../../administration/reports.ts";
import type { FindingsReport } from "../../administration/findings.ts";
import { fewNames, uncountedIn } from "../../base/text/uncounted.ts";
import { type Answers, ask, type HeldForNodeJson } from "../../administration/answers.ts";
import { type Cell, type Column, countText, tableLines, bar, shareBar } from "../console/table.ts";
import { type Style, styled, visible } from "../console/terminal.ts";
import { showView } from "../console/view.ts";
import type { Options } from "../console/option-values.ts";
import { briefFindingLines } from "./finding-lines.ts";
import { nodeTableLines, rangeText, statesText, troubleOf, withAll } from "./node-rows.ts";
import { type WithTransfer, askTransfer, transferLines } from "./transfer.ts";

type NodesAnswer = Answers["/v1/cluster/nodes"];

export async function nodes(options: Options): Promise<void> {
  await showView(options, (client) => ask(client, "/v1/cluster/nodes"), nodesLines);
}

const columnsOf = (nodes: readonly NodeSummary[]): readonly Column<NodeSummary>[] => [
  { title: "state", cell: stateCell },
  { title: "node", widthMin: 8, cell: (node) => node.id },
  { title: "address", widthMin: 12, cell: (node) => node.address },
  { title: "peers at", widthMin: 12, dropRank: 5, cell: (node) => node.peerAddress },
  { title: "zone", widthMin: 8, dropRank: 3, cell: ({ zone }) => zoneText(zone) },
  { title: "weight", align: "right", dropRank: 7, cell: (node) => String(node.weight) },
  { title: "partitions", align: "right", dropRank: 2, cell: (node) => node.partitions },
  { title: "keys", align: "right", cell: (node) => node.keys },
  { title: "data", align: "right", dropRank: 1, cell: (node) => formatBytes(node.bytes) },
  ...deadColumns(nodes),
  { title: "phi", align: "right", dropRank: 4, cell: (node) => node.phi.toFixed(2) },
  { title: "incarnation", align: "right", dropRank: 6, cell: (node) => String(node.incarnation) },
  { title: "hints for it", align: "right", cell: hintsCell },
];

/** The column of dead bytes, if any node has some. */
function deadColumns(nodes: readonly NodeSummary[]): readonly Column<NodeSummary>[] {
  const cell = ({ deadBytes }: NodeSummary): string =>
    deadBytes === undefined ? "" : formatBytes(deadBytes);
  return nodes.some(({ deadBytes }) => deadBytes)
    ? [{ title: "dead bytes", align: "right", cell }]
    : [];
}

export function nodesLines({ nodes }: NodesAnswer, width: number): readonly string[] {
  return [...tableLines(columnsOf(nodes), nodes, width), ...uncountedLines(uncountedIn(nodes))];
}

/** A warning that the figures lack these nodes, or no line if there are none. */
export function uncountedLines(names: readonly string[]): string[] {
  if (names.length === 0) return [];
  return [styled("yellow", `incomplete: no figures or hints from ${visible(fewNames(names))}`)];
}

const STATE_STYLES: Readonly<Record<NodeSummary["state"], Style>> = {
  up: "green",
  syncing: "cyan",
  suspect: "yellow",
  down: "red",
  leaving: "magenta",
  left: "dim",
};

export function stateCell({ state, slow }: Pick<NodeSummary, "state" | "slow">): Cell {
  if (slow && state === "up") return { text: "up (slow)", style: "yellow" };
  return { text: state, style: STATE_STYLES[state] };
}

/** Returns "" if the node's zone is unknown. */
export function zoneText(zone?: Zone): string {
  return zone === undefined ? "" : `${zone.dc}/${zone.rack}/${zone.host}`;
}

/** The number of hints for the node, in yellow if there are any. */
export function hintsCell({ hintsFor }: NodeSummary): Cell {
  return hintsFor === 0 ? "0" : { text: countText(hintsFor), style: "yellow" };
}

interface StatusAnswer extends NodesAnswer, Partial<FindingsReport>, WithTransfer {
  readonly cluster: ClusterSummary;
  /** The reporting node. */
  readonly node: string;
}

export async function status(options: Options): Promise<void> {
  await showView(options, askStatus, withAll(options, statusLines));
}

async function askStatus(client: Client): Promise<StatusAnswer> {
  const seen = await client.exchange({ method: "GET", path: "/v1/cluster" }, async (response) => ({
    cluster: (await readJson(response)) as ClusterSummary, // as `Answers` has it
    node: response.headers.get("X-Node") ?? "",
  }));
  const [listed, found, moving] = await Promise.all([
    ask(client, "/v1/cluster/nodes"),
    ask(client, "/v1/cluster/findings").catch(uncheckedReport),
    askTransfer(client),
  ]);
  return { ...seen, ...listed, ...found, ...moving };
}

/** The status is worth showing even if the check fails, for example because the token's rate is used up. */
function uncheckedReport(thrown: unknown): FindingsReport {
  if (!(thrown instanceof HutchError)) throw thrown;
  const message = `No node was checked. ${thrown.message}`;
  const remedy = "Run `hutch doctor`.";
  return {
    findings: [{ code: "node-not-checked", severity: "warning", nodes: [], message, remedy }],
    versions: [],
  };
}

const BAR_PLACES = 10;
const LABEL_PLACES = 12;
const STRAIN_LINES_MAX = 5;

export function statusLines(answer: StatusAnswer, width: number, isAll = false): readonly string[] {
  const { nodes, findings = [], versions = [] } = answer;
  const copies = nodes.reduce((sum, { partitions }) => sum + partitions, 0);
  const share = ({ partitions }: NodeSummary): string =>
    shareBar(copies === 0 ? 0 : partitions / copies, BAR_PLACES);
  const columns: readonly Column<NodeSummary>[] = [
    { title: "state", cell: stateCell },
    { title: "node", widthMin: 8, cell: (node) => node.id },
    { title: "address", widthMin: 12, cell: (node) => node.address },
    { title: "zone", widthMin: 8, dropRank: 2, cell: ({ zone }) => zoneText(zone) },
    { title: "share of replicas", dropRank: 1, cell: share },
    { title: "keys", align: "right", cell: (node) => node.keys },
    { title: "data", align: "right", cell: (node) => formatBytes(node.bytes) },
    ...deadColumns(nodes),
    { title: "hints for it", align: "right", cell: hintsCell },
  ];
  return [
    ...headLines(answer),
    ...pointLines(answer),
    ...transferLines(answer, LABEL_PLACES),
    ...strainLines(nodes, isAll),
    ...briefFindingLines({ ...answer, findings, versions }, width),
    "",
    ...nodeTableLines(columns, nodes, width, {
      isAll,
      rank: troubleOf,
      summary: (rest) =>
        `${statesText(rest)}, with ${rangeText(
          rest.map(({ bytes }) => bytes),
          formatBytes,
        )} each`,
    }),
    ...uncountedLines(uncountedIn(nodes)),
  ];
}

function headLines({ cluster, node }: StatusAnswer): string[] {
  const { name, id, layoutVersion, q, n, nodes, partitions, closedToWrites } = cluster;
  const count = (amount: number, word: string, style: Style): string =>
    amount === 0 ? `0 ${word}` : styled(style, `${countText(amount)} ${word}`);
  return [
    `cluster     ${styled("bold", visible(name))}  ${styled("dim", visible(id))}`,
    `layout      version ${layoutVersion}, ${countText(q)} partitions, ${n} replicas of each key`,
    `nodes       ${count(nodes.up, "up", "green")}, ` +
      `${count(nodes.suspect, "suspect", "yellow")}, ${count(nodes.down, "down", "red")}`,
    `partitions  ${count(partitions.serving, "with all replicas up", "green")}, ` +
      `${count(partitions.syncing, "with one down or syncing", "yellow")}  ` +
      `${bar(partitions.serving / q, BAR_PLACES).trimEnd()}`,
    ...(closedToWrites === undefined
      ? []
      : [
          `writes      ${styled("red", `refused by ${visible(node)}`)}: ${visible(closedToWrites)}`,
        ]),
  ];
}

function pointLines({ pointAgeMs }: StatusAnswer): string[] {
  if (pointAgeMs === undefined) return [];
  return [`backup      the newest recovery point is ${formatSpanMs(pointAgeMs)} old`];
}

/** A line for each node that is slow, and for each that refuses requests. */
function strainLines(nodes: readonly NodeSummary[], isAll: boolean): string[] {
  const slow = nodes.flatMap(({ id, slow, delayMs }) => {
    const delay = delayMs === undefined ? "" : ` delays work by ${countText(delayMs)} ms and`;
    const name = styled("yellow", visible(id));
    return slow ? [`slow        ${name}${delay} leaves its writes to other nodes`] : [];
  });
  const overloaded = nodes.flatMap(({ id, refusedLastMinute: count = 0 }) => {
    const requests = `${countText(count)} ${count === 1 ? "request" : "requests"}`;
    const name = styled("red", visible(id));
    return count > 0 ? [`overloaded  ${name} refused ${requests} in the last minute`] : [];
  });
  const few = (lines: string[]): string[] =>
    isAll || lines.length <= STRAIN_LINES_MAX
      ? lines
      : [
          ...lines.slice(0, STRAIN_LINES_MAX),
          `            and ${countText(lines.length - STRAIN_LINES_MAX)} more`,
        ];
  return [...few(slow), ...few(overloaded)];
}

export async function hints(options: Options): Promise<void> {
  await showView(options, (client) => ask(client, "/v1/admin/hints"), hintsLines);
}

const HINTS_COLUMNS: readonly Column<HeldForNodeJson>[] = [
  { title: "for node", widthMin: 8, cell: ({ node }) => node },
  { title: "hints", align: "right", cell: ({ count }) => count },
  { title: "data", align: "right", cell: ({ bytes }) => formatBytes(bytes) },
  { title: "oldest", dropRank: 1, cell: ({ oldest }) => oldest },
];

export function hintsLines(
  { targets, uncounted = [] }: Answers["/v1/admin/hints"],
  width: number,
): readonly string[] {
  const gap = uncountedLines(uncounted);
  if (targets.length > 0) return [...tableLines(HINTS_COLUMNS, targets, width), ...gap];
  if (gap.length > 0) return ["the nodes that responded hold no hints", ...gap];
  return ["no hints are pending"];
}
