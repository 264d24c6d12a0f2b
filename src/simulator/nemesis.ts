/**
 * Injects the faults of a plan: at a fixed time, periodically, or at the n-th occurrence of an event. It heals each
 * fault after its duration.
 *
 * A run in which nothing works proves nothing. So no more nodes are down at once than the plan allows, and never half
 * of them, except in a fault meant to do that. A node that is already down, or held by another action, is not touched.
 * A fault that is not allowed at its time is skipped. The long faults are rare, so they wait until they are allowed.
 *
 * A wrong clock is harmless only while its node hears a majority. It therefore strikes only a quiet cluster, and
 * meanwhile the only other faults are those that kill a minority.
 */
import { FaultActs } from "./fault-acts.ts";
import type { Happening } from "./happenings.ts";
import { type Fault, LONG_KINDS, type Plan, SICK_KINDS } from "./plan.ts";
import type { SimCluster } from "./cluster.ts";
import { Troubles } from "./troubles.ts";

/** Faults that take a node down, at once or when they end. */
const KILLS: ReadonlySet<Fault["kind"]> = new Set([
  "crash",
  "power loss",
  "torn",
  "stuck disk",
  "sync error",
  "long outage",
]);
const CUTS: ReadonlySet<Fault["kind"]> = new Set([
  "partition",
  "one way",
  "bridge",
  "isolate",
  "flap",
  "cut link",
  "firewall",
  "long partition",
  ...SICK_KINDS,
]);
const CUTS_AT_ONCE_MAX = 2;
const WAIT_MS = 100;

interface Trap {
  readonly fault: Fault;
  readonly on: string;
  left: number;
}

export class Nemesis {
  readonly troubles: Troubles;
  private readonly cluster: SimCluster;
  private readonly acts: FaultActs;
  private readonly downAtOnceMax: number;
  private readonly traps: Trap[] = [];
  private isOver = false;

  constructor(cluster: SimCluster, { downAtOnceMax }: Pick<Plan, "downAtOnceMax">) {
    this.cluster = cluster;
    this.troubles = new Troubles(cluster);
    this.acts = new FaultActs(cluster, this.troubles);
    this.downAtOnceMax = downAtOnceMax;
  }

  schedule(faults: readonly Fault[]): void {
    for (const fault of faults) this.wait(fault);
    if (this.traps.length > 0) this.cluster.onHappening = (happening) => this.happened(happening);
  }

  /** From now on nothing breaks, and disks work again. */
  end(): void {
    this.isOver = true;
    this.cluster.onHappening = () => {};
    this.acts.end();
  }

  private wait(fault: Fault): void {
    const { when } = fault;
    if ("on" in when) this.traps.push({ fault, on: when.on, left: when.nth });
    else if ("atMs" in when) this.cluster.after(when.atMs, () => this.strike(fault));
    else this.again(fault, when.fromMs, when.everyMs);
  }

  private again(fault: Fault, inMs: number, everyMs: number): void {
    this.cluster.after(inMs, () => {
      if (this.isOver) return;
      this.strike(fault);
      this.again(fault, everyMs, everyMs);
    });
  }

  private happened({ index, event, isDiskCall }: Happening): void {
    for (const trap of this.traps) {
      if (trap.on !== event || trap.left <= 0) continue;
      trap.left--;
      if (trap.left > 0) continue;
      // A disk call is struck before it has any effect. Any other step is still in progress, so the fault gets its own
      // event.
      if (isDiskCall) this.strike(trap.fault, index);
      else this.cluster.after(0, () => this.strike(trap.fault, index));
    }
  }

  private strike(fault: Fault, at?: number): void {
    if (this.isOver) return;
    const victims = this.victimsOf(fault, at);
    if (!this.mayStrike(fault, victims)) {
      if (LONG_KINDS.includes(fault.kind)) this.cluster.after(WAIT_MS, () => this.strike(fault));
      return;
    }
    const names = victims.map((index) => this.cluster.names[index]!).join(" ");
    this.troubles.begins(fault.kind, names + (at === undefined ? "" : reasonOf(fault)));
    this.acts.begin(fault, victims);
  }

  /** Distinct indexes into the current cluster. The node of a triggering event comes first. */
  private victimsOf({ nodes }: Fault, at: number | undefined): number[] {
    const { present } = this.cluster;
    const victims = new Set<number>(at === undefined ? [] : [at]);
    for (const node of nodes) {
      if (victims.size >= nodes.length) break;
      victims.add(present[node % present.length]!);
    }
    return [...victims];
  }

  private mayStrike({ kind }: Fault, victims: readonly number[]): boolean {
    const { cluster, troubles } = this;
    const [first] = victims;
    if (troubles.wrongClockCount > 0 && !KILLS.has(kind)) return false;
    if (kind === "wrong clock")
      return first !== undefined && this.minority() > 0 && troubles.isQuiet();
    if (kind === "all crash") return troubles.held.size === 0;
    if (CUTS.has(kind) && troubles.cutsNow() >= this.cutsAtOnceMax()) return false;
    if (CUTS.has(kind) || kind === "link") return true;
    if (first === undefined || troubles.held.has(first) || !cluster.isUp(first)) return false;
    if (kind === "flood") return cluster.isStarted(first);
    return !KILLS.has(kind) || this.mayKill();
  }

  private cutsAtOnceMax(): number {
    return Math.min(CUTS_AT_ONCE_MAX, this.minority());
  }

  private minority(): number {
    return (this.cluster.present.length - 1) >> 1;
  }

  private mayKill(): boolean {
    const { cluster, troubles } = this;
    const down = cluster.present.filter((i) => !cluster.isUp(i) || troubles.held.has(i)).length;
    return down < Math.min(this.downAtOnceMax, this.minority());
  }
}

function reasonOf({ when }: Fault): string {
  return "on" in when ? ` at ${when.on} ${when.nth}` : "";
}
