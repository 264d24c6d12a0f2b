/**
 * The chart of docs/reference/figures.md, with a panel for each processor on one scale. A bar is the ratio of the table's two
 * figures, and its line is the range of the rounds.
 */
import {
  type Results,
  type RowResult,
  labelOf,
  processorOf,
  speedupOf,
} from "../../bench/headline/results.ts";
import { asRatio, median } from "../../bench/support/figures.ts";
import { Svg } from "./svg.ts";

const [WIDTH, LABELS, LEFT, RIGHT, TOP, HEAD, ROW] = [760, 350, 365, 690, 26, 34, 20];
const TITLE = "The speed of hutch relative to etcd, on a logarithmic scale";

interface Bar {
  readonly label: string;
  readonly ratio: number;
  readonly rounds: readonly number[];
}

export function ratios(headlines: readonly Results[]): Svg {
  const panels = headlines.map((results) => ({
    name: `${processorOf(results)}${results.isSmokeRun ? " (smoke run)" : ""}`,
    bars: results.rows.map(barOf),
  }));
  const allBars = panels.flatMap(({ bars }) => bars);
  const all = [0.5, 2, ...allBars.flatMap(({ rounds }) => rounds)];
  const [least, most] = [Math.min(...all), Math.max(...all)];
  const xOf = (ratio: number): number =>
    Math.round(LEFT + ((RIGHT - LEFT) * Math.log(ratio / least)) / Math.log(most / least));
  const height = TOP + panels.length * HEAD + allBars.length * ROW + 6;
  const svg = new Svg(WIDTH, height, TITLE).text(20, 20, TITLE, "bold");
  let y = TOP;
  for (const { name, bars } of panels) {
    y += HEAD;
    svg
      .text(LABELS, y - 10, name, "end small bold")
      .line(xOf(1), y - 6, xOf(1), y + bars.length * ROW, "line dash")
      .text(xOf(1) - 8, y - 10, "slower", "end small quiet")
      .text(xOf(1) + 8, y - 10, "faster", "small quiet");
    for (const { label, ratio, rounds } of bars) {
      const width = Math.abs(xOf(ratio) - xOf(1));
      svg
        .text(LABELS, y + 11, label, "end small")
        .box(xOf(Math.min(1, ratio)), y, width, 14, ratio >= 1 ? "c faded" : "b faded", 2)
        .line(xOf(Math.min(...rounds)), y + 7, xOf(Math.max(...rounds)), y + 7)
        .text(xOf(Math.max(1, ...rounds)) + 8, y + 11, asRatio(ratio), "small bold");
      y += ROW;
    }
  }
  return svg;
}

function barOf(row: RowResult): Bar {
  const [hutch, etcd] = [row.hutch.figures, row.etcd.figures];
  const rounds = hutch.map((figure, round) => speedupOf(row, figure, etcd[round]!));
  return { label: labelOf([row]), ratio: speedupOf(row, median(hutch), median(etcd)), rounds };
}
