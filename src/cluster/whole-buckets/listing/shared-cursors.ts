/**
 * Lets a socket client continue a `SCAN` on any node, because a connection pool behind one address reaches several. The
 * cursor number identifies the node that stores the position, and other nodes ask that one.
 *
 *   number     count * 2^20 + the first 20 bits of the node's id, below 2^53, the limit of exact integers in JavaScript
 *   request    u8 1 | number, a string
 *   answer     u8 1 | the last key scanned; empty if the cursor is unknown
 *
 * The count starts at a random number, so that a cursor from before a restart is not valid after it.
 */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { bytesUpTo, message, text } from "../../../base/encoding/message-table.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { CommandError } from "../../../redis/reply.ts";
import { INVALID_CURSOR, NumberedCursors, type ScanCursors } from "../../../redis/scan-cursors.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { type Topics, hear } from "../../peers/topics.ts";

type NodeParts = NodeWith<"id" | "cluster" | "ports" | "view">;

const ID_DIGITS = 5;
const STEP = 16 ** ID_DIGITS;
const NUMBER = /^[1-9]\d{0,15}$/;
const KEY_BYTES_MAX = 1024;
const ANSWER_TIMEOUT_MS = 2000;

const FORMAT = 1;
export const CURSOR_QUESTION = message(text(16), FORMAT);
export const CURSOR_ANSWER = message(bytesUpTo(KEY_BYTES_MAX), FORMAT);

export class SharedCursors implements ScanCursors {
  readonly topics: Topics = {
    cursor: async (body) =>
      CURSOR_ANSWER.encode(this.#own?.find(CURSOR_QUESTION.decode(body)) ?? EMPTY_BYTES),
  };
  readonly #node: NodeParts;
  /** Created at the first scan. */
  #own: NumberedCursors | undefined;

  constructor(node: NodeParts) {
    this.#node = node;
  }

  cursorOf(key: Uint8Array): string {
    const { id } = this.#node;
    const { random } = this.#node.ports;
    this.#own ??= new NumberedCursors(random.u32() * STEP + partOf(id), STEP);
    return this.#own.cursorOf(key);
  }

  keyOf(cursor: string): Uint8Array | Promise<Uint8Array> {
    if (cursor === "0") return EMPTY_BYTES;
    return this.#own?.find(cursor) ?? this.#ask(cursor);
  }

  async #ask(cursor: string): Promise<Uint8Array> {
    const { view, cluster } = this.#node;
    const part = NUMBER.test(cursor) ? Number(cursor) % STEP : -1;
    for (const other of view.others.filter((each) => partOf(each) === part)) {
      const question = { topic: "cursor", body: CURSOR_QUESTION.encode(cursor) } as const;
      const key = await hear(
        cluster.relay,
        other,
        question,
        CURSOR_ANSWER,
        ANSWER_TIMEOUT_MS,
        "client",
      );
      if (key !== undefined && key.length > 0) return key;
    }
    throw new CommandError(INVALID_CURSOR);
  }
}

function partOf(node: NodeId): number {
  return Number.parseInt(node.slice(0, ID_DIGITS), 16);
}
