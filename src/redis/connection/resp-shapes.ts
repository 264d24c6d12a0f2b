/**
 * The RESP type of a reply, apart from its content. It follows from the command, so it does not
 * travel between nodes.
 */
import type { Reply } from "../reply.ts";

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

/** `*-1` in RESP2. */
export const NO_LIST: unique symbol = Symbol("no list");

/** The head of a list without its items. The connection has to end after it. */
export const CUT_LIST: unique symbol = Symbol("cut list");

export type RespReply =
  Reply | Members | Pushes | typeof NO_LIST | typeof CUT_LIST | readonly RespReply[];

const SETS: ReadonlySet<string> = new Set(["SMEMBERS", "SINTER", "SUNION", "SDIFF", "SPOP"]);

/** @param name of the command, in capitals; `count` its words, with the name */
export function shaped(name: string, count: number, reply: Reply): RespReply {
  if (reply === null) return (name === "LPOP" || name === "RPOP") && count > 2 ? NO_LIST : null;
  return Array.isArray(reply) && SETS.has(name) ? new Members(reply) : reply;
}
