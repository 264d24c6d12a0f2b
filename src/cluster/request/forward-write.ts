/**
 * Forwards a write to its coordinator, the node that assigns its version.
 *
 * The coordinator gets a time budget, and assigns no version after it has expired. The forwarding node waits at least
 * that long before it offers the write to another node. A first coordinator thus never applies a write after a second
 * one has had it, when newer writes may have been acknowledged. At worst, the write gets two versions before that
 * (docs/decisions/forwarded-writes.md).
 */
import { HutchError } from "../../base/errors.ts";
import { decodeRecord } from "../../causality/record.ts";
import type { NodeId } from "../../gossip/member.ts";
import type { WriteRequest } from "../../quorum/operation.ts";
import { WriteQuorum } from "../../quorum/write-quorum.ts";
import { writeIndeterminate } from "./errors.ts";
import { timeoutForBytes } from "../peers/transfer-time.ts";
import type { LocalNode } from "../node/local-node.ts";
import { COMMAND_VERSION, FIRST_ATTEMPT_VERSION } from "../peers/peer-protocol.ts";
import { errorOfReply } from "../peers/peer-failure.ts";
import { type CoordinateMessage, PeerError, type PeerReply } from "../peers/peer-messages.ts";
import { type CoordinatedWrite, type PendingWrite, mayBeMintedTwice } from "./pending-write.ts";
import type { ReplicaSet } from "../view/replica-set.ts";

/** The coordinator's budget ends this long before the wait does, to allow for clock drift and message delay. */
export const MINT_MARGIN_MS = 50;
const LOOK_MS = 20;
const GONE_TIMEOUT_MS = 100;

export class WriteForwarding {
  private readonly node: LocalNode;

  constructor(node: LocalNode) {
    this.node = node;
  }

  /**
   * Rejects with `PeerError` if there is no response. The node then assigns no version to the write from that moment
   * on.
   */
  async forward(
    write: PendingWrite,
    node: NodeId,
    leftMs: number,
    isLast: boolean,
  ): Promise<CoordinatedWrite> {
    const { request, place, key } = write;
    const { config, clock, answers } = this.node;
    if (request.condition.kind === "command") await this.expectCommands(node);
    // No other node may be asked after this one, so it gets all the remaining time.
    const isOnly = isLast || !mayBeMintedTwice(request);
    const message = {
      kind: this.kindFor(write, node),
      bucket: place.bucket.name,
      key,
      request: { ...request, timeoutMs: Math.ceil(leftMs) },
      trace: request.trace,
    } as const;
    const attemptMs = timeoutForBytes(config.replicaTimeoutMs, request.value.length);
    const timeoutMs = isOnly ? leftMs : Math.min(attemptMs, leftMs);
    const startedMs = clock.monoMs();
    const reply = await this.ask(node, message, startedMs + timeoutMs);
    const name = this.node.view.nameOf(node);
    request.waits?.waited("forward", clock.monoMs() - startedMs, name);
    if (reply.kind === "coordinated") {
      const { record, nowMs, conflictDropped } = reply;
      const minted = record.length === 0 ? [] : decodeRecord(record);
      return {
        ...reply,
        state: answers.record(place, minted, nowMs, conflictDropped),
      };
    }
    if (reply.kind === "failed") throw errorOfReply(reply);
    throw new HutchError("internal", "Cannot use the peer's reply");
  }

  /** An older node gets a first attempt as any other write, and looks for an earlier one. */
  private kindFor(write: PendingWrite, node: NodeId): CoordinateMessage["kind"] {
    if (write.isLastResort === true) return "insist";
    if (write.request.isFirstAttempt !== true) return "coordinate";
    const version = this.node.versions.of(node) ?? 0;
    return version >= FIRST_ATTEMPT_VERSION ? "first" : "coordinate";
  }

  /** An old release announces its versions in the handshake, before any response. */
  private async expectCommands(node: NodeId): Promise<void> {
    const { peers, config, view, versions } = this.node;
    if (versions.of(node) === undefined)
      await peers.call(node, { kind: "status" }, config.replicaTimeoutMs, "client");
    if ((versions.of(node) ?? 0) >= COMMAND_VERSION) return;
    throw new HutchError(
      "not-implemented",
      `Cannot run the command yet: node "${view.nameOf(node)}" runs an older version; upgrade it first`,
    );
  }

  /** Waits for space in the queue, and then makes one attempt. */
  private async ask(node: NodeId, message: CoordinateMessage, untilMs: number): Promise<PeerReply> {
    const { peers, clock } = this.node;
    for (;;) {
      const leftMs = untilMs - clock.monoMs();
      try {
        return await peers.call(node, message, Math.max(1, leftMs), "client");
      } catch (thrown) {
        if (!(thrown instanceof PeerError)) throw thrown;
        if (thrown.outcome === "unknown") await this.untilTooLate(node, untilMs);
        if (thrown.reason !== "overloaded" || leftMs <= LOOK_MS) throw thrown;
      }
      await clock.sleep(LOOK_MS);
    }
  }

  /** Settles when the budget has expired, or the process that had it is gone. */
  private async untilTooLate(node: NodeId, tooLateMs: number): Promise<void> {
    const { clock } = this.node;
    while (clock.monoMs() < tooLateMs) {
      if (await this.isGone(node)) return;
      await clock.sleep(LOOK_MS);
    }
  }

  /** Only a refused new connection proves that the process is gone. */
  private async isGone(node: NodeId): Promise<boolean> {
    const { peers } = this.node;
    try {
      await peers.call(node, { kind: "status" }, GONE_TIMEOUT_MS, "client");
      return false;
    } catch (thrown) {
      if (!(thrown instanceof PeerError)) throw thrown;
      return peers.isConnectionRefused(node);
    }
  }
}

export function lateForward(set: ReplicaSet, node: NodeId, request: WriteRequest): HutchError {
  const quorum = new WriteQuorum(request.consistency);
  const name = set.view.nameOf(node);
  quorum.send(name, set.isOwner(node) ? "primary" : "fallback");
  quorum.fail(name, "timeout");
  return writeIndeterminate(quorum, request.consistency.w, request.timeoutMs);
}
