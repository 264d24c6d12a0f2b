/**
 * The patterns of Lua: `%d+`, `[^,]*`, `(%a+)=(%w+)`, `-` for as few as possible, `%b()`,
 * `%f[set]`.
 *
 * Backtracking may take exponentially long, so each step is paid to the run's `Meter`.
 */
import type { Meter } from "../limits/meter.ts";
import { LuaError, type LuaValue } from "./values.ts";

/** Where a group lies; `end` is -1 while it is open, and `POSITION` for `()`. */
interface Group {
  readonly start: number;
  end: number;
}

export interface Match {
  readonly start: number;
  readonly end: number;
  readonly whole: string;
  readonly captures: readonly LuaValue[];
}

const POSITION = -2;
const GROUPS_MAX = 32;
/** Units of work for a search, for each capture, and for one step of the pattern. */
const SEARCH_WORK = 12;
const CAPTURE_WORK = 4;
const STEP_WORK = 4;

const CLASSES: Readonly<Record<string, RegExp>> = {
  a: /[a-z]/i,
  c: /[\0-\x1f\x7f]/,
  d: /\d/,
  l: /[a-z]/,
  p: /[!-/:-@[-`{-~]/,
  s: /[ \t-\r]/,
  u: /[A-Z]/,
  w: /[a-z\d]/i,
  x: /[a-f\d]/i,
  z: /\0/,
};

/** For each letter that names a class, which bytes are in it. `%D` is what `%d` is not. */
const CLASS_BYTES: ReadonlyMap<string, readonly boolean[]> = new Map(
  Object.entries(CLASSES).flatMap(([name, members]) => {
    const bytes = Array.from({ length: 256 }, (_, byte) => members.test(String.fromCharCode(byte)));
    return [
      [name, bytes],
      [name.toUpperCase(), bytes.map((isIn) => !isIn)],
    ];
  }),
);

/** The first match at or after `from`. */
export function findMatch(
  text: string,
  pattern: string,
  from: number,
  meter: Meter,
): Match | undefined {
  meter.pay(SEARCH_WORK);
  const isAnchored = pattern.startsWith("^");
  const matcher = new Matcher(text, isAnchored ? pattern.slice(1) : pattern, meter);
  for (let start = from; start <= text.length; start++) {
    const match = matcher.matchAt(start);
    if (match !== undefined || isAnchored) return match;
  }
  return undefined;
}

class Matcher {
  readonly #text: string;
  readonly #pattern: string;
  readonly #meter: Meter;
  /** Empty again after an attempt that fails. */
  readonly #groups: Group[] = [];

  constructor(text: string, pattern: string, meter: Meter) {
    this.#text = text;
    this.#pattern = pattern;
    this.#meter = meter;
  }

  matchAt(start: number): Match | undefined {
    const end = this.#go(start, 0);
    if (end < 0) return undefined;
    this.#meter.copy((end - start) * (1 + this.#groups.length));
    return { start, end, whole: this.#text.slice(start, end), captures: this.#captures() };
  }

  #captures(): LuaValue[] {
    return this.#groups.map(({ start, end }) => {
      if (end === -1) throw new LuaError("unfinished capture");
      return end === POSITION ? start + 1 : this.#text.slice(start, end);
    });
  }

  /** Where the rest of the pattern, from `step` on, ends if it begins at `at`; -1 where it does not fit. */
  #go(at: number, step: number): number {
    this.#meter.pay(STEP_WORK);
    const pattern = this.#pattern;
    if (step >= pattern.length) return at;
    const character = pattern[step];
    if (character === "(") return this.#open(at, step);
    if (character === ")") return this.#close(at, step);
    if (character === "$" && step + 1 === pattern.length) return at === this.#text.length ? at : -1;
    if (character === "%") {
      const next = pattern[step + 1] ?? "";
      if (next === "b") return this.#balanced(at, step);
      if (next === "f") return this.#frontier(at, step);
      if (next >= "0" && next <= "9") return this.#again(at, step);
    }
    return this.#repeated(at, step);
  }

  #open(at: number, step: number): number {
    if (this.#groups.length >= GROUPS_MAX) throw new LuaError("too many captures");
    this.#meter.pay(CAPTURE_WORK);
    const isPosition = this.#pattern[step + 1] === ")";
    this.#groups.push({ start: at, end: isPosition ? POSITION : -1 });
    const end = this.#go(at, step + (isPosition ? 2 : 1));
    if (end < 0) this.#groups.pop();
    return end;
  }

  #close(at: number, step: number): number {
    this.#meter.pay(this.#groups.length);
    const group = this.#groups.findLast(({ end }) => end === -1);
    if (group === undefined) throw new LuaError("invalid pattern capture");
    group.end = at;
    const end = this.#go(at, step + 1);
    if (end < 0) group.end = -1;
    return end;
  }

  #balanced(at: number, step: number): number {
    const [open, close] = [this.#pattern[step + 2], this.#pattern[step + 3]];
    if (open === undefined || close === undefined) throw new LuaError("unbalanced pattern");
    if (this.#text[at] !== open) return -1;
    let depth = 1;
    for (let end = at + 1; end < this.#text.length; end++) {
      this.#meter.pay(1);
      if (this.#text[end] === close) depth--;
      else if (this.#text[end] === open) depth++;
      if (depth === 0) return this.#go(end + 1, step + 4);
    }
    return -1;
  }

  #frontier(at: number, step: number): number {
    if (this.#pattern[step + 2] !== "[") throw new LuaError("missing '[' after '%f' in pattern");
    const end = this.#endOfItem(step + 2);
    const isIn = (character = "\0"): boolean => this.#isOf(character, step + 2, end);
    const isEdge = !isIn(this.#text[at - 1]) && isIn(this.#text[at]);
    return isEdge ? this.#go(at, end) : -1;
  }

  /** `%1`: the same text as that group. */
  #again(at: number, step: number): number {
    const group = this.#groups[Number(this.#pattern[step + 1]) - 1];
    if (group === undefined || group.end < 0) throw new LuaError("invalid capture index");
    this.#meter.copy(64 + group.end - group.start);
    const text = this.#text.slice(group.start, group.end);
    return this.#text.startsWith(text, at) ? this.#go(at + text.length, step + 2) : -1;
  }

  /** One item with its optional quantifier: `*`, `+`, `-`, `?`. */
  #repeated(at: number, step: number): number {
    const end = this.#endOfItem(step);
    const suffix = this.#pattern[end];
    const fits = (place: number): boolean =>
      place < this.#text.length && this.#isOf(this.#text[place]!, step, end);
    if (suffix === "-") return this.#fewest(at, end + 1, fits);
    if (suffix === "*") return this.#most(at, 0, Infinity, end + 1, fits);
    if (suffix === "+") return this.#most(at, 1, Infinity, end + 1, fits);
    if (suffix === "?") return this.#most(at, 0, 1, end + 1, fits);
    return fits(at) ? this.#go(at + 1, end) : -1;
  }

  #most(
    at: number,
    least: number,
    most: number,
    step: number,
    fits: (place: number) => boolean,
  ): number {
    let count = 0;
    while (count < most && fits(at + count)) count++;
    for (; count >= least; count--) {
      const end = this.#go(at + count, step);
      if (end >= 0) return end;
    }
    return -1;
  }

  #fewest(at: number, step: number, fits: (place: number) => boolean): number {
    for (let place = at; ; place++) {
      const end = this.#go(place, step);
      if (end >= 0) return end;
      if (!fits(place)) return -1;
    }
  }

  #endOfItem(step: number): number {
    const character = this.#pattern[step];
    if (character === "%") {
      if (step + 1 >= this.#pattern.length) throw new LuaError("malformed pattern (ends with '%')");
      return step + 2;
    }
    if (character !== "[") return step + 1;
    // A bracket right at the start is a member.
    let at = step + (this.#pattern[step + 1] === "^" ? 2 : 1);
    do {
      this.#meter.pay(1);
      if (at >= this.#pattern.length) throw new LuaError("malformed pattern (missing ']')");
      at += this.#pattern[at] === "%" ? 2 : 1;
    } while (this.#pattern[at] !== "]");
    return at + 1;
  }

  #isOf(character: string, start: number, end: number): boolean {
    this.#meter.pay(1 + ((end - start) >> 2) * 2);
    const pattern = this.#pattern;
    if (pattern[start] === ".") return true;
    if (pattern[start] === "%") return isOfClass(character, pattern[start + 1]!);
    if (pattern[start] !== "[") return pattern[start] === character;
    const isNegated = pattern[start + 1] === "^";
    for (let at = start + (isNegated ? 2 : 1); at < end - 1; at++) {
      if (pattern[at] === "%") {
        if (isOfClass(character, pattern[++at]!)) return !isNegated;
      } else if (pattern[at + 1] === "-" && at + 2 < end - 1) {
        if (pattern[at]! <= character && character <= pattern[at + 2]!) return !isNegated;
        at += 2;
      } else if (pattern[at] === character) return !isNegated;
    }
    return isNegated;
  }
}

/** `%.` is a point. */
function isOfClass(character: string, name: string): boolean {
  return CLASS_BYTES.get(name)?.[character.charCodeAt(0)] ?? character === name;
}
