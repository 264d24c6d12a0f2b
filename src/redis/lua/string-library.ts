/** `string.*` */
import { byteText, bytesOfText } from "../byte-text.ts";
import type { Meter } from "../limits/meter.ts";
import { type Arguments, library, libraryFunction } from "./arguments.ts";
import { DIGITS_WORK, exponentText, fixedText, generalText } from "./number-text.ts";
import { called, indexed, shown } from "./operators.ts";
import { type Match, findMatch } from "./patterns.ts";
import {
  LuaError,
  type LuaFunction,
  LuaTable,
  type LuaValue,
  isText,
  isTrue,
  textOf,
  typeOf,
} from "./values.ts";
import { joinedText, repeatedText } from "../limits/joined-text.ts";

/** Units of work for a buffer of bytes, and for one directive of a format. */
const BUFFER_WORK = 24;
const DIRECTIVE_WORK = 30;
/** Without these characters, a pattern is a literal string. */
const SPECIAL = /[\^$*+?.([%-]/;

/** From 1, or from the end where negative. */
function placeOf(index: number, length: number): number {
  return index < 0 ? Math.max(1, length + index + 1) : Math.max(1, index);
}

/** From the first position to the last one, both included. */
function partOf(text: string, first: number, last: number): string {
  const end = last < 0 ? text.length + last + 1 : last;
  return text.slice(placeOf(first, text.length) - 1, Math.max(0, end));
}

/** `indexOf` alone may take the product of both lengths. */
function plainIndex(text: string, wanted: string, from: number, meter: Meter): number {
  const head = wanted.slice(0, 1);
  for (let start = from; ;) {
    const at = text.indexOf(head, start);
    meter.copy(64 + ((at < 0 ? text.length : at) - start) / 4 + wanted.length);
    if (at < 0 || text.startsWith(wanted, at)) return at;
    start = at + 1;
  }
}

function shownCaptures({ captures, whole }: Match): readonly LuaValue[] {
  return captures.length === 0 ? [whole] : captures;
}

function find(args: Arguments): readonly LuaValue[] {
  const [text, pattern] = [args.unreadText(0), args.text(1)];
  const from = placeOf(args.integer(2, 1), text.length) - 1;
  if (from > text.length) return [undefined];
  if (isTrue(args.value(3)) || !SPECIAL.test(pattern)) {
    const at = plainIndex(text, pattern, from, args.meter);
    return at < 0 ? [undefined] : [at + 1, at + pattern.length];
  }
  const match = findMatch(text, pattern, from, args.meter);
  return match === undefined ? [undefined] : [match.start + 1, match.end, ...match.captures];
}

function match(args: Arguments): readonly LuaValue[] {
  const text = args.unreadText(0);
  const from = placeOf(args.integer(2, 1), text.length) - 1;
  const found = findMatch(text, args.text(1), from, args.meter);
  return found === undefined ? [undefined] : shownCaptures(found);
}

function gmatch(args: Arguments): LuaFunction {
  const [text, pattern] = [args.unreadText(0), args.text(1)];
  let from = 0;
  return libraryFunction("gmatch", () => {
    const found = from > text.length ? undefined : findMatch(text, pattern, from, args.meter);
    if (found === undefined) return [undefined];
    from = found.end > found.start ? found.end : found.end + 1;
    return shownCaptures(found);
  });
}

function gsub(args: Arguments): readonly LuaValue[] {
  const [text, pattern] = [args.unreadText(0), args.text(1)];
  const countMax = args.integer(3, Infinity);
  args.meter.copy(text.length);
  const parts: string[] = [];
  let at = 0;
  let count = 0;
  while (count < countMax && at <= text.length) {
    const found = findMatch(text, pattern, at, args.meter);
    if (found === undefined) break;
    count++;
    parts.push(text.slice(at, found.start), replacement(args, found));
    // After an empty match the next character stays as it is.
    at = found.end;
    if (found.end === found.start) parts.push(text[at++] ?? "");
    if (pattern.startsWith("^")) break;
  }
  parts.push(text.slice(at));
  return [joinedText(parts, args.meter), count];
}

function replacement({ all: [, , by], run, meter }: Arguments, found: Match): string {
  const captures = shownCaptures(found);
  if (isText(by)) return expanded(textOf(by, meter), found, meter);
  const value =
    by instanceof LuaTable ? indexed(by, captures[0], run) : called(by, captures, run)[0];
  if (!isTrue(value)) return found.whole;
  if (!isText(value)) throw new LuaError(`invalid replacement value (a ${typeOf(value)})`);
  const text = textOf(value, meter);
  meter.copy(text.length);
  return text;
}

/** With the captures in the place of `%0` to `%9`. */
function expanded(template: string, found: Match, meter: Meter): string {
  meter.scan(template.length);
  if (!template.includes("%")) return template;
  meter.pay(8 + 6 * template.length);
  return replaced(template, /%(.)/gs, meter, ([, name = ""]) => {
    if (name < "0" || name > "9") return name;
    const capture = name === "0" ? found.whole : shownCaptures(found)[Number(name) - 1];
    if (!isText(capture)) throw new LuaError("invalid capture index");
    const text = textOf(capture, meter);
    meter.copy(text.length);
    return text;
  });
}

/** Like `replaceAll`, which would allocate its result without asking the meter. */
function replaced(
  template: string,
  pattern: RegExp,
  meter: Meter,
  replace: (found: RegExpExecArray) => string,
): string {
  const parts: string[] = [];
  for (let at = 0; ;) {
    // `replace` may run a script's function that uses the same pattern.
    pattern.lastIndex = at;
    const found = pattern.exec(template);
    parts.push(template.slice(at, found?.index));
    if (found === null) return joinedText(parts, meter);
    at = pattern.lastIndex;
    parts.push(replace(found));
  }
}

/** `%5.2f`: flags, width, digits, kind. */
const DIRECTIVE = /%([-+ #0]{0,5})(\d{0,2})(?:\.(\d{0,2}))?(.?)/gs;

function format(args: Arguments): LuaValue {
  let at = 0;
  const template = args.text(0);
  for (let next = template.indexOf("%"); next >= 0; next = template.indexOf("%", next + 1))
    args.meter.pay(DIRECTIVE_WORK);
  return replaced(
    template,
    DIRECTIVE,
    args.meter,
    ([whole, flags = "", width, digits, kind = ""]) => {
      if (kind === "%") return "%";
      at++;
      const write = KINDS[kind];
      if (write === undefined) throw new LuaError(`invalid option '${whole}' to 'format'`);
      const text = write(args, at, digits === undefined ? undefined : Number(digits));
      const isNumber = !"cqs".includes(kind);
      const signed = isNumber && flags.includes("+") && !text.startsWith("-") ? `+${text}` : text;
      if (flags.includes("-")) return signed.padEnd(Number(width));
      if (!isNumber || !flags.includes("0")) return signed.padStart(Number(width));
      const sign = /^[+-]?/.exec(signed)![0];
      return sign + signed.slice(sign.length).padStart(Number(width) - sign.length, "0");
    },
  );
}

type Write = (args: Arguments, at: number, digits: number | undefined) => string;

/** The integer of 64 bits that C makes of the argument. */
function int64Of(args: Arguments, at: number): bigint {
  const value = Math.trunc(args.number(at));
  return value >= -(2 ** 63) && value < 2 ** 64 ? BigInt(value) : -(2n ** 63n);
}

const integer: Write = (args, at, digits = 0) => {
  const value = int64Of(args, at);
  return (value < 0 ? "-" : "") + String(value < 0 ? -value : value).padStart(digits, "0");
};
const unsigned =
  (radix: number): Write =>
  (args, at, digits = 0) =>
    BigInt.asUintN(64, int64Of(args, at)).toString(radix).padStart(digits, "0");
const real =
  (write: (value: number, digits: number) => string): Write =>
  (args, at, digits = 6) => {
    args.meter.pay(DIGITS_WORK + 16 * digits);
    return write(args.number(at), digits);
  };
const inCapitals =
  (write: Write): Write =>
  (args, at, digits) =>
    write(args, at, digits).toUpperCase();
const QUOTED: Readonly<Record<string, string>> = { "\0": "\\000", "\r": "\\r" };

/** How each kind is written. */
const KINDS: Readonly<Record<string, Write>> = {
  d: integer,
  i: integer,
  u: unsigned(10),
  x: unsigned(16),
  X: inCapitals(unsigned(16)),
  o: unsigned(8),
  c: (args, at) => String.fromCharCode(args.integer(at) & 0xff),
  f: real(fixedText),
  e: real(exponentText),
  E: inCapitals(real(exponentText)),
  g: real(generalText),
  G: inCapitals(real(generalText)),
  s: (args, at, digits) => {
    const text = shown(args.value(at), args.run);
    if (typeof text !== "string") throw args.wrong(at, "string expected");
    args.meter.copy(text.length);
    return text.slice(0, digits);
  },
  q: (args, at) => {
    const text = args.text(at);
    args.meter.pay(6 * text.length);
    return `"${text.replaceAll(/["\\\n\r\0]/g, (found) => QUOTED[found] ?? `\\${found}`)}"`;
  },
};

function bytesOf(args: Arguments): Uint8Array {
  args.meter.pay(BUFFER_WORK);
  return bytesOfText(args.text(0));
}

/** Changes the case of the 26 letters from `first` on. */
function recased(args: Arguments, first: "a" | "A"): string {
  const bytes = bytesOf(args);
  const least = first.charCodeAt(0);
  for (let at = 0; at < bytes.length; at++)
    if (bytes[at]! >= least && bytes[at]! < least + 26) bytes[at]! ^= 0x20;
  return byteText(bytes);
}

export const STRING_LIBRARY = library({
  len: (args) => [args.unreadText(0).length],
  lower: (args) => [recased(args, "A")],
  upper: (args) => [recased(args, "a")],
  reverse: (args) => [byteText(bytesOf(args).reverse())],
  rep: (args) => {
    const [text, count] = [args.unreadText(0), Math.max(0, args.integer(1))];
    args.meter.copy(256 + text.length * count);
    return [repeatedText(text, count, args.meter)];
  },
  sub: (args) => {
    // The part shares the bytes of the whole; the meter counts the copy that a later use may make.
    const part = partOf(args.unreadText(0), args.integer(1), args.integer(2, -1));
    args.meter.copy(part.length);
    return [part];
  },
  byte: (args) => {
    const first = args.integer(1, 1);
    const part = partOf(args.unreadText(0), first, args.integer(2, first));
    return args.results(part.length, (at) => part.charCodeAt(at));
  },
  char: (args) => {
    args.meter.pay(BUFFER_WORK + args.all.length);
    const bytes = new Uint8Array(args.all.length);
    for (let at = 0; at < bytes.length; at++) {
      bytes[at] = args.integer(at);
      if (bytes[at] !== args.integer(at)) throw args.wrong(at, "invalid value");
    }
    return [byteText(bytes)];
  },
  find,
  match,
  gmatch: (args) => [gmatch(args)],
  gsub,
  format: (args) => [format(args)],
});
