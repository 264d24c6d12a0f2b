/** The expiry of a key: seconds or milliseconds, from now or since 1970. */
import { type Command, MANY, reads, writes } from "./command.ts";
import { CommandError, type Reply } from "../reply.ts";
import type { Room } from "../limits/room.ts";
import { SYNTAX_ERROR, type Words, integerOf } from "../words.ts";

export type ExpiryUnit = "EX" | "PX" | "EXAT" | "PXAT";

const UNITS: readonly string[] = ["EX", "PX", "EXAT", "PXAT"] satisfies readonly ExpiryUnit[];
/** The last instant that a date can have. */
const INSTANT_MAX = 8.64e15;

/** Unix milliseconds. @param command for the message, in lower case */
export function expiryAt(unit: ExpiryUnit, text: string, command: string, nowMs: number): number {
  const atMs = instantOf(unit, text, nowMs);
  if (integerOf(text) > 0n && atMs <= INSTANT_MAX) return atMs;
  throw new CommandError(`ERR invalid expire time in '${command}' command`);
}

function instantOf(unit: ExpiryUnit, text: string, nowMs: number): number {
  const amount = Number(integerOf(text));
  const ms = unit.startsWith("E") ? amount * 1000 : amount;
  return unit.endsWith("AT") ? ms : nowMs + ms;
}

export function isExpiryUnit(word: string): word is ExpiryUnit {
  return UNITS.includes(word);
}

/** The option that the word at `at` begins, such as `EX 60`. */
export function readExpiryOption(words: Words, at: number, command: string, nowMs: number): number {
  const unit = words.upper(at);
  if (!isExpiryUnit(unit)) throw new CommandError(SYNTAX_ERROR);
  return expiryAt(unit, words.text(at + 1), command, nowMs);
}

/** `EXPIRE key amount [NX | XX] [GT | LT]` and its variants. A time in the past deletes the key. */
function expire(name: string, unit: ExpiryUnit): Command {
  return writes(name, 2, MANY, (room, words) => {
    const key = words.text(0);
    const conditions = conditionsIn(words);
    const atMs = instantOf(unit, words.text(1), room.nowMs);
    if (Math.abs(atMs) > INSTANT_MAX)
      throw new CommandError(`ERR invalid expire time in '${name.toLowerCase()}' command`);
    const entry = room.entry(key);
    if (entry === undefined) return 0;
    if (!conditions.every((holds) => holds(atMs, entry.expiresAtMs || Infinity))) return 0;
    if (atMs <= room.nowMs) room.remove(key);
    else room.expire(key, entry, atMs);
    return 1;
  });
}

/** Whether the key gets its new expiry, given that and its current one (Infinity for none). */
type Condition = (atMs: number, endsMs: number) => boolean;

const CONDITIONS: Readonly<Record<string, Condition>> = {
  NX: (_, endsMs) => endsMs === Infinity,
  XX: (_, endsMs) => endsMs !== Infinity,
  GT: (atMs, endsMs) => atMs > endsMs,
  LT: (atMs, endsMs) => atMs < endsMs,
};

function conditionsIn(words: Words): Condition[] {
  const options = new Set<string>();
  for (let at = 2; at < words.length; at++) {
    if (!Object.hasOwn(CONDITIONS, words.upper(at)))
      throw new CommandError(`ERR Unsupported option ${words.text(at).slice(0, 64)}`);
    options.add(words.upper(at));
  }
  if (options.has("NX") && options.size > 1)
    throw new CommandError("ERR NX and XX, GT or LT options at the same time are not compatible");
  if (options.has("GT") && options.has("LT"))
    throw new CommandError("ERR GT and LT options at the same time are not compatible");
  return [...options].map((option) => CONDITIONS[option]!);
}

const NOT_THERE = -2;
const NEVER = -1;

function left(name: string, answer: (expiresAtMs: number, nowMs: number) => number): Command {
  return reads(name, 1, 1, (room: Room, words: Words): Reply => {
    const entry = room.entry(words.text(0));
    if (entry === undefined) return NOT_THERE;
    if (entry.expiresAtMs === 0) return NEVER;
    // The value may have expired since it was read, and a negative reply has another meaning.
    return answer(entry.expiresAtMs, Math.min(room.nowMs, entry.expiresAtMs));
  });
}

export const EXPIRY_COMMANDS: readonly Command[] = [
  expire("EXPIRE", "EX"),
  expire("PEXPIRE", "PX"),
  expire("EXPIREAT", "EXAT"),
  expire("PEXPIREAT", "PXAT"),
  left("TTL", (expiresAtMs, nowMs) => Math.floor((expiresAtMs - nowMs + 500) / 1000)),
  left("PTTL", (expiresAtMs, nowMs) => expiresAtMs - nowMs),
  left("EXPIRETIME", (expiresAtMs) => Math.floor((expiresAtMs + 500) / 1000)),
  left("PEXPIRETIME", (expiresAtMs) => expiresAtMs),
  writes("PERSIST", 1, 1, (room, words) => {
    const entry = room.entry(words.text(0));
    if (entry === undefined || (entry.expiresAtMs === 0 && !entry.takesDefaultTtl)) return 0;
    room.expire(words.text(0), entry, 0);
    return 1;
  }),
];
