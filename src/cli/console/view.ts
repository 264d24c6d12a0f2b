/**
 * Shared by `status ring nodes explain`: shows one response as text or JSON, once or every second.
 *
 * On a terminal, `--watch` draws on the alternate screen, then restores the user's screen and
 * prints the last frame below it. Elsewhere it prints one frame after the other. An unreachable
 * node is shown in the frame and does not end the watch.
 */

import { messageOf } from "../../base/errors.ts";
import type { Client } from "../../client/client.ts";
import { isAwayOrBusy } from "../../client/transport/retry.ts";
import { connect } from "./connect.ts";
import { EXIT } from "./exit-codes.ts";
import { AlternateScreen, printAnswer, terminalWidth } from "./screen.ts";
import { note, outputDrained, print, styled, visible } from "./terminal.ts";
import type { Options } from "./option-values.ts";

/** A paused node accepts requests but never responds, so the next address is tried after this time. */
export const VIEW_TIMEOUT_MS = 3000;
const WATCH_INTERVAL_MS = 1000;

/**
 * Shows a response according to `--json`, `--watch` and the terminal.
 *
 * @param lines formats the response for a terminal of the given width
 */
export async function showView<Answer>(
  options: Options,
  ask: (client: Client) => Promise<Answer>,
  lines: (answer: Answer, width: number) => readonly string[],
): Promise<void> {
  const client = connect(options, VIEW_TIMEOUT_MS);
  if (options["watch"] !== true) return printAnswer(await ask(client), options, lines);
  const isJson = options["json"] === true;
  await watch(async () => {
    const answer = await ask(client);
    return isJson ? [JSON.stringify(answer)] : lines(answer, terminalWidth());
  }, isJson);
}

type Picture = () => Promise<readonly string[]>;

/** Draws one frame after the other, until Ctrl-C. */
export async function watch(picture: Picture, isJson: boolean): Promise<void> {
  const isScreen = process.stdout.isTTY === true && !isJson;
  const end = () => {
    screen?.close();
    process.exit(EXIT.ok);
  };
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, end);
  const screen = isScreen ? new AlternateScreen() : undefined;
  try {
    for (;;) {
      const lines = await pictureOrProblem(picture);
      if (screen !== undefined) screen.draw(lines);
      else for (const line of isJson || lines.length === 0 ? lines : [...lines, ""]) print(line);
      await outputDrained();
      await Bun.sleep(WATCH_INTERVAL_MS);
    }
  } finally {
    screen?.close();
  }
}

async function pictureOrProblem(picture: Picture): Promise<readonly string[]> {
  try {
    return await picture();
  } catch (error) {
    if (!isAwayOrBusy(error)) throw error;
    if (process.stdout.isTTY === true) return [styled("red", visible(messageOf(error)))];
    note(`hutch: ${visible(messageOf(error))}`);
    return [];
  }
}
