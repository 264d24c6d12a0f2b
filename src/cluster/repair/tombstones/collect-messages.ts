/**
 * Topic `collect`: the requests of a tombstone collector to the replicas of a partition, and their verdicts.
 *
 *   step `compare`   does the replica hold exactly this state?       `drop`   remove it, if it is unchanged
 *   `...-linked`     the same for a linked bucket, where the replica must have held it for long (`quiet-mark.ts`)
 *
 *   verdict   equal   exactly this state is durable, and has been dead for long enough by the replica's clock
 *             gone    the key is absent, and no state that the tombstone superseded can return unnoticed
 *             other   another state, or none
 *             later   not now
 */
import {
  type Message,
  type ValueOf,
  answers,
  bytes,
  choice,
  list,
  message,
  raw,
  struct,
  varint,
} from "../../../base/encoding/message-table.ts";

const VERSION = 1;
/** Keys in one message: few enough that reading them all does not block the event loop. */
export const COLLECT_KEYS_MAX = 256;

/** Frozen: the indexes are part of the wire format. Append only. */
const STEPS = ["compare", "drop", "compare-linked", "drop-linked"] as const;
const VERDICTS = ["equal", "gone", "other", "later"] as const;

export type CollectStep = (typeof STEPS)[number];
export type CollectVerdict = (typeof VERDICTS)[number];

/** Identifies a state in a request to the replicas. */
export const COLLECT_ITEM = struct({
  internalKey: bytes,
  /** `newestDot` of its record. */
  newest: varint,
  /** `stateDigest` of its record. */
  digest: raw(16),
});
export type CollectItem = ValueOf<typeof COLLECT_ITEM>;

const REQUEST = struct({
  step: choice(STEPS, "step"),
  /** The newest layout that the collector knows of. */
  layoutVersion: varint,
  partition: varint,
  items: list(COLLECT_ITEM, COLLECT_KEYS_MAX),
});
export type CollectRequest = ValueOf<typeof REQUEST>;
export const COLLECT: Message<CollectRequest> = message(REQUEST, VERSION);

/** @param count the number of items in the request */
export const collectVerdicts = (count: number): Message<readonly CollectVerdict[]> =>
  message(answers(choice(VERDICTS, "verdict"), count), VERSION);
