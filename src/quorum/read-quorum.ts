/**
 * Decides when a read has enough responses. It is a pure accumulator that never waits or sends; the coordinator asks
 * the replicas and feeds it their responses.
 *
 *   pending       more responses are needed and may still come
 *   reached       r responses, pr of them from primary replicas
 *   unreachable   too few replicas are left to reach the quorum
 *
 * An absence counts only from a primary replica that is serving. The coordinator reports any other absence as `fail`.
 */
import type { Consistency } from "./consistency.ts";
import type { ReplyCounts } from "./operation.ts";

export type QuorumState = "pending" | "reached" | "unreachable";
export type ReplicaRole = "primary" | "fallback";

export class ReadQuorum implements ReplyCounts {
  readonly n: number;
  ok = 0;
  primary = 0;
  private readonly needed: Consistency;
  private primariesLeft: number;
  private fallbacksLeft: number;

  /** The replicas that are asked, by role. */
  constructor(needed: Consistency, primaries: number, fallbacks: number) {
    this.needed = needed;
    this.n = needed.n;
    this.primariesLeft = primaries;
    this.fallbacksLeft = fallbacks;
  }

  reply(role: ReplicaRole): void {
    this.settle(role);
    this.ok++;
    if (role === "primary") this.primary++;
  }

  fail(role: ReplicaRole): void {
    this.settle(role);
  }

  private settle(role: ReplicaRole): void {
    if (role === "primary") this.primariesLeft--;
    else this.fallbacksLeft--;
  }

  get state(): QuorumState {
    const { r, pr } = this.needed;
    if (this.ok >= r && this.primary >= pr) return "reached";
    const canReach =
      this.ok + this.primariesLeft + this.fallbacksLeft >= r &&
      this.primary + this.primariesLeft >= pr;
    return canReach ? "pending" : "unreachable";
  }
}
