/**
 * A command that reports typing mistakes like any other error: with a sentence and a suggestion.
 * The parser reports the kind of mistake to `exitOverride`. The suggestion is chosen by similar
 * spelling, by prefix, and by the names that other programs use.
 */

import { type Argument, Command, type CommanderError, type Option } from "commander";
import { bucketNameMistake } from "../../base/bucket-name.ts";
import { atHome, isPathPlaceholder } from "../../base/machine/home.ts";
import { nearest } from "../../base/text/nearest.ts";
import { parseWord } from "../../base/text/spellings.ts";
import { homeFolder } from "../../bun/home-folder.ts";
import { runForEach } from "./run-for-each.ts";
import { TypingMistake } from "./terminal.ts";

type OtherWords = Readonly<Record<string, readonly string[]>>;

/** The first candidate that exists is suggested. If none exists, there is no suggestion. */
const OTHER_COMMANDS: OtherWords = {
  set: ["put"],
  write: ["put"],
  add: ["put", "create"],
  incr: ["patch"],
  sadd: ["patch"],
  update: ["patch"],
  expire: ["touch"],
  new: ["create"],
  read: ["get"],
  cat: ["get"],
  ls: ["list"],
  scan: ["list"],
  rm: ["delete", "revoke"],
  del: ["delete", "revoke"],
  start: ["serve"],
  run: ["serve"],
  up: ["serve"],
  server: ["serve"],
  stop: [],
  ps: ["nodes"],
  info: ["status"],
  backup: ["snapshot"],
  show: ["print"],
};

/** These words have no command of their own, and a similar spelling would lead to a harmful one. */
const PHRASES: ReadonlyMap<string, string> = new Map([
  ["restore", "snapshot restore PLACE"],
  ["recover", "snapshot restore PLACE"],
  ["undelete", "snapshot restore PLACE --key BUCKET/KEY --undelete"],
  ["undo", "snapshot restore PLACE --key BUCKET/KEY --overwrite"],
]);

/** Other stores need a command that creates a bucket. */
const CREATING: ReadonlySet<string> = new Set(["create", "new", "add", "make"]);
const CREATION =
  "`hutch buckets set BUCKET` creates a bucket, and `hutch put BUCKET/KEY VALUE` writes to it";

const OTHER_OPTIONS: OtherWords = {
  port: ["listen", "base-port", "url"],
  p: ["listen", "base-port", "url"],
  bind: ["listen", "url"],
  listen: ["base-port"],
  host: ["url"],
  server: ["url"],
  dir: ["data-dir"],
  from: ["start", "from-line"],
  to: ["end"],
  expire: ["ttl", "expires"],
  replicas: ["n"],
  copies: ["n"],
  output: ["out"],
  verbose: ["log-level"],
  password: ["token-file"],
};

/** Word processors replace two dashes with these characters. */
const LONG_DASH = /^[\u2010-\u2015\u2212]+-*/;

export class HutchCommand extends Command {
  /** The examples below its help, which the manual repeats. */
  exampleLines: readonly string[] = [];

  /** The options for each of whose values the command runs once. */
  #repeated: readonly string[] = [];

  /** The options that may be empty. */
  readonly #emptiable = new Set<string>();

  /** The whole command line. Only the program has it, not its commands. */
  #typed: readonly string[] = [];

  constructor(name?: string) {
    super(name);
    this.#reportMistakes();
  }

  /** The inherited settings include the parent's report of mistakes. */
  override copyInheritedSettings(parent: Command): this {
    return super.copyInheritedSettings(parent).#reportMistakes();
  }

  /** Runs the command that the words name. Rejects with a `CommanderError` after help or the version was printed. */
  async run(words: readonly string[]): Promise<void> {
    this.#typed = words;
    this.#answerHelp(words);
    await this.parseAsync(words, { from: "user" });
  }

  override createCommand(name?: string): HutchCommand {
    return new HutchCommand(name);
  }

  /** A shell leaves `--data-dir=~/hutch` as it is. */
  override addOption(option: Option): this {
    const { argChoices, flags, long } = option;
    if (isPathPlaceholder(flags)) option.argParser((path) => atHome(path, homeFolder()));
    if (argChoices !== undefined) option.argParser((text) => choiceOf(text, argChoices, long!));
    // This listener precedes that of the parser.
    this.on(`option:${option.name()}`, (text: unknown) => this.#refuseEmpty(option, text));
    return super.addOption(option);
  }

  /** Lets these options be empty, because that has a meaning. */
  takesEmpty(...flags: readonly string[]): this {
    for (const flag of flags) this.#emptiable.add(flag);
    return this;
  }

  /** An unset variable of a script must not select the default cluster, or all keys. */
  #refuseEmpty(option: Option, text: unknown): void {
    if (text !== "" || this.#emptiable.has(option.long!)) return;
    throw new TypingMistake(
      `Cannot use an empty ${option.long}; check whether a variable is unset`,
      flagsOf(option),
    );
  }

  override addArgument(argument: Argument): this {
    const { argChoices } = argument;
    if (argChoices !== undefined)
      argument.argParser((text) => choiceOf(text, argChoices, argument.name()));
    return super.addArgument(argument);
  }

  /** @param load the function that does the work: it is loaded when the command runs, and gets arguments and options */
  does(load: () => Promise<Parameters<Command["action"]>[0]>): this {
    return this.action(async (...given) => {
      const work = await load();
      // The options and the command object itself follow the arguments.
      await runForEach(this.#repeated, given.at(-2), async (options) =>
        work.call(this, ...given.slice(0, -2), options),
      );
    });
  }

  /** Lets options that select one thing be repeated. The command then runs once for each value. */
  repeatsFor(...names: readonly string[]): this {
    this.#repeated = names;
    for (const option of this.options)
      if (names.includes(option.attributeName()))
        option.argParser((text, before: readonly string[] = []) => [...before, text]);
    return this;
  }

  /** Marks a command that streams much data, and therefore decides itself when its garbage is collected. */
  streams(): this {
    return this.hook("preAction", async () =>
      (await import("./collect-garbage.ts")).startCollectingGarbage(),
    );
  }

  /** Adds example commands below the help. */
  examples(...lines: readonly string[]): this {
    this.exampleLines = lines;
    return this.addHelpText(
      "after",
      ["", "Examples:", ...lines.map((line) => `  ${line}`)].join("\n"),
    );
  }

  #reportMistakes(): this {
    return this.configureOutput({ outputError: () => undefined }).exitOverride((exit) => {
      throw this.#mistakeOf(exit);
    });
  }

  #mistakeOf(exit: CommanderError): Error {
    const { args, options } = this;
    switch (exit.code) {
      case "commander.help":
      case "commander.helpDisplayed":
      case "commander.version":
        return exit;
      case "commander.unknownCommand":
        return this.#unknownWord(args[0]!);
      case "commander.unknownOption":
        return this.#unknownOption(this.parseOptions(args).unknown[0]!);
      case "commander.excessArguments":
        return this.#tooMuch();
      case "commander.missingArgument": {
        const missing = this.registeredArguments[args.length]!;
        return new TypingMistake(`\`${this.#path}\` needs ${missing.name()}`, this.#usage);
      }
      case "commander.missingMandatoryOptionValue": {
        const given = this.opts();
        const flags = flagsOf(
          options.find((it) => it.mandatory && !(it.attributeName() in given))!,
        );
        return new TypingMistake(`\`${this.#path}\` needs ${flags}`, `${this.#usage} ${flags}`);
      }
      case "commander.optionMissingArgument": {
        // Only the last word can lack its value. It may be a group of short options.
        const last = this.#root.#typed.at(-1)!;
        const flag = last.startsWith("--") ? last : `-${last.at(-1)}`;
        const option = options.find(({ long, short }) => flag === long || flag === short)!;
        return new TypingMistake(`${flag} needs a value`, flagsOf(option));
      }
      default:
        return new TypingMistake(exit.message.replace(/^error: /, ""), `${this.#path} --help`);
    }
  }

  /** The parser's own `help` takes one word, and shows all commands if that word is unknown. */
  #answerHelp([word, ...rest]: readonly string[]): void {
    if (word === "help" && this.commands.length > 0) this.#helpOn(rest);
    const below = this.commands.find((command) => command.name() === word);
    if (below instanceof HutchCommand) below.#answerHelp(rest);
  }

  /** @param words as in `hutch help layout stage` */
  #helpOn([word = "", ...rest]: readonly string[]): never {
    if (word === "" || word === "help" || this.commands.length === 0) return this.help();
    const below = this.commands.find((command) => command.name() === word);
    if (below instanceof HutchCommand) return below.#helpOn(rest);
    throw this.#unknownCommand(word, (meant) => `${meant.#path} --help`);
  }

  /** `hutch layout stage`. */
  get #path(): string {
    const { parent } = this;
    return parent instanceof HutchCommand ? `${parent.#path} ${this.name()}` : this.name();
  }

  get #usage(): string {
    return [this.#path, ...this.registeredArguments.map(shown)].join(" ");
  }

  /** Users of other stores expect something else of two groups of commands. */
  #unknownWord(word: string): TypingMistake {
    const mistake = this.#unknownCommand(word);
    const { message, advice } = mistake;
    if (this.name() === "buckets" && CREATING.has(word.toLowerCase()))
      return new TypingMistake(message, CREATION);
    if (this.name() !== "keys") return mistake;
    const bucket = bucketNameMistake(word) === "" ? word : "BUCKET";
    return new TypingMistake(
      message,
      `\`hutch list ${bucket}\` for the keys of a bucket, or \`${advice}\` for the cluster's encryption keys`,
    );
  }

  #unknownCommand(
    word: string,
    advice = (meant: HutchCommand): string => meant.#usage,
  ): TypingMistake {
    const known = this.commands.filter((command) => command instanceof HutchCommand);
    const names = known.map((command) => command.name());
    const few = this.parent === null ? "" : `: there are ${names.join(", ")}`;
    const message = `There is no command "${this.#path} ${word}"${few}`;
    const phrase = this.parent === null ? PHRASES.get(word.toLowerCase()) : undefined;
    if (phrase !== undefined) return new TypingMistake(message, `${this.#path} ${phrase}`);
    const meant = known.find((command) => command.name() === wordFor(word, names, OTHER_COMMANDS));
    if (meant !== undefined) return new TypingMistake(message, advice(meant));
    const isKey = this.parent === null && /^[^/\s]+\/./.test(word);
    return new TypingMistake(message, `${this.#path} ${isKey ? `get ${word}` : "help"}`);
  }

  #unknownOption(flag: string): TypingMistake {
    const [dashes = ""] = /^-*/.exec(flag) ?? [];
    const [word = ""] = flag.slice(dashes.length).split("=");
    const meant = optionFor(word, this.createHelp().visibleOptions(this));
    if (meant?.long === `--${word}` && flag.includes("="))
      return new TypingMistake(`--${word} takes no value`, `--${word}`);
    const message = `\`${this.#path}\` has no option ${flag}`;
    if (meant !== undefined) return new TypingMistake(message, this.#withPort(flag, meant));
    const below = this.commands.flatMap(({ options }) => options);
    const misplaced = below.find(({ long }) => long === `--${word}`);
    return misplaced === undefined
      ? new TypingMistake(message, `${this.#path} --help`)
      : new TypingMistake(
          `${flag} stands behind the command`,
          `${this.#path} COMMAND ${flagsOf(misplaced)}`,
        );
  }

  /** Returns `meant`, with the value that was typed after `flag` if that was a port. */
  #withPort(flag: string, meant: Option): string {
    const typed = this.#root.#typed;
    const [, port = typed[typed.indexOf(flag) + 1] ?? ""] = flag.split("=");
    const flags = flagsOf(meant);
    if (!/^\d{1,5}$/.test(port)) return flags;
    return flags
      .replace("HOST:PORT", `127.0.0.1:${port}`)
      .replace("URLS", `http://127.0.0.1:${port}`)
      .replace("PORT", port);
  }

  get #root(): HutchCommand {
    return this.parent instanceof HutchCommand ? this.parent.#root : this;
  }

  /** More words than the command takes. */
  #tooMuch(): TypingMistake {
    const { args, parent, registeredArguments } = this;
    const dashed = args.find((word) => LONG_DASH.test(word));
    if (dashed !== undefined)
      return new TypingMistake(
        `"${dashed}" begins with a long dash; type two hyphens`,
        dashed.replace(LONG_DASH, "--"),
      );
    // Without a command of its own the group took the first word for an argument of its usual one.
    if (parent instanceof HutchCommand && parent.args[0] === args[0])
      return parent.#unknownWord(args[0]!);
    const [first, second] = registeredArguments;
    if (first?.name() === "BUCKET/KEY" && !args[0]!.includes("/"))
      return new TypingMistake(
        `Cannot use "${args[0]}": want BUCKET/KEY`,
        `${this.#path} ${args[0]}/${args[1]}${second === undefined ? "" : ` ${shown(second)}`}`,
      );
    const rest = args.slice(registeredArguments.length).join(" ");
    if (second?.name() === "VALUE")
      return new TypingMistake(
        `"${rest}" is too much: a value of several words stands between quotes`,
        `${this.#path} ${args[0]} "${args.slice(1).join(" ")}"`,
      );
    return new TypingMistake(`\`${this.#usage}\` takes no "${rest}"`, `${this.#path} --help`);
  }
}

/** In any letter case. @param name of the option or argument */
function choiceOf(text: string, words: readonly string[], name: string): string {
  const word = parseWord(text, words);
  if (word !== undefined) return word;
  const near = nearest(text, words);
  throw new TypingMistake(
    `Cannot use ${name} "${text}": want one of ${words.join(", ")}`,
    near ?? "",
  );
}

function shown(argument: Argument): string {
  return argument.required ? argument.name() : `[${argument.name()}]`;
}

/** `--listen HOST:PORT`. */
function flagsOf(option: Option): string {
  return option.flags.replaceAll(/[<>]/g, "");
}

function optionFor(word: string, options: readonly Option[]): Option | undefined {
  const names = options.flatMap(({ long }) => long?.slice(2) ?? []);
  const meant = wordFor(word, names, OTHER_OPTIONS);
  return meant === undefined ? undefined : options.find(({ long }) => long === `--${meant}`);
}

function wordFor(word: string, known: readonly string[], others: OtherWords): string | undefined {
  const typed = word.toLowerCase();
  if (typed === "") return undefined;
  if (known.includes(typed)) return typed;
  if (Object.hasOwn(others, typed)) return others[typed]!.find((name) => known.includes(name));
  const near = typed.length > 1 ? nearest(typed, known) : undefined;
  return near ?? known.find((name) => name.startsWith(typed));
}
