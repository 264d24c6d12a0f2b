/** docs/commands.md, from the commands and their help texts. */
import type { Command, Option } from "commander";
import { clientCommand } from "../../../src/cli/commands/command-parts.ts";
import { HutchCommand } from "../../../src/cli/console/hutch-command.ts";
import { buildProgram } from "../../../src/cli/program.ts";
import { SETTINGS, SETTING_KEYS, settingName } from "../../../src/config.ts";
import { code, page, table } from "./markdown.ts";

const INTRO = `\`hutch\` without a command runs one node. \`hutch help COMMAND\` prints a short help, and \`--help-all\` the whole one where there is more. Every command ends with one of the [exit codes](exit-codes.md).`;

const CONNECTION_OPTIONS = optionsOf(clientCommand(new HutchCommand(), "any", ""));

export function commandsPage(): string {
  const commands = subcommandsOf(buildProgram());
  const groups = Map.groupBy(commands, (command) => command.helpGroup().replace(/:$/, ""));
  const overview = commands.map((command) => [
    `[${code(command.name())}](#hutch-${command.name()})`,
    command.summary(),
  ]);
  return page(
    "src/cli/commands",
    "# Commands",
    INTRO,
    table(["command", "purpose"], overview),
    "## Connection options",
    "Every command that connects to a node takes these options.",
    optionTable(CONNECTION_OPTIONS),
    ...[...groups].flatMap(([title, group]) => [`## ${title}`, ...group.flatMap(sectionsOf)]),
  );
}

/** The command, and all commands below it. */
function sectionsOf(command: Command): string[] {
  const options = optionsOf(command);
  const own = options.filter((option) => !isSetting(option) && !isConnectionOption(option));
  const connects = options.some(({ long }) => long === "--url");
  const shown = connects ? own : options.filter((option) => !isSetting(option));
  const usage = `${pathOf(command)} ${command.usage().replace("[options]", "")}`;
  const examples = examplesOf(command).map((line) => `- ${code(line)}`);
  return [
    `### ${pathOf(command)}`,
    code(usage.replaceAll(/ +/g, " ").trim()),
    command.description(),
    shown.length > 0 ? optionTable(shown) : "",
    connects ? "The [connection options](#connection-options) apply." : "",
    options.some(isSetting) ? "The [settings](settings.md) of a node are options too." : "",
    examples.length > 0 ? `Examples:\n\n${examples.join("\n")}` : "",
    ...subcommandsOf(command).flatMap(sectionsOf),
  ].filter((paragraph) => paragraph !== "");
}

function optionTable(options: readonly Option[]): string {
  const help = new HutchCommand().createHelp();
  const rows = options.map((option) => [code(option.flags), help.optionDescription(option)]);
  return table(["option", "meaning"], rows);
}

function subcommandsOf(command: Command): Command[] {
  const visible = command.createHelp().visibleCommands(command);
  return visible.filter((child) => child.name() !== "help");
}

function optionsOf(command: Command): Option[] {
  return command.options.filter(({ hidden, long }) => !hidden && long !== "--help-all");
}

function isSetting({ long, description }: Option): boolean {
  return SETTING_KEYS.some(
    (key) => long === `--${settingName(key)}` && description.startsWith(SETTINGS[key].about),
  );
}

function isConnectionOption({ flags }: Option): boolean {
  return CONNECTION_OPTIONS.some((option) => option.flags === flags);
}

function pathOf(command: Command): string {
  return command.parent === null ? command.name() : `${pathOf(command.parent)} ${command.name()}`;
}

function examplesOf(command: Command): string[] {
  const lines = command instanceof HutchCommand ? command.exampleLines : [];
  return lines.map((line) => line.replace(/ +# /, " # "));
}
