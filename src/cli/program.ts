/**
 * The program: all its commands, and how it ends. An error of a command becomes lines on standard
 * error and the exit code of `exit-codes.ts`.
 */
import { CommanderError } from "commander";
import { observeWith } from "../backup/observer/observer.ts";
import { CHANGE_COMMANDS } from "./commands/change-commands.ts";
import type { Commands } from "./commands/command-parts.ts";
import { KEY_COMMANDS } from "./commands/key-commands.ts";
import { LOOK_COMMANDS } from "./commands/look-commands.ts";
import { OTHER_COMMANDS, versionLine } from "./commands/other-commands.ts";
import { RUN_COMMANDS } from "./commands/run-commands.ts";
import { TRIAL_COMMANDS } from "./commands/trial-commands.ts";
import { briefProgramHelp } from "./console/brief-help.ts";
import { EXIT, exitCodeOf } from "./console/exit-codes.ts";
import { HutchCommand } from "./console/hutch-command.ts";
import { TERMINAL_OBSERVER } from "./console/terminal-observer.ts";
import { complain, styled } from "./console/terminal.ts";

/** Runs the program and sets the exit code; returns when the command is done. */
export async function run(args: readonly string[]): Promise<void> {
  // `hutch list ... | head`: the reader has seen enough, and that is no error.
  process.stdout.on("error", (error: NodeJS.ErrnoException) => {
    // A server does not live by what it prints.
    if (args.length === 0 || args[0] === "serve" || args[0] === "sidecar") return;
    if (error.code !== "EPIPE") throw error;
    process.exit(EXIT.ok);
  });
  // A failed write to standard error cannot be reported anywhere. It must neither stop a node nor change an exit code.
  process.stderr.on("error", () => undefined);
  observeWith(TERMINAL_OBSERVER);
  try {
    // Without arguments, starts a node and suggests the next steps.
    const words = args.length === 0 ? ["serve", "--welcome", "--development"] : args;
    await buildProgram(words[0]).run(words);
  } catch (error) {
    process.exitCode = exitAfter(error);
  }
}

function exitAfter(thrown: unknown): number {
  // The help has been printed; its exit code 0 means that the user asked for it.
  if (thrown instanceof CommanderError) return thrown.exitCode === 0 ? EXIT.ok : EXIT.usage;
  complain(thrown);
  return exitCodeOf(thrown);
}

/**
 * The program with all commands, or with the one that was `typed`, where there is one of that name: to make the others
 * takes a quarter of the start of `hutch get`.
 */
export function buildProgram(typed = ""): HutchCommand {
  const program = new HutchCommand("hutch")
    .description(
      "A leaderless, replicated key-value store with a plain REST interface. Without a command it runs one node.",
    )
    .version(versionLine(), "--version", "print the version")
    // After a command it is an option of that command.
    .enablePositionalOptions()
    .addHelpCommand(
      new HutchCommand("help").argument("[command]").description(HELP_ABOUT).helpGroup("Other:"),
    )
    .configureHelp({
      styleTitle: (text) => styled("bold", text),
      styleCommandText: (text) => styled("cyan", text),
      styleOptionText: (text) => styled("cyan", text),
    })
    .showSuggestionAfterError(false);
  // Completions are made from all of them.
  const isAlone =
    typed === "--version" ||
    (typed !== "completions" && COMMANDS.some(([, commands]) => Object.hasOwn(commands, typed)));
  for (const [heading, commands] of COMMANDS) {
    program.commandsGroup(heading);
    for (const [name, add] of Object.entries(commands))
      if (!isAlone || name === typed) add(program);
  }
  // Below the others the one for help needs no heading of its own.
  for (const command of program.commands)
    if (command.commands.length > 0) command.helpCommand("help [command]", HELP_ABOUT);
  program.examples(
    "hutch                        # run one node",
    "hutch put demo/hello world",
    "hutch get demo/hello",
    "hutch help put               # the options of a command",
    "hutch --help-all             # all commands with summaries",
  );
  return briefProgramHelp(program);
}

const HELP_ABOUT = "show the help of a command";

/** All commands, under the headings of the help. */
const COMMANDS: readonly (readonly [heading: string, commands: Commands])[] = [
  ["Run:", RUN_COMMANDS],
  ["Monitor:", LOOK_COMMANDS],
  ["Keys and buckets:", KEY_COMMANDS],
  ["Administer:", CHANGE_COMMANDS],
  ["Test:", TRIAL_COMMANDS],
  ["Other:", OTHER_COMMANDS],
];
