/**
 * Keeps a node that wakes up from running the writes that have waited for it. Their clients may have given up,
 * succeeded at another node, and written again.
 *
 *   a stall of 250 ms    for as long again, up to a second, a write waits 20 ms, and is refused if its client has left
 *   one of nine minutes  for five seconds, every write is refused: a proxy may hold a connection whose client has left,
 *                        and no node remembers the retry any more (`replica/claims.ts`)
 *
 * Invariant: a write whose client has closed its connection during a stall does not begin after it.
 *
 * The close lies behind the request in the socket, so the runtime reports it a turn or two later. At other times a
 * write neither waits nor looks, so a client may send it and close. A write that has begun before the stall is bounded
 * by its timeout instead (`request/pending-write.ts`). A Redis command that still waits in the node has not begun
 * (`redis/attendance.ts`).
 */
import { HutchError } from "../../../base/errors.ts";
import type { Caller } from "../../../quorum/operation.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { IDEMPOTENCY_WINDOW_MS } from "../../local/replica/idempotency.ts";
import type { PauseGuard } from "../../membership/pause-guard.ts";

/** The time in which the runtime reports a close that has arrived. */
export const CLOSE_SEEN_MS = 20;
/** One busy turn can outlast that time before any socket is read again, so the wait has steps, each with a new turn. */
const WAIT_STEPS = 4;
/** A further stall during that wait repeats it, up to this many waits in all. */
const WAITS_MAX = 4;
/** After such a pause, the entries of the retries that have overtaken a waiting request may have expired. */
export const LONG_PAUSE_MS = IDEMPOTENCY_WINDOW_MS - 60_000;
/** The time in which a node reads the requests that have waited in its sockets for so long. */
export const WAKING_MS = 5000;

type NodeParts = NodeWith<"clock" | "logger" | "events" | "view" | "buckets">;

export class LateWrites {
  readonly #node: NodeParts;
  readonly #guard: PauseGuard | undefined;
  /** Set by a long pause, until a write finds that the time has come. */
  #awakeFromMs: number | undefined = undefined;
  #loggedStallCount = 0;

  /** @param guard omitted by a test without membership, whose node knows of no stall */
  constructor(node: NodeParts, guard: PauseGuard | undefined) {
    this.#node = node;
    this.#guard = guard;
    node.events.paused.on((gapMs) => {
      if (gapMs >= LONG_PAUSE_MS && this.#hasOtherEntrances())
        this.#awakeFromMs = node.clock.monoMs() + WAKING_MS;
    });
  }

  /** As of the guard's last check, which the gate makes for each request. */
  get isAfterStall(): boolean {
    return this.#guard?.isAfterStall === true;
  }

  /** Makes that check, for a request that has not reached the gate. Returns 0, or the number of the recent stall. */
  recentStall(): number {
    this.#guard?.check();
    return this.#guard?.isAfterStall === true ? this.#guard.stallCount : 0;
  }

  /** Runs `advance`, which moves the clock of a development node, and makes no write wait for it. */
  withoutStall(advance: () => void): void {
    if (this.#guard === undefined) advance();
    else this.#guard.withoutStall(advance);
  }

  /** Settles when the closes that have arrived during a stall are known. */
  async closesSeen(): Promise<void> {
    const { clock } = this.#node;
    for (let waits = 0, stall = this.recentStall(); waits < WAITS_MAX; waits++) {
      for (let step = 0; step < WAIT_STEPS; step++) {
        await clock.sleep(CLOSE_SEEN_MS / WAIT_STEPS);
        await clock.sleep(0);
      }
      if (this.recentStall() <= stall) return;
      stall = this.recentStall();
    }
  }

  /** Call it just after a stall. Rejects if the caller has left. */
  async expectCaller(caller: Caller): Promise<void> {
    if (!caller.isGone) await this.closesSeen();
    if (caller.isGone) throw this.refusal();
  }

  /** For a write that has been prepared since `sinceMs`, which may outlast the time after a stall. */
  expectCallerSince(caller: Caller | undefined, sinceMs: number): void {
    if (this.hasStalledSince(sinceMs) && caller?.isGone === true) throw this.refusal();
  }

  hasStalledSince(sinceMs: number): boolean {
    return this.#guard !== undefined && sinceMs < this.#guard.afterStallUntilMs;
  }

  /** Its client may never read it, so the log has the first one after each stall. */
  refusal(): HutchError {
    const stallCount = this.#guard?.stallCount ?? 0;
    if (stallCount > this.#loggedStallCount) this.#node.logger.warn("late_writes_refused", {});
    this.#loggedStallCount = stallCount;
    return new HutchError(
      "unavailable",
      "Cannot take the write: this node has stalled, and the client has closed its connection; " +
        "nothing was done; send it again, and keep the connection open until the response",
    );
  }

  /** Throws while a request may be an attempt so old that no node remembers its retry. */
  expectAwake(): void {
    if (this.#awakeFromMs === undefined) return;
    if (this.#node.clock.monoMs() < this.#awakeFromMs)
      throw new HutchError(
        "unavailable",
        "Cannot take the write: this node was paused for so long that it may not recognise a retry; " +
          "use another node, or retry in five seconds",
      );
    this.#awakeFromMs = undefined;
  }

  /** No retry can have overtaken a request that has waited in the only node. */
  #hasOtherEntrances(): boolean {
    const { view, buckets } = this.#node;
    return view.members.size > 1 || buckets.all().some(({ explicit }) => explicit?.links?.length);
  }
}
