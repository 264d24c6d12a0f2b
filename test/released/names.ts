/** The names that programs and scripts use of a checkout: exports, commands and their options. */
import { join } from "node:path";
import type { Command } from "commander";

/** `commands` by their paths: `layout stage`. */
export interface Names {
  readonly exports: Readonly<Record<string, readonly string[]>>;
  readonly commands: Readonly<Record<string, readonly string[]>>;
}

export async function namesIn(checkout: string): Promise<Names> {
  const load = (path: string): Promise<object> => import(join(checkout, "src", path));
  const { buildProgram } = (await load("cli/program.ts")) as { buildProgram: () => Command };
  return {
    exports: {
      hutch: Object.keys(await load("index.ts")).sort(),
      "hutch/client": Object.keys(await load("client/index.ts")).sort(),
      "hutch/dev": Object.keys(await load("cli/dev/start.ts")).sort(),
      "hutch/next": Object.keys(await load("adapters/next/index.ts")).sort(),
      "hutch/unstorage": Object.keys(await load("adapters/unstorage.ts")).sort(),
      "hutch/workers": Object.keys(await load("adapters/workers.ts")).sort(),
    },
    commands: Object.fromEntries(commandsOf(buildProgram(), [])),
  };
}

function commandsOf(command: Command, path: readonly string[]): [string, string[]][] {
  const options = command.options.map(({ flags }) => flags.replace(/[ ,].*/, ""));
  const below = command.commands.flatMap((child) => commandsOf(child, [...path, child.name()]));
  return [[path.join(" "), options.sort()], ...below];
}
