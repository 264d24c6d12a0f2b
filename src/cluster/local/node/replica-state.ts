/**
 * What this node does after it may have lost data (docs/internals/decisions/failures.md#lost-writes). Every cause is
 * reported to `lost`, and `LOSSES` says what follows from it. Mechanisms subscribe here, and do not look for causes
 * themselves.
 *
 *   serving      the replica has every write that it has acknowledged, and its responses count
 *   behind       it may have missed writes; it serves when it has its hints (`membership/syncing.ts`)
 *   rebuilding   it has lost writes, and may hold deleted keys; it serves when it has compared all its data
 *
 * Invariant: a loss first stops what could build on the lost data (versions, then responses), and only then tells the
 * mechanisms. The directory counts as a copy until the rebuild is over and every mechanism's record is on disk.
 */
import { assert } from "../../../base/assert.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Logger } from "../../../ports/logger.ts";
import { OwnTable } from "../keyspace/own-table.ts";
import type { ReplicaName } from "../replica/replica-name.ts";
import type { ViewHolder } from "../view/view-holder.ts";
import { Amnesia, type Detail } from "./amnesia.ts";
import type { NodeDirectory } from "./node-config.ts";
import { Signal } from "./node-events.ts";

export interface Consequences {
  /**
   * May this node assign a version? A lost write may be on other replicas, and a later version of the same actor would
   * supersede it. An `owed` actor is written before the next write, because the disk is full now.
   */
  readonly actor: "kept" | "owed" | "renewed";
  /**
   * May this replica respond?
   *
   *   yes                at once
   *   after-healing      except for the lost ranges, until they are fetched (`healing/healer.ts`)
   *   after-comparison   when it has compared its data with enough replicas to find every quorum write
   *   after-rebuild      likewise, with one replica more, because its own acknowledgements are void; its old values are
   *                      put to the vote
   */
  readonly responds: "yes" | "after-healing" | "after-comparison" | "after-rebuild";
  /** May an old value return on its word? A replica that may have missed a tombstone vouches for no earlier value. */
  readonly vouches: boolean;
  /**
   * The system tables may hold an earlier state, so each one that declares `afterRestore: "amended"` is amended: the
   * node recalls its promises to leaders, fails its deletions by prefix, and marks its peers for repair, among others.
   */
  readonly wentBack: boolean;
  /** The files are a copy, which `hutch repair` may have edited: trees and buckets are rebuilt, and links are held. */
  readonly isCopy: boolean;
}

// prettier-ignore
export const LOSSES = {
  /** The directory is a snapshot or a copy, or was marked as one by an unfinished rebuild. */
  restored:
    { actor: "renewed", responds: "after-rebuild", vouches: false, wentBack: true, isCopy: true },
  /** A peer knows a later start of this node or a later horizon than its disk does, which was rolled back in place. */
  "reported-rollback":
    { actor: "renewed", responds: "after-rebuild", vouches: false, wentBack: true, isCopy: false },
  /** A crash with `fsync=os` may have lost the last seconds of acknowledged writes. */
  "unsynced-crash":
    { actor: "renewed", responds: "after-comparison", vouches: false, wentBack: true, isCopy: false },
  /** A virtual machine that was reverted together with its memory notices only that its clock steps forward. */
  "clock-step":
    { actor: "renewed", responds: "after-comparison", vouches: false, wentBack: true, isCopy: false },
  /** An SSTable or the log is corrupt. A system table in the lost ranges follows its `afterDamage`. */
  damage:
    { actor: "renewed", responds: "after-healing", vouches: false, wentBack: false, isCopy: false },
  /** A full disk has rolled back a write that was already sent to other replicas. */
  "rolled-back-write":
    { actor: "owed", responds: "yes", vouches: true, wentBack: false, isCopy: false },
  /** The replication factor of a bucket has grown, so the node replicates keys that it has not held so far. */
  "copies-changed":
    { actor: "kept", responds: "yes", vouches: false, wentBack: false, isCopy: false },
} as const satisfies Record<string, Consequences>;
export type LossCause = keyof typeof LOSSES;

export type ReplicaPhase = "serving" | "behind" | "rebuilding";

/** Changes a system table. It resolves when that is durable, and is called again if it rejects. */
export type Amendment = () => Promise<void>;

interface Parts {
  readonly directory: NodeDirectory;
  readonly config: { readonly isDurable: boolean };
  readonly views: Pick<ViewHolder, "view">;
  readonly replica: { readonly name: ReplicaName };
  readonly clock: Clock;
  readonly logger: Logger;
}

export class ReplicaState {
  /** The replica has to compare its data with other replicas before it responds again. */
  readonly mustCompare = new Signal<LossCause>();
  /** The replica no longer vouches for the earlier values of these partitions, or of all. */
  readonly stopsVouching = new Signal<readonly number[] | undefined>();
  /** The replica has caught up, and its responses count. */
  readonly serves = new Signal();
  /** The loss that this process has found at its start. */
  readonly causeAtStart: LossCause | undefined;
  readonly #parts: Parts;
  readonly #amnesia: Amnesia;
  readonly #afterRestore = new Map<OwnTable, Detail[]>();
  readonly #afterDamage = new Map<OwnTable, Amendment>();
  #phase: ReplicaPhase = "serving";
  #owesComparison = false;

  constructor(parts: Parts) {
    const { directory, config, clock, logger } = parts;
    this.#parts = parts;
    this.#amnesia = new Amnesia(directory, clock, logger, () => this.#phase === "serving");
    const isUnsynced = !config.isDurable && !directory.wasClean;
    this.causeAtStart = directory.isCopied ? "restored" : isUnsynced ? "unsynced-crash" : undefined;
  }

  get phase(): ReplicaPhase {
    return this.#phase;
  }

  /** Hints are not enough for the replica to serve. A stop in this state does not count as a clean one. */
  get owesComparison(): boolean {
    return this.#owesComparison;
  }

  get hasStartedFromCopy(): boolean {
    return this.causeAtStart !== undefined && LOSSES[this.causeAtStart].isCopy;
  }

  /** Registers what happens to the table when it may hold an earlier state. Its effect in memory must be immediate. */
  afterRestore(table: OwnTable, amend: Amendment): void {
    assert(table.recovery.afterRestore === "amended", "the table declares its amendment");
    this.#afterRestore.getOrInsert(table, []).push({ saved: amend });
  }

  /** Registers how the healer rewrites or amends the table when it lies in a lost range. */
  afterDamage(table: OwnTable, amend: Amendment): void {
    assert(table.isAmendedAfterDamage, "the table declares its amendment");
    this.#afterDamage.set(table, amend);
  }

  amendmentAfterDamage(table: OwnTable): Amendment | undefined {
    return this.#afterDamage.get(table);
  }

  /** A node of a cluster has all mechanisms, so each declaration of a table has to have its amendment. */
  expectAllAmendments(): void {
    for (const table of OwnTable.all) {
      const isRestored = table.recovery.afterRestore === "kept" || this.#afterRestore.has(table);
      const isHealed = !table.isAmendedAfterDamage || this.#afterDamage.has(table);
      assert(isRestored && isHealed, `the system table ${table.name} has its amendments`);
    }
  }

  /** Call this when all mechanisms have subscribed, and before any of them starts. */
  start(): void {
    if (this.causeAtStart !== undefined) this.lost(this.causeAtStart);
    if (this.#isAlone) this.#amnesia.settle();
  }

  /** A single node has no other replica to compare with. */
  get #isAlone(): boolean {
    return this.#parts.views.view.others.length === 0;
  }

  /** @param partitions those that are concerned, if not all are */
  lost(cause: LossCause, partitions?: readonly number[]): void {
    const { actor, responds, vouches, wentBack }: Consequences = LOSSES[cause];
    const { name } = this.#parts.replica;
    const actorBefore = name.actor;
    if (actor === "renewed") name.renew();
    else if (actor === "owed") name.taint();
    const compares = responds === "after-comparison" || responds === "after-rebuild";
    if (compares && !this.#isAlone) this.#stopResponding(cause);
    assert(actor === "kept" || name.isRetired(actorBefore), "no version follows a lost one");
    assert(
      !compares || this.#isAlone || this.#phase !== "serving",
      "no lost write reads as absent",
    );
    if (!vouches) this.stopsVouching.tell(partitions);
    if (wentBack)
      for (const detail of [...this.#afterRestore.values()].flat()) this.#amnesia.begin(detail);
  }

  #stopResponding(cause: LossCause): void {
    this.#owesComparison = true;
    this.fallBehind();
    if (LOSSES[cause].responds === "after-rebuild") {
      this.#phase = "rebuilding";
      // The mark of a directory that was found as a copy is still there.
      if (cause !== "restored") this.#amnesia.markCopy();
    }
    this.mustCompare.tell(cause);
  }

  /** The replica may have missed writes. A rebuild goes on. */
  fallBehind(): void {
    if (this.#phase === "serving") this.#phase = "behind";
  }

  /** @param announce tells the other nodes that the replica serves */
  caughtUp(announce: () => void): void {
    this.#phase = "serving";
    this.#owesComparison = false;
    announce();
    this.serves.tell();
    // This comes last, because the write may fail. The next start then compares everything again.
    this.#amnesia.settle();
  }

  /** Keeps trying to save a record of a loss. Until it is on disk, a start treats the directory as a copy. */
  save(detail: Detail): void {
    this.#amnesia.note(detail);
  }

  close(): Promise<void> {
    return this.#amnesia.close();
  }
}
