/**
 * Chooses the coordinator of one client write, and hands the write to it. The code calls the coordinator, which assigns
 * the version, the minter.
 *
 *   coordinator   the first serving replica in ring order, so that one node decides all conditions on a key
 *                 with a context and no condition: this node if it is a serving replica, and otherwise the first
 *                 if no replica is reachable for a sloppy write without a condition: the first healthy fallback node
 *   another node  forward the whole write; that node coordinates it and never forwards it (at-most-once versioning)
 *   this node     coordinate it (`coordinate-put.ts`)
 *
 * A coordinator that has certainly not stored the write is skipped, even if it is this node. A forwarded write whose
 * coordinator fails goes to the next one, because two versions of one write hold equal values, which readers see as
 * one. A conditional write is not retried, because its condition could fail on its own first attempt. Neither is a
 * PATCH, which would be applied twice.
 *
 * A coordinator whose link is broken is reached through a third node (`view/relay.ts`).
 *
 * A Redis command does not skip a coordinator that other nodes consider alive, because two coordinators would return
 * the same counts. It waits for the link instead, as does any write that could reach no coordinator.
 *
 * A replica that stands aside (docs/decisions/failures.md) passes a write on, and names its cause. If no other replica
 * accepts it, the first of those by cause and ring order that does not refuse it has to coordinate it.
 *
 * Until something has been sent, a failure is certain and is HTTP 503. Afterwards, it is HTTP 504.
 *
 * The next replica is tried at most twice. The forwarding node first waits for `replica-timeout`, unless the write
 * cannot have arrived, or a refused connection proves that the process has ended. A write without a link to any live
 * coordinator waits half its timeout for one.
 */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { HutchError } from "../../../base/errors.ts";
import { type Waiter, detour } from "../../../base/concurrency/waiter.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { type WriteRequest, dependsOnStored } from "../../../quorum/operation.ts";
import { neededOf, quorumOf } from "../../../quorum/parse-consistency.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { PeerError } from "../../peers/peer-messages.ts";
import {
  type ToldCauses,
  isPassedOn,
  standingAside,
  toldCause,
} from "../../peers/health/stand-aside.ts";
import { isHealing, isRefusal } from "../../local/replica/replica-rules.ts";
import { unavailable } from "../request/errors.ts";
import { lateForward, ForwardedWrite, pauseForLink } from "../request/forward-write.ts";
import {
  type CoordinatedWrite,
  type PendingWrite,
  mayBeMintedTwice,
  needsClaim,
  inTime,
  isTooLateToMint,
} from "../request/pending-write.ts";
import type { ReplicaSet } from "../../local/view/replica-set.ts";
import type { WriteCoordination } from "./coordinate-put.ts";
import { durableDigestOf, mayCount } from "./forwarding-replica.ts";
import { alwaysReadsFirst } from "./read-before-write.ts";
import { asRetry } from "./recall-attempt.ts";

/** A write is offered to at most this many coordinators. */
const MINTERS_MAX = 3;
const NO_NODES: readonly NodeId[] = [];
const NO_CAUSES: ToldCauses = new Map();

/** A write that this node has received from a client. It waits for one coordinator after the other. */
export class WriteRoute implements Waiter<CoordinatedWrite> {
  readonly #here: WriteCoordination;
  readonly #node: LocalNode;
  readonly #waiter: Waiter<CoordinatedWrite>;
  #write: PendingWrite;
  #set: ReplicaSet;
  #minters: readonly NodeId[] = NO_NODES;
  /** The index of the coordinator that has the write. */
  #attempt = 0;
  #refusal: HutchError | undefined = undefined;
  /** Set once a node may have stored the write. A refusal by another node then does not make the outcome certain. */
  #doubt: HutchError | undefined = undefined;
  /** The replicas that stand aside, and have passed the write on. */
  #passing = NO_CAUSES;
  /** A coordinator that is alive was skipped, because its link took no request. */
  #lacksLink = false;

  constructor(here: WriteCoordination, write: PendingWrite, waiter: Waiter<CoordinatedWrite>) {
    this.#here = here;
    this.#node = here.node;
    this.#waiter = waiter;
    this.#write = withQuorumOfOwners(write);
    this.#set = this.#node.cluster.replicaSets.of(write.place);
  }

  begin(): void {
    const drained = whenDrained(this.#node, this.#write);
    if (drained === undefined) return this.#check();
    detour(drained, this.#waiter, () => {
      this.#set = this.#node.cluster.replicaSets.of(this.#write.place);
      this.#check();
    });
  }

  #check(): void {
    const node = this.#node;
    const { request } = this.#write;
    if (needsClaim(request)) node.cluster.claims.expectAwake();
    refuseHopeless(this.#set, request);
    this.#minters = mintersOf(this.#node, this.#set, this.#write.request);
    this.#offer();
  }

  get #leftMs(): number {
    return this.#write.deadlineMonoMs - this.#node.clock.monoMs();
  }

  #offer(): void {
    const attemptsLeft = Math.min(this.#minters.length, MINTERS_MAX) - this.#attempt;
    const leftMs = this.#leftMs;
    if (attemptsLeft === 0 || leftMs <= 0) return this.#insist();
    const node = this.#node;
    // After a suspend, it would replace the writes that have followed its first version, or the client's retry.
    if (isTooLateToMint(node.clock, this.#write)) return this.#fail(this.#refusal);
    const minter = this.#minters[this.#attempt]!;
    if (this.#wouldPassOn(minter)) return this.reject(standingAside("lossy"));
    const isLast = attemptsLeft === 1 || this.#isInsisting;
    if (minter !== node.id) this.#forwardTo(minter).begin(leftMs, isLast);
    else if (isPassingOn(node, this.#set, this.#write)) passOn(node, this.#write, this);
    else this.#here.coordinate(this.#write, this.#set, this);
  }

  /** A lossy node ranks after one that has passed the write on, and its silence would leave the outcome unknown. */
  #wouldPassOn(minter: NodeId): boolean {
    if (this.#passing.size === 0 || this.#isInsisting) return false;
    return this.#node.cluster.aside.isLossy(minter);
  }

  #forwardTo(minter: NodeId): ForwardedWrite {
    const node = this.#node;
    const { request, place } = this.#write;
    const forwarded = new ForwardedWrite(node, this.#write, minter, this);
    if (!mayCount(node, this.#set)) return forwarded;
    const digest = alwaysReadsFirst(request) ? durableDigestOf(node, place) : EMPTY_BYTES;
    forwarded.countHere(this.#here.early, digest);
    return forwarded;
  }

  resolve(written: CoordinatedWrite): void {
    this.#waiter.resolve(written);
  }

  reject(thrown: unknown): void {
    const set = this.#set;
    const { request } = this.#write;
    const minter = this.#minters[this.#attempt++]!;
    if (thrown instanceof PeerError && thrown.outcome === "not-sent") {
      const wouldDisturb = dependsOnStored(request) || needsClaim(request);
      if (wouldDisturb && this.#node.cluster.health.isOwnFault(set, minter))
        return this.#awaitLink(unavailable("write", 0, request.consistency.w));
      const isCommand = request.condition.kind === "command";
      if (isCommand && set.isAliveForOthers(minter))
        return this.#awaitLink(minterUnreachable(set, minter));
      if (!set.isAliveForOthers(minter)) return this.#offer();
      this.#lacksLink = true;
      return this.#offer();
    }
    // Its lease spares later writes the detour.
    if (isPassedOn(thrown) && minter !== this.#node.id && !this.#node.cluster.aside.has(minter))
      this.#node.peers.onLate?.(minter);
    // That replica keeps coordinating other writes of the key, so the next one must not decide beside it.
    if (this.#isInsisting && isPassedOn(thrown)) return this.#fail(thrown);
    if (thrown instanceof PeerError) this.#doubt ??= lateForward(set, minter, request);
    else if (isPassedOn(thrown))
      this.#passing = new Map(this.#passing).set(minter, toldCause(thrown));
    else if (isRefusal(thrown))
      this.#refusal = isHealing(thrown, set.owners.length) ? this.#refusal : thrown;
    else if (this.#doubt === undefined || !isSiblingLimit(thrown))
      return this.#waiter.reject(thrown);
    if (this.#doubt !== undefined && !mayBeMintedTwice(request))
      return this.#waiter.reject(this.#doubt);
    this.#write = asRetry(this.#write);
    if (this.#doubt !== undefined) this.#write = { ...this.#write, mayBeStored: true };
    this.#offer();
  }

  #awaitLink(failure: HutchError): void {
    const pause = pauseForLink(this.#node.clock, this.#write);
    if (pause === undefined) return this.#waiter.reject(failure);
    const write = { ...this.#write, isLastResort: false };
    detour(pause, this.#waiter, () => new WriteRoute(this.#here, write, this.#waiter).begin());
  }

  /** Offers the write once more to the replicas that have passed it on, which then have to coordinate it. */
  #insist(): void {
    if (this.#isInsisting || this.#passing.size === 0) return this.#fail(this.#refusal);
    this.#write = { ...this.#write, isLastResort: true };
    const passing = this.#set.owners.filter((node) => this.#passing.has(node));
    this.#minters = this.#node.cluster.aside.byCause(passing, this.#passing);
    this.#attempt = 0;
    this.#offer();
  }

  get #isInsisting(): boolean {
    return this.#write.isLastResort === true;
  }

  #fail(cause: unknown): void {
    const { w } = this.#write.request.consistency;
    const failure = this.#doubt ?? cause;
    if (failure === undefined && this.#lacksLink) this.#awaitLink(unavailable("write", 0, w));
    else this.#waiter.reject(failure ?? unavailable("write", 0, w));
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
  return !mayStayHere(node, write.request) && (cluster.health.coordinators(set)[0] ?? id) !== id;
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
  if (isCommand) return minters;
  if (mayStayHere(node, request) && minters.includes(node.id))
    return [node.id, ...minters.toSpliced(minters.indexOf(node.id), 1)];
  return minters.length === 0 && mayFallBack(request) ? set.fallbacks() : minters;
}

/** A fallback node has only its hints, on which it would decide a condition wrongly. */
function mayFallBack(request: WriteRequest): boolean {
  return request.consistency.isSloppy && !dependsOnStored(request);
}

/** A far node is the best coordinator for its own clients, unless a claim would add a long round trip. */
function mayStayHere({ id, cluster }: LocalNode, request: WriteRequest): boolean {
  if (request.context === "" || dependsOnStored(request)) return false;
  return !cluster.aside.has(id) || !(cluster.aside.isFaulty(id) || needsClaim(request));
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

/** The sibling that exceeds the limit may come from the first attempt of the same write. */
function isSiblingLimit(thrown: unknown): boolean {
  return thrown instanceof HutchError && thrown.code === "too-many-siblings";
}
