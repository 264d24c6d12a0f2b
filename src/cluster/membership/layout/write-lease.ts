/**
 * Keeps a host that is cut off from acknowledging writes that its removal would destroy (automatic removal).
 *
 * With `remove-dead-after`, a node calls a member of another host every second. A response gives it a lease, which
 * counts from the time of the call. A process begins without one.
 *
 * Invariant: a node whose newest layout permits its removal admits a durable write only while it has the lease.
 */
import { HutchError } from "../../../base/errors.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { readClock } from "../../local/clocks/clock-messages.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import type { Mechanism } from "../../local/node/mechanism.ts";
import { Routine } from "../../peers/pacing/routine.ts";
import { survey } from "../../peers/topics.ts";
import type { WriteCheck } from "../../keys/request/request-gate.ts";
import type { ClusterView } from "../../local/view/cluster-view.ts";
import { factorsOf, layoutObstacle, ownHostIn } from "./removal-conditions.ts";

export const LEASE_MS = 5000;
const RENEW_EVERY_MS = 1000;
/** So many members are called at once if the last one does not respond. */
const WITNESSES_MAX = 4;

/** What follows from one view and one version of the replication factors. */
interface Standing {
  readonly view: ClusterView;
  readonly copiesVersion: number;
  readonly isRemovable: boolean;
}

export class WriteLease implements Mechanism, WriteCheck {
  readonly #node: LocalNode;
  readonly #renewing: Routine;
  #untilMs = -Infinity;
  /** The member that has responded last. */
  #witness: NodeId | undefined;
  #standing: Standing | undefined;
  #isRefusing = false;

  constructor(node: LocalNode) {
    this.#node = node;
    this.#renewing = new Routine(node.clock, RENEW_EVERY_MS, () => this.#renew());
    if (!this.#isNeeded) return;
    // A node thus has its lease before it reports that it is ready.
    node.events.responded.on(({ member, askedMs }) => {
      if (!ownHostIn(node.view).has(member)) this.#extend(member, askedMs);
    });
    // The monotonic clock stands still while the machine sleeps.
    node.events.paused.on((gapMs) => (this.#untilMs -= gapMs));
  }

  get #isNeeded(): boolean {
    return this.#node.config.removeDeadAfterMs > 0;
  }

  start(): void {
    if (this.#isNeeded) this.#renewing.start();
  }

  stop(): void {
    this.#renewing.stop();
  }

  expectWritable(): void {
    if (!this.#isNeeded || this.#node.clock.monoMs() < this.#untilMs || !this.#isRemovable) return;
    if (!this.#isRefusing) this.#node.logger.warn("writes_refused_alone", {});
    this.#isRefusing = true;
    throw new HutchError(
      "unavailable",
      "Cannot take the write: no member of another host responds, so remove-dead-after may remove this " +
        "node with all that it stores; use another node, or start this one without that setting",
    );
  }

  /** The other hosts would remove this node together with the nodes of its host that share its side. */
  get #isRemovable(): boolean {
    const { view } = this.#node;
    const { copies } = this.#node.cluster;
    const copiesVersion = copies.version();
    if (this.#standing?.view !== view || this.#standing.copiesVersion !== copiesVersion) {
      const host = ownHostIn(view);
      const remains = (id: NodeId): boolean =>
        view.planned.has(id) && !(host.has(id) && view.isUp(id));
      const isRemovable = layoutObstacle(view.layout, factorsOf(this.#node), remains) === "";
      this.#standing = { view, copiesVersion, isRemovable };
    }
    return this.#standing.isRemovable;
  }

  async #renew(): Promise<void> {
    const { view } = this.#node;
    const { random } = this.#node.ports;
    const host = ownHostIn(view);
    // The node replicates to no member that it considers down, even if that one takes its calls.
    const members = view.others.filter((id) => !host.has(id) && view.isUp(id));
    const last = members.find((id) => id === this.#witness);
    if (last !== undefined && (await this.#call(last))) return;
    const first = members.length === 0 ? 0 : random.u32() % members.length;
    const chosen = [...members.slice(first), ...members.slice(0, first)].slice(0, WITNESSES_MAX);
    await survey(chosen, (id) => this.#call(id));
  }

  async #call(member: NodeId): Promise<boolean> {
    const askedMs = this.#node.clock.monoMs();
    const hasResponded = (await readClock(this.#node, member)) !== undefined;
    if (hasResponded) this.#extend(member, askedMs);
    else if (member === this.#witness) this.#witness = undefined;
    return hasResponded;
  }

  #extend(member: NodeId, askedMs: number): void {
    const { view, logger } = this.#node;
    if (!view.isUp(member)) return;
    this.#witness = member;
    this.#untilMs = Math.max(this.#untilMs, askedMs + LEASE_MS);
    if (this.#isRefusing) logger.info("writes_resumed_in_contact", {});
    this.#isRefusing = false;
  }
}
