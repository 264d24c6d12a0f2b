/**
 * The program that tests and drills start as a process: the executable that `TESTED_PROGRAM` names, or else the source.
 * The runner sets that variable (`scripts/test-run/builds.ts`). The program ends with the process that started it.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";

const ROOT = join(import.meta.dir, "..", "..");

export interface HutchProgram {
  /** What `hutch` is on a command line. */
  readonly words: readonly string[];
  /** Belongs to it; `undefined` is taken out. */
  readonly environment: Readonly<Record<string, string | undefined>>;
}

/** Not in `dist`, where the executable of a checkout may be older than its source. */
export const executableIn = (checkout: string): string => join(checkout, "tested-program", "hutch");

function executableOf(checkout: string): string | undefined {
  if (checkout === ROOT) return process.env["TESTED_PROGRAM"];
  return existsSync(executableIn(checkout)) ? executableIn(checkout) : undefined;
}

/** Of this checkout, or of another one. With modules to preload, it is always the source. */
export function hutchProgram(checkout = ROOT, preloads: readonly string[] = []): HutchProgram {
  const executable = executableOf(checkout);
  if (executable && preloads.length === 0)
    return {
      words: [executable],
      environment: { BUN_BE_BUN: undefined, BUN_OPTIONS: "--no-orphans" },
    };
  const options = ["--no-orphans", ...preloads.map((file) => `--preload=${file}`)];
  return {
    words: [process.execPath, ...options, join(checkout, "src", "cli", "main.ts")],
    environment: { BUN_BE_BUN: "1" },
  };
}

/** For scripts, whatever their environment is. */
export function hutchInShell(checkout = ROOT): string {
  const { words, environment } = hutchProgram(checkout);
  const set = Object.entries(environment).map(([name, value]) =>
    value === undefined ? `-u ${name}` : `${name}=${value}`,
  );
  return ["env", ...set, ...words.map((word) => `"${word}"`)].join(" ");
}
