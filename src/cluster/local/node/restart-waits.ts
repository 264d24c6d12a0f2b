/**
 * The two waits that keep a key at one coordinator while a replica restarts
 * (docs/internals/decisions/failures.md#restarts).
 *
 *   stop     the node ends its writes; only then does it announce the stop, or refuse a forwarded write
 *   return   the node tells each member that it serves, and the member responds when its earlier writes have ended
 *
 * Invariant: unless a wait reaches its limit, the writes of one coordinator have ended before the next one reads.
 *
 * A node that got forwarded writes in the last 5 s keeps its links open for 250 ms after it announces its shutdown.
 * Writes in flight are refused and move on, instead of ending with HTTP 504.
 *
 * The announcement of the stop, or a refusal, would send a command, a conditional write or a blind write to the next
 * replica. The returning node holds such writes until all members that are up have responded. For a second after that,
 * it reads a quorum itself and does not count the read of a forwarder: that read may precede the last write of the next
 * replica, and a new link underestimates its age.
 */
import type { NodeId } from "../../../gossip/member.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { OperationEpochs } from "./operation-epochs.ts";

/** Half of the default timeout of a request, so that a write that has waited can still succeed. */
export const RESTART_WAIT_MS_MAX = 1000;

export class RestartWaits {
  readonly #clock: Clock;
  readonly #writes: OperationEpochs;
  /** The end of the writes that began before a member was known to serve. At most one for each member. */
  readonly #earlier = new Map<NodeId, Promise<void>>();
  #stopping: Promise<void> | undefined = undefined;
  #hasStopped = false;
  #returning: Promise<void> | undefined = undefined;
  #returnedMs = -Infinity;
  #isReturnConfirmed = false;

  constructor(clock: Clock, writes: OperationEpochs) {
    this.#clock = clock;
    this.#writes = writes;
  }

  /** `undefined` before the wait and after it. */
  get stopping(): Promise<void> | undefined {
    return this.#stopping;
  }

  /** The next replica may be coordinating. */
  get hasStopped(): boolean {
    return this.#hasStopped;
  }

  /** Call this in the turn in which the node stops admitting writes. */
  stop(): Promise<void> {
    return (this.#stopping ??= this.#endsInTime(this.#writes.olderEnded()).then(() => {
      this.#stopping = undefined;
      this.#hasStopped = true;
    }));
  }

  /** `undefined` before the wait and after it. */
  get returning(): Promise<void> | undefined {
    return this.#returning;
  }

  /** Monotonic. An earlier read may lack the last writes of the previous coordinator. */
  get returnedMs(): number {
    return this.#returnedMs;
  }

  /** Every member that was told has responded within the limit. */
  get isReturnConfirmed(): boolean {
    return this.#isReturnConfirmed;
  }

  /** @param responses one for each member that is being told, which is false if it has failed */
  beginReturn(responses: readonly Promise<boolean>[]): Promise<void> {
    const ended = Promise.all([Promise.all(responses), this.#writes.olderEnded()]);
    return (this.#returning = this.#endsInTime(ended).then(async (isInTime) => {
      this.#returning = undefined;
      this.#returnedMs = this.#clock.monoMs();
      this.#isReturnConfirmed = isInTime && !(await ended)[0].includes(false);
    }));
  }

  /** Call this when the view first shows the member as serving. Later writes go to it, and may wait there. */
  noteServing(member: NodeId): void {
    const ended = this.#writes.olderEnded().then(() => {
      if (this.#earlier.get(member) === ended) this.#earlier.delete(member);
    });
    this.#earlier.set(member, ended);
  }

  /** Settles when no write is in flight here that may have skipped the member. */
  async untilNoneSkips(member: NodeId): Promise<void> {
    const ended = this.#earlier.get(member);
    if (ended !== undefined) await this.#endsInTime(ended);
  }

  #endsInTime(work: Promise<unknown>): Promise<boolean> {
    const { promise, resolve, reject } = Promise.withResolvers<boolean>();
    const limit = this.#clock.after(RESTART_WAIT_MS_MAX, () => resolve(false));
    work.then(() => resolve(true), reject);
    return promise.finally(() => limit.cancel());
  }
}
