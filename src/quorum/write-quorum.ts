/**
 * Decides when a write is acknowledged. Like `read-quorum.ts`, it is a pure accumulator.
 *
 * The quorum is reached with w acknowledgements, of which pw come from primary replicas and dw are durable. A fallback
 * node counts only if the level is sloppy. The response of each node is kept, because the error of a write with an
 * unknown outcome lists them.
 */
import type { Consistency } from "./consistency.ts";
import type { AckCounts } from "./operation.ts";
import { neededOf } from "./parse-consistency.ts";
import type { QuorumState, ReplicaRole } from "./read-quorum.ts";

export type AckResult = "ok" | "timeout" | "failed" | "pending";

/** One line of `acks` in a problem document. */
export interface Ack {
  readonly node: string;
  readonly role: ReplicaRole;
  readonly result: AckResult;
}

export class WriteQuorum implements AckCounts {
  readonly owners: readonly string[];
  readonly needed: Consistency;
  readonly n: number;
  ok = 0;
  primary = 0;
  hinted = 0;
  durable = 0;
  private readonly asked: { node: string; role: ReplicaRole; result: AckResult }[] = [];
  private pendingPrimaries = 0;
  private pendingFallbacks = 0;

  /** @param owners the replicas of one layout whose acknowledgements count; only `WriteQuorums` needs them */
  constructor(needed: Consistency, owners: readonly string[] = []) {
    this.owners = owners;
    this.needed = needed;
    this.n = needed.n;
  }

  /** Records that the write is sent to one more replica. */
  send(node: string, role: ReplicaRole): void {
    this.asked.push({ node, role, result: "pending" });
    if (role === "primary") this.pendingPrimaries++;
    else this.pendingFallbacks++;
  }

  acknowledge(node: string, isDurable: boolean): void {
    const role = this.settle(node, "ok");
    if (role === undefined) return;
    if (role === "primary") this.primary++;
    else this.hinted++;
    if (role === "primary" || this.needed.isSloppy) this.ok++;
    if (isDurable) this.durable++;
  }

  /** Records hints that a replica stores beside its own copy. They are not additional acknowledgements. */
  keepHints(count: number): void {
    this.hinted += count;
  }

  fail(node: string, result: "timeout" | "failed"): void {
    this.settle(node, result);
  }

  /** A second response of the same replica changes nothing. */
  private settle(node: string, result: AckResult): ReplicaRole | undefined {
    for (const ack of this.asked) {
      if (ack.node !== node || ack.result !== "pending") continue;
      ack.result = result;
      if (ack.role === "primary") this.pendingPrimaries--;
      else this.pendingFallbacks--;
      return ack.role;
    }
    return undefined;
  }

  get state(): QuorumState {
    const { w, pw, dw, isSloppy } = this.needed;
    if (this.ok >= w && this.primary >= pw && this.durable >= dw) return "reached";
    const fallbacks = isSloppy ? this.pendingFallbacks : 0;
    const canReach =
      this.ok + this.pendingPrimaries + fallbacks >= w &&
      this.primary + this.pendingPrimaries >= pw &&
      this.durable + this.pendingPrimaries + this.pendingFallbacks >= dw;
    return canReach ? "pending" : "unreachable";
  }

  /** The replicas that were asked, with their results. A pending request counts as timed out. */
  acks(): readonly Ack[] {
    return this.asked.map(({ node, role, result }) => ({
      node,
      role,
      result: result === "pending" ? "timeout" : result,
    }));
  }
}

/**
 * One write quorum for each active layout. During a layout change, a write needs all of them; otherwise there is only
 * one. An acknowledgement counts in each replica set that contains the replica for which it was given.
 *
 * The client is told the `acks` and counts of the set with the fewest acknowledgements, because some replicas of the
 * other sets may be about to drop their data. On a tie, the set with the fewest replicas among them is reported, and
 * then the one that reads use.
 */
export class WriteQuorums {
  /** The first quorum belongs to the replica set that reads use. */
  private readonly sets: WriteQuorum[] = [];

  /** @param ownerSets the replica ids of each active layout, starting with the set that reads use */
  constructor(consistency: Consistency, ownerSets: readonly (readonly string[])[]) {
    for (const owners of ownerSets) {
      const needed = neededOf(consistency, owners.length, this.sets.length === 0);
      this.sets.push(new WriteQuorum(needed, owners));
    }
  }

  /** The quorum that is not reached yet, or else the one with the fewest acknowledgements. */
  get reported(): WriteQuorum {
    let fewest = this.sets[0]!;
    for (const quorum of this.sets) {
      if (quorum.state !== "reached") return quorum;
      if ((quorum.ok - fewest.ok || quorum.primary - fewest.primary) < 0) fewest = quorum;
    }
    return fewest;
  }

  /** A snapshot of the counts that the client is told. Hints count whichever set their replica is in. */
  counts(): AckCounts {
    const { n, ok, primary, hinted, durable } = this.reported;
    return { n, ok, primary, hinted: Math.max(hinted, this.sets[0]!.hinted), durable };
  }

  /** Records that the write for the replica `owner` (an id) is sent to `node` (a name). */
  send(node: string, role: ReplicaRole, owner: string): void {
    for (const quorum of this.sets) if (this.isIn(quorum, owner)) quorum.send(node, role);
  }

  acknowledge(node: string, owner: string, isDurable: boolean): void {
    for (const quorum of this.sets)
      if (this.isIn(quorum, owner)) quorum.acknowledge(node, isDurable);
  }

  fail(node: string, owner: string, result: "timeout" | "failed"): void {
    for (const quorum of this.sets) if (this.isIn(quorum, owner)) quorum.fail(node, result);
  }

  private isIn(quorum: WriteQuorum, owner: string): boolean {
    return this.sets.length === 1 || quorum.owners.includes(owner);
  }

  keepHints(count: number): void {
    this.sets[0]!.keepHints(count);
  }

  get state(): QuorumState {
    let state: QuorumState = "reached";
    for (const quorum of this.sets) {
      if (quorum.state === "unreachable") return "unreachable";
      if (quorum.state === "pending") state = "pending";
    }
    return state;
  }
}
