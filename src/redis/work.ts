/**
 * What a command costs, estimated before it runs. The unit is one member of a collection that is visited, about 20 ns.
 * The estimate reads no clock, so a transaction or a script ends at the same point on every node and in the simulator.
 */
import { type Parsed, keysOf } from "./command-table.ts";
import { CommandError } from "./reply.ts";
import type { Room } from "./room.ts";

/** Ends a transaction or a script that asks for too much. Nothing that it has changed is stored (`minted-call.ts`). */
export class Abandoned extends CommandError {}

/** Their work does not depend on what the key holds. */
const CONSTANT: ReadonlySet<string> = new Set(
  `GET SET SETEX PSETEX SETNX GETSET GETDEL GETEX MGET STRLEN DEL UNLINK EXISTS TOUCH TYPE
   EXPIRE PEXPIRE EXPIREAT PEXPIREAT PERSIST TTL PTTL EXPIRETIME PEXPIRETIME
   HGET HMGET HLEN HEXISTS HSTRLEN HSET HMSET HSETNX HDEL HINCRBY HINCRBYFLOAT
   SADD SREM SCARD SISMEMBER SMISMEMBER LLEN LINDEX LSET RPUSH RPUSHX RPOP
   ZADD ZINCRBY ZREM ZCARD ZSCORE ZMSCORE`.split(/\s+/),
);
const COMMAND_WORK = 50;
const WORD_WORK = 10;
/** For each member, or each character of a string. A sorted set is sorted, and a list or a string is only copied. */
const MEMBER_WORK = { string: 1 / 16, list: 1 / 4, set: 4, hash: 4, zset: 32 } as const;

export function workOf(parsed: Parsed, room: Room): number {
  let work = COMMAND_WORK + WORD_WORK * parsed.words.length;
  if (CONSTANT.has(parsed.command.name)) return work;
  for (const key of keysOf(parsed))
    work += room.sizeOf([key]) * MEMBER_WORK[room.kindOf(key) ?? "string"];
  return Math.ceil(work);
}
