/**
 * Topic `horizon`: the two requests of a round, each of which also tells the sender's horizon, and the request of a
 * starting node for the receiver's horizon.
 */
import {
  type ValueOf,
  flag,
  list,
  message,
  node,
  optional,
  struct,
  trailing,
  variants,
  varint,
} from "../../../base/encoding/message-table.ts";
import { LAYOUT_MEMBERS_MAX } from "../../../ring/layout.ts";
import { HORIZON_TIMES } from "../../local/node/horizon.ts";

const VERSION = 1;
/** The members that a provisional round goes on without. */
const SKIPPED = trailing(list(node, LAYOUT_MEMBERS_MAX));

const REPAIR_REQUEST = struct({
  horizon: HORIZON_TIMES,
  layoutVersion: varint,
  /** The receiver must never assign an earlier version. */
  candidateMs: varint,
  /** The end of the survey. It tells a retry from the request of another round. */
  surveyedMs: varint,
  skipped: SKIPPED,
});
export type RepairRequest = ValueOf<typeof REPAIR_REQUEST>;

const QUESTION = variants(
  {
    survey: [1, struct({ horizon: HORIZON_TIMES, skipped: SKIPPED })],
    repair: [2, REPAIR_REQUEST],
    tell: [3, struct({})],
  },
  "question about the horizon",
);
export type HorizonQuestion = ValueOf<typeof QUESTION>;
export const HORIZON_QUESTION = message(QUESTION, VERSION);

const SURVEYED = struct({
  /** 0 while the member takes no part in a round (`roundLayoutOf`). */
  layoutVersion: varint,
  nowMs: varint,
  oldestHint: optional(struct({ storedAtMs: varint, target: node })),
});
export type Surveyed = ValueOf<typeof SURVEYED>;
export const SURVEY_ANSWER = message(SURVEYED, VERSION);

export const TELL_ANSWER = message(HORIZON_TIMES, VERSION);

const REPAIRED = struct({
  isDone: flag,
  /** A replica that may still lack records of the member. */
  lagging: optional(node),
});
export type Repaired = ValueOf<typeof REPAIRED>;
export const REPAIR_ANSWER = message(REPAIRED, VERSION);
