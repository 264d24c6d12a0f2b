/**
 * The way of a request to the node that leads its key: whom to ask next, and whether one may ask somebody else at all.
 *
 * An owner that has promised another node, and can reach it, sends a request there, once. A write that somebody may
 * have taken goes to nobody else, unless its repetition would be recognised.
 */
import { HutchError } from "../../base/errors.ts";
import type { NodeId } from "../../gossip/member.ts";
import type { KeyPlace } from "../buckets/bucket-properties.ts";
import { timeoutForBytes, timeoutForReading } from "../peers/transfer-time.ts";
import type { LocalNode } from "../node/local-node.ts";
import { PeerError } from "../peers/peer-messages.ts";
import type { WriteRequest } from "../../quorum/operation.ts";
import { isRefusal } from "../replica/replica-rules.ts";
import { ReplicaSet } from "../view/replica-set.ts";
import type { StrongCopy } from "./strong-copy.ts";

/** A request is offered to so many nodes at most. */
const LEADERS_MAX = 3;

/** Where a request comes from: a client, a node that a client has asked, or an owner that had promised this node. */
export type RequestSource = "client" | "node" | "owner";

export class LeaderRoute {
  private readonly node: LocalNode;
  private readonly deadlineMonoMs: number;
  private readonly request: WriteRequest | undefined;
  private readonly attemptMs: number;
  private readonly candidates: NodeId[];
  private refusal: HutchError | undefined;
  private isInDoubt = false;

  /** @param request left out for a read */
  constructor(
    copies: StrongCopy,
    place: KeyPlace,
    source: RequestSource,
    deadlineMonoMs: number,
    request?: WriteRequest,
  ) {
    const { node } = copies;
    this.node = node;
    this.deadlineMonoMs = deadlineMonoMs;
    this.request = request;
    const { replicaTimeoutMs } = node.config;
    this.attemptMs =
      request === undefined
        ? timeoutForReading(replicaTimeoutMs, place.bucket.properties)
        : timeoutForBytes(replicaTimeoutMs, request.value.length);
    const promised = source === "owner" ? undefined : copies.leaderElsewhere(place);
    const others =
      source === "client"
        ? new ReplicaSet(node.view, node.peers, place).minters(node.aside)
        : [node.id];
    const known = promised === undefined ? [] : [promised];
    this.candidates = [...new Set([...known, ...others])].slice(0, LEADERS_MAX);
  }

  /** What the first of them answers that decides on the key. */
  async follow<T>(ask: (node: NodeId, timeoutMs: number) => Promise<T>): Promise<T> {
    for (let node = this.next(); node !== undefined; node = this.next())
      try {
        return await ask(node, this.timeoutMs);
      } catch (thrown) {
        this.failed(thrown);
      }
    throw this.failure;
  }

  /** `undefined` where there is nobody left to ask, or no time. */
  private next(): NodeId | undefined {
    return this.timeoutMs > 0 ? this.candidates.shift() : undefined;
  }

  private get isRepeatable(): boolean {
    return this.request === undefined || this.request.idempotencyKey !== "";
  }

  /** For one of them. */
  private get timeoutMs(): number {
    const leftMs = this.deadlineMonoMs - this.node.clock.monoMs();
    const mayGoOn = this.isRepeatable && this.candidates.length > 0;
    return mayGoOn ? Math.min(leftMs, this.attemptMs) : leftMs;
  }

  /** Throws what no other node would answer otherwise, and what must not be asked twice. */
  private failed(thrown: unknown): void {
    if (thrown instanceof PeerError) this.isInDoubt ||= thrown.outcome === "unknown";
    else if (!(thrown instanceof HutchError)) throw thrown;
    else if (thrown.code === "write-indeterminate") this.isInDoubt = true;
    else if (isRefusal(thrown)) this.refusal = thrown;
    // One that was asked before may still find the key as the write wants it.
    else if (this.isInDoubt && this.request !== undefined) throw this.failure;
    else throw thrown;
    if (this.isInDoubt && !this.isRepeatable) throw this.failure;
  }

  /** For the client. */
  private get failure(): HutchError {
    if (this.isInDoubt && this.request !== undefined) return notDecidedInTime();
    return this.refusal ?? noLeader();
  }
}

export function notDecidedInTime(): HutchError {
  return new HutchError(
    "write-indeterminate",
    "The node that decides on the key took the request and has not answered in time",
  );
}

function noLeader(): HutchError {
  return new HutchError("unavailable", "Cannot decide on the key: none of its owners serves");
}
