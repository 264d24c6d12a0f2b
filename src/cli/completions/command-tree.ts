/** The commands of the program with their options and arguments, as input for the completion scripts. */
import type { Argument, Command, Option } from "commander";

/** The completions for the value of an option, or for an argument: files, folders, some words, or nothing. */
export type Offer = "" | "file" | "directory" | `choice ${string}`;

export interface OptionNode {
  /** With its dashes. */
  readonly flag: string;
  readonly about: string;
  /** `undefined` for an option that takes none. */
  readonly value: Offer | undefined;
}

export interface CommandNode {
  /** `layout stage`; "" is the program itself. */
  readonly path: string;
  readonly commands: readonly { readonly name: string; readonly about: string }[];
  readonly options: readonly OptionNode[];
  /** For all arguments together. */
  readonly offer: Offer;
}

/** Every command with its options and arguments, the program itself first. */
export function commandNodes(command: Command, path = ""): CommandNode[] {
  const help = command.createHelp();
  const commands = help.visibleCommands(command);
  const options = help.visibleOptions(command).filter(({ long }) => long !== undefined);
  const node: CommandNode = {
    path,
    commands: commands.map((child) => ({ name: child.name(), about: aboutOf(child) })),
    options: options.map(optionNode),
    offer: offerForAll(command.registeredArguments),
  };
  const below = commands
    .filter((child) => command.commands.includes(child))
    .flatMap((child) =>
      commandNodes(child, path === "" ? child.name() : `${path} ${child.name()}`),
    );
  return [withDefault(node, below, command), ...helpNodes(node), ...below];
}

/** `hutch help` takes the other commands. */
function helpNodes({ path, commands }: CommandNode): CommandNode[] {
  if (!commands.some(({ name }) => name === "help")) return [];
  const others = commands.filter(({ name }) => name !== "help");
  const helpPath = path === "" ? "help" : `${path} help`;
  return [{ path: helpPath, commands: others, options: [], offer: "" }];
}

/** `hutch layout --watch` is `hutch layout show --watch`. */
function withDefault(
  node: CommandNode,
  below: readonly CommandNode[],
  command: Command,
): CommandNode {
  const name = (command as { readonly _defaultCommandName?: string | null })._defaultCommandName;
  const usual = below.find(({ path }) => path === `${node.path} ${name}`.trim());
  if (name === undefined || name === null || usual === undefined) return node;
  const own = new Set(node.options.map(({ flag }) => flag));
  return {
    ...node,
    options: [...node.options, ...usual.options.filter(({ flag }) => !own.has(flag))],
  };
}

function aboutOf(command: Command): string {
  return command.summary() || command.description();
}

function optionNode(option: Option): OptionNode {
  const takesValue = option.required || option.optional;
  const value = takesValue ? offerFor(option.flags, option.argChoices) : undefined;
  return { flag: option.long!, about: option.description, value };
}

function offerForAll(all: readonly Argument[]): Offer {
  const offers = all.map((argument) => offerFor(`<${argument.name()}>`, argument.argChoices));
  return offers.find((offer) => offer !== "") ?? "";
}

/** Placeholders say what they stand for: `<FILE>`, or the words themselves as in `<map|read>`. */
function offerFor(flags: string, choices: readonly string[] | undefined): Offer {
  const words = choices ?? /<([^>]*\|[^>]*)>/.exec(flags)?.[1]?.split("|");
  if (words !== undefined) return `choice ${words.join(" ")}`;
  if (/[<[](FILE|PATH)[\]>]/.test(flags)) return "file";
  return /[<[]DIR[\]>]/.test(flags) ? "directory" : "";
}

/** The first sentence, short enough for one line beside the word. */
export function shortly(about: string): string {
  const first = about.split(/[;:(]|\. /)[0]!.trim();
  return first.replaceAll(/\s+/g, " ");
}

/** Options of all commands that take a value: a script skips the word after them. */
export function flagsWithValue(nodes: readonly CommandNode[]): string[] {
  const flags = nodes.flatMap(({ options }) =>
    options.filter(({ value }) => value !== undefined).map(({ flag }) => flag),
  );
  return [...new Set(flags)].sort();
}
