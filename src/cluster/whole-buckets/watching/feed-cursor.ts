/** The place of the next request for a node's changes, which may be in the middle of a response in several parts. */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { type Changes, type FeedPosition, positionAt } from "./changes-message.ts";

export interface FeedCursor {
  /** Skip all earlier changes. */
  readonly isFromNow: boolean;
  readonly since: FeedPosition;
  readonly after: Uint8Array;
  /** The position that a response in several parts will reach at its end. */
  readonly goal: FeedPosition | undefined;
  /** The last response left out some changes that the node had. */
  readonly hasMore: boolean;
}

export function cursorAt(ms: number, openedMs = 0): FeedCursor {
  const since = positionAt(ms, openedMs);
  return { isFromNow: false, since, after: EMPTY_BYTES, goal: undefined, hasMore: false };
}

export function advanced(
  cursor: FeedCursor,
  { reached, after }: Pick<Changes, "reached" | "after">,
): FeedCursor {
  const goal = cursor.goal ?? reached;
  if (after.length > 0) return { ...cursor, after, goal, hasMore: true };
  const since = { ...goal, ms: goal.ms || cursor.since.ms };
  return { isFromNow: false, since, after, goal: undefined, hasMore: goal.ms === 0 };
}
