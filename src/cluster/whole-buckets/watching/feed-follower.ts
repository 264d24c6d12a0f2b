/**
 * Follows one node's changes for one watcher: it polls, resumes from each response, and tracks up to when all of the
 * node's changes have been delivered.
 *
 *   response -> its keys are *open* -> each is delivered, or already known -> all delivered: `toldMs` advances
 */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { type ChangesQuestion, type FeedPosition, positionAt } from "./changes-message.ts";
import { isExpiredEtag } from "../../local/node/expiry-events.ts";
import type { StateName } from "./told-states.ts";
import type { ChangedName, Told } from "./watched-nodes.ts";

/** Times in requests are rounded down to this. */
const ROUND_MS = 1000;
/** Responses pile up behind a stalled client or an unreadable key. From this number on they are combined. */
const OPEN_MAX = 64;

/** The keys of one response that have not been delivered to the watcher yet. */
export interface OpenAnswer {
  /** The value of `toldMs` once this and all earlier responses are delivered; 0 if it does not advance. */
  reachedMs: number;
  left: number;
}

/** A key that awaits delivery, and the responses that named it. */
export class NamedKey {
  readonly key: Uint8Array;
  /** The ETag on which all reporting nodes agree, or "" if they differ. */
  etag: string;
  /** The first state that was reported. */
  readonly state: StateName;
  /** A node has reported that the key has expired. */
  isReportedExpired = false;
  readonly answers: { readonly from: FeedFollower; readonly answer: OpenAnswer }[] = [];

  constructor({ key, etag, state }: ChangedName) {
    this.key = key;
    this.etag = etag;
    this.state = state;
  }

  /** A key that one response names twice is delivered once. */
  add(etag: string, from: FeedFollower, answer: OpenAnswer): void {
    if (etag !== this.etag) this.etag = "";
    this.isReportedExpired ||= isExpiredEtag(etag);
    if (this.answers.some((own) => own.answer === answer)) from.told(answer);
    else this.answers.push({ from, answer });
  }

  told(): void {
    for (const { from, answer } of this.answers) from.told(answer);
  }
}

export class FeedFollower {
  readonly node: NodeId;
  /** All changes that the node stored before this time, by its own clock, have been delivered. */
  toldMs: number;
  /** The node has not responded to the last request. */
  isAway = false;
  hasAnswered = false;
  /** The position is that of the first response, before which the watcher wants no changes. */
  isAtStart = false;
  /** The backlog from when the watcher connected, or the node returned, has been delivered. */
  isLive = false;
  private isFromNow: boolean;
  private position: FeedPosition;
  private after: Uint8Array = EMPTY_BYTES;
  /** The position that a response in several parts will reach at its end. */
  private goal: FeedPosition | undefined;
  /** Oldest first. */
  private readonly open: OpenAnswer[] = [];

  /** @param isFromNow skip earlier changes; `sinceMs` then applies to a node that is unreachable now */
  constructor(node: NodeId, sinceMs: number, isFromNow: boolean, openedMs = 0) {
    this.node = node;
    this.toldMs = sinceMs;
    this.isFromNow = isFromNow;
    this.position = positionAt(sinceMs, openedMs);
  }

  /**
   * The first request does not wait, and neither does the first after a failure, whose response shows that the node is
   * back. Watchers at the same position send identical requests, whenever they got their responses, because the time
   * only matters after a restart of the node.
   */
  question(prefix: Uint8Array, waitMs: number): ChangesQuestion {
    const { isFromNow, position, after, isAway, hasAnswered } = this;
    if (!hasAnswered) return { isFromNow, prefix, since: position, after, waitMs: 0 };
    const since = { ...position, ms: position.ms - (position.ms % ROUND_MS) };
    return { isFromNow, prefix, since, after, waitMs: isAway ? 0 : waitMs };
  }

  failed(): void {
    this.isAway = true;
    this.isLive = false;
    // The changes until the node responds must not be skipped.
    this.isFromNow = false;
  }

  /** The next tombstones may already be garbage-collected. False while the node is down or has only just returned. */
  isTooOld(oldestMs: number): boolean {
    return this.isLive && this.position.ms < oldestMs;
  }

  /** @returns the open response against which its keys are delivered */
  answered({ reached, after, keys }: Told): OpenAnswer {
    this.isAway = false;
    this.isAtStart = !this.hasAnswered;
    this.hasAnswered = true;
    this.isFromNow = false;
    this.after = after;
    this.goal ??= reached;
    const isWhole = after.length === 0;
    const answer = this.opened(isWhole ? this.goal.ms : 0, keys.length);
    if (isWhole) {
      this.position = { ...this.goal, ms: this.goal.ms || this.position.ms };
      this.goal = undefined;
    }
    this.settle();
    return answer;
  }

  private opened(reachedMs: number, left: number): OpenAnswer {
    const last = this.open.length < OPEN_MAX ? undefined : this.open.at(-1);
    if (last === undefined) {
      const answer = { reachedMs, left };
      this.open.push(answer);
      return answer;
    }
    last.left += left;
    last.reachedMs = reachedMs || last.reachedMs;
    return last;
  }

  /** One key of the response has been delivered. */
  told(answer: OpenAnswer): void {
    answer.left--;
    this.settle();
  }

  private settle(): void {
    while (this.open[0]?.left === 0) {
      const { reachedMs } = this.open.shift()!;
      if (reachedMs === 0) continue;
      this.toldMs = reachedMs;
      this.isLive = true;
    }
  }
}
