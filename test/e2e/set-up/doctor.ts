/** Reads what `hutch doctor` prints, and turns its advice into settings. */
import { expect } from "bun:test";
import { until } from "../../harness/until.ts";
import type { Machine, Settings } from "./machine.ts";
import { quotedIn } from "./mistake.ts";

/** The text of the finding or note with this heading, such as `problem node-down`, once it matches. */
export async function diagnosis(machine: Machine, heading: string, pattern = /./) {
  const look = async () => {
    const { stdout, exitCode } = await machine.hutch(["doctor"]);
    const entries = stdout.split("\n\n").map((entry) => entry.replaceAll(/\s+/g, " "));
    return { text: entries.find((entry) => entry.startsWith(heading)) ?? "", exitCode, stdout };
  };
  return until(`doctor prints ${heading}`, look, ({ text }) => pattern.test(text), undefined, 250);
}

export async function expectNothingFound(machine: Machine) {
  const look = () => machine.hutch(["doctor"]);
  const isClean = ({ stdout }) => stdout.startsWith("No findings. Checked");
  expect((await until("doctor finds nothing", look, isClean, undefined, 250)).exitCode).toBe(0);
}

/** The words of the first quotation that begins so, without `hutch`. */
export function advised(text: string, start: string) {
  const words = quotedIn(text).find((each) => each.join(" ").startsWith(start));
  if (words === undefined) throw new Error(`no ${start} in: ${text}`);
  return words[0] === "hutch" ? words.slice(1) : words;
}

export function settingsIn(words: readonly string[]): Settings {
  return Object.fromEntries(
    words.flatMap((word, at) => (word.startsWith("--") ? [[word.slice(2), words[at + 1]]] : [])),
  );
}

export async function succeeds(machine: Machine, words: readonly string[]) {
  const { exitCode, stderr } = await machine.hutch(words);
  expect(exitCode, stderr).toBe(0);
}
