/**
 * Routes a request to the leader of its key. It decides which node to ask next, and whether a retry is safe at all.
 *
 * A replica that has promised its term to another reachable node forwards a request there, once. A write that a node
 * may have accepted goes to no other node, unless a retry of it would be recognised.
 */
import { HutchError } from "../../../base/errors.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { isKindChanging } from "../../local/buckets/bucket-fences.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import { timeoutForBytes, timeoutForReading } from "../../peers/transfer-time.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { PeerError } from "../../peers/peer-messages.ts";
import type { WriteRequest } from "../../../quorum/operation.ts";
import { isHealing, isRefusal } from "../../local/replica/replica-rules.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { PendingWrite } from "../request/pending-write.ts";
import type { StrongCopy } from "./strong-copy.ts";

/** The maximum number of nodes to which a request is offered. */
const LEADERS_MAX = 3;
/** A grace period after the deadline, because a late error is more informative than a timeout. */
export const LAST_WORD_MS = 100;

/** The sender of a request: a client, a node that a client has asked, or a node that wants this one to lead. */
export type RequestSource = "client" | "node" | "owner";

export class LeaderRoute {
  private readonly node: NodeWith<"clock" | "cluster">;
  private readonly place: KeyPlace;
  private readonly source: RequestSource;
  private readonly deadlineMonoMs: number;
  private readonly request: WriteRequest | undefined;
  private readonly attemptMs: number;
  private readonly candidates: NodeId[];
  private refusal: HutchError | undefined;
  private isInDoubt = false;
  private asked: NodeId | undefined;

  /** @param request absent for a read */
  constructor(
    copies: StrongCopy,
    place: KeyPlace,
    source: RequestSource,
    deadlineMonoMs: number,
    request?: WriteRequest,
  ) {
    const { node } = copies;
    this.node = node;
    this.place = place;
    this.source = source;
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
        ? node.cluster.health.coordinators(node.cluster.replicaSets.of(place))
        : [node.id];
    const isFirst = promised === undefined || promised === others[0];
    const all = isFirst ? others : [promised, ...others.filter((other) => other !== promised)];
    this.candidates = all.slice(0, LEADERS_MAX);
  }

  /** Asks the candidates in turn, and returns the response of the first that decides on the key. */
  async follow<T>(ask: (node: NodeId, timeoutMs: number) => Promise<T>): Promise<T> {
    for (let node = this.next(); node !== undefined; node = this.next())
      try {
        return await ask(node, this.timeoutMs);
      } catch (thrown) {
        this.failed(thrown);
      }
    throw this.failure;
  }

  /** Returns `undefined` if no candidate or no time is left. */
  next(): NodeId | undefined {
    return (this.asked = this.timeoutMs > 0 ? this.candidates.shift() : undefined);
  }

  /** True if the next candidate has to lead. After a silent one, it would only wait for the same leader again. */
  get isPassedOn(): boolean {
    return this.source !== "client" || this.isInDoubt;
  }

  private get isRetryable(): boolean {
    return this.request === undefined || this.request.idempotencyKey !== "";
  }

  /** The timeout of one attempt. */
  get timeoutMs(): number {
    const leftMs = this.deadlineMonoMs - this.node.clock.monoMs();
    const mayGoOn = this.isRetryable && this.candidates.length > 0 && !this.isOwnFault;
    return mayGoOn ? Math.min(leftMs, this.attemptMs) : leftMs;
  }

  /** Rethrows an error that every other node would return too, or after which the request must not be retried. */
  failed(thrown: unknown): void {
    if (thrown instanceof PeerError) this.unanswered(thrown);
    else if (!(thrown instanceof HutchError)) throw thrown;
    else if (thrown.code === "write-indeterminate") this.isInDoubt = true;
    // A leader learns of a change of kind in a moment. Replacing it for that would make two nodes compete for the term.
    else if (isRefusal(thrown) && !isKindChanging(thrown)) this.refused(thrown);
    // A node that was asked earlier may still apply the write, so this refusal is not certain.
    else if (this.isInDoubt && this.request !== undefined) throw this.failure;
    else throw thrown;
    if (this.isInDoubt && !this.isRetryable) throw this.failure;
  }

  private unanswered({ outcome }: PeerError): void {
    this.isInDoubt ||= outcome === "unknown";
    if (this.isOwnFault) this.candidates.length = 0;
  }

  private get isOwnFault(): boolean {
    const { health, replicaSets } = this.node.cluster;
    return this.asked !== undefined && health.isOwnFault(replicaSets.of(this.place), this.asked);
  }

  private refused(refusal: HutchError): void {
    const { owners } = this.node.cluster.replicaSets.of(this.place);
    if (!isHealing(refusal, owners.length)) this.refusal = refusal;
  }

  /** No node has had the client's request, although one of the replicas is alive. */
  get lacksLink(): boolean {
    if (this.isInDoubt || this.refusal !== undefined || this.source !== "client") return false;
    const set = this.node.cluster.replicaSets.of(this.place);
    return set.owners.some((owner) => set.isAliveForOthers(owner) && !set.isReachable(owner));
  }

  /** The error that the client gets. */
  get failure(): HutchError {
    if (this.isInDoubt && this.request !== undefined) return notDecidedInTime();
    return this.refusal ?? noLeader();
  }
}

/**
 * No deadline runs while the machine is suspended. Another attempt of the write may have been applied meanwhile, and so
 * long ago that no replica would recognise this one.
 */
export function isOverdue(clock: Clock, { request, mintByWallMs }: PendingWrite): boolean {
  return request.idempotencyKey !== "" && clock.wallMs() > mintByWallMs + LAST_WORD_MS;
}

export function notDecidedInTime(): HutchError {
  return new HutchError(
    "write-indeterminate",
    "The leader of the key accepted the request and has not responded in time",
  );
}

function noLeader(): HutchError {
  return new HutchError("unavailable", "Cannot decide on the key: none of its replicas is serving");
}
