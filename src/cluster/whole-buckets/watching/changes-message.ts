/**
 * The peer request `changes`: which keys have changed in the receiver's store since a position, and what its position
 * is now. `change-feed.ts` handles it.
 */
import {
  type Field,
  type Message,
  type ValueOf,
  bytes,
  flag,
  list,
  message,
  node,
  struct,
  varint,
} from "../../../base/encoding/message-table.ts";

/** More than the notes of a feed and one response from its store together. */
const KEYS_MAX = 65_536;

export const position = struct({
  /** By the node's own clock; 0 in a partial response, whose time is unknown. */
  ms: varint,
  /** The node's generation. After a restart, sequence numbers may refer to other entries, and only the time counts. */
  generation: varint,
  sequence: varint,
});
/** A position in a node's feed: all changes up to it are known. */
export type FeedPosition = ValueOf<typeof position>;

/**
 * The position of a watcher that knows only a time. No process has generation 0, so `sequence` is free to carry
 * `openedMs`.
 *
 * @param openedMs the watcher has received nothing before this time; 0 if it resumes an earlier watch
 */
export function positionAt(ms: number, openedMs: number): FeedPosition {
  return { ms, generation: 0, sequence: openedMs };
}

/** A loss that ended by this time took no change that the watcher at this position has seen. */
export function exposedSinceMs({ ms, generation, sequence }: FeedPosition): number {
  return generation === 0 ? Math.max(ms, sequence) : ms;
}

const question = struct({
  /** Skip all earlier changes, and respond with the current position. */
  isFromNow: flag,
  /** `bucketPrefix` and the key prefix. */
  prefix: bytes,
  since: position,
  /** The internal key after which a partial response resumes; empty for none. */
  after: bytes,
  /** How long the request may wait for a change. */
  waitMs: varint,
});
export type ChangesQuestion = ValueOf<typeof question>;
export const CHANGES_QUESTION: Message<ChangesQuestion> = message(question);

/** Eight bytes as hex digits, like the id of a node. */
const etag: Field<string> = node;
/** `etag` is that of the state that the node holds. */
const changedKey = struct({ internalKey: bytes, etag });
export type ChangedKey = ValueOf<typeof changedKey>;

const changes = struct({
  reached: position,
  /** More keys may follow this one, up to `reached`; empty if there are no more. */
  after: bytes,
  keys: list(changedKey, KEYS_MAX),
});
export type Changes = ValueOf<typeof changes>;
export const CHANGES: Message<Changes> = message(changes);
