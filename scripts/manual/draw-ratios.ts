/** The chart at the top of bench/README.md. It takes each ratio from the table in which that page reports it. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Svg } from "./svg.ts";

const PAGE = join(import.meta.dir, "..", "..", "bench", "README.md");
const CLUSTER = "Three nodes against etcd";
const STRONG = "Strong keys against etcd";
const STORE = "One store, in process";
const BARS: readonly (readonly [label: string, section: string, row: string, peer: string])[] = [
  ["quorum reads / etcd", CLUSTER, "GET", "etcd"],
  ["quorum writes / etcd", CLUSTER, "PUT", "etcd"],
  ["rate at a p99 of 10 ms / etcd", CLUSTER, "reference workload", "etcd"],
  ["linearizable reads / etcd", STRONG, "GET", "etcd"],
  ["linearizable writes / etcd", STRONG, "PUT", "etcd"],
  ["quorum reads / NATS KV (one replica)", CLUSTER, "GET", "NATS KV"],
  ["quorum writes / NATS KV (no sync)", CLUSTER, "PUT", "NATS KV"],
  ["Redis GET / Redis", "The Redis port", "GET", "Redis"],
  ["durable Redis SET / Redis", "The Redis port", "SET", "Redis"],
  ["durable puts of the store / LevelDB", STORE, "durable puts, 64 writers", "LevelDB"],
];
const [WIDTH, LEFT, RIGHT, TOP, ROW] = [720, 270, 660, 54, 26];

type Ratio = readonly [median: number, lowest: number, highest: number];

function ratioIn(page: string, section: string, row: string, peer: string): Ratio {
  const text = page.split(/^## /m).find((part) => part.startsWith(`${section}\n`));
  const rows = text?.split("\n").map((line) => line.split("|").map((cell) => cell.trim())) ?? [];
  const heading = `ratio to ${peer}`;
  const column = rows.find((cells) => cells.includes(heading))?.indexOf(heading) ?? -1;
  const cell = rows.find((cells) => cells[1] === row)?.[column];
  const found = cell?.match(/([\d.]+)x \(([\d.]+) to ([\d.]+)\)/);
  if (!found) throw new Error(`Cannot find the ${heading} of "${row}" in "${section}" in ${PAGE}`);
  return [Number(found[1]), Number(found[2]), Number(found[3])];
}

export function ratios(): Svg {
  const page = readFileSync(PAGE, "utf8");
  const bars = BARS.map(([label, ...place]) => [label, ratioIn(page, ...place)] as const);
  const widest = Math.max(...bars.flatMap(([, ratio]) => ratio));
  const xOf = (ratio: number): number => LEFT + ((RIGHT - LEFT) * ratio) / widest;
  const bottom = TOP + bars.length * ROW;
  const title = "The rate of hutch divided by that of a peer: median and range";
  const svg = new Svg(WIDTH, bottom + 6, title).text(20, 20, title, "bold");
  svg.line(xOf(1), TOP - 6, xOf(1), bottom, "line dash");
  svg.text(xOf(1), TOP - 12, "equal", "mid small quiet");
  for (const [at, [label, [median, lowest, highest]]] of bars.entries()) {
    const y = TOP + at * ROW;
    svg
      .text(LEFT - 10, y + 13, label, "end small")
      .box(LEFT, y, xOf(median) - LEFT, 18, median >= 1 ? "c faded" : "b faded", 2)
      .line(xOf(lowest), y + 9, xOf(highest), y + 9)
      .text(xOf(Math.max(1, highest)) + 8, y + 13, `${median.toFixed(2)}x`, "small bold");
  }
  return svg;
}
