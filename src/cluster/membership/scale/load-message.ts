/**
 * The peer request for a node's load. A node sends it to all others when it is asked for scaling advice.
 *
 *   request    u8 1 | length of a span, s varint | spans varint
 *   response   u8 1 | spans: count varint, each: busy u16, memory u16, requests a minute varint
 *              varints: bytes, disk, memory, hints, seconds since the layout changed, idle cores of the machine x 100
 *
 * Fractions are in thousandths.
 */
import {
  between,
  list,
  message,
  scaled,
  struct,
  u16,
  varint,
  whole,
} from "../../../base/encoding/message-table.ts";
import { type LoadSpan, type NodeLoad, SPAN_COUNT } from "./adviser.ts";
import { HISTORY_SECONDS } from "./load-history.ts";
import type { Capacity } from "./weights.ts";

const part = scaled(u16, 1000, 0xffff);
const SPAN = struct<LoadSpan>({
  busy: part,
  memory: part,
  requests: scaled(varint, 60),
});

export interface LoadQuestion {
  readonly spanSeconds: number;
  readonly spanCount: number;
}

export interface LoadAnswer extends NodeLoad, Capacity {
  /** The number of hints that it holds for other nodes. */
  readonly hints: number;
  /** The time since the last layout change that the node knows of. */
  readonly settledSeconds: number;
  /** The idle cores of its machine, averaged over the last minute. */
  readonly idleCores: number;
}

const FORMAT = 1;
export const LOAD_QUESTION = message(
  struct<LoadQuestion>({
    spanSeconds: between(varint, 1, HISTORY_SECONDS, "length of a span"),
    spanCount: between(varint, 1, SPAN_COUNT, "count of spans"),
  }),
  FORMAT,
);
export const LOAD_ANSWER = message(
  struct<LoadAnswer>({
    spans: list(SPAN, SPAN_COUNT),
    bytes: whole,
    diskBytes: whole,
    memoryBytes: whole,
    hints: varint,
    settledSeconds: whole,
    idleCores: scaled(varint, 100),
  }),
  FORMAT,
);
