/** Numbers in few characters. */
import { formatSpanMs, shortNumber } from "../../base/text/rounded.ts";

/** `12,345`; from a million on `1.2 M`. */
export function formatCount(count: number): string {
  if (count >= 1e9) return `${shortNumber(count / 1e9)} G`;
  if (count >= 1e6) return `${shortNumber(count / 1e6)} M`;
  return Math.round(count).toLocaleString("en");
}

export function formatRate(perSecond: number): string {
  return perSecond > 0 && perSecond < 9.95 ? perSecond.toFixed(1) : formatCount(perSecond);
}

export function sinceText(ageMs: number): string {
  return ageMs < 1000 ? "just now" : `${formatSpanMs(ageMs)} ago`;
}

export function formatPercent(fraction: number): string {
  return `${(100 * fraction).toFixed(fraction < 0.0995 ? 1 : 0)} %`;
}

/** `1 node`, `3 nodes`. */
export function counted(count: number, noun: string, plural = `${noun}s`): string {
  return `${formatCount(count)} ${count === 1 ? noun : plural}`;
}

/** `n1, n2 and n3`. */
export function listed(names: readonly string[]): string {
  return new Intl.ListFormat("en-GB").format(names);
}
