/**
 * The options, the baseline, the rounds and the output of the suites in `bench/suites`.
 *
 *   --only ROW,ROW      the rows to measure; `--list` prints them, and the suite's options
 *   --rounds 5          in which the contestants take turns
 *   --seconds 5         of one contestant in one round
 *   --warmup SECONDS    of each contestant before the first round
 *   --base COMMIT|DIR   the other version, in a suite that compares two
 *   --quick             one short round on few keys, which shows only that the rows work
 */
import { parseArgs } from "node:util";
import { messageOf } from "../../src/base/errors.ts";
import type { Tally } from "../../src/load/tally.ts";
import { directoryOf } from "./checkouts.ts";
import { printTable } from "./figures.ts";
import { positive, refuse, respelled, selected } from "./options.ts";
import { orderIn } from "./timed-rounds.ts";

type Options = Readonly<Record<string, string | number | boolean>>;

export interface Suite {
  readonly rows: readonly string[];
  /** Its options. One whose default is a number takes only numbers above 0, except for `warmup`. */
  readonly defaults: Options;
  /** The defaults that `--quick` changes. */
  readonly quick?: Options;
  measure(driver: Driver): Promise<void>;
}

const DEFAULTS: Options = { rounds: 5, seconds: 5, warmup: 5, quick: false, list: false };
const QUICK: Options = { rounds: 1, seconds: 1, warmup: 1 };

export class Driver {
  readonly rows: readonly string[];
  readonly roundCount: number;
  readonly seconds: number;
  readonly warmupSeconds: number;
  /** Every option has its default. */
  readonly isStandard: boolean;
  readonly #suite: Suite;
  readonly #options: Options;

  /** A wrong option ends the process, before any server starts. */
  constructor(suite: Suite, args: readonly string[]) {
    const defaults: Options = { only: suite.rows.join(), ...DEFAULTS, ...suite.defaults };
    const given = parsed(defaults, args);
    this.#suite = suite;
    this.#options = {
      ...defaults,
      ...(given["quick"] === true && { ...QUICK, ...suite.quick }),
      ...given,
    };
    for (const [name, value] of Object.entries(defaults))
      if (typeof value === "number") this.number(name);
    this.isStandard = Object.keys(given).every((name) => this.text(name) === `${defaults[name]}`);
    this.rows = selected("only", this.text("only"), suite.rows);
    this.roundCount = this.count("rounds");
    this.seconds = this.number("seconds");
    this.warmupSeconds = this.number("warmup");
  }

  async run(): Promise<void> {
    if (!this.flag("list")) return this.#suite.measure(this);
    for (const [name, value] of Object.entries(this.#options))
      console.log(typeof value === "boolean" ? `--${name}` : `--${name} ${value}`);
  }

  text(name: string): string {
    if (!(name in this.#options))
      throw new Error(`Cannot read --${name}: the suite gives no default`);
    return `${this.#options[name]}`;
  }

  flag(name: string): boolean {
    return this.text(name) === "true";
  }

  number(name: string): number {
    return name === "warmup" && this.text(name) === "0" ? 0 : positive(name, this.text(name));
  }

  count(name: string): number {
    const count = this.number(name);
    return Number.isInteger(count)
      ? count
      : refuse(`Cannot use --${name} "${count}": want an integer`);
  }

  wants(row: string): boolean {
    return this.rows.includes(row);
  }

  /** Returns the directory of the baseline. */
  base(): Promise<string> {
    return directoryOf(this.text("base"));
  }

  /** Returns the figures of each contestant, round by round. */
  async inRounds<Contestant, Figure>(
    contestants: readonly Contestant[],
    measure: (contestant: Contestant, seconds: number) => Promise<Figure>,
    roundCount: number = this.roundCount,
  ): Promise<Map<Contestant, Figure[]>> {
    const figures = new Map(
      contestants.map((contestant): [Contestant, Figure[]] => [contestant, []]),
    );
    for (let round = 0; round < roundCount; round++)
      for (const contestant of orderIn(round, contestants))
        figures.get(contestant)!.push(await measure(contestant, this.seconds));
    return figures;
  }

  /** The warm-up alternates too, because the runtime discards compiled code that has rested for some seconds. */
  async warmUp<Contestant>(
    contestants: readonly Contestant[],
    load: (contestant: Contestant, seconds: number) => Promise<unknown>,
  ): Promise<void> {
    const count = Math.ceil(this.warmupSeconds / this.seconds);
    await this.inRounds(contestants, (each) => load(each, this.warmupSeconds / count), count);
  }

  /** The bench goes on, and exits with 1. */
  fail(what: string, why: unknown): void {
    console.log(`FAILED ${what}:`, why);
    process.exitCode = 1;
  }

  checked(what: string, tally: Tally): Tally {
    if (tally.failed > 0) this.fail(what, tally.problemText().trim());
    return tally;
  }

  print(title: string, rows: readonly object[]): void {
    printTable(`${title}, median of ${this.roundCount} rounds of ${this.seconds} s`, rows);
  }
}

function parsed(defaults: Options, args: readonly string[]): Options {
  const options = Object.fromEntries(
    Object.entries(defaults).map(([name, value]) => [
      name,
      { type: typeof value === "boolean" ? "boolean" : "string" } as const,
    ]),
  );
  try {
    return parseArgs({ args: respelled(args), options }).values as Options;
  } catch (thrown) {
    return refuse(`${messageOf(thrown)}: there are --${Object.keys(defaults).join(", --")}`);
  }
}
