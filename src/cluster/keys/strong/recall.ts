/**
 * Recovers a replica that may have lost its promises, because its disk was damaged or rolled back. The replica stays
 * silent until its earlier responses have expired. It then asks all other replicas of its strong keys for their
 * promises, and adopts the highest. This is safe, because they include a member of every majority that it was part of.
 *
 * No smaller set will do: with three replicas, a write may have been committed by this node and the one that is down.
 *
 * All replicas may have lost the same promises. No term is ahead of the clock, so the node's next terms begin after the
 * time of the loss, and repeat no version. A single node needs nothing else, and does not wait. A node without strong
 * buckets sends no requests.
 */
import { messageOf } from "../../../base/errors.ts";
import { hlcOfWallMs } from "../../../causality/hlc.ts";
import { groupOf, termOf } from "../../../causality/timeline.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { Timer } from "../../../ports/clock.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { strongCopies } from "./hand-over-terms.ts";
import type { StrongOwners } from "./owners.ts";
import { ROUND_MS_MAX } from "./round.ts";
import { type Promised, NO_PROMISE, TERMS } from "../../local/replica/terms.ts";
import { type KeptTerms, type StrongQuestion, TERMS_MAX } from "./strong-messages.ts";

const RETRY_MS = 1000;

export class Recall {
  private readonly node: LocalNode;
  private readonly owners: StrongOwners;
  private timer: Timer | undefined;
  private isStopped = false;

  constructor(node: LocalNode, owners: StrongOwners) {
    const { events } = node;
    const { state } = node.data;
    this.node = node;
    this.owners = owners;
    state.afterRestore(TERMS, () => this.forgotten());
    state.afterDamage(TERMS, () => this.forgotten());
    events.bucketsChanged.on(() => this.look());
    state.serves.on(() => this.look());
  }

  start(): void {
    this.look();
  }

  stop(): void {
    this.isStopped = true;
    this.timer?.cancel();
  }

  /** Settles when the node's silence is recorded on disk. */
  private async forgotten(): Promise<void> {
    this.timer?.cancel();
    this.timer = undefined;
    const floor = termOf(hlcOfWallMs(this.node.nowMs()));
    await this.node.data.terms.fallSilent(floor).finally(() => this.look());
  }

  /** Starts the recovery if the node is silent and has strong buckets. */
  private look(): void {
    if (!this.node.data.terms.isSilent || this.timer !== undefined || this.isStopped) return;
    // A single node must not stay silent until it has a strong bucket, because other nodes may have joined by then.
    if (this.node.view.others.length === 0) this.askAfter(0);
    else if (strongCopies(this.node).length > 0) this.askAfter(2 * ROUND_MS_MAX);
  }

  private askAfter(ms: number): void {
    const timer = this.node.clock.after(ms, () => {
      this.ask(timer).catch((thrown: unknown) => {
        this.node.logger.info("promises_not_recalled", { reason: messageOf(thrown) });
        if (!this.isStopped && this.timer === timer) this.askAfter(RETRY_MS);
      });
    });
    this.timer = timer;
  }

  /** @param timer is replaced by a further loss, which starts the recall over */
  private async ask(timer: Timer): Promise<void> {
    // The groups of a strong bucket with an unknown replication factor would be left out.
    if (this.node.cluster.copies.isIncomplete) return this.askAfter(RETRY_MS);
    const highest = new Map<number, Promised>();
    for (const [other, groups] of groupsByOwner(this.node))
      for (let at = 0; at < groups.length; at += TERMS_MAX) {
        const asked = groups
          .slice(at, at + TERMS_MAX)
          .map((group) => ({ group, promised: NO_PROMISE }));
        const { promises } = await this.owners.termsOf(other, { kind: "terms", given: asked });
        for (const { group, promised } of promises)
          if (promised.term > (highest.get(group)?.term ?? 0)) highest.set(group, promised);
      }
    await this.node.data.terms.whenCached([...highest.keys()]);
    if (this.timer === timer) await this.node.data.terms.speakAgain(highest);
    if (this.timer !== timer) return;
    this.timer = undefined;
    this.node.logger.info("promises_recalled", { groups: highest.size });
  }

  /** Adopts any higher promises in the request (`handover.ts`), and returns this node's promises. */
  async answer({ given }: Extract<StrongQuestion, { kind: "terms" }>): Promise<KeptTerms> {
    await this.node.data.terms.whenCached(given.map(({ group }) => group));
    await this.node.data.terms.takeOver(given);
    const promises = given.map(({ group }) => ({
      group,
      promised: this.node.data.terms.of(group),
    }));
    return { isSilent: this.node.data.terms.isSilent, promises };
  }
}

/** The names of the nodes that are down, and without which this node cannot end its silence. */
export function recallWaitsFor(node: LocalNode): string[] {
  const { view } = node;
  const { terms } = node.data;
  if (!terms.isSilent) return [];
  const down = [...groupsByOwner(node).keys()].filter((other) => !view.isUp(other));
  return down.map((other) => view.nameOf(other));
}

/** The other replicas of this node's groups of keys, each with the groups that it shares. */
function groupsByOwner(node: LocalNode): ReadonlyMap<NodeId, readonly number[]> {
  const { view, id } = node;
  const byOwner = new Map<NodeId, number[]>();
  for (const n of strongCopies(node))
    for (const partition of view.held(n))
      for (const other of view.holders(partition, n))
        if (other !== id) byOwner.getOrInsert(other, []).push(groupOf(partition, n));
  return byOwner;
}
