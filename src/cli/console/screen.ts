/**
 * A terminal's alternate screen, on which frames are drawn in place. The user's own screen is
 * restored afterwards.
 */

import type { Options } from "./option-values.ts";
import { CLEAR_LINE, NO_WRAP, WRAP, harmless, print } from "./terminal.ts";

/** For a terminal that does not report its width. */
const WIDTH_DEFAULT = 80;
const ROWS_DEFAULT = 24;

/** Alternate screen, no cursor, no wrapping of long lines; and back. */
const ENTER = "\x1b[?1049h\x1b[?25l\x1b[?7l";
const LEAVE = "\x1b[?7h\x1b[?25h\x1b[?1049l";
const HOME = "\x1b[H";
const CLEAR_BELOW = "\x1b[J";

/** A pipe has no width limit. */
export function terminalWidth(): number {
  if (process.stdout.isTTY !== true) return Number.POSITIVE_INFINITY;
  return process.stdout.columns || WIDTH_DEFAULT;
}

/** Prints a response as JSON with `--json`, otherwise as lines for the terminal's width. */
export function printAnswer<Answer>(
  answer: Answer,
  { json }: Options,
  lines: (answer: Answer, width: number) => readonly string[],
): void {
  if (json === true) return print(JSON.stringify(answer, null, 2));
  for (const line of lines(answer, terminalWidth())) print(line);
}

/** The number of lines that a frame may have. */
export function terminalRows(): number {
  return Math.max(1, (process.stdout.rows || ROWS_DEFAULT) - 1);
}

export class AlternateScreen {
  #lines: readonly string[] = [];
  #isOpen = true;

  constructor() {
    process.stdout.write(ENTER);
  }

  /** Overwrites in place, as clearing first would flicker; lines beyond the terminal's height are dropped. */
  draw(lines: readonly string[]): void {
    this.#lines = lines;
    process.stdout.write(HOME + inPlace(lines.slice(0, terminalRows())));
  }

  /** @param keepsLast prints the last frame below the earlier output */
  close(keepsLast = true): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    process.stdout.write(LEAVE);
    if (keepsLast) for (const line of this.#lines) print(line);
  }
}

/** Overwrites the previous frame. */
function inPlace(lines: readonly string[]): string {
  return lines.map((line) => `${harmless(line)}${CLEAR_LINE}\n`).join("") + CLEAR_BELOW;
}

/**
 * A few lines of standard error that are drawn again in place, below the earlier output, until they
 * are cleared.
 */
export class Redrawn {
  #height = 0;

  draw(lines: readonly string[]): void {
    const shown = lines.slice(0, Math.max(1, (process.stderr.rows || ROWS_DEFAULT) - 2));
    process.stderr.write(`${NO_WRAP}${this.#up()}${inPlace(shown)}${WRAP}`);
    this.#height = shown.length;
  }

  clear(): void {
    process.stderr.write(`${this.#up()}${CLEAR_BELOW}`);
    this.#height = 0;
  }

  #up(): string {
    return this.#height === 0 ? "" : `\x1b[${this.#height}A`;
  }
}
