/**
 * Lets a client continue a `SCAN` on any node, because a load balancer or a connection pool behind one address reaches
 * several. The cursor's number ends in the first 20 bits of the id of the node that stores the position
 * (`redis/scan-cursors.ts`), and other nodes ask that one. It sends the next page too, if it has read ahead, so that a
 * scan lists each key once, however many nodes it visits.
 *
 *   request    u8 2 | number, a string | scope | count
 *   answer     u8 2 | if the cursor is known: the last key scanned | if read ahead: names, the next number
 */
import {
  type Field,
  between,
  bytesUpTo,
  flag,
  list,
  message,
  optional,
  struct,
  text,
  varint,
} from "../../../base/encoding/message-table.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { byteText, bytesOfText } from "../../../redis/byte-text.ts";
import type { Listed, Name } from "../../../redis/names-ahead.ts";
import {
  NUMBER_STEP,
  NumberedCursors,
  PAGE_KEYS,
  type PageRequest,
  type Position,
  SCOPE_BYTES_MAX,
  type ScanCursors,
  type ScanPage,
} from "../../../redis/scan-cursors.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { type Topics, hear } from "../../peers/topics.ts";

type NodeParts = NodeWith<"id" | "clock" | "cluster" | "ports" | "view">;

/** The hexadecimal digits of `NUMBER_STEP`. */
const ID_DIGITS = 5;
const NUMBER = /^[1-9]\d{0,15}$/;
const KEY_BYTES_MAX = 1024;
const ANSWER_TIMEOUT_MS = 2000;
const OPTIONAL_ANSWER_TIMEOUT_MS = 250;

const PAGE_FORMAT = 2;
const NAME = struct<Name>({ key: byteTextUpTo(KEY_BYTES_MAX), type: text(16), hasSiblings: flag });
const PAGE = struct<ScanPage>({ names: list(NAME, PAGE_KEYS), cursor: text(16) });
export const PAGE_QUESTION = message(
  struct({
    cursor: text(16),
    scope: byteTextUpTo(SCOPE_BYTES_MAX),
    count: between(varint, 1, PAGE_KEYS, "count"),
  }),
  PAGE_FORMAT,
);
export const PAGE_ANSWER = message(
  optional(struct<Position>({ after: bytesUpTo(KEY_BYTES_MAX), page: optional(PAGE) })),
  PAGE_FORMAT,
);

export class SharedCursors implements ScanCursors {
  readonly topics: Topics = { cursor: async (body) => this.#answer(body) };
  readonly #node: NodeParts;
  readonly #own: NumberedCursors;

  constructor(node: NodeParts) {
    this.#node = node;
    this.#own = new NumberedCursors({ ...node.ports, clock: node.clock }, partOf(node.id));
  }

  readsAheadAt(): boolean {
    return this.#own.readsAheadAt();
  }

  firstPageOf(listed: Listed, request: PageRequest): ScanPage {
    return this.#own.firstPageOf(listed, request);
  }

  async resume(
    cursor: string,
    request: PageRequest,
    isOptional = false,
  ): Promise<Position | undefined> {
    const timeoutMs = isOptional ? OPTIONAL_ANSWER_TIMEOUT_MS : ANSWER_TIMEOUT_MS;
    const part = NUMBER.test(cursor) ? Number(cursor) % NUMBER_STEP : -1;
    let position = this.#own.resume(cursor, request);
    for (const other of this.#node.view.others)
      if (position === undefined && partOf(other) === part)
        position = await this.#ask(other, cursor, request, timeoutMs);
    return position;
  }

  #ask(
    other: NodeId,
    cursor: string,
    request: PageRequest,
    timeoutMs: number,
  ): Promise<Position | undefined> {
    const question = {
      topic: "cursor",
      body: PAGE_QUESTION.encode({ cursor, ...request }),
    } as const;
    return hear(this.#node.cluster.relay, other, question, PAGE_ANSWER, timeoutMs, "client");
  }

  #answer(body: Uint8Array): Uint8Array {
    const { cursor, ...request } = PAGE_QUESTION.decode(body);
    return PAGE_ANSWER.encode(this.#own.resume(cursor, request));
  }
}

function partOf(node: NodeId): number {
  return Number.parseInt(node.slice(0, ID_DIGITS), 16);
}

function byteTextUpTo(bytesMax: number): Field<string> {
  const field = bytesUpTo(bytesMax);
  return {
    ...field,
    write: (writer, value) => field.write(writer, bytesOfText(value)),
    read: (reader) => byteText(field.read(reader)),
  };
}
