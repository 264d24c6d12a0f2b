/**
 * Keeps hosts that are cut off from acknowledging writes that their removal would destroy (automatic removal).
 *
 * With `remove-dead-after`, a node calls a member on each of k other hosts every second, its *witnesses*. Their
 * responses give it a lease, which counts from the earliest of these calls. A process begins without one. The node's
 * newest layout determines k (`hosts.ts`).
 *
 * Invariant (write lease): a node whose newest layout permits its removal admits a durable write only while it has the
 * lease, and no hosts are removed that could have renewed a lease among themselves.
 *
 * - A removal takes all members that are down, on at most k hosts. Each of those hosts has at most k - 1 others on its
 *   side, so its lease ends `LEASE_MS` after its last contact with a member that stays.
 * - k changes with the layout, and a node that is cut off misses such changes. Its newest layout is at least the last
 *   one that it has acknowledged, so the proposer goes by the least k since that one. It also counts the hosts that
 *   were removed since then, because the node still takes them as witnesses (`missed-changes.ts`).
 * - A lease outlasts a growth of k, by at most `LEASE_MS` from the time at which the node learns of it.
 * - More than k hosts that are cut off together keep their leases, and are not removed, even if only some of them
 *   stay away (`large-outage.ts`).
 */
import { HutchError } from "../../../base/errors.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { type ClockReading, readClock } from "../../local/clocks/clock-messages.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import type { Mechanism } from "../../local/node/mechanism.ts";
import { Routine } from "../../peers/pacing/routine.ts";
import { survey } from "../../peers/topics.ts";
import type { WriteCheck } from "../../keys/request/request-gate.ts";
import type { ClusterView } from "../../local/view/cluster-view.ts";
import { Hosts } from "./hosts.ts";
import { factorsOf, layoutObstacle } from "./removal-conditions.ts";

export const LEASE_MS = 5000;
const RENEW_EVERY_MS = 1000;
/** So many members are called at once for each witness that is missing. */
const CALLS_PER_MISSING = 4;

/** A member that has responded to a call, which was sent at that monotonic time. */
interface Witness {
  readonly member: NodeId;
  readonly askedMs: number;
}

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
  /** At most k, each on a host of its own, the latest first. */
  #witnesses: readonly Witness[] = [];
  #standing: Standing | undefined;
  #isRefusing = false;

  constructor(node: LocalNode) {
    this.#node = node;
    this.#renewing = new Routine(node.clock, RENEW_EVERY_MS, () => this.#renew());
    if (!this.#isNeeded) return;
    // A node thus has its lease before it reports that it is ready.
    node.events.responded.on((witness) => this.#extend(witness));
    // The monotonic clock stands still while the machine sleeps.
    node.events.paused.on((gapMs) => {
      this.#untilMs -= gapMs;
      this.#witnesses = [];
    });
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
    const count = this.#neededCount;
    const cause =
      count === 1
        ? "no member of another host responds"
        : `fewer than ${count} other hosts respond`;
    throw new HutchError(
      "unavailable",
      `Cannot take the write: ${cause}, so remove-dead-after may remove this ` +
        "node with all that it stores; use another node, or start this one without that setting",
    );
  }

  /** The other hosts would remove this node with the nodes of its host that share its side. More would be no easier. */
  get #isRemovable(): boolean {
    const { view } = this.#node;
    const { copies } = this.#node.cluster;
    const copiesVersion = copies.version();
    if (this.#standing?.view !== view || this.#standing.copiesVersion !== copiesVersion) {
      const remains = (id: NodeId): boolean =>
        view.planned.has(id) && !(this.#sharesHost(id) && view.isUp(id));
      const isRemovable = layoutObstacle(view.layout, factorsOf(this.#node), remains) === "";
      this.#standing = { view, copiesVersion, isRemovable };
    }
    return this.#standing.isRemovable;
  }

  async #renew(): Promise<void> {
    const { view } = this.#node;
    const last = this.#witnesses.map(({ member }) => member).filter((id) => this.#mayWitness(id));
    const responded = await survey(last, (id) => this.#call(id));
    const missingCount = this.#neededCount - responded.size;
    if (missingCount <= 0) return;
    const members = view.others.filter((id) => this.#mayWitness(id));
    const first = members.length === 0 ? 0 : this.#node.ports.random.u32() % members.length;
    const inTurn = [...responded.keys(), ...members.slice(first), ...members.slice(0, first)];
    const further = this.#onePerHost(inTurn, (id) => id).filter((id) => !responded.has(id));
    await survey(further.slice(0, missingCount * CALLS_PER_MISSING), (id) => this.#call(id));
  }

  /** Returns `undefined` if the member does not respond. */
  async #call(member: NodeId): Promise<ClockReading | undefined> {
    const askedMs = this.#node.clock.monoMs();
    const reading = await readClock(this.#node, member);
    if (reading !== undefined) this.#extend({ member, askedMs });
    else this.#witnesses = this.#witnesses.filter((witness) => witness.member !== member);
    return reading;
  }

  #extend(witness: Witness): void {
    const { clock, logger } = this.#node;
    const latestFirst = [witness, ...this.#witnesses]
      .filter(({ member }) => this.#mayWitness(member))
      .sort((a, b) => b.askedMs - a.askedMs);
    const count = this.#neededCount;
    this.#witnesses = this.#onePerHost(latestFirst, ({ member }) => member).slice(0, count);
    const earliest = this.#witnesses[count - 1];
    if (earliest === undefined) return;
    this.#untilMs = Math.max(this.#untilMs, earliest.askedMs + LEASE_MS);
    if (!this.#isRefusing || clock.monoMs() >= this.#untilMs) return;
    logger.info("writes_resumed_in_contact", {});
    this.#isRefusing = false;
  }

  get #neededCount(): number {
    return Hosts.inLayout(this.#node.view.layout).atOnceMax;
  }

  /** The node replicates to no member that it considers down, even if that one takes its calls. */
  #mayWitness(member: NodeId): boolean {
    const { view } = this.#node;
    return view.planned.has(member) && view.isUp(member) && !this.#sharesHost(member);
  }

  #sharesHost(member: NodeId): boolean {
    const { view } = this.#node;
    const hosts = Hosts.inView(view);
    return hosts.of(member) === hosts.of(view.self);
  }

  /** The first item of each host. */
  #onePerHost<Item>(items: readonly Item[], memberOf: (item: Item) => NodeId): Item[] {
    const hosts = Hosts.inView(this.#node.view);
    const byHost = Map.groupBy(items, (item) => hosts.of(memberOf(item)));
    return [...byHost.values()].map(([first]) => first!); // no group is empty
  }
}
