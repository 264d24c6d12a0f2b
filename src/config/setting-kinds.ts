/**
 * The kinds of value that a setting can have: how each is read from a flag, a variable or a file,
 * checked, and printed.
 *
 * Every kind reads text (flags and variables are always text) and, where a file can say it more
 * naturally, the JSON or TOML type too. `show` is the inverse: what it prints reads back as the
 * same value.
 */

import {
  formatDurationMs,
  formatSizeBytes,
  parseDurationMs,
  parseList,
  parseSizeBytes,
  parseSwitch,
  parseWord,
} from "../base/text/spellings.ts";

/** How one kind of value is read and written. */
export interface Kind<Value> {
  /** What the value looks like, for help texts: `DURATION`, `always|group|os`. Empty for a switch. */
  readonly placeholder: string;
  /** The smallest and the largest value, for the manual: `1s to 30d`. */
  readonly range?: string;
  readonly read: Reader<Value>;
  show(value: Value): string;
}

/** Where a node listens or is reached. IPv6 hosts are kept without brackets. */
export interface Address {
  readonly host: string;
  readonly port: number;
}

/** Reads a raw value, or returns an error message. */
type Reader<Value> = (raw: unknown) => Value | Complaint;

export class Complaint {
  readonly message: string;

  constructor(message: string) {
    this.message = message;
  }
}

function quoted(raw: unknown): string {
  return JSON.stringify(raw) ?? String(raw);
}

interface Range {
  readonly min: number;
  readonly max: number;
}

function inRange(value: number, range: Range, show: (value: number) => string): number | Complaint {
  if (value >= range.min && value <= range.max) return value;
  return new Complaint(`${show(value)} is outside ${show(range.min)} to ${show(range.max)}`);
}

/** A span of time in milliseconds. */
export function duration(min: string, max: string): Kind<number> {
  const range = { min: parseDurationMs(min)!, max: parseDurationMs(max)! };
  const read: Reader<number> = (raw) => {
    const ms = typeof raw === "string" ? parseDurationMs(raw) : raw === 0 ? 0 : undefined;
    if (ms === undefined)
      return new Complaint(
        `${quoted(raw)} is not a duration; write one such as 500ms, 10s, 5min or 3h`,
      );
    return inRange(ms, range, formatDurationMs);
  };
  return { placeholder: "DURATION", range: `${min} to ${max}`, read, show: formatDurationMs };
}

/** A number of bytes. */
export function size(min: string, max: string): Kind<number> {
  const range = { min: parseSizeBytes(min)!, max: parseSizeBytes(max)! };
  const read: Reader<number> = (raw) => {
    const isWhole = typeof raw === "number" && Number.isSafeInteger(raw);
    const bytes = typeof raw === "string" ? parseSizeBytes(raw) : isWhole ? raw : undefined;
    if (bytes === undefined)
      return new Complaint(`${quoted(raw)} is not a size; write one such as 4096, 4KiB or 64MiB`);
    return inRange(bytes, range, formatSizeBytes);
  };
  return { placeholder: "SIZE", range: `${min} to ${max}`, read, show: formatSizeBytes };
}

/** A whole number. */
export function count(min: number, max: number): Kind<number> {
  const read: Reader<number> = (raw) => {
    const value = typeof raw === "string" && /^-?\d{1,15}$/.test(raw.trim()) ? Number(raw) : raw;
    if (typeof value !== "number" || !Number.isSafeInteger(value))
      return new Complaint(`${quoted(raw)} is not a whole number`);
    return inRange(value, { min, max }, String);
  };
  return { placeholder: "NUMBER", range: `${min} to ${max}`, read, show: String };
}

/** A power of two. */
export function powerOfTwo(min: number, max: number): Kind<number> {
  const whole = count(min, max);
  const read: Reader<number> = (raw) => {
    const value = whole.read(raw);
    if (value instanceof Complaint || (value & (value - 1)) === 0) return value;
    return new Complaint(`${value} is not a power of two`);
  };
  return { ...whole, range: `a power of two, ${whole.range}`, read };
}

/** One word of a closed list. */
export function choice<const Word extends string>(...words: readonly Word[]): Kind<Word> {
  const read: Reader<Word> = (raw) =>
    (typeof raw === "string" ? parseWord(raw, words) : undefined) ??
    new Complaint(`${quoted(raw)} is not one of ${words.join(", ")}`);
  return { placeholder: words.join("|"), read, show: (word) => word };
}

/** Text of a given form; `form` says it in words. */
export function text(placeholder: string, pattern: RegExp, form: string): Kind<string> {
  const read: Reader<string> = (raw) =>
    typeof raw === "string" && pattern.test(raw)
      ? raw
      : new Complaint(`${quoted(raw)} is not ${form}`);
  return { placeholder, read, show: (value) => value };
}

/**
 * Strings separated by commas, or an array in a file; kept as one string. `read` gives each as it
 * is compared later.
 */
export function list(
  placeholder: string,
  max: number,
  read: (part: string) => string | undefined,
  form: string,
): Kind<string> {
  const readAll: Reader<string> = (raw) => {
    const parts = typeof raw === "string" ? parseList(raw) : raw;
    if (!Array.isArray(parts)) return new Complaint(`${quoted(raw)} is not a list`);
    if (parts.length > max) return new Complaint(`${parts.length} are more than ${max}`);
    const wrong = parts.find((part) => typeof part !== "string" || read(part) === undefined);
    if (wrong !== undefined) return new Complaint(`${quoted(wrong)} is not ${form}`);
    return parts.map(read).join(",");
  };
  return { placeholder, read: readAll, show: (value) => value };
}

/** On or off; a flag of this kind takes no value. */
export function toggle(): Kind<boolean> {
  const read: Reader<boolean> = (raw) => {
    const value = typeof raw === "string" ? parseSwitch(raw) : raw;
    return typeof value === "boolean"
      ? value
      : new Complaint(`${quoted(raw)} is neither true nor false`);
  };
  return { placeholder: "", read, show: String };
}

/** `host:port` or `[ipv6]:port`; a complaint otherwise. */
function readAddress(raw: unknown): Address | Complaint {
  const match =
    typeof raw === "string"
      ? /^\s*(?:\[([0-9a-fA-F:.]+)\]|([^:\s[\]]+)):(\d{1,9})\s*$/.exec(raw)
      : null;
  if (match === null)
    return new Complaint(`${quoted(raw)} is not an address; write ${likelyAddress(String(raw))}`);
  const port = Number(match[3]);
  if (port < 1 || port > 65_535)
    return new Complaint(`port ${port} of ${quoted(raw)} is outside 1 to 65535`);
  return { host: (match[1] ?? match[2]!).toLowerCase(), port };
}

/** Guesses the intended address when the host or the port is missing, or a URL was given. */
function likelyAddress(typed: string): string {
  const port = /^:?(\d{1,5})$/.exec(typed.trim())?.[1];
  if (port !== undefined) return `127.0.0.1:${port}, which this machine alone reaches`;
  const host = /^(?:https?:\/\/)?([\w.-]+(?::\d{1,5})?)\/?$/i.exec(typed.trim())?.[1];
  if (host === undefined) return "HOST:PORT";
  return host.includes(":") ? host : `${host}:PORT`;
}

/** `host:port`, with brackets around an IPv6 host. */
export function formatAddress(address: Address): string {
  const host = address.host.includes(":") ? `[${address.host}]` : address.host;
  return `${host}:${address.port}`;
}

export function address(): Kind<Address> {
  return { placeholder: "HOST:PORT", read: readAddress, show: formatAddress };
}

/** An address in its text form, or "" for none. */
export function optionalAddress(): Kind<string> {
  const read: Reader<string> = (raw) => {
    if (raw === "") return "";
    const one = readAddress(raw);
    return one instanceof Complaint ? one : formatAddress(one);
  };
  return { placeholder: "HOST:PORT", read, show: (text) => text };
}

/** Addresses separated by commas, or an array in a file. At most `max`. */
export function addresses(max: number): Kind<readonly Address[]> {
  const read: Reader<readonly Address[]> = (raw) => {
    const parts = typeof raw === "string" ? parseList(raw) : raw;
    if (!Array.isArray(parts)) return new Complaint(`${quoted(raw)} is not a list of addresses`);
    if (parts.length > max) return new Complaint(`${parts.length} addresses are more than ${max}`);
    const read: Address[] = [];
    for (const part of parts) {
      const one = readAddress(typeof part === "string" ? part.trim() : part);
      if (one instanceof Complaint) return one;
      read.push(one);
    }
    return read;
  };
  const show = (list: readonly Address[]) => list.map(formatAddress).join(",");
  return { placeholder: "HOST:PORT,...", read, show };
}
