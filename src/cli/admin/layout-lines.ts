/**
 * The layout as text: each node's share, the staged changes, the data they would move, and the
 * progress of a change.
 */

import type {
  ChangeSummary,
  DcLoss,
  LayoutNode,
  LayoutSummary,
  PreviewSummary,
  SpreadSummary,
  StagedChange,
} from "../../administration/reports.ts";
import { thinNodeFindings } from "../../administration/thin-nodes.ts";
import { formatBytes } from "../../base/text/rounded.ts";
import { type Cell, type Column, bar, countText, counted, shareBar } from "../console/table.ts";
import { nodeStyle, styled, visible } from "../console/terminal.ts";
import { nodeTableLines, rangeText } from "./node-rows.ts";
import { zoneText } from "./nodes.ts";
import { type WithTransfer, transferLines } from "./transfer.ts";

const BAR_PLACES = 20;
const LABEL_PLACES = 10;
const ALL_HINT = "`hutch layout --all`";
/** A longer list is available in the JSON output. */
const PARTITIONS_SHOWN_MAX = 10;

/** @param width terminal columns */
export function layoutLines(
  layout: LayoutSummary & WithTransfer,
  width: number,
  isAll = false,
): readonly string[] {
  const { version, q, n, spread, change, staged, conflicts, preview } = layout;
  const lines = [
    `layout    version ${version}, ${countText(q)} partitions, ${counted(n, "replica")} of each`,
    `spread    ${spreadText(spread)}`,
    ...labelled("", (spread.without ?? []).map(lossText)),
    ...labelled("conflict", conflicts.map(conflictText)),
    ...labelled("change", change === null ? [] : changeLines(change)),
    ...labelled("replicas", incompleteLines(layout.transfer?.incompletePartitions ?? 0)),
    ...transferLines(layout, LABEL_PLACES),
    ...labelled("absent", absentLines(layout.passedOver ?? [])),
    ...labelled("staged", staged.map(stagedText)),
  ];
  if (preview !== undefined) return [...lines, "", ...previewLines(layout, width, isAll)];
  const warnings = thinNodeFindings(layout.nodes).map(({ message }) =>
    styled("yellow", visible(message)),
  );
  return [...lines, ...labelled("warning", warnings), "", ...loadLines(layout, width, isAll)];
}

/** Puts the first line after the label, and the others below it. */
function labelled(label: string, lines: readonly string[]): string[] {
  return lines.map((line, at) => `${(at === 0 ? label : "").padEnd(LABEL_PLACES)}${line}`);
}

function spreadText({ widest, least, below }: SpreadSummary): string {
  const could = [
    counted(widest.dcs, "data centre"),
    counted(widest.racks, "rack"),
    counted(widest.hosts, "host"),
  ].join(", ");
  if (below.length === 0)
    return `the replicas of each partition span ${could}, the widest possible spread`;
  const shown = below.slice(0, PARTITIONS_SHOWN_MAX).join(", ");
  const more = below.length > PARTITIONS_SHOWN_MAX ? ", ..." : "";
  const worst = `${least.dcs}, ${least.racks} and ${least.hosts}`;
  return styled(
    "yellow",
    `${countText(below.length)} partitions could span ${could}, but span as few as ${worst}: ${shown}${more}`,
  );
}

/** The spread of the replicas says little about how many survive the loss of a whole data centre. */
function lossText({ dc, copies, quorums }: DcLoss): string {
  const share = quorums === 1 ? "every partition" : `${Math.floor(quorums * 100)} % of them`;
  const left = `at least ${counted(copies, "replica")} of each partition`;
  const text = `without ${visible(dc)}: ${left}, a quorum of ${share}`;
  return quorums === 1 ? text : styled("yellow", text);
}

/** The OpenAPI document defines the fields. */
function conflictText(conflict: Readonly<Record<string, unknown>>): string {
  const { version, contents } = conflict as { version: number; contents: readonly unknown[] };
  return styled("red", `version ${version} was made ${contents.length} times, differently`);
}

function incompleteLines(partitions: number): string[] {
  const lacking = counted(partitions, "partition lacks", "partitions lack");
  return partitions === 0 ? [] : [styled("yellow", `${lacking} a complete replica`)];
}

function absentLines(passedOver: readonly string[]): string[] {
  if (passedOver.length === 0) return [];
  return [
    styled("yellow", `a layout change has passed over ${passedOver.map(visible).join(", ")}`),
    "their partitions have fewer replicas and keep their tombstones: start, remove or replace them",
  ];
}

function changeLines(change: ChangeSummary): string[] {
  const { version, readVersion, nodes, acknowledged, synced, transfers, waitingFor } = change;
  const lines = [
    `on the way to version ${version}; reads use version ${readVersion}`,
    `${acknowledged} of ${nodes} nodes have acknowledged, ${synced} have handed over  ` +
      `${bar(synced / nodes, BAR_PLACES).trimEnd()}`,
    `this node has handed over ${countText(transfers.done)} of ${countText(transfers.total)} ` +
      `replicas, ${formatBytes(change.bytesSent)}`,
  ];
  if (waitingFor.length === 0) return lines;
  const names = waitingFor.map(visible).join(", ");
  return [
    ...lines,
    styled("yellow", `waiting for ${names}: start it, or replace or remove it if it is lost`),
  ];
}

const ACTION_WORDS: Readonly<Record<StagedChange["action"], string>> = {
  join: "joins",
  leave: "leaves",
  remove: "is removed",
  update: "",
  unknown: "a change that only a later version knows",
};

/** `n4: weight 2, in dc1/r2/h4`. */
function stagedText({ id, action, weight, zone, replaces }: StagedChange): string {
  const facts = [
    replaces === undefined ? ACTION_WORDS[action] : `takes the place of ${visible(replaces)}`,
    weight === undefined ? "" : `weight ${weight}`,
    zone === undefined ? "" : `in ${visible(zoneText(zone))}`,
  ];
  return `${visible(id)}: ${facts.filter((fact) => fact !== "").join(", ")}`;
}

function loadLines({ nodes, q, n }: LayoutSummary, width: number, isAll: boolean): string[] {
  const columns: readonly Column<LayoutNode>[] = [
    { title: "node", widthMin: 8, cell: nodeCell },
    { title: "zone", widthMin: 8, dropRank: 1, cell: ({ zone }) => zoneText(zone) },
    { title: "weight", align: "right", dropRank: 2, cell: ({ weight }) => String(weight) },
    { title: "partitions", align: "right", cell: ({ partitions }) => partitions },
    {
      title: "share of replicas",
      cell: ({ partitions }) => shareBar(partitions / (q * n), BAR_PLACES),
    },
  ];
  return nodeTableLines(columns, nodes, width, {
    isAll,
    hint: ALL_HINT,
    rank: ({ partitions }) => Math.abs(partitions - (q * n) / nodes.length),
    summary: (rest) => `${rangeText(rest.map(({ partitions }) => partitions))} partitions each`,
  });
}

function nodeCell({ id }: { readonly id: string }, index: number): Cell {
  return { text: id, style: nodeStyle(index) };
}

type NodeLoad = PreviewSummary["nodes"][number];

/** The data that applying the staged changes would move, node by node. */
function previewLines(layout: LayoutSummary, width: number, isAll: boolean): string[] {
  const preview = layout.preview!; // the caller has looked
  const places = placesOf(layout);
  const total = preview.nodes.reduce((sum, { after }) => sum + after, 0);
  const columns: readonly Column<NodeLoad>[] = [
    { title: "node", widthMin: 8, cell: nodeCell },
    { title: "zone", widthMin: 8, dropRank: 3, cell: ({ id }) => zoneText(places.get(id)?.zone) },
    {
      title: "weight",
      align: "right",
      dropRank: 4,
      cell: ({ id }) => `${places.get(id)?.weight ?? ""}`,
    },
    { title: "now", align: "right", cell: ({ before }) => before },
    { title: "then", align: "right", cell: ({ after }) => after },
    { title: "in", align: "right", dropRank: 1, cell: ({ incoming }) => incoming },
    { title: "out", align: "right", dropRank: 1, cell: ({ outgoing }) => outgoing },
    { title: "to receive", align: "right", cell: ({ bytesIn }) => formatBytes(bytesIn) },
    {
      title: "share of replicas after",
      dropRank: 2,
      cell: ({ after }) => shareBar(after / Math.max(1, total), BAR_PLACES),
    },
  ];
  const table = nodeTableLines(columns, preview.nodes, width, {
    isAll,
    hint: ALL_HINT,
    rank: ({ incoming, outgoing }) => incoming + outgoing,
    summary: (rest) => `${rangeText(rest.map(({ after }) => after))} partitions each`,
  });
  return [...table, "", ...summaryLines(preview)];
}

/** The zone and weight of each node after the staged changes. */
function placesOf({ nodes, staged }: LayoutSummary) {
  const places = new Map<string, Pick<StagedChange, "zone" | "weight">>();
  for (const { id, ...changed } of [...nodes, ...staged])
    places.set(id, { ...places.get(id), ...changed });
  return places;
}

function summaryLines({
  version,
  moves,
  spread,
  objections,
  warnings = [],
}: PreviewSummary): string[] {
  const what =
    moves.partitions === 0
      ? "moves nothing"
      : `moves ${counted(moves.partitions, "replica")} of partitions, about ${formatBytes(moves.bytes)}`;
  return [
    `version ${version} ${what}`,
    ...(Bun.deepEquals(spread.before, spread.after) ? [] : [`then ${spreadText(spread.after)}`]),
    ...warnings.map((warning) => styled("yellow", visible(warning))),
    ...objections.map(({ detail }) => styled("red", visible(detail))),
  ];
}
