/**
 * The requests from the initiator of an exchange to its peer: one at a time, with retries where they can help. All four
 * topics are idempotent, so a lost reply only costs time.
 */
import { HutchError } from "../../../base/errors.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { KeyRange } from "../../local/keyspace/key-scan.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { PeerError } from "../../peers/peer-messages.ts";
import { type Topic, ask } from "../../peers/topics.ts";

type NodeParts = NodeWith<"clock" | "peers" | "work">;

const TIMEOUT_MS = 10_000;
const ATTEMPTS_MAX = 3;
/** Before the second attempt; twice that before the third. */
const PAUSE_MS = 250;

export interface ExchangeOptions {
  /** `push`: only send the records that the peer lacks. Complete when the peer has all local records. */
  readonly direction: "both" | "push";
  /** Transfers all differences at once, without confirming them, and without trees if there are none. */
  readonly isBulk?: boolean;
  /** Does not resume an interrupted full exchange, which may have passed keys that were written since. */
  readonly isFromStart?: boolean;
  /**
   * Incoming records need no check for resurrection (provenance), because several replicas are compared. That does not
   * hold for those of a peer that is rebuilding.
   */
  readonly isVerified?: boolean;
  /** Heals this locally lost range, key by key, without trees. */
  readonly heal?: KeyRange | undefined;
}

/** The progress and outcome of an exchange. */
export class ExchangeResult {
  /** Records that the receiving side lacked and now has. */
  keysSent = 0;
  keysReceived = 0;
  /** The bytes of request bodies and of response bodies. */
  bytesSent = 0;
  bytesReceived = 0;
  leavesDiffering = 0;
  /** Records that were not stored at their destination. */
  unsettled = 0;
  /** Those of them that the peer did not accept, and that are older than a garbage-collected tombstone. */
  unconfirmed = 0;
  /** One side has lost part of the range, so a key's absence there proves nothing. */
  hasLosses = false;
  /** The exchange ran to its end. */
  isThrough = false;
  /** The roots were equal at the end. */
  isEqual = false;
  /** Why it ended early. */
  failure: string | undefined = undefined;

  /** All surviving records were transferred. Corruption may have destroyed some on either side. */
  get isSettled(): boolean {
    return this.isThrough && this.unsettled === 0;
  }

  /** All differing records were transferred. */
  get isComplete(): boolean {
    return this.isSettled && !this.hasLosses;
  }

  /** Like `isComplete`, except that old local records may still await a verdict of their replicas. */
  get isCompleteButForVerdicts(): boolean {
    return this.isThrough && this.unsettled === this.unconfirmed && !this.hasLosses;
  }
}

export class ExchangeCalls {
  readonly peer: NodeId;
  readonly result = new ExchangeResult();
  private readonly node: NodeParts;
  private readonly signal: AbortSignal;

  constructor(node: NodeParts, peer: NodeId, signal: AbortSignal) {
    this.node = node;
    this.peer = peer;
    this.signal = signal;
  }

  /**
   * The body of the reply. Throws `PeerError`, the peer's `HutchError`, and `shutting-down` once the signal is aborted.
   */
  async ask(topic: Topic, body: Uint8Array): Promise<Uint8Array> {
    for (let attempt = 1; ; attempt++) {
      this.checkWanted();
      try {
        return await this.askOnce(topic, body);
      } catch (thrown) {
        if (attempt === ATTEMPTS_MAX || !isRetryable(thrown)) throw thrown;
      }
      await this.pause(PAUSE_MS * attempt);
    }
  }

  /** Throws `shutting-down` as soon as the exchange is cancelled. */
  async pause(pauseMs: number): Promise<void> {
    this.checkWanted();
    await unlessAborted(this.node.clock.sleep(pauseMs), this.signal);
  }

  checkWanted(): void {
    if (this.signal.aborted) throw cancelled();
  }

  private async askOnce(topic: Topic, body: Uint8Array): Promise<Uint8Array> {
    const { peers } = this.node;
    const { pace } = this.node.work;
    this.result.bytesSent += body.length;
    const answered = ask(peers, this.peer, { topic, body }, TIMEOUT_MS, "repair");
    const answer = await unlessAborted(answered, this.signal);
    this.result.bytesReceived += answer.length;
    const bytes = body.length + answer.length;
    // A shipment keeps a pace of its own.
    if (topic !== "ship") await pace.rest(0, bytes);
    return answer;
  }
}

/** Like `work`, but rejects as soon as the signal is aborted. */
function unlessAborted<Result>(work: Promise<Result>, signal: AbortSignal): Promise<Result> {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(cancelled());
    signal.addEventListener("abort", abort, { once: true });
    const end = (): void => signal.removeEventListener("abort", abort);
    work.then(resolve, reject).finally(end);
  });
}

function cancelled(): HutchError {
  return new HutchError("shutting-down", "Cannot go on with the exchange: it was called off", {
    retry: "no",
  });
}

function isRetryable(thrown: unknown): boolean {
  if (thrown instanceof PeerError) return thrown.reason !== "closed";
  return thrown instanceof HutchError && thrown.retry === "safe";
}
