/**
 * Patterns of `KEYS`, `SCAN` and their variants: `*`, `?`, `[a-z]`, `[^a]`, and `\` before a
 * literal character.
 *
 * Matching goes back to the last star only, so its time is at most the product of both lengths.
 * That is too much for long ones, so each step pays a meter.
 */
import type { Meter } from "./limits/meter.ts";

/** Units of work for each character of a pattern. */
const COMPILING_WORK = 6;

type Step = "star" | ((character: string) => boolean);

/** @param meter left out where the caller bounds both lengths */
export function matcherOf(pattern: string, meter?: Meter): (text: string) => boolean {
  if (pattern === "*") return () => true;
  meter?.pay(COMPILING_WORK * pattern.length);
  const steps = stepsOf(pattern, meter);
  return (text) => matches(steps, text, meter);
}

/** The literal prefix of every matching string. */
export function fixedPrefixOf(pattern: string): string {
  return /^[^*?[\\]*/.exec(pattern)![0];
}

function stepsOf(pattern: string, meter: Meter | undefined): readonly Step[] {
  const steps: Step[] = [];
  for (let at = 0; at < pattern.length; at++) {
    const character = pattern[at]!;
    if (character === "*") {
      if (steps.at(-1) !== "star") steps.push("star");
    } else if (character === "?") steps.push(() => true);
    else if (character === "[") {
      const end = endOfClass(pattern, at);
      steps.push(classOf(pattern.slice(at + 1, end), meter));
      at = end;
    } else {
      const literal = character === "\\" && at + 1 < pattern.length ? pattern[++at]! : character;
      steps.push((given) => given === literal);
    }
  }
  return steps;
}

/** Returns the offset of the closing bracket. A class without one extends to the end. */
function endOfClass(pattern: string, start: number): number {
  for (let at = start + 1; at < pattern.length; at++) {
    if (pattern[at] === "\\") at++;
    else if (pattern[at] === "]") return at;
  }
  return pattern.length;
}

function classOf(source: string, meter: Meter | undefined): (character: string) => boolean {
  const isNegated = source.startsWith("^");
  const ranges: (readonly [string, string])[] = [];
  for (let at = isNegated ? 1 : 0; at < source.length; at++) {
    if (source[at] === "\\" && at + 1 < source.length) at++;
    const first = source[at]!;
    const last = source[at + 1] === "-" ? source[at + 2] : undefined;
    if (last !== undefined) at += 2;
    ranges.push(last === undefined ? [first, first] : first < last ? [first, last] : [last, first]);
  }
  return (given) => {
    meter?.pay(ranges.length);
    return ranges.some(([first, last]) => first <= given && given <= last) !== isNegated;
  };
}

function matches(steps: readonly Step[], text: string, meter: Meter | undefined): boolean {
  let step = 0;
  let at = 0;
  let starStep = -1;
  let starAt = 0;
  while (at < text.length) {
    meter?.pay(0.5);
    const wanted = steps[step];
    if (wanted === "star") {
      starStep = step++;
      starAt = at;
    } else if (wanted?.(text[at]!) === true) {
      step++;
      at++;
    } else {
      if (starStep < 0) return false;
      step = starStep + 1;
      at = ++starAt;
    }
  }
  while (steps[step] === "star") step++;
  return step === steps.length;
}
