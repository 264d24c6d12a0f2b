/**
 * The actor under which a replica assigns dots (unique dots). An actor is never used again once a write that
 * was coordinated under it has been lost.
 *
 *   renew     Data was dropped. Later dots are assigned under a new actor.
 *   taint     Data may be lost: a full disk rolled back a write that other replicas may have acknowledged. A later
 *             dot of the same actor would claim that this replica has that write, and the others would drop it.
 *   settle    Runs before every write, and switches to the new actor if one is owed.
 *
 * An incoming state never causes a new actor, not even one with an unknown write of this very actor: clients can import
 * any state under any key, and it also arrives through other nodes (docs/internals/decisions/writes.md#incarnations).
 *
 * An actor is durable before it is used. If it cannot be written, it is owed: the node coordinates no writes until it
 * is stored, and must not record a clean shutdown, because it would restart under the old actor.
 */
import { type ErrorCode, HutchError, messageOf } from "../../../base/errors.ts";
import type { Actor } from "../../../causality/actor.ts";
import { DiskError, type DiskErrorKind } from "../../../ports/disk.ts";
import type { Logger } from "../../../ports/logger.ts";

/** Returns the next actor, which is already durable. */
export type NextActor = () => Actor;

export class ReplicaName {
  actor: Actor;
  private isOwed = false;
  private readonly next: NextActor;
  private readonly logger: Logger;

  constructor(actor: Actor, next: NextActor, logger: Logger) {
    this.actor = actor;
    this.next = next;
    this.logger = logger;
  }

  /** May the node keep this actor after a restart? */
  get mayOutlive(): boolean {
    return !this.isOwed;
  }

  /** True if no further dot is assigned under this actor. */
  isRetired(actor: Actor): boolean {
    return this.actor !== actor || this.isOwed;
  }

  taint(): void {
    this.isOwed = true;
  }

  renew(): void {
    this.taint();
    try {
      this.settle();
    } catch (thrown) {
      this.logger.warn("name_not_renewed", { reason: messageOf(thrown) });
    }
  }

  /** Throws `disk-full`, `overloaded` or `unavailable` if the owed actor cannot be written to disk. */
  settle(): void {
    if (!this.isOwed) return;
    try {
      this.actor = this.next();
    } catch (thrown) {
      throw nameless(thrown);
    }
    this.isOwed = false;
  }
}

const REFUSALS: Partial<Record<DiskErrorKind, ErrorCode>> = {
  "no-space": "disk-full",
  "read-only": "disk-full",
  "too-many-files": "overloaded",
};

function nameless(cause: unknown): HutchError {
  return new HutchError(
    (cause instanceof DiskError ? REFUSALS[cause.kind] : undefined) ?? "unavailable",
    "Cannot take the write: this node has to write down a new name for itself first, and cannot",
    { retry: "safe", cause },
  );
}
