/**
 * The members that this node has seen down in a *large outage*, one of more than k hosts (automatic removal). So many
 * hosts renew each other's leases if they are cut off together, and go on acknowledging writes. Once some of them have
 * returned, the others look like a small outage, although they may have the only copies of those writes.
 *
 * Invariant (large outage): a member that more than k hosts have seen down together with k or more other hosts is not
 * removed automatically until it has been up for the settling time.
 *
 * - Every node keeps its own marks on disk, and the proposer asks all of them. It may have restarted since, or have
 *   been on the other side.
 * - The order in which the hosts went down does not matter. One that has lost its lease gets it back from later ones.
 * - The marks of at most k hosts block nothing. To a host that is cut off alone, every outage looks large.
 * - A member that returns only for a moment keeps its mark, because it has not handed over its writes yet.
 *
 * An outage that ends before the failure detector has noticed k + 1 hosts leaves no mark.
 */
import { CorruptionError, attempt } from "../../../base/errors.ts";
import { type Message, list, message, node } from "../../../base/encoding/message-table.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { unattended } from "../../../ports/logger.ts";
import { LAYOUT_MEMBERS_MAX } from "../../../ring/layout.ts";
import { WriteBatch } from "../../../storage/store.ts";
import { OwnTable } from "../../local/keyspace/own-table.ts";
import { ownEntry } from "../../local/keyspace/replica-store.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { Routine } from "../../peers/pacing/routine.ts";
import { SETTLE_MS_MAX } from "./outage.ts";
import { isLargeOutage } from "./removal-conditions.ts";

type NodeParts = NodeWith<"clock" | "config" | "logger" | "store" | "view">;

const MARKS = new OwnTable("large-outage", { afterDamage: "kept", afterRestore: "kept" });
export const MARKED_MEMBERS: Message<readonly NodeId[]> = message(
  list(node, LAYOUT_MEMBERS_MAX),
  1,
);
/** A node thus writes its marks at most once a second, however many members go down. */
const REVIEW_EVERY_MS = 1000;
/** A process begins with all members down, and has this time to hear of them. */
const START_MS = 5000;

export class LargeOutage {
  readonly #node: NodeParts;
  readonly #reviewing: Routine;
  /** The marked members, each with the monotonic time at which it was last seen down. */
  readonly #lastDownMs: Map<NodeId, number>;
  #startedMs = 0;
  #isSaved = true;

  constructor(local: NodeParts) {
    this.#node = local;
    this.#reviewing = new Routine(local.clock, REVIEW_EVERY_MS, () => this.#review());
    const read = (): readonly NodeId[] | undefined =>
      ownEntry(local.store, MARKS.start, MARKED_MEMBERS);
    // The other members have marks of their own.
    const stored = attempt(CorruptionError, read) ?? [];
    this.#lastDownMs = new Map(stored.map((id) => [id, local.clock.monoMs()]));
  }

  start(): void {
    this.#startedMs = this.#node.clock.monoMs();
    this.#reviewing.start();
  }

  stop(): void {
    this.#reviewing.stop();
  }

  has(member: NodeId): boolean {
    return this.#lastDownMs.has(member);
  }

  /** Never rejects. The next review repeats a write that has failed. */
  async #review(): Promise<void> {
    this.#unmark();
    this.#mark();
    if (this.#isSaved) return;
    const { store, logger } = this.#node;
    const marked = MARKED_MEMBERS.encode([...this.#lastDownMs.keys()]);
    await unattended(logger, "large_outage_not_saved", async () => {
      await store.apply(new WriteBatch().put(MARKS.start, marked));
      this.#isSaved = true;
    });
  }

  #mark(): void {
    const { view, clock } = this.#node;
    const nowMs = clock.monoMs();
    if (nowMs < this.#startedMs + START_MS || !isLargeOutage(view)) return;
    for (const id of view.down) {
      if (!this.has(id)) this.#isSaved = false;
      this.#lastDownMs.set(id, nowMs);
    }
  }

  #unmark(): void {
    const { view, clock, config } = this.#node;
    const nowMs = clock.monoMs();
    const settleMs = Math.min(config.removeDeadAfterMs, SETTLE_MS_MAX);
    for (const [id, lastDownMs] of this.#lastDownMs)
      if (view.planned.has(id) && !view.isUp(id)) this.#lastDownMs.set(id, nowMs);
      else if (!view.planned.has(id) || nowMs >= lastDownMs + settleMs) {
        this.#lastDownMs.delete(id);
        this.#isSaved = false;
      }
  }
}
