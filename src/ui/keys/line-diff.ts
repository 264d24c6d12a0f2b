/** Which lines two texts share, for siblings side by side, and both in one text. */
import { diffArrays } from "diff";

export type Side = "both" | "left" | "right";

export interface DiffLine {
  readonly side: Side;
  readonly text: string;
}

/** The work is quadratic in the differing lines. Above this limit the texts count as entirely different. */
const CHANGED_LINES_MAX = 1000;

export function lineDiff(left: string, right: string): readonly DiffLine[] {
  const a = left.split("\n");
  const b = right.split("\n");
  const parts = diffArrays(a, b, { maxEditLength: CHANGED_LINES_MAX });
  if (parts === undefined) return [...linesOf("left", a), ...linesOf("right", b)];
  return parts.flatMap(({ removed, added, value }) =>
    linesOf(removed ? "left" : added ? "right" : "both", value),
  );
}

const linesOf = (side: Side, texts: readonly string[]): DiffLine[] =>
  texts.map((text) => ({ side, text }));

/** Returns every line of every text, with shared lines once, as a starting point for a merge. */
export function unionOf(texts: readonly string[]): string {
  return texts.reduce((all, text) =>
    lineDiff(all, text)
      .map((line) => line.text)
      .join("\n"),
  );
}
