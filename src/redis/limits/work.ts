/**
 * The cost of a command (`meter.ts`), estimated before it runs from its words and from what its
 * keys hold. A command whose work follows from neither, such as a pattern match, pays the rest
 * itself.
 */
import { type Parsed, keysOf, run } from "../commands/command-table.ts";
import type { Meter } from "./meter.ts";
import { type Reply, Failure, Pairs, Rows, Status, textBytesOf } from "../reply.ts";
import type { Entry, Room } from "./room.ts";
import { hasKeptOrder } from "../values/sorted-set.ts";
import type { StoredEntry } from "../values/stored-entry.ts";
import { kindOf, textLengthOf } from "../values/typed-value.ts";

const names = (text: string): ReadonlySet<string> => new Set(text.split(/\s+/));

/** Their work does not depend on what the key holds. */
const CONSTANT = names(
  `GET SET SETEX PSETEX SETNX GETSET GETDEL GETEX MGET MSET STRLEN GETRANGE SUBSTR GETBIT DEL UNLINK EXISTS TOUCH TYPE
   EXPIRE PEXPIRE EXPIREAT PEXPIREAT PERSIST TTL PTTL EXPIRETIME PEXPIRETIME
   HGET HMGET HLEN HEXISTS HSTRLEN HSET HMSET HSETNX HDEL HINCRBY HINCRBYFLOAT
   SADD SREM SCARD SISMEMBER SMISMEMBER LLEN LINDEX LSET LPUSH LPUSHX RPUSH RPUSHX LPOP RPOP LTRIM
   ZADD ZINCRBY ZREM ZCARD ZSCORE ZMSCORE`,
);
/** They copy a string or a part of a list, and look at none of it. */
const COPYING = names("APPEND SETRANGE SETBIT LRANGE");
/** They copy the names of a collection natively. */
const PICKING = names("SRANDMEMBER HRANDFIELD ZRANDMEMBER");
/** They search a sorted set whose order is kept, and copy a part of it, unless they have `BYLEX`. */
const SEARCHING = names("ZRANGE ZREVRANGE ZRANGEBYSCORE ZREVRANGEBYSCORE ZCOUNT ZRANK ZREVRANK");

const COMMAND_WORK = 40;
const WORD_WORK = 12;
const WORD_BYTES_A_UNIT = 4;
/** For each member, or each character of a string. A sorted set pays for its sort besides. */
const MEMBER_WORK = { string: 1 / 4, list: 3, set: 8, hash: 10, zset: 6 } as const;
const COPIED_MEMBER_WORK = { string: 1 / 16, list: 1 / 2, set: 0, hash: 0, zset: 0 } as const;
const PICKED_MEMBER_WORK = 4;
const SEARCHED_MEMBER_WORK = 1 / 16;
/** For each member that `ZUNION`, `COPY` and their relatives put into a new collection. Plain sets need less. */
const COMBINING_WORK = 24;
const DECODED_MEMBER_WORK = 16;
/** For each item of a reply on its way to the client, and for its bytes. */
export const REPLY_ITEM_WORK = 16;
export const REPLY_BYTES_A_UNIT = 8;
/** A reply is encoded by the coordinator in a buffer that grows, decoded, and encoded again for the client. */
const REPLY_COPIES = 5;
/** The heap bytes of a decoded item of a reply, in addition to its text. */
const REPLY_ITEM_BYTES = 64;
/**
 * A command on one key pays at most this share of the assured work for its pass over the value and for the items of
 * its reply. So it can run on every value that the bucket holds, whatever the limit is.
 */
const ONE_KEY_SHARE = 0.8;

/** Such a command takes about as long as reading its one value did. */
export function isLight({ command }: Parsed): boolean {
  return command.keys === undefined && CONSTANT.has(command.name);
}

/** For a script, which pays for the items of the reply when it converts them. @throws Abandoned */
export function runPaid(parsed: Parsed, room: Room): Reply {
  const keys = keysOf(parsed);
  const { meter } = room;
  const work = workOf(parsed, keys, room);
  if (keys.length > 1) meter.pay(work);
  else meter.payForPass(Math.min(work, ONE_KEY_SHARE * meter.assuredWork));
  return run(parsed, room);
}

/** For a client: pays for writing the reply, too. @throws Abandoned */
export function runForClient(parsed: Parsed, room: Room): Reply {
  const { meter } = room;
  const before = meter.work;
  const reply = runPaid(parsed, room);
  const shareLeft = Math.max(0, ONE_KEY_SHARE * meter.assuredWork - (meter.work - before));
  meter.pay(Math.min(shareLeft, REPLY_ITEM_WORK * itemCountOf(reply)));
  // The reply to MGET is as long as the values that were read for it, unless it names a key many times.
  const bytes = textBytesOf(reply);
  if (parsed.command.name === "MGET") meter.copy(bytes / 2);
  else meter.pay(bytes / REPLY_BYTES_A_UNIT);
  return reply;
}

/** The memory that it takes to send a reply, which may hold one long string many times. */
export function replyMemoryBytes(reply: Reply): number {
  const text = reply instanceof Status || reply instanceof Failure ? reply.text : reply;
  if (typeof text === "string") return REPLY_ITEM_BYTES + REPLY_COPIES * text.length;
  const items = reply instanceof Pairs ? reply.items : reply instanceof Rows ? reply.rows : reply;
  let bytes = REPLY_ITEM_BYTES;
  if (Array.isArray(items)) for (const item of items) bytes += replyMemoryBytes(item);
  return bytes;
}

function workOf({ command, words }: Parsed, keys: readonly string[], room: Room): number {
  let work = COMMAND_WORK;
  for (let at = 0; at < words.length; at++)
    work += WORD_WORK + words.text(at).length / WORD_BYTES_A_UNIT;
  if (CONSTANT.has(command.name)) return work;
  const isCombining = keys.length > 1 && !command.name.startsWith("S");
  const isSearching =
    SEARCHING.has(command.name) && !words.from(3).some((word) => word.toUpperCase() === "BYLEX");
  for (const key of keys) {
    // The estimate visits the members, too, and a command may name one key many times.
    if (work > room.meter.workMax) break;
    const value = room.heldValue(key);
    if (value === undefined) continue;
    const size = room.sizeOf([key]);
    if (COPYING.has(command.name)) work += size * COPIED_MEMBER_WORK[value.kind];
    else if (PICKING.has(command.name)) work += size * PICKED_MEMBER_WORK;
    else if (value.kind === "zset" && isSearching && hasKeptOrder(value.items))
      work += size * SEARCHED_MEMBER_WORK;
    else if (value.kind === "string") work += size * MEMBER_WORK.string;
    else {
      const passes = value.kind === "zset" ? Math.log2(size) : 1;
      work += size * (MEMBER_WORK[value.kind] + passes + (isCombining ? COMBINING_WORK : 0));
      work += (textLengthOf(value) * passes) / 32;
    }
  }
  return work;
}

function itemCountOf(reply: Reply): number {
  if (reply instanceof Rows) return 2 * reply.rows.length;
  if (reply instanceof Pairs) return reply.items.length;
  return Array.isArray(reply) ? reply.reduce((sum, item) => sum + itemCountOf(item), 1) : 1;
}

const COMMA = 0x2c;

/**
 * For one of several keys: a collection is decoded when a command first asks for its value, and `meter` pays for that.
 * `EXISTS` and `TTL` never ask.
 */
export function decodedOnDemand(
  stored: StoredEntry | undefined,
  meter: Meter,
  decode: (stored: StoredEntry) => Entry | undefined,
): Entry | undefined {
  if (stored === undefined) return undefined;
  if (stored.large !== undefined || kindOf(stored.contentType) === "string") return decode(stored);
  const { expiresAtMs, contentType, traits } = stored;
  const bytes = stored.bytes.slice();
  let decoded: Entry | undefined;
  return {
    expiresAtMs,
    contentType,
    traits,
    get value() {
      if (decoded !== undefined) return decoded.value;
      meter.scan(bytes.length / 2);
      let members = 1;
      for (let at = 0; at < bytes.length; at++) if (bytes[at] === COMMA) members++;
      meter.pay(members * DECODED_MEMBER_WORK);
      decoded = decode({ ...stored, bytes })!; // there is an entry for each stored one
      return decoded.value;
    },
  };
}
