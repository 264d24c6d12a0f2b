/** Asks for confirmation before an action that another command cannot undo. */

import { createInterface } from "node:readline/promises";
import { HutchError } from "../../base/errors.ts";
import { shownUrl } from "../../client/wire/node-url.ts";
import { urlsFrom } from "./connect.ts";
import { note } from "./terminal.ts";
import type { Options } from "./option-values.ts";

/** Asks about a change to a cluster, and names its address, which may come from a forgotten `.env`. */
export function confirm(question: string, options: Options): Promise<boolean> {
  return confirmAsIs(`At ${urlsFrom(options).map(shownUrl).join(", ")}: ${question}`, options);
}

/** True for yes: from `--yes`, or typed. Throws `usage` if no prompt is possible. */
export async function confirmAsIs(question: string, options: Options): Promise<boolean> {
  if (options["yes"] === true) return true;
  if (process.stdin.isTTY !== true)
    throw new HutchError(
      "usage",
      `Cannot ask "${question}": standard input is no terminal, say --yes`,
    );
  const terminal = createInterface({ input: process.stdin, output: process.stderr });
  try {
    if (isYes(await terminal.question(`${question} [y/N] `))) return true;
  } finally {
    terminal.close();
  }
  note("nothing was changed");
  return false;
}

/** Anything else is no. */
export function isYes(answer: string): boolean {
  return /^y(es)?$/i.test(answer.trim());
}
