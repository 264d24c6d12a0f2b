/** `math.*`, and `bit.*`, which works on signed integers of 32 bits. */
import { Prng } from "../../base/prng.ts";
import { type Arguments, type Member, library } from "./arguments.ts";
import type { LuaValue } from "./values.ts";

const { abs, ceil, floor, sqrt, exp, log, log10 } = Math;
const { sin, cos, tan, asin, acos, atan, sinh, cosh, tanh } = Math;
const OF_ONE_NUMBER = {
  ...{ abs, ceil, floor, sqrt, exp, log, log10 },
  ...{ sin, cos, tan, asin, acos, atan, sinh, cosh, tanh },
  deg: (angle: number) => angle / (Math.PI / 180),
  rad: (angle: number) => angle * (Math.PI / 180),
};
/** The remainder of a huge number by a tiny one takes a step for each bit between them. */
const REMAINDER_WORK = 100;
const SEEDING_WORK = 100;

type Combine = (a: number, b: number) => number;

/** Of one argument or more. */
function folding(
  combine: Combine,
  read = (args: Arguments, at: number) => args.number(at),
): Member {
  return (args) => {
    let result = read(args, 0);
    for (let at = 1; at < args.all.length; at++) result = combine(result, read(args, at));
    return [result];
  };
}

function random(args: Arguments): readonly LuaValue[] {
  const chance = args.run.chance ?? args.run.host.chance;
  if (args.all.length === 0) return [chance.float()];
  const [first, last] =
    args.all.length === 1 ? [1, args.integer(0)] : [args.integer(0), args.integer(1)];
  if (last < first) throw args.wrong(args.all.length - 1, "interval is empty");
  return [chance.between(first, last)];
}

export const MATH_LIBRARY = library(
  {
    ...Object.fromEntries(
      Object.entries(OF_ONE_NUMBER).map(([name, compute]): [string, Member] => [
        name,
        (args) => [compute(args.number(0))],
      ]),
    ),
    pow: (args) => [args.number(0) ** args.number(1)],
    atan2: (args) => [Math.atan2(args.number(0), args.number(1))],
    ldexp: (args) => [args.number(0) * 2 ** args.integer(1)],
    fmod: (args) => {
      const [a, b] = [args.number(0), args.number(1)];
      if (abs(a / b) > 2 ** 53) args.meter.pay(REMAINDER_WORK);
      return [a % b];
    },
    modf: (args) => {
      const whole = Math.trunc(args.number(0));
      return [whole, args.number(0) - whole];
    },
    max: folding(Math.max),
    min: folding(Math.min),
    random,
    randomseed: (args) => {
      args.meter.pay(SEEDING_WORK);
      args.run.chance = new Prng(String(args.integer(0)));
      return [];
    },
  },
  { huge: Infinity, pi: Math.PI },
);

/** Adding this rounds a double to the nearest integer, and a tie to the even one. */
const ROUNDER = 2 ** 52 + 2 ** 51;

function bitsOf(args: Arguments, at: number): number {
  return (args.number(at) + ROUNDER - ROUNDER) | 0;
}

function shifting(shift: Combine): Member {
  return (args) => [shift(bitsOf(args, 0), bitsOf(args, 1) & 31) | 0];
}

export const BIT_LIBRARY = library({
  tobit: (args) => [bitsOf(args, 0)],
  bnot: (args) => [~bitsOf(args, 0)],
  band: folding((a, b) => a & b, bitsOf),
  bor: folding((a, b) => a | b, bitsOf),
  bxor: folding((a, b) => a ^ b, bitsOf),
  lshift: shifting((bits, by) => bits << by),
  rshift: shifting((bits, by) => bits >>> by),
  arshift: shifting((bits, by) => bits >> by),
  rol: shifting((bits, by) => (bits << by) | (bits >>> (32 - by))),
  ror: shifting((bits, by) => (bits >>> by) | (bits << (32 - by))),
  bswap: (args) => {
    const bits = bitsOf(args, 0);
    return [(bits << 24) | ((bits & 0xff00) << 8) | ((bits >>> 8) & 0xff00) | (bits >>> 24)];
  },
  tohex: (args) => {
    args.meter.pay(16);
    const count = args.value(1) === undefined ? 8 : bitsOf(args, 1);
    const all = (bitsOf(args, 0) >>> 0).toString(16).padStart(8, "0");
    const digits = all.slice(8 - Math.min(8, abs(count)));
    return [count < 0 ? digits.toUpperCase() : digits];
  },
});
