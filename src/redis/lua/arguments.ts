/**
 * The arguments of a library function, each as the type that it wants; and sets of such functions. A call pays for the
 * number of its arguments, and `text` for one pass over a string. A function pays for all other work before it does it.
 */
import type { Meter } from "../limits/meter.ts";
import {
  LuaError,
  type LuaFunction,
  LuaTable,
  type LuaValue,
  type Run,
  isText,
  numberOf,
  textOf,
  typeOf,
} from "./values.ts";

/** As many values as a function may return, as in Lua. */
const RESULTS_MAX = 8000;
const CALL_WORK = 3;

export class Arguments {
  readonly all: readonly LuaValue[];
  readonly run: Run;
  readonly meter: Meter;
  readonly #callee: string;

  constructor(all: readonly LuaValue[], callee: string, run: Run) {
    this.all = all;
    this.run = run;
    this.meter = run.meter;
    this.#callee = callee;
    run.meter.pay(CALL_WORK + all.length);
  }

  value(at: number): LuaValue {
    return this.all[at];
  }

  text(at: number): string {
    const text = this.unreadText(at);
    this.meter.scan(text.length);
    return text;
  }

  /** For a function that reads only a part of the string, and pays for that part. */
  unreadText(at: number): string {
    const value = this.all[at];
    if (isText(value)) return textOf(value, this.meter);
    throw this.#wrongType(at, "string");
  }

  number(at: number): number {
    const number = numberOf(this.all[at], this.meter);
    if (number === undefined) throw this.#wrongType(at, "number");
    return number;
  }

  /** Always a safe integer, so that a loop can count from it. */
  integer(at: number, missing?: number): number {
    if (missing !== undefined && this.all[at] === undefined) return missing;
    const whole = Math.trunc(this.number(at)) || 0;
    return Math.max(-Number.MAX_SAFE_INTEGER, Math.min(Number.MAX_SAFE_INTEGER, whole));
  }

  table(at: number): LuaTable {
    const value = this.all[at];
    if (value instanceof LuaTable) return value;
    throw this.#wrongType(at, "table");
  }

  /** `count` results, each from its index. */
  results(count: number, valueAt: (index: number) => LuaValue): LuaValue[] {
    if (count > RESULTS_MAX) throw new LuaError(`too many results to ${this.#callee}`);
    this.meter.pay(1.5 * Math.max(0, count));
    const values: LuaValue[] = [];
    for (let index = 0; index < count; index++) values.push(valueAt(index));
    return values;
  }

  wrong(at: number, reason: string): LuaError {
    return new LuaError(`bad argument #${at + 1} to '${this.#callee}' (${reason})`);
  }

  #wrongType(at: number, wanted: string): LuaError {
    const given = at < this.all.length ? typeOf(this.all[at]) : "no value";
    return this.wrong(at, `${wanted} expected, got ${given}`);
  }
}

export type Member = (args: Arguments) => readonly LuaValue[];
/** No table is in it: all runs share a library, and each gets its own table of the members. */
export type Library = ReadonlyMap<string, Exclude<LuaValue, LuaTable>>;

export function libraryFunction(name: string, member: Member): LuaFunction {
  return (args, run) => member(new Arguments(args, name, run));
}

export function library(
  members: Readonly<Record<string, Member>>,
  constants: Readonly<Record<string, Exclude<LuaValue, LuaTable>>> = {},
): Library {
  const functions = Object.entries(members).map(
    ([name, member]) => [name, libraryFunction(name, member)] as const,
  );
  return new Map([...functions, ...Object.entries(constants)]);
}
