/** The commands about this program, its files and its configuration. */
import { existsSync, readFileSync } from "node:fs";
import { Argument } from "commander";
import { VERSION } from "../../base/version.ts";
import { PACKAGE_LICENCES } from "../../bun/own-files.ts";
import type { Shell } from "../completions/completions.ts";
import { briefHelp } from "../console/brief-help.ts";
import { addSettingOptions } from "../console/setting-options.ts";
import { print } from "../console/terminal.ts";
import type { DevOptions } from "../dev/dev-node.ts";
import { type Commands, CONFIG_OPTION, clientCommand } from "./command-parts.ts";

export const OTHER_COMMANDS: Commands = {
  env: (program) =>
    clientCommand(program, "env", "print the variables for a .env file")
      .description(
        "Prints the environment variables with which applications connect to the local node.",
      )
      .examples("hutch env >> .env")
      .does(async () => (await import("../serve/env.ts")).printEnvironment),

  inspect(program) {
    const inspect = program
      .command("inspect")
      .summary("decode a file of a data directory")
      .description("Decodes and verifies a file of a data directory, without changing it.");
    for (const [kind, what] of [
      ["wal", "a segment of the write-ahead log"],
      ["sstable", "an SSTable"],
      ["manifest", "a manifest"],
    ] as const)
      inspect
        .command(`${kind} <FILE>`)
        .description(`Shows ${what}.`)
        .option("--json", "print JSON")
        .examples(`hutch inspect ${kind} .hutch/n1/FILE`)
        .action(async (file, options) =>
          (await import("../inspect/inspect.ts")).inspectFile(kind, file, options),
        );
  },

  config(program) {
    const config = program
      .command("config")
      .summary("show the configuration")
      .description("Shows the configuration.");
    const print = config
      .command("print")
      .description("Prints every setting with its effective value, as a configuration file.")
      .option("--origin", "show the source of each value")
      .option("--json", "print JSON")
      .option("--config <FILE>", CONFIG_OPTION)
      .examples("hutch config print --origin", "hutch config print --config hutch.toml --json")
      .does(async () => (await import("../serve/config-print.ts")).printConfig);
    addSettingOptions(print);
    briefHelp(print, { only: "origin json config" });
  },

  /** For the program that started this one, which does not run on Bun; not for people, and so no part of the help. */
  dev: (program) =>
    program
      .command("dev", { hidden: true })
      .description(
        "Runs one node until its standard input ends. The first line that it prints has its addresses. " +
          "A line of input, such as 31m, advances its clock.",
      )
      .option("--data-dir <DIR>", "data directory; a temporary one unless given")
      .option("--port <PORT>", "HTTP port; a free one unless given", Number)
      .option("--redis-port <PORT>", "Redis port, 0 for a free one; none unless given", Number)
      .examples("hutch dev", "hutch dev --data-dir .hutch/dev")
      .action(runDev),

  completions: (program) =>
    program
      .command("completions")
      .addArgument(new Argument("<SHELL>", "bash, zsh or fish").choices(["bash", "zsh", "fish"]))
      .summary("print a completion script for a shell")
      .description(
        "Prints a script that lets a shell complete commands and options. Generate it again after an upgrade.",
      )
      .examples(
        'eval "$(hutch completions bash)"         # in ~/.bashrc',
        "hutch completions zsh > ~/.zfunc/_hutch  # a folder of your $fpath",
        "hutch completions fish > ~/.config/fish/completions/hutch.fish",
      )
      .action(async (shell: Shell) => {
        const { completionScript } = await import("../completions/completions.ts");
        process.stdout.write(completionScript(program, shell));
      }),

  version: (program) =>
    program
      .command("version")
      .summary("print the version")
      .description("Prints the version of the program and of Bun.")
      .option("--licenses", "print the licences of the bundled libraries instead")
      .action(printVersion),
};

/** Filled in for an executable (`scripts/builds/licences.ts`). */
declare const LICENCE_TEXTS: string;

function printVersion(options: { readonly licenses?: boolean }): void {
  print(options.licenses === true ? licenceTexts() : versionLine());
}

function licenceTexts(): string {
  if (typeof LICENCE_TEXTS === "string") return LICENCE_TEXTS;
  if (existsSync(PACKAGE_LICENCES)) return readFileSync(PACKAGE_LICENCES, "utf8");
  return "This is a checkout: see LICENSE, and node_modules";
}

export function versionLine(): string {
  return `hutch ${VERSION} (bun ${Bun.version}, ${process.platform} ${process.arch})`;
}

async function runDev(options: DevOptions): Promise<void> {
  const { start } = await import("../dev/start.ts");
  const { createInterface } = await import("node:readline");
  const node = await start(options);
  print(node.redisUrl === undefined ? node.url : `${node.url} ${node.redisUrl}`);
  try {
    for await (const line of createInterface(process.stdin)) {
      if (line.trim() === "") continue;
      await node.advanceClock(line);
      print("advanced");
    }
  } finally {
    await node.stop();
  }
}
