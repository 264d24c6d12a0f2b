/** The output of `hutch top`: a summary of the cluster, a row for each node, and the hot keys. */

import { provenCount, writePercent } from "../../base/telemetry/proven-count.ts";
import { percentText } from "../../base/encoding/percent-text.ts";
import type { NodeSummary } from "../../administration/reports.ts";
import { formatBytes } from "../../base/text/rounded.ts";
import type { HotKey, LiveSample } from "../../http/api/live-api.ts";
import { hintsCell, stateCell, uncountedLines } from "./nodes.ts";
import { uncountedIn } from "../../base/text/uncounted.ts";
import { bar, type Cell, type Column, countText, tableLines } from "../console/table.ts";
import { styled, visible } from "../console/terminal.ts";

const HOT_KEYS_MAX = 8;
/** Keys are sampled, so a key that was seen less often may have appeared by chance. */
const HOT_COUNT_MIN = 2;
const BAR_PLACES = 12;

/** A node with its sample, if it sent one; or the total of all reporting nodes. */
interface TopRow {
  readonly node?: NodeSummary;
  readonly samples: readonly LiveSample[];
}

const COLUMNS: readonly Column<TopRow>[] = [
  { title: "state", cell: ({ node }) => (node ? stateCell(node) : "") },
  { title: "node", widthMin: 6, cell: ({ node }) => node?.id ?? { text: "all", style: "dim" } },
  { title: "reads/s", align: "right", cell: (row) => sumCell(row, ({ rates }) => rates.reads) },
  { title: "p50", align: "right", dropRank: 3, cell: (row) => msText(row, "read", "p50") },
  { title: "p99 ms", align: "right", cell: (row) => msText(row, "read", "p99") },
  { title: "writes/s", align: "right", cell: (row) => sumCell(row, ({ rates }) => rates.writes) },
  { title: "p50", align: "right", dropRank: 2, cell: (row) => msText(row, "write", "p50") },
  { title: "p99 ms", align: "right", cell: (row) => msText(row, "write", "p99") },
  { title: "errors/s", align: "right", cell: errorsCell },
  {
    title: "disk",
    align: "right",
    dropRank: 1,
    cell: (row) => sumCell(row, usedBytes, formatBytes),
  },
  { title: "hints for it", align: "right", cell: ({ node }) => (node ? hintsCell(node) : "") },
];

/** @param samples one for each reporting node, and at least one */
export function topLines(samples: readonly LiveSample[], width: number): string[] {
  const newest = samples.reduce((a, b) => (b.atMs > a.atMs ? b : a));
  const rows = newest.nodes.map((node): TopRow => {
    return { node, samples: samples.filter((sample) => sample.node === node.id) };
  });
  const all = samples.length < 2 ? [] : [{ samples }];
  return [
    headLine(newest, samples),
    "",
    ...tableLines(COLUMNS, [...rows, ...all], width),
    ...uncountedLines(uncountedIn(newest.nodes)),
    ...changeLines(newest),
    ...hotLines(samples, width),
  ];
}

function sumCell(
  { node, samples }: TopRow,
  pick: (sample: LiveSample) => number,
  show = rateText,
): Cell {
  const text = samples.length === 0 ? "" : show(sumOf(samples, pick));
  return node ? text : { text, style: "dim" };
}

function errorsCell(row: TopRow): Cell {
  const cell = sumCell(row, ({ rates }) => rates.refused + rates.failed);
  return typeof cell === "string" && cell !== "" && cell !== "0"
    ? { text: cell, style: "red" }
    : cell;
}

function usedBytes({ disk }: LiveSample): number {
  return disk.usedBytes;
}

/** Quantiles of several nodes cannot be added. */
function msText(
  { node, samples }: TopRow,
  kind: "read" | "write",
  quantile: "p50" | "p99",
): string {
  const latency = node && samples[0]?.latency[kind];
  if (!latency || latency.count === 0) return "";
  return latency[quantile].toFixed(latency[quantile] < 10 ? 2 : 1);
}

function sumOf(samples: readonly LiveSample[], pick: (sample: LiveSample) => number): number {
  return samples.reduce((total, sample) => total + pick(sample), 0);
}

function headLine({ cluster }: LiveSample, samples: readonly LiveSample[]): string {
  const { nodes, partitions, q } = cluster;
  const down = nodes.down + nodes.suspect;
  const away = down === 0 ? "" : styled("red", `, ${down} down`);
  const copies =
    partitions.syncing === 0
      ? `all replicas of ${q} partitions are up`
      : styled(
          "yellow",
          `a replica of ${partitions.syncing} partitions is ${down > 0 ? "down" : "syncing"}`,
        );
  const total = sumOf(samples, ({ rates }) => rates.reads + rates.writes);
  return (
    `${styled("bold", visible(cluster.name))}   ${countText(Math.round(total))} requests/s   ` +
    `${nodes.up} up${away}   ${copies}`
  );
}

function changeLines({ change, repair }: LiveSample): string[] {
  const lines: string[] = [];
  if (change !== null)
    lines.push(
      `layout version ${change.version} is under way: ${change.synced} of ${change.nodes} nodes ready`,
    );
  if (repair.progress !== null)
    lines.push(`repair: ${Math.round(repair.progress * 100)} % of this round`);
  return lines.length === 0 ? [] : ["", ...lines];
}

function hotLines(samples: readonly LiveSample[], width: number): string[] {
  const total = sumOf(samples, ({ hotKeys }) => hotKeys.samples);
  const keys = hottest(samples).filter((key) => provenCount(key) >= HOT_COUNT_MIN);
  if (total === 0 || keys.length === 0) return [];
  const share = (key: HotKey): string => {
    const part = provenCount(key) / total;
    return `${bar(part, BAR_PLACES)} ${(part * 100).toFixed(1).padStart(5)} %`;
  };
  const columns: readonly Column<HotKey>[] = [
    {
      title: "hottest keys",
      widthMin: 16,
      cell: (key) => `${key.bucket}/${percentText(key.path) ?? key.path}`,
    },
    { title: "of all requests", cell: share },
    { title: "writes", align: "right", dropRank: 1, cell: writesText },
  ];
  return ["", ...tableLines(columns, keys, width)];
}

function writesText(key: HotKey): string {
  return `${writePercent(key)} %`;
}

/** The same key may be hot on several nodes. */
export function hottest(samples: readonly LiveSample[]): HotKey[] {
  const byKey = new Map<string, HotKey>();
  for (const { hotKeys } of samples)
    for (const key of hotKeys.keys) {
      const name = `${key.bucket}/${key.path}`;
      const other = byKey.get(name);
      const { count = 0, error = 0, writes = 0 } = other ?? {};
      byKey.set(name, {
        ...key,
        count: key.count + count,
        error: key.error + error,
        writes: key.writes + writes,
      });
    }
  return [...byKey.values()].sort((a, b) => provenCount(b) - provenCount(a)).slice(0, HOT_KEYS_MAX);
}

function rateText(rate: number): string {
  return rate > 0 && rate < 10 ? rate.toFixed(1) : countText(Math.round(rate));
}
