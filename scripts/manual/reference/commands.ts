/** docs/reference/commands.md, from the commands and their help texts. */
import type { Command, Option } from "commander";
import { clientCommand } from "../../../src/cli/commands/command-parts.ts";
import { HutchCommand } from "../../../src/cli/console/hutch-command.ts";
import { buildProgram } from "../../../src/cli/program.ts";
import { SETTINGS, SETTING_KEYS, settingName } from "../../../src/config.ts";
import { code, codes, page } from "./markdown.ts";

const INTRO = `\`hutch\` without a command runs one node. \`hutch help COMMAND\` prints a short help with examples, and \`--help-all\` the whole one where there is more. Every command ends with one of the [exit codes](exit-codes.md).

An option with an empty value, as in \`--url "$UNSET"\`, gives exit code 64. Only the filters of \`list\` and \`watch\`, and the [settings](settings.md) whose default is empty, may be empty.`;

const HELP = new HutchCommand().createHelp();
const CONNECTION_OPTIONS = optionsOf(clientCommand(new HutchCommand(), "any", ""));

/** An option that at least this many commands describe alike is explained once. */
const SHARING_COMMANDS_MIN = 2;

export function commandsPage(): string {
  const commands = subcommandsOf(buildProgram());
  const groups = Map.groupBy(commands, (command) => command.helpGroup().replace(/:$/, ""));
  const all = commands.flatMap(familyOf);
  const shared = sharedOptions(all);
  const offline = commands
    .flatMap(offlineOf)
    .map((command) => pathOf(command).replace("hutch ", ""));
  const overview = [...groups].map(([title, group]) => {
    const links = group.map((command) => `[${code(command.name())}](#hutch-${command.name()})`);
    return `- **${title}:** ${links.join(", ")}`;
  });
  return page(
    "src/cli/commands",
    "# Commands",
    INTRO,
    overview.join("\n"),
    "## Connection options",
    `Every command takes these options, except ${codes(offline)}.`,
    optionList(CONNECTION_OPTIONS),
    "## Shared options",
    "A command takes those that its synopsis shows.",
    optionList(shared),
    ...[...groups].flatMap(([title, group]) => [
      `## ${title}`,
      ...group.flatMap(familyOf).flatMap((command) => sectionOf(command, shared)),
    ]),
  );
}

function sectionOf(command: Command, shared: readonly Option[]): string[] {
  const own = listedOptionsOf(command).filter(
    (option) => !shared.some((other) => identityOf(other) === identityOf(option)),
  );
  const path = pathOf(command);
  const synopsis = synopsisOf(command, own);
  const examples = examplesOf(command);
  return [
    `### ${path}`,
    synopsis === path ? "" : code(synopsis),
    command.description(),
    own.length > 0 ? optionList(own) : "",
    optionsOf(command).some(isSetting) ? "The [settings](settings.md) are options too." : "",
    examples.length > 0 ? `Example: ${examples.map(code).join(" or ")}` : "",
  ].filter((paragraph) => paragraph !== "");
}

/** @param own the options that the section explains below the synopsis */
function synopsisOf(command: Command, own: readonly Option[]): string {
  const operands = command
    .usage()
    .replaceAll(/\[(options|command)\]/g, "")
    .trim();
  // A list of options follows, so the synopsis need not repeat it.
  const omitted = own.length > 1 ? own.filter(({ mandatory }) => !mandatory) : [];
  const shown = listedOptionsOf(command).filter((option) => !omitted.includes(option));
  return [
    pathOf(command),
    operands,
    ...shown.filter(({ mandatory }) => mandatory).map(({ flags }) => flags),
    ...shown.filter(({ mandatory }) => !mandatory).map(({ flags }) => `[${flags}]`),
    omitted.length > 0 ? "[OPTIONS]" : "",
  ]
    .filter(Boolean)
    .join(" ");
}

/** Of several meanings of one name, only the most frequent is shared, so that a synopsis is unambiguous. */
function sharedOptions(commands: readonly Command[]): Option[] {
  const byFrequency = [...Map.groupBy(commands.flatMap(listedOptionsOf), identityOf).values()]
    .filter((uses) => uses.length >= SHARING_COMMANDS_MIN)
    .toSorted((a, b) => b.length - a.length)
    .flat();
  return [...Map.groupBy(byFrequency, ({ long }) => long).values()].map((uses) => uses[0]!);
}

function listedOptionsOf(command: Command): Option[] {
  return optionsOf(command).filter(
    (option) => !isSetting(option) && !(connects(command) && isConnectionOption(option)),
  );
}

/** The highest commands below which none connects to a node. */
function offlineOf(command: Command): Command[] {
  return familyOf(command).some(connects) ? subcommandsOf(command).flatMap(offlineOf) : [command];
}

function connects(command: Command): boolean {
  return optionsOf(command).some(({ long }) => long === "--url");
}

function optionList(options: readonly Option[]): string {
  const rows = options.map(optionRow);
  return rows.length === 1
    ? rows[0]!.join(": ")
    : rows.map((row) => `- ${row.join(": ")}`).join("\n");
}

function optionRow(option: Option): string[] {
  return [code(option.flags), HELP.optionDescription(option)];
}

function identityOf(option: Option): string {
  return optionRow(option).join(" ");
}

/** The command, and all commands below it. */
function familyOf(command: Command): Command[] {
  return [command, ...subcommandsOf(command).flatMap(familyOf)];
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

/**
 * The first example that shows an argument, unless the synopsis says as much, and those that need a pipe, a redirection
 * or a comment.
 */
function examplesOf(command: Command): string[] {
  if (!(command instanceof HutchCommand) || subcommandsOf(command).length > 0) return [];
  const path = pathOf(command);
  const known = [...path.split(" "), ...optionsOf(command).map(({ long }) => long)];
  const first = command.exampleLines.find(
    (line) => line.startsWith(path) && line.split(" ").some((word) => !known.includes(word)),
  );
  return command.exampleLines
    .filter((line) => (line === first && !repeatsSynopsis(command, line)) || /[|>#]/.test(line))
    .map((line) => line.replace(/ +# /, " # "));
}

/** Whether an example only puts plain names into the required parts of the synopsis. */
function repeatsSynopsis(command: Command, line: string): boolean {
  const required = optionsOf(command).flatMap(({ mandatory, long }) => (mandatory ? [long] : []));
  return line.split(" ").every((word) => /^[\w.][\w./-]*$/.test(word) || required.includes(word));
}
