/** Prints the rounds of this version beside those of another one. */
import { asRatio, median, printTable, rangeText } from "../support/figures.ts";
import type { Figures } from "./watch.ts";

export function printComparison(
  title: string,
  own: readonly Figures[],
  against: string,
  other: readonly Figures[] | undefined,
): void {
  const rounded = (figure: number): string =>
    figure.toFixed(Number.isInteger(figure) || figure >= 100 ? 0 : 1);
  const textOf = (figures: number[]): string =>
    figures.length > 1 ? rangeText(figures, rounded) : rounded(figures[0]!);
  const lines = Object.keys(own[0]!).map((what) => {
    const [ours, theirs] = [own, other ?? []].map((rounds) =>
      rounds.map((figures) => figures[what]!),
    );
    const ratio = median(ours!) / median(theirs!);
    const compared = other && {
      [`at ${against}`]: textOf(theirs!),
      ratio: Number.isFinite(ratio) ? asRatio(ratio) : "",
    };
    return { what, figure: textOf(ours!), ...compared };
  });
  printTable(title, lines);
}
