/** `hutch ring`: the distribution of the partitions, or the replicas of one key. */

import type { Client } from "../../client/client.ts";
import type { KeyRoute, NodeSummary, RingSummary } from "../../administration/reports.ts";
import { ask } from "../../administration/answers.ts";
import { splitAddress } from "../console/connect.ts";
import { nodeTableLines, rangeText, withAll } from "./node-rows.ts";
import { stateCell, zoneText } from "./nodes.ts";
import { type Cell, type Column, countText, shareBar } from "../console/table.ts";
import { isColourful, nodeStyle, styled, visible } from "../console/terminal.ts";
import { showView } from "../console/view.ts";
import type { Options } from "../console/option-values.ts";

interface RingAnswer {
  readonly nodes: readonly NodeSummary[];
  readonly ring: RingSummary;
}

interface RouteAnswer {
  readonly nodes: readonly NodeSummary[];
  readonly key: string;
  readonly route: KeyRoute;
}

export async function ring(options: Options): Promise<void> {
  const { key } = options;
  if (typeof key !== "string") return showView(options, askRing, withAll(options, ringLines));
  splitAddress(key);
  await showView(options, (client) => askRoute(client, key), withAll(options, routeLines));
}

async function askRing(client: Client): Promise<RingAnswer> {
  return {
    ring: await ask(client, "/v1/cluster/ring"),
    ...(await ask(client, "/v1/cluster/nodes")),
  };
}

async function askRoute(client: Client, key: string): Promise<RouteAnswer> {
  const path = `/v1/cluster/ring?key=${encodeURIComponent(key)}`;
  const route = (await client.json(path)) as KeyRoute;
  return { key, route, ...(await ask(client, "/v1/cluster/nodes")) };
}

const BAR_PLACES = 20;

export function ringLines(
  { ring, nodes }: RingAnswer,
  width: number,
  isAll = false,
): readonly string[] {
  const { layoutVersion, q, partitions } = ring;
  const byName = new Map(nodes.map((node) => [node.id, node]));
  const copies = partitions.flatMap(({ owners }) => owners);
  const firsts = partitions.map(({ owners }) => owners[0] ?? "");
  const [copiesOf, firstsOf] = [counterOf(copies), counterOf(firsts)];
  // Nodes without partitions get a line too, unless they have left.
  const names = nodes.filter(({ state }) => state !== "left").map(({ id }) => id);
  const columns: readonly Column<string>[] = [
    { title: "node", widthMin: 8, cell: (name, at) => ({ text: name, style: nodeStyle(at) }) },
    { title: "zone", widthMin: 8, cell: (name) => zoneText(byName.get(name)?.zone) },
    { title: "weight", align: "right", dropRank: 2, cell: (name) => `${byName.get(name)!.weight}` },
    { title: "partitions", align: "right", cell: (name) => copiesOf(name) },
    {
      title: "as first replica",
      align: "right",
      dropRank: 1,
      cell: (name) => firstsOf(name),
    },
    {
      title: "share of replicas",
      cell: (name) => shareBar(copiesOf(name) / Math.max(1, copies.length), BAR_PLACES),
    },
  ];
  const serving = partitions.filter(({ state }) => state === "serving").length;
  return [
    `layout version ${layoutVersion}, ${countText(q)} partitions: ${countText(serving)} with ` +
      `all replicas up, ${countText(q - serving)} with one down or syncing`,
    `the replicas of a partition span ${spreadText(ring, byName)}`,
    "",
    ...nodeTableLines(columns, names, width, {
      isAll,
      rank: (name) => Math.abs(copiesOf(name) - copies.length / names.length),
      summary: (rest) => `${rangeText(rest.map(copiesOf))} partitions each`,
    }),
    ...mapLines(firsts, names),
  ];
}

function counterOf(words: readonly string[]): (word: string) => number {
  const groups = Map.groupBy(words, (word) => word);
  return (word) => groups.get(word)?.length ?? 0;
}

/** A rack name is unique only within its data centre, and a host name only within its rack. */
const LEVELS: readonly (readonly [string, string, (zone: NodeSummary["zone"]) => string])[] = [
  ["data centre", "data centres", ({ dc }) => dc],
  ["rack", "racks", ({ dc, rack }) => `${dc}/${rack}`],
  ["host", "hosts", zoneText],
];

/** `1 data centre, 2 to 3 racks, 3 hosts`. */
function spreadText({ partitions }: RingSummary, byName: ReadonlyMap<string, NodeSummary>): string {
  return LEVELS.map(([one, many, placeOf]) => {
    const counts = partitions.map(
      ({ owners }) =>
        new Set(owners.map((owner) => placeOf(byName.get(owner)?.zone ?? NOWHERE))).size,
    );
    const least = counts.reduce((a, b) => Math.min(a, b), counts[0] ?? 0);
    const most = counts.reduce((a, b) => Math.max(a, b), 0);
    const amount = least === most ? `${most}` : `${least} to ${most}`;
    return `${amount} ${most === 1 ? one : many}`;
  }).join(", ");
}

const NOWHERE = { dc: "", rack: "", host: "" };

const MAP_PLACES = 64;
/** A larger ring is too big to draw. */
const MAP_PARTITIONS_MAX = 1024;

/**
 * The ring laid out in lines: one block per partition, in the colour of its first replica. Empty
 * without colours.
 */
function mapLines(firsts: readonly string[], names: readonly string[]): string[] {
  if (!isColourful() || firsts.length > MAP_PARTITIONS_MAX) return [];
  const blocks = firsts.map((name) => styled(nodeStyle(Math.max(0, names.indexOf(name))), "■"));
  const lineCount = Math.ceil(blocks.length / MAP_PLACES);
  const lines = Array.from({ length: lineCount }, (_, at) =>
    blocks.slice(at * MAP_PLACES, (at + 1) * MAP_PLACES).join(""),
  );
  return ["", ...lines];
}

export function routeLines(
  { key, route, nodes }: RouteAnswer,
  width: number,
  isAll = false,
): readonly string[] {
  const byName = new Map(nodes.map((node) => [node.id, node]));
  const { partition, owners, fallbacks } = route;
  const roleOf = (at: number): Cell =>
    at < owners.length ? { text: "owner", style: "bold" } : "fallback";
  const columns: readonly Column<string>[] = [
    { title: "place", align: "right", cell: (_, at) => String(at + 1) },
    { title: "role", cell: (_, at) => roleOf(at) },
    { title: "node", widthMin: 8, cell: (name) => name },
    { title: "state", cell: (name) => stateCell(byName.get(name) ?? { state: "down" }) },
    { title: "address", widthMin: 12, cell: (name) => byName.get(name)?.address ?? "" },
    { title: "zone", widthMin: 8, dropRank: 1, cell: (name) => zoneText(byName.get(name)?.zone) },
  ];
  return [
    `${visible(key)} is in partition ${partition}`,
    "",
    ...nodeTableLines(columns, [...owners, ...fallbacks], width, {
      isAll,
      rank: () => 0,
      summary: () => "further fallback nodes",
    }),
  ];
}
