/**
 * How busy is the receiver? One node asks all others for it when somebody wants to know how many there should be.
 *
 *   question   u8 1 | length of a span, s varint | spans varint
 *   answer     u8 1 | spans: count varint, each: busy u16, memory u16, requests a minute varint
 *              varints: bytes, disk, memory, hints, seconds since the ring changed, idle cores of the machine x 100
 *
 * Parts of a whole are thousandths.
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
} from "../../base/message-table.ts";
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
  /** Writes that it keeps for others. */
  readonly hints: number;
  /** Since when the ring has been as it is, as far as the node knows. */
  readonly settledSeconds: number;
  /** Of its machine, on average over the last minute. */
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
