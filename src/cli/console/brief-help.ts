/**
 * Help that fits a screen: of many options the chosen ones, each by its first sentence, and of the program one line for
 * each group of commands. `--help-all` shows everything.
 */

import { type Command, Help, type Option } from "commander";

const HELP_OPTIONS = ["help", "help-all"];

export interface BriefHelp {
  /** Names of the options to show, with spaces between them, in their order; without it all but `without`. */
  readonly only?: string;
  readonly without?: string;
  /** Text that is printed below the full help. */
  readonly more?: string;
}

export function briefHelp<Shown extends Command>(
  command: Shown,
  { only, without = "", more = "" }: BriefHelp,
): Shown {
  return shortened(command, more, (help) => {
    const options = new Map(help.visibleOptions(command).map((one) => [one.long!.slice(2), one]));
    const left = without.split(" ");
    const names = only?.split(" ") ?? [...options.keys()].filter((name) => !left.includes(name));
    const chosen = new Set([
      ...names.filter((name) => !HELP_OPTIONS.includes(name)),
      ...HELP_OPTIONS,
    ]);
    const form: Help = Object.create(help, {
      visibleOptions: { value: () => [...chosen].flatMap((name) => options.get(name) ?? []) },
      optionDescription: {
        value: (option: Option) => firstSentence(help.optionDescription(option)),
      },
      // One list: a heading over a single line says less than it takes.
      groupItems: {
        value: (_: unknown, options: readonly Option[]) => new Map([["Options:", options]]),
      },
    });
    return Help.prototype.formatHelp.call(form, command, form);
  });
}

/** A line for each group of commands, with their names. */
export function briefProgramHelp<Shown extends Command>(program: Shown): Shown {
  return shortened(program, "", (help) => {
    const groups = Map.groupBy(help.visibleCommands(program), (command) => command.helpGroup());
    const width = Math.max(...[...groups.keys()].map(({ length }) => length));
    const nothing = { value: () => [] };
    const form: Help = Object.create(help, { visibleCommands: nothing, visibleOptions: nothing });
    const lines = [...groups].map(([heading, commands]) => {
      const names = commands.map((command) => command.name()).join(", ");
      return help.formatItem(help.styleTitle(heading), width, names, help);
    });
    return `${Help.prototype.formatHelp.call(form, program, form)}\n${lines.join("\n")}\n`;
  });
}

/** @param more text that is printed below the full help */
function shortened<Shown extends Command>(
  command: Shown,
  more: string,
  brief: (help: Help) => string,
): Shown {
  let isBrief = true;
  const formatHelp = (shown: Command, help: Help): string => {
    if (shown !== command) return Help.prototype.formatHelp.call(help, shown, help);
    return isBrief ? brief(help) : Help.prototype.formatHelp.call(help, shown, help) + more;
  };
  return command
    .option("--help-all", "show the complete help")
    .configureHelp({ ...command.configureHelp(), formatHelp })
    .on("option:help-all", () => {
      isBrief = false;
      command.help();
    });
}

/** Without its full stop, with the default that may stand behind the last one. */
function firstSentence(text: string): string {
  const [usual = ""] = /\s\(default: [^()]*\)$/.exec(text) ?? [];
  const about = text.slice(0, text.length - usual.length);
  const [first = ""] = about.split(/\.(?:\s+(?=[A-Z])|$)/);
  return first + usual;
}
