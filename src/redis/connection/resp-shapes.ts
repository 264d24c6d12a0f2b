/**
 * The RESP type of a reply, apart from its content. It follows from the command, so it does not
 * travel between nodes.
 */
import type { Failure, Reply } from "../reply.ts";

/** A set in RESP3, a list in RESP2. */
export class Members {
  readonly items: readonly Reply[];

  constructor(items: readonly Reply[]) {
    this.items = items;
  }
}

/** Messages and confirmations of pub/sub: each a push in RESP3, a list in RESP2. */
export class Pushes {
  readonly frames: readonly (readonly Reply[])[];

  constructor(frames: readonly (readonly Reply[])[]) {
    this.frames = frames;
  }
}

/**
 * A failed `EXEC` for a client that may be phpredis 5: the error for each command, without the last line's end, after
 * which the connection closes. phpredis needs a list, and throws at its first line. Other libraries would overlook the
 * errors in a whole list, and report the broken connection.
 */
export class CutList {
  readonly items: readonly Failure[];

  constructor(failure: Failure, length: number) {
    this.items = Array.from({ length }, () => failure);
  }
}

/** `*-1` in RESP2. */
export const NO_LIST: unique symbol = Symbol("no list");

export type RespReply = Reply | Members | Pushes | typeof NO_LIST | readonly RespReply[];

const SETS: ReadonlySet<string> = new Set(["SMEMBERS", "SINTER", "SUNION", "SDIFF", "SPOP"]);

/** @param name of the command, in capitals; `count` its words, with the name */
export function shaped(name: string, count: number, reply: Reply): RespReply {
  if (reply === null) return (name === "LPOP" || name === "RPOP") && count > 2 ? NO_LIST : null;
  return Array.isArray(reply) && SETS.has(name) ? new Members(reply) : reply;
}
