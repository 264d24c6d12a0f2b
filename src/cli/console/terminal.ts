/**
 * The program's output: results on standard output, all else on standard error, and colours only on
 * terminals.
 */

import { styleText } from "node:util";
import { type ErrorCode, HutchError } from "../../base/errors.ts";
import { failureText } from "../../base/text/failure-text.ts";
import { withoutSecrets } from "../../base/text/secrets.ts";
import { visible } from "../../base/text/visible.ts";
import { ownerAdvice } from "./owner-advice.ts";
import { NoAnswer } from "./no-answer.ts";

export { visible };

export type Style = "bold" | "dim" | "red" | "green" | "yellow" | "cyan" | "magenta" | "blue";

const NODE_STYLES: readonly Style[] = ["cyan", "yellow", "green", "magenta", "blue", "red"];

/** One node, one colour, as far as there are colours. */
export function nodeStyle(index: number): Style {
  return NODE_STYLES[index % NODE_STYLES.length]!;
}

/** The text that a node prints on standard output once it is ready; `hutch cluster` waits for it. */
export const READY_MARK = " is ready on ";

/**
 * The same, of a node that shares its machine (`--cores`): it serves the shared address, or it does
 * not come back.
 */
export const SHARING_MARK = " shares ";
export const LEFT_MARK = " has left the cluster";

/** True where colours reach a person who wants them. */
export function isColourful(stream: NodeJS.WriteStream = process.stdout): boolean {
  return stream.isTTY === true && (process.env["NO_COLOR"] ?? "") === "";
}

/** `text` in `style` where standard output is a terminal and `NO_COLOR` is not set. */
export function styled(
  style: Style,
  text: string,
  stream: NodeJS.WriteStream = process.stdout,
): string {
  return isColourful(stream) ? styleText(style, text, { validateStream: false }) : text;
}

export const CLEAR_LINE = "\x1b[K";
export const NO_WRAP = "\x1b[?7l";
export const WRAP = "\x1b[?7h";

/** The control sequences that our own text may contain: colours, tabs and line ends. */
const STEERING = /(\x1b\[[\d;]*m|[\t\n])/;

/**
 * Escapes `text` for a terminal, so that untrusted names, keys and messages in it are displayed
 * literally.
 */
export function harmless(text: string): string {
  const parts = text.split(STEERING);
  return parts.map((part, index) => (index % 2 === 0 ? visible(part) : part)).join("");
}

let lastLineWritten: Promise<unknown> = Promise.resolve();

/** Prints one line of the result. */
export function print(line = ""): void {
  const text = `${harmless(line)}\n`;
  lastLineWritten = new Promise((resolve) => process.stdout.write(text, resolve));
}

/** Waits for the reader of standard output. A loop that prints without it fills the memory when a pipe stalls. */
export async function outputDrained(): Promise<void> {
  // Bun does not set `writableNeedDrain` for a full pipe.
  await lastLineWritten;
}

let lastNoteWritten: Promise<unknown> = Promise.resolve();
let isPassingLineShown = false;

/** Draws a transient line on standard error, such as a bar. The next such line or note replaces it. */
export function drawPassingLine(line: string): void {
  process.stderr.write(`${NO_WRAP}\r${harmless(line)}${CLEAR_LINE}${WRAP}`);
  isPassingLineShown = true;
}

export function clearPassingLine(): void {
  if (isPassingLineShown) process.stderr.write(`\r${CLEAR_LINE}`);
  isPassingLineShown = false;
}

/**
 * Prints one line for the user that is not part of the result. Commands in backticks use the name
 * as invoked.
 */
export function note(line: string): void {
  noteAsIs(line.replaceAll(/`hutch(?=[ `])/g, `\`${NAME}`));
}

/** Like `note`, for a line with stored keys or values. */
export function noteAsIs(line: string): void {
  clearPassingLine();
  const text = `${harmless(line)}\n`;
  lastNoteWritten = new Promise((resolve) => {
    const hasRoom = process.stderr.write(text, resolve);
    if (hasRoom) resolve(undefined);
  });
}

/** Like `outputDrained`, for standard error. */
export async function notesDrained(): Promise<void> {
  await lastNoteWritten;
}

/** A typing mistake, with a suggested correction. */
export class TypingMistake extends HutchError {
  readonly advice: string;

  constructor(message: string, advice: string, code: ErrorCode = "usage") {
    super(code, message);
    this.advice = advice;
  }
}

/** Returns a bind error. For a port in use it adds advice that names the `option` for another port. */
export function withPortAdvice(thrown: unknown, option: string): unknown {
  if (!(thrown instanceof HutchError) || thrown.code !== "port-in-use") return thrown;
  const advice = `stop the other program, or choose another address with ${option}`;
  return new TypingMistake(thrown.message, advice, thrown.code);
}

/** Prints one line per error, with advice where there is any. */
export function complain(thrown: unknown): void {
  const label = styled("red", "hutch:", process.stderr);
  for (const line of failureText(thrown).split("\n"))
    note(`${label} ${visible(withoutSecrets(line))}`);
  const advice = adviceFor(thrown);
  if (advice !== "") note(`${styled("dim", "try:", process.stderr)} ${asCalled(advice)}`);
}

/**
 * A code has many causes, and its advice is printed for all of them. So no entry deletes data, forces a change or
 * repeats a write: such a remedy belongs to the one error that it mends.
 */
const ADVICE: Readonly<Partial<Record<ErrorCode, string>>> = {
  "node-unreachable":
    "start a node with `hutch serve`, or name a running one with --url or HUTCH_URL",
  unauthenticated:
    "authenticate with --token-file FILE, or HUTCH_TOKEN; `hutch token create` makes tokens",
  forbidden: "another token; `hutch token list` shows the roles, buckets and prefixes of each",
  "wrong-cluster": "ask the node by an address of its own, or give it that name with --host-names",
  "port-in-use": "stop the other program, or choose another address with --listen",
  "data-dir-unusable":
    "check the path, and that its volume is mounted and writable; a new node can take another --data-dir DIR",
  "permission-denied": "take a folder or port that you may use: --data-dir DIR, --listen HOST:PORT",
  "data-dir-in-use": "stop the other process, or give a new node its own --data-dir",
  "node-alive": "`hutch leave NODE` hands its data over first",
  "layout-conflict": "`hutch layout` shows what is staged and under way",
  "absence-unproven": "`hutch status` shows which nodes are down; the key may exist",
  overloaded: "`hutch top` shows what keeps the node busy",
  "rate-limited": "send fewer requests with this token, or use one with a higher limit",
  "too-many-siblings": "`hutch get` shows the siblings, and the command that resolves them",
  "wrong-type": "`hutch get` shows the value",
  "disk-full": "enlarge the node's disk, or free space on it",
  "cache-full": "`hutch buckets` shows the size and the policy of each cache",
  "quota-exceeded":
    "`hutch buckets` shows its size, and `hutch buckets set BUCKET --quota-bytes SIZE` raises the quota",
};

/** No command sends the idempotency key of an earlier one, so a node cannot recognise its repeat. */
const UNCERTAIN_ADVICE =
  "check the result before you repeat the command, because the write may have been applied, or may still be";

function adviceFor(thrown: unknown): string {
  if (thrown instanceof TypingMistake) return thrown.advice;
  if (!(thrown instanceof HutchError)) return ownerAdvice(thrown);
  const { cause } = thrown;
  const ofConnection = cause instanceof NoAnswer ? cause.advice : "";
  if (isUncertain(thrown)) return [UNCERTAIN_ADVICE, ofConnection].filter(Boolean).join("; ");
  if (ofConnection !== "") return ofConnection;
  // The usual advice is about a node, and does not fit a place of backups.
  return "place" in thrown.data ? "" : ownerAdvice(cause) || (ADVICE[thrown.code] ?? "");
}

/** A lost response and the failure of a proxy have other codes than a node's own timeout. */
function isUncertain({ code, retry }: HutchError): boolean {
  return code === "write-indeterminate" || retry === "safe-with-idempotency-key";
}

/** The script `hutch` says how it was called: `./hutch` in a checkout, `npx hutch` beside an application. */
const named = process.env["_HUTCH"] ?? "";
const NAME = /^(?:[\w./-]+|npx hutch)$/.test(named) ? named : "hutch";

/**
 * Commands as people can paste them.
 *
 * @param text one that begins with `hutch`, or a sentence with some between backticks
 */
export function asCalled(text: string): string {
  return NAME === "hutch" ? text : text.replaceAll(/(^|`)hutch(?=[ `])/g, `$1${NAME}`);
}
