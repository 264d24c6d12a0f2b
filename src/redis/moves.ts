/**
 * `SMOVE`, `LMOVE` and `RPOPLPUSH`. Within one key a move is one atomic step. Between two keys it is refused
 * (`cross-slot.ts`), or split: it takes from the source, and then adds to the target.
 *
 * Invariant: only the client that has taken a member adds it, so concurrent moves neither lose nor copy one. If the
 * target fails, the member goes back, and a source that it has emptied gets its expiry again. A
 * crash in between loses it.
 */
import { ANY_VERSION, wordsOfStep } from "./atomic-step.ts";
import type { BucketCommands } from "./bucket-commands.ts";
import { expectSplit } from "./cross-slot.ts";
import { CommandError, Failure, type Reply } from "./reply.ts";
import { SYNTAX_ERROR, Words } from "./words.ts";

/** The commands for one end of a list. */
interface End {
  readonly index: string;
  readonly push: string;
  readonly pop: string;
}

const LEFT: End = { index: "0", push: "LPUSH", pop: "LPOP" };
const RIGHT: End = { index: "-1", push: "RPUSH", pop: "RPOP" };
const ENDS: ReadonlyMap<string, End> = new Map(Object.entries({ LEFT, RIGHT }));

/**
 * It is a script, because coordinators of every version run those. It pushes before it pops, so that a list of one
 * item never ends, and keeps its expiry.
 */
const ROTATE = `local item = redis.pcall('LINDEX', KEYS[1], ARGV[1])
if type(item) == 'string' then redis.call(ARGV[2], KEYS[1], item) redis.call(ARGV[3], KEYS[1]) end
return item`;

/** The arguments are the command, the member, and the source's former `PEXPIRETIME`. */
const PUT_BACK = `local isGone = redis.call('EXISTS', KEYS[1]) == 0
redis.call(ARGV[1], KEYS[1], ARGV[2])
if not isGone then return end
if ARGV[3] == '-1' then redis.call('PERSIST', KEYS[1]) else redis.call('PEXPIREAT', KEYS[1], ARGV[3]) end`;

/** A move within one key as a command on that key. Returns other commands as they are. */
export function withinOneKey(given: readonly string[]): readonly string[] {
  const [, key, target] = given;
  if (key === undefined || key !== target) return given;
  const words = new Words(given);
  const name = words.upper(0);
  if (name === "SMOVE" && words.length === 4) return ["SISMEMBER", key, words.text(3)];
  if (name === "RPOPLPUSH" && words.length === 3) return rotation(key, RIGHT, LEFT);
  const [from, to] = [ENDS.get(words.upper(3)), ENDS.get(words.upper(4))];
  return name === "LMOVE" && words.length === 5 && from && to ? rotation(key, from, to) : given;
}

function rotation(key: string, from: End, to: End): readonly string[] {
  return ["EVAL", ROTATE, "1", key, from.index, to.push, from.pop];
}

/** `SMOVE source target member` */
export async function moveMember(bucket: BucketCommands, words: Words): Promise<Reply> {
  const [source, target, member] = [words.text(0), words.text(1), words.text(2)];
  expectMovable(bucket, "SMOVE", source, target);
  if ((await bucket.run(["SCARD", source])) === 0) return 0;
  // Refuses a target of another type, also where there is nothing to move.
  await bucket.run(["SCARD", target]);
  const steps = bucket.forSteps();
  const [expiry, count] = await take(steps, source, ["SREM", source, member]);
  if (count === 0) return 0;
  await addOrPutBack(steps, ["SADD", target, member], [source, "SADD", member, expiry]);
  return 1;
}

/** `LMOVE source target LEFT | RIGHT LEFT | RIGHT` */
export async function moveItem(bucket: BucketCommands, words: Words): Promise<Reply> {
  const [from, to] = [ENDS.get(words.upper(2)), ENDS.get(words.upper(3))];
  if (from === undefined || to === undefined) throw new CommandError(SYNTAX_ERROR);
  return moveBetweenLists(bucket, "LMOVE", words, from, to);
}

/** `RPOPLPUSH source target` */
export function moveLastItem(bucket: BucketCommands, words: Words): Promise<Reply> {
  return moveBetweenLists(bucket, "RPOPLPUSH", words, RIGHT, LEFT);
}

async function moveBetweenLists(
  bucket: BucketCommands,
  name: string,
  words: Words,
  from: End,
  to: End,
): Promise<Reply> {
  const [source, target] = [words.text(0), words.text(1)];
  expectMovable(bucket, name, source, target);
  if ((await bucket.run(["LLEN", source])) === 0) return null;
  // Refuses a target of another kind before anything is taken.
  await bucket.run(["LLEN", target]);
  const steps = bucket.forSteps();
  const [expiry, item] = await take(steps, source, [from.pop, source]);
  if (typeof item !== "string") return item;
  await addOrPutBack(steps, [to.push, target, item], [source, from.push, item, expiry]);
  return item;
}

function expectMovable(bucket: BucketCommands, name: string, source: string, target: string): void {
  for (const key of [source, target]) bucket.expectAllowed(key, undefined, []);
  expectSplit(bucket, name, "between two keys");
}

/** Reads the expiry in the same step, because the command may empty its key. */
async function take(
  bucket: BucketCommands,
  key: string,
  words: readonly string[],
): Promise<readonly [expiry: string, reply: Reply]> {
  const step = wordsOfStep({ version: ANY_VERSION, commands: [["PEXPIRETIME", key], words] });
  // A step without a version replies with a list.
  const [expiry, reply] = (await bucket.mint(step, [key])) as readonly [number, Reply];
  if (reply instanceof Failure) throw new CommandError(reply.text);
  return [String(expiry), reply];
}

/** @param putBack the key and the arguments of `PUT_BACK` */
async function addOrPutBack(
  bucket: BucketCommands,
  add: readonly string[],
  putBack: readonly [key: string, ...string[]],
): Promise<void> {
  try {
    await bucket.run(add);
  } catch (thrown) {
    await bucket.withoutQuota().mint(["EVAL", PUT_BACK, "1", ...putBack], [putBack[0]]);
    throw thrown;
  }
}
