/**
 * Chooses the coordinator of one client write, and hands the write to it. The code calls the coordinator, which assigns
 * the version, the minter.
 *
 *   coordinator   for a write without a context: the first serving replica in ring order
 *                 with a context: this node if it is a serving replica, and otherwise the first
 *                 if no replica is reachable and the level is sloppy: the first healthy fallback node
 *   another node  forward the whole write; that node coordinates it and never forwards it (at-most-once versioning)
 *   this node     coordinate it (`coordinate-put.ts`)
 *
 * A coordinator that has certainly not stored the write is skipped, even if it is this node. A forwarded write whose
 * coordinator fails goes to the next one, because two versions of one write hold equal values, which readers see as
 * one. A conditional write is not retried, because its condition could fail on its own first attempt. Neither is a
 * PATCH, which would be applied twice.
 *
 * A Redis command does not skip a coordinator that other nodes consider alive, because two coordinators would return
 * the same counts.
 *
 * A replica that stands aside (docs/decisions/slow-nodes.md) passes a write on. If no other replica accepts it, the
 * first of those in ring order has to coordinate it.
 *
 * Until something has been sent, a failure is certain and is HTTP 503. Afterwards, it is HTTP 504.
 */
import { HutchError } from "../../base/errors.ts";
import type { NodeId } from "../../gossip/member.ts";
import { type WriteRequest, dependsOnStored } from "../../quorum/operation.ts";
import { neededOf, quorumOf } from "../../quorum/parse-consistency.ts";
import type { LocalNode } from "../node/local-node.ts";
import { expectMembers } from "../node/member-versions.ts";
import { PeerError } from "../peers/peer-messages.ts";
import { MERGING_VERSION } from "../peers/peer-protocol.ts";
import { type StandAside, isPassedOn, standingAside } from "../peers/stand-aside.ts";
import { MERGING_FORMAT } from "../replica/merging-format.ts";
import { isRefusal } from "../replica/replica-rules.ts";
import { unavailable } from "../request/errors.ts";
import { WriteForwarding, lateForward } from "../request/forward-write.ts";
import {
  type CoordinatedWrite,
  type PendingWrite,
  mayBeMintedTwice,
} from "../request/pending-write.ts";
import { ReplicaSet } from "../view/replica-set.ts";
import type { WriteCoordination } from "./coordinate-put.ts";
import { asRetry } from "./recall-attempt.ts";

/** A write is offered to at most this many coordinators. */
const MINTERS_MAX = 3;

export class CoordinatorChoice {
  private readonly node: LocalNode;
  private readonly here: WriteCoordination;
  private readonly forwarding: WriteForwarding;

  constructor(node: LocalNode, here: WriteCoordination) {
    this.node = node;
    this.here = here;
    this.forwarding = new WriteForwarding(node);
  }

  /** Handles a write that this node has received from a client. */
  async write(client: PendingWrite): Promise<CoordinatedWrite> {
    let write = withQuorumOfOwners(client);
    const { aside } = this.node;
    if (aside.draining !== undefined && dependsOnStored(write.request))
      await this.here.inTime(aside.draining, write);
    const set = new ReplicaSet(this.node.view, this.node.peers, write.place);
    this.refuseHopeless(set, write.request);
    const { request } = write;
    // From the first CRDT value on, nodes of older versions are not admitted.
    if (request.kind === "patch" && this.node.store.format < MERGING_FORMAT)
      await expectMembers(this.node, MERGING_VERSION, "change the key");
    const isCommand = request.condition.kind === "command";
    const minters = isCommand ? commandMinters(set, aside) : this.mintersOf(set, request);
    const attempts = Math.min(minters.length, MINTERS_MAX);
    let refusal: HutchError | undefined;
    let doubt: HutchError | undefined;
    let passing: NodeId[] | undefined;
    for (let attempt = 0; attempt < attempts; attempt++) {
      const node = minters[attempt]!;
      const isLast = attempt + 1 === attempts;
      const leftMs = write.deadlineMonoMs - this.node.clock.monoMs();
      if (leftMs <= 0) break;
      try {
        if (node !== set.view.self)
          return await this.forwarding.forward(write, node, leftMs, isLast);
        return await (this.isPassingOn(set)
          ? this.passOn(write)
          : this.here.coordinate(write, set));
      } catch (thrown) {
        if (thrown instanceof PeerError) {
          if (thrown.outcome === "not-sent") {
            if (isCommand && set.isAliveForOthers(node)) throw minterUnreachable(set, node);
            continue;
          }
          doubt ??= lateForward(set, node, request);
        } else if (isPassedOn(thrown)) (passing ??= []).push(node);
        else if (isRefusal(thrown)) refusal = isHealing(thrown, set) ? refusal : thrown;
        else if (doubt === undefined || !isSiblingLimit(thrown)) throw thrown;
        if (doubt !== undefined && !mayBeMintedTwice(request)) break;
        write = asRetry(write);
      }
    }
    const lastResort = set.owners.find((node) => passing?.includes(node));
    // Once a node may have stored the write, a refusal by another node does not make the outcome certain.
    if (lastResort !== undefined && (doubt === undefined || mayBeMintedTwice(request)))
      return this.insist(write, set, lastResort).catch((thrown) => Promise.reject(doubt ?? thrown));
    throw doubt ?? refusal ?? unavailable("write", 0, request.consistency.w);
  }

  private async insist(
    write: PendingWrite,
    set: ReplicaSet,
    node: NodeId,
  ): Promise<CoordinatedWrite> {
    const { request } = write;
    const leftMs = write.deadlineMonoMs - this.node.clock.monoMs();
    if (leftMs <= 0) throw unavailable("write", 0, request.consistency.w);
    if (node === set.view.self) return this.here.coordinate(write, set);
    try {
      return await this.forwarding.forward({ ...write, isLastResort: true }, node, leftMs, true);
    } catch (thrown) {
      if (!(thrown instanceof PeerError)) throw thrown;
      throw thrown.outcome === "not-sent"
        ? unavailable("write", 0, request.consistency.w)
        : lateForward(set, node, request);
    }
  }

  /** Coordinates a write that another node has forwarded. Throws if this node must not coordinate it. */
  coordinate(forwarded: PendingWrite): Promise<CoordinatedWrite> {
    const write = withQuorumOfOwners(forwarded);
    const set = new ReplicaSet(this.node.view, this.node.peers, write.place);
    const { self } = set.view;
    const isMinter = set.isOwner(self)
      ? set.view.isServing(self)
      : write.request.consistency.isSloppy && set.minters().length === 0;
    if (!isMinter) throw unavailable("write", 0, write.request.consistency.w);
    if (write.isLastResort !== true && this.isPassingOn(set)) return this.passOn(write);
    this.refuseHopeless(set, write.request);
    return this.here.coordinate(write, set);
  }

  private isPassingOn(set: ReplicaSet): boolean {
    const { aside, id } = this.node;
    return aside.has(id) && (set.minters(aside)[0] ?? id) !== id;
  }

  /**
   * The sender goes to the next replica, which must not assign a version before this node's earlier writes have ended.
   */
  private async passOn(write: PendingWrite): Promise<never> {
    const { draining } = this.node.aside;
    if (draining !== undefined && dependsOnStored(write.request))
      await this.here.inTime(draining, write);
    throw standingAside();
  }

  private refuseHopeless(set: ReplicaSet, { consistency }: WriteRequest): void {
    for (let at = 0; at < set.ownerSets.length; at++) {
      const owners = set.ownerSets[at]!;
      const { all, primary } = set.countPossible(consistency.isSloppy, owners);
      const { w, pw } = neededOf(consistency, owners.length, at === 0);
      if (all < w || primary < pw) throw unavailable("write", all, w);
    }
  }

  private mintersOf(set: ReplicaSet, request: WriteRequest): NodeId[] {
    const { self } = set.view;
    const { aside } = this.node;
    let minters = set.minters(aside);
    if (request.context !== "" && minters.includes(self) && !aside.has(self))
      minters = [self, ...minters.filter((node) => node !== self)];
    if (minters.length === 0 && request.consistency.isSloppy) minters.push(...set.fallbacks());
    return minters;
  }
}

/** The coordinators as for other writes, except that a replica which only this node cannot reach keeps its position. */
function commandMinters(set: ReplicaSet, aside: StandAside): readonly NodeId[] {
  const minters = set.minters(aside);
  const isFit = (node: NodeId): boolean =>
    !aside.has(node) && (set.isAliveForOthers(node) || set.isReachable(node));
  const first = set.owners.filter((node) => minters.includes(node) && isFit(node));
  return [...new Set([...first, ...minters])];
}

function minterUnreachable({ view }: ReplicaSet, node: NodeId): HutchError {
  return new HutchError(
    "unavailable",
    `Cannot run the command: node "${view.nameOf(node)}" has the key and is up, but this node cannot reach it; ` +
      "use another node, or a strong bucket",
  );
}

/** A conditional write needs a quorum of primary replicas, whatever its level. */
function withQuorumOfOwners(write: PendingWrite): PendingWrite {
  const { request } = write;
  if (!dependsOnStored(request)) return write;
  const { consistency } = request;
  const quorum = quorumOf(consistency.n);
  const w = Math.max(consistency.w, quorum);
  const pw = Math.max(consistency.pw, quorum);
  return { ...write, request: { ...request, consistency: { ...consistency, w, pw } } };
}

/** Corruption on one of several replicas passes, so the client is told to retry, as for a read. */
function isHealing({ code }: HutchError, { owners }: ReplicaSet): boolean {
  return code === "data-corrupt" && owners.length > 1;
}

/** The sibling that exceeds the limit may come from the first attempt of the same write. */
function isSiblingLimit(thrown: unknown): boolean {
  return thrown instanceof HutchError && thrown.code === "too-many-siblings";
}
