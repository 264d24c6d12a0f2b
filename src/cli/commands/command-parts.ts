/**
 * The structure and options that commands share. Their implementations are loaded lazily, so that
 * `hutch get` never loads the store.
 */

import { type CommandOptions, Option } from "commander";
import { HutchError } from "../../base/errors.ts";
import { type BriefHelp, briefHelp } from "../console/brief-help.ts";
import type { HutchCommand } from "../console/hutch-command.ts";
import { note, visible } from "../console/terminal.ts";

/** The commands below one heading of the help, by name. */
export type Commands = Readonly<Record<string, (program: HutchCommand) => unknown>>;

export const CONFIG_OPTION = "configuration file, TOML or JSON (also HUTCH_CONFIG)";

export const YES = ["--yes", "do not ask for confirmation"] as const;

export const jsonOption = () => new Option("--json", "print JSON");

/** Collects all values of a repeated option. */
export function oneMore(text: string, before: readonly string[] = []): readonly string[] {
  return [...before, text];
}

/** Joins the values of a repeated option that takes a list with commas. */
export function withCommas(text: string, before?: string): string {
  return before === undefined ? text : `${before},${text}`;
}

/** For a list with commas that a later one replaces, as when a script overrides its own default. */
export function lastList(flag: string): (text: string, before?: string) => string {
  return (text, before = text) => {
    if (before !== text)
      note(
        `hutch: warning: only the last ${flag} counts, so "${visible(before)}" is ignored; join lists with commas`,
      );
    return text;
  };
}

/** For the selection of a deletion, where neither the last value nor all values are a safe guess. */
export function onlyOnce(flag: string): (text: string, before?: string) => string {
  return (text, before) => {
    if (before === undefined || before === text) return text;
    throw new HutchError(
      "usage",
      `Cannot take ${flag} twice: a deletion has one selection; run the command once for each`,
    );
  };
}

/** Few users need credentials; `--url` is enough for the others. */
export const USUALLY = { without: "token-file ca config" } satisfies BriefHelp;

/** The options of every command that talks to a node. */
export function clientCommand(
  program: HutchCommand,
  usage: string,
  summary: string,
  { brief = USUALLY, ...how }: CommandOptions & { readonly brief?: BriefHelp } = {},
): HutchCommand {
  const command = program
    .command(usage, how)
    .summary(summary)
    .option("--url <URLS>", "node, or several with commas (also HUTCH_URL)")
    .option("--token-file <FILE>", "file with your token (also HUTCH_TOKEN, the token itself)")
    .addOption(
      new Option("--token <TOKEN>", "the token itself; visible in the process list").hideHelp(),
    )
    .option("--ca <FILE>", "CA certificates (PEM) to trust for HTTPS (also HUTCH_CA)")
    .option("--config <FILE>", `${CONFIG_OPTION}; its listen setting is the default for --url`);
  return briefHelp(command, brief);
}

/** The options of the commands that show a view of the cluster. */
export function viewCommand(
  program: HutchCommand,
  usage: string,
  summary: string,
  how: CommandOptions = {},
): HutchCommand {
  return clientCommand(program, usage, summary, how)
    .addOption(jsonOption())
    .option("--watch", "refresh every second, until Ctrl-C");
}

/** Shared by `hutch scale` and `hutch cluster --autoscale`. */
export const PER_NODE_OPTION = [
  "--per-node <NUMBER>",
  "target requests a second for each node (default: as many as keep it 60 % busy)",
] as const;
export const WINDOW_OPTION = [
  "--window <TIME>",
  "period of load to judge, 30s to 1h. Nodes are added after a quarter of it, and removed after all of it " +
    "(default: 30m)",
] as const;
export const CHANGE_TIME_OPTION = [
  "--max-change-time <TIME>",
  "longest estimated rebalancing to start. A node is removed only if it could be added again in this time " +
    "(default: 2h)",
] as const;
