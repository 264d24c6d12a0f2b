/** The functions of Lua that scripts call without a table's name. */
import { type Arguments, library, libraryFunction } from "./arguments.ts";
import { called, isRawEqual, metamethod, shown } from "./operators.ts";
import {
  LuaError,
  LuaTable,
  type LuaValue,
  type Run,
  isTrue,
  numberOf,
  payForKey,
  rawSet,
  typeOf,
} from "./values.ts";

/** Units of work for an exception of JavaScript, and for each call that was under way. */
export const ERROR_WORK = 1000;
const UNWINDING_WORK = 100;

/** Catches the errors of the script, and not errors that end the whole run, such as `Abandoned`. */
function protectedCall(callee: LuaValue, args: readonly LuaValue[], run: Run): readonly LuaValue[] {
  const { depth } = run;
  try {
    const results = called(callee, args, run);
    run.meter.pay(results.length);
    return [true, ...results];
  } catch (thrown) {
    if (!(thrown instanceof LuaError)) throw thrown;
    run.meter.pay(ERROR_WORK + UNWINDING_WORK * run.depth);
    run.depth = depth;
    return [false, thrown.value];
  }
}

const next = (args: Arguments): readonly LuaValue[] =>
  args.table(0).next(args.value(1), args.meter) ?? [undefined];
const NEXT = libraryFunction("next", next);

const NEXT_PLACE = libraryFunction("ipairs", (args) => {
  const place = args.number(1) + 1;
  const value = args.table(0).get(place);
  return value === undefined ? [] : [place, value];
});

function toNumber(args: Arguments): LuaValue {
  const radix = args.integer(1, 10);
  if (radix === 10) return numberOf(args.value(0), args.meter);
  if (radix < 2 || radix > 36) throw args.wrong(1, "base out of range");
  const given = args.text(0);
  args.meter.pay(8 + 2 * given.length);
  const text = given.trim().toLowerCase();
  const digits = "0123456789abcdefghijklmnopqrstuvwxyz".slice(0, radix);
  for (const digit of text) if (!digits.includes(digit)) return undefined;
  return text === "" ? undefined : Number.parseInt(text, radix);
}

function setMetatable(args: Arguments): readonly LuaValue[] {
  const table = args.table(0);
  if (metamethod(table, "__metatable") !== undefined)
    throw new LuaError("cannot change a protected metatable");
  table.metatable = args.all.length > 1 && args.value(1) === undefined ? undefined : args.table(1);
  return [table];
}

function getMetatable({ all: [value], run }: Arguments): readonly LuaValue[] {
  run.meter.pay(24);
  if (typeof value === "string") return [LuaTable.of("__index", run.global("string"))];
  if (!(value instanceof LuaTable)) return [undefined];
  return [metamethod(value, "__metatable") ?? value.metatable];
}

export const BASE_LIBRARY = library(
  {
    assert: (args) => {
      if (isTrue(args.value(0))) return args.all;
      throw new LuaError(args.value(1) ?? "assertion failed!");
    },
    error: (args) => {
      throw new LuaError(args.value(0));
    },
    pcall: ({ all, run }) => {
      const results = protectedCall(all[0], all.slice(1), run);
      const [isDone, error] = results;
      // Redis gives the text of a command's error.
      return !isDone && error instanceof LuaTable ? [false, error.get("err") ?? error] : results;
    },
    xpcall: ({ all: [callee, handler], run }) => {
      const results = protectedCall(callee, [], run);
      return results[0] ? results : [false, protectedCall(handler, [results[1]], run)[1]];
    },
    type: (args) => [typeOf(args.value(0))],
    tostring: (args) => [shown(args.value(0), args.run)],
    tonumber: (args) => [toNumber(args)],
    pairs: (args) => [NEXT, args.table(0), undefined],
    ipairs: (args) => [NEXT_PLACE, args.table(0), 0],
    select: (args) => {
      if (args.value(0) === "#") return [args.all.length - 1];
      const from = args.integer(0);
      if (from === 0 || -from >= args.all.length) throw args.wrong(0, "index out of range");
      return args.all.slice(from);
    },
    unpack: (args) => {
      const table = args.table(0);
      const first = args.integer(1, 1);
      return args.results(args.integer(2, table.length) - first + 1, (at) => table.get(first + at));
    },
    rawget: (args) => {
      payForKey(args.value(1), args.meter);
      return [args.table(0).get(args.value(1))];
    },
    rawset: (args) => {
      rawSet(args.table(0), args.value(1), args.value(2), args.meter);
      return [args.value(0)];
    },
    rawequal: ({ all, run }) => [isRawEqual(all[0], all[1], run)],
    setmetatable: setMetatable,
    getmetatable: getMetatable,
  },
  { next: NEXT, _VERSION: "Lua 5.1" },
);
