/**
 * A row of the table of set-up mistakes. `mistakes.test.ts` runs the `MISTAKES` of each file `*.mistakes.ts` in this
 * folder; `bun test test/e2e/set-up/mistakes.test.ts -t TITLE` runs one.
 *
 * A row makes its mistake on real nodes, takes the remedy from what the program prints, and follows it literally. It
 * ends with `site.expectOneCluster`, or with the refusal that the manual describes.
 */
import type { Site } from "./site.ts";

export interface Mistake {
  readonly title: string;
  /** Why this machine cannot run the row. */
  readonly whyNot?: string | undefined;
  run(site: Site): Promise<void>;
}

/** The commands and flags that a message has in backticks, each as its words. */
export function quotedIn(text: string): string[][] {
  return [...text.replaceAll(/\s+/g, " ").matchAll(/`([^`]+)`/g)].map(([, words]) =>
    words!.split(" "),
  );
}
