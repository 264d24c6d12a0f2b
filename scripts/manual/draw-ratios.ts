/** The README's chart. A bar is the ratio of the table's two figures, and its line is the range of the rounds. */
import { type Results, labelOf, speedupOf } from "../../bench/headline/results.ts";
import { asRatio, median } from "../../bench/support/figures.ts";
import { Svg } from "./svg.ts";

const [WIDTH, LABELS, LEFT, RIGHT, TOP, ROW] = [760, 350, 365, 690, 54, 26];

export function ratios({ rows, isSmokeRun }: Results): Svg {
  const bars = rows.map((row) => {
    const [hutch, etcd] = [row.hutch.figures, row.etcd.figures];
    const rounds = hutch.map((figure, round) => speedupOf(row, figure, etcd[round]!));
    return { label: labelOf([row]), ratio: speedupOf(row, median(hutch), median(etcd)), rounds };
  });
  const all = [0.5, 2, ...bars.flatMap(({ rounds }) => rounds)];
  const [least, most] = [Math.min(...all), Math.max(...all)];
  const xOf = (ratio: number): number =>
    Math.round(LEFT + ((RIGHT - LEFT) * Math.log(ratio / least)) / Math.log(most / least));
  const bottom = TOP + bars.length * ROW;
  const title = `The speed of hutch relative to etcd, on a logarithmic scale${isSmokeRun ? " (smoke run)" : ""}`;
  const svg = new Svg(WIDTH, bottom + 6, title).text(20, 20, title, "bold");
  svg.line(xOf(1), TOP - 6, xOf(1), bottom, "line dash");
  svg.text(xOf(1) - 8, TOP - 12, "slower", "end small quiet");
  svg.text(xOf(1) + 8, TOP - 12, "faster", "small quiet");
  for (const [at, { label, ratio, rounds }] of bars.entries()) {
    const y = TOP + at * ROW;
    const width = Math.abs(xOf(ratio) - xOf(1));
    svg
      .text(LABELS, y + 13, label, "end small")
      .box(xOf(Math.min(1, ratio)), y, width, 18, ratio >= 1 ? "c faded" : "b faded", 2)
      .line(xOf(Math.min(...rounds)), y + 9, xOf(Math.max(...rounds)), y + 9)
      .text(xOf(Math.max(1, ...rounds)) + 8, y + 13, asRatio(ratio), "small bold");
  }
  return svg;
}
