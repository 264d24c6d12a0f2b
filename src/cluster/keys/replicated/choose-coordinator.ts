/**
 * Names the coordinators of a write to an ordinary bucket, for its route (`request/write-route.ts`). The code calls the
 * coordinator, which assigns the version, the minter.
 *
 *   coordinator   the first serving replica in ring order, so that one node decides all writes of a key
 *                 if no replica is reachable for a sloppy write without a condition: the first healthy fallback node
 *   another node  forward the whole write; that node coordinates it and never forwards it (at-most-once versioning)
 *   this node     coordinate it (`coordinate-put.ts`)
 *
 * A coordinator that has certainly not stored the write is skipped, even if it is this node. A forwarded write whose
 * coordinator fails goes to the next one, which looks for the first version (`replica/second-offer.ts`).
 * A conditional write is not retried, because its condition could fail on its own first attempt. Neither is a
 * PATCH, which would be applied twice.
 *
 * A coordinator whose link is broken is reached through a third node (`view/relay.ts`).
 *
 * A Redis command does not skip a coordinator that other nodes consider alive, because two coordinators would return
 * the same counts. It waits for the link instead, as does any write that could reach no coordinator.
 *
 * A replica that stands aside (docs/internals/decisions/failures.md) passes a write on, and names its cause. If no
 * other replica accepts it, the first of those by cause and ring order that does not refuse it has to coordinate it.
 */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { HutchError } from "../../../base/errors.ts";
import { type Waiter, detour } from "../../../base/concurrency/waiter.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { type WriteRequest, dependsOnStored } from "../../../quorum/operation.ts";
import { neededOf, quorumOf } from "../../../quorum/parse-consistency.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import {
  type ToldCauses,
  isPassedOn,
  standingAside,
  toldCause,
} from "../../peers/health/stand-aside.ts";
import { isRefusal } from "../../local/replica/replica-rules.ts";
import { unavailable } from "../request/errors.ts";
import { ForwardedWrite } from "../request/forward-write.ts";
import {
  type CoordinatedWrite,
  type PendingWrite,
  mayBeMintedTwice,
  needsClaim,
  inTime,
} from "../request/pending-write.ts";
import { WriteRoute } from "../request/write-route.ts";
import type { ReplicaSet } from "../../local/view/replica-set.ts";
import type { WriteCoordination } from "./coordinate-put.ts";
import { durableDigestOf, mayCount } from "./forwarding-replica.ts";
import { alwaysReadsFirst } from "./read-before-write.ts";

const NO_CAUSES: ToldCauses = new Map();

/** The route of a write to an ordinary bucket. */
export class ReplicatedRoute extends WriteRoute {
  readonly #here: WriteCoordination;
  #set: ReplicaSet;
  /** The replicas that stand aside, and have passed the write on. */
  #passing = NO_CAUSES;

  constructor(here: WriteCoordination, write: PendingWrite, waiter: Waiter<CoordinatedWrite>) {
    super(here.node, withQuorumOfOwners(write), waiter);
    this.#here = here;
    this.#set = this.replicas;
  }

  protected override whenReady(): Promise<void> | undefined {
    return whenDrained(this.node, this.write);
  }

  protected candidates(): readonly NodeId[] {
    const { node } = this;
    const { request } = this.write;
    // The route may begin again after a wait for a link.
    if (this.#isInsisting) this.write = { ...this.write, isLastResort: false };
    this.#passing = NO_CAUSES;
    this.#set = this.replicas;
    refuseHopeless(this.#set, request);
    return mintersOf(node, this.#set, request);
  }

  protected decideHere(): void {
    const { node, write } = this;
    if (this.#wouldPassOn(node.id)) this.reject(standingAside("lossy"));
    else if (isPassingOn(node, this.#set, write)) passOn(node, write, this);
    else this.#here.coordinate(write, this.#set, this);
  }

  protected override forward(minter: NodeId, leftMs: number, waitMs: number): void {
    if (this.#wouldPassOn(minter)) return this.reject(standingAside("lossy"));
    const { node, write } = this;
    const forwarded = new ForwardedWrite(node, write, minter, this);
    if (mayCount(node, this.#set)) {
      const digest = alwaysReadsFirst(write.request)
        ? durableDigestOf(node, write.place)
        : EMPTY_BYTES;
      forwarded.countHere(this.#here.early, digest);
    }
    forwarded.begin(leftMs, this.#isInsisting ? leftMs : waitMs);
  }

  /** A lossy node ranks after one that has passed the write on, and its silence would leave the outcome unknown. */
  #wouldPassOn(minter: NodeId): boolean {
    if (this.#passing.size === 0 || this.#isInsisting) return false;
    return this.node.cluster.aside.isLossy(minter);
  }

  /** A coordinator that has missed its quorum has tried every replica. */
  protected mayRepeat(_minter: NodeId, hasResponded: boolean): boolean {
    return !hasResponded && mayBeMintedTwice(this.write.request);
  }

  protected override goesOnAfter(error: HutchError, minter: NodeId): boolean {
    if (!isPassedOn(error)) return isRefusal(error);
    const { id, cluster, peers } = this.node;
    // Its lease spares later writes the detour.
    if (minter !== id && !cluster.aside.has(minter)) peers.onLate?.(minter);
    this.#passing = new Map(this.#passing).set(minter, toldCause(error));
    // That replica keeps coordinating other writes of the key, so the next one must not decide beside it.
    return !this.#isInsisting;
  }

  protected override objectionToSkipping(minter: NodeId): HutchError | undefined {
    const set = this.#set;
    const { request } = this.write;
    const wouldDisturb = dependsOnStored(request) || needsClaim(request);
    if (wouldDisturb && this.node.cluster.health.isOwnFault(set, minter)) return this.unreached();
    const isCommand = request.condition.kind === "command";
    return isCommand && set.isAliveForOthers(minter) ? minterUnreachable(set, minter) : undefined;
  }

  /** Offers the write once more to the replicas that have passed it on, which then have to coordinate it. */
  protected override afterLast(): void {
    if (this.#isInsisting || this.#passing.size === 0) return super.afterLast();
    this.write = { ...this.write, isLastResort: true };
    const passing = this.#set.owners.filter((node) => this.#passing.has(node));
    this.offerTo(this.node.cluster.aside.byCause(passing, this.#passing));
  }

  get #isInsisting(): boolean {
    return this.write.isLastResort === true;
  }
}

/** Coordinates a write that another node has forwarded. Throws if this node must not coordinate it. */
export function coordinateForwarded(
  here: WriteCoordination,
  forwarded: PendingWrite,
  waiter: Waiter<CoordinatedWrite>,
): void {
  const { node } = here;
  const write = withQuorumOfOwners(forwarded);
  const set = node.cluster.replicaSets.of(write.place);
  const isMinter = set.hasSelf
    ? set.view.isServing(set.view.self)
    : mayFallBack(write.request) && node.cluster.health.coordinators(set).length === 0;
  if (!isMinter) throw unavailable("write", 0, write.request.consistency.w);
  if (isPassingOn(node, set, write)) return passOn(node, write, waiter);
  refuseHopeless(set, write.request);
  here.coordinate(write, set, waiter);
}

function isPassingOn(node: LocalNode, set: ReplicaSet, write: PendingWrite): boolean {
  const { id, cluster } = node;
  if (write.isLastResort === true || !cluster.aside.has(id)) return false;
  return (cluster.health.coordinators(set)[0] ?? id) !== id;
}

/** Sends the waiter to the next replica. */
function passOn(node: LocalNode, write: PendingWrite, waiter: Waiter<CoordinatedWrite>): void {
  const drained = whenDrained(node, write);
  const refusal = standingAside(node.cluster.aside.causeOf(node.id));
  if (drained === undefined) waiter.reject(refusal);
  else detour(drained, waiter, () => waiter.reject(refusal));
}

/** The next replica must not decide on a stored value before the earlier writes of this node have ended. */
function whenDrained(node: LocalNode, write: PendingWrite): Promise<void> | undefined {
  const { draining } = node.cluster.aside;
  return draining !== undefined && dependsOnStored(write.request)
    ? inTime(node, draining, write)
    : undefined;
}

function refuseHopeless(set: ReplicaSet, { consistency }: WriteRequest): void {
  for (let at = 0; at < set.ownerSets.length; at++) {
    const owners = set.ownerSets[at]!;
    const { all, primary } = set.countPossible(consistency.isSloppy, owners);
    const { w, pw } = neededOf(consistency, owners.length, at === 0);
    if (all < w || primary < pw) throw unavailable("write", all, w);
  }
}

function mintersOf(node: LocalNode, set: ReplicaSet, request: WriteRequest): readonly NodeId[] {
  const isCommand = request.condition.kind === "command";
  const minters = node.cluster.health.coordinators(set, isCommand);
  return minters.length === 0 && mayFallBack(request) ? set.fallbacks() : minters;
}

/** A fallback node has only its hints, on which it would decide a condition wrongly. */
function mayFallBack(request: WriteRequest): boolean {
  return request.consistency.isSloppy && !dependsOnStored(request);
}

function minterUnreachable({ view }: ReplicaSet, node: NodeId): HutchError {
  return new HutchError(
    "unavailable",
    `Cannot run the command: node "${view.nameOf(node)}" has the key and is up, but this node cannot reach it; ` +
      "use another node, or a strong bucket",
  );
}

/**
 * A conditional write needs a quorum of primary replicas, whatever its level. Explicit counts stay quorums in a layout
 * with more replicas only if those for reads overlap them (`consistencyAmong`).
 */
function withQuorumOfOwners(write: PendingWrite): PendingWrite {
  const { request } = write;
  if (!dependsOnStored(request)) return write;
  const { consistency } = request;
  const quorum = quorumOf(consistency.n);
  const w = Math.max(consistency.w, quorum);
  const pw = Math.max(consistency.pw, quorum);
  const r = Math.max(consistency.r, quorum);
  const pr = Math.max(consistency.pr, quorum);
  return { ...write, request: { ...request, consistency: { ...consistency, r, w, pr, pw } } };
}
