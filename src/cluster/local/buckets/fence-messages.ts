/** The messages and the stored vote of a change of kind (`bucket-changes/kind-change.ts`). All codes are frozen. */
import {
  type Message,
  type ValueOf,
  choice,
  list,
  message,
  node,
  optional,
  struct,
  text,
  u64,
  variants,
} from "../../../base/encoding/message-table.ts";
import { NAME_BYTES_MAX, namedEntry } from "./bucket-entry.ts";

const VOTERS_MAX = 65_536;

/** The content of the bucket that a node may hold without blocking the change. */
const allowed = choice(["nothing", "tombstones", "anything"] as const, "allowed content");
export type AllowedContent = ValueOf<typeof allowed>;

/** `proposer` and `attempt` identify one attempt to change one bucket. */
const ATTEMPT = { bucket: text(NAME_BYTES_MAX), proposer: node, attempt: u64 };
const attempt = struct(ATTEMPT);
export type Attempt = ValueOf<typeof attempt>;

/** `entry` takes effect if all `voters` vote for it. They are the members other than the proposer. */
const BALLOT = { ...ATTEMPT, entry: namedEntry, voters: list(node, VOTERS_MAX) };
const ballot = struct(BALLOT);
export type Ballot = ValueOf<typeof ballot>;
export const STORED_VOTE: Message<Ballot> = message(ballot, 1);

const question = variants(
  {
    fence: [1, attempt],
    inspect: [2, struct({ ...ATTEMPT, allowed })],
    vote: [3, struct({ ...BALLOT, allowed })],
    status: [4, attempt],
    /** With the entry for a commit, and without it for an abort. */
    lift: [5, struct({ ...ATTEMPT, entry: optional(namedEntry) })],
  },
  "step of a change of kind",
);
export type FenceQuestion = ValueOf<typeof question>;
export const FENCE_QUESTION: Message<FenceQuestion> = message(question);

/** `entry` is the one that the responding node has now. */
const answer = struct({
  verdict: choice(["yes", "no", "occupied"] as const, "verdict"),
  entry: optional(namedEntry),
});
export type FenceAnswer = ValueOf<typeof answer>;
export const FENCE_ANSWER: Message<FenceAnswer> = message(answer);
