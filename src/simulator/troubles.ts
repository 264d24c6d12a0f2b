/**
 * Tracks the faults injected into a simulated cluster: which nodes are excused and since when, what was done, and in
 * which cluster states.
 */
import type { SimCluster } from "./cluster.ts";

/** The cluster states that the coverage table counts. */
export const STATES = [
  "calm",
  "a node is down",
  "a node catches up",
  "the ring changes",
  "hints are held",
  "the net is cut",
] as const;

/** The time that nodes need to detect crashes and restarts, and to catch up. */
const NOTICE_MS = 3000;

/** A period in which a node was impaired, so that its late responses are excused. */
export interface Disturbance {
  readonly index: number;
  readonly fromMs: number;
  untilMs: number;
}

interface Cut extends Omit<Disturbance, "index"> {
  readonly isFault: boolean;
}

/** The longest fault of a disk or a clock, and the time to notice its end. */
const AFTERMATH_MS = 7000;
const UP_AGAIN_MS_MAX = 60_000;
const STANDSTILL_MS_MAX = 5000;

export class Troubles {
  /** What was done, one line each. */
  readonly told: string[] = [];
  /** How often each kind of fault and of change struck. */
  readonly counts = new Map<string, number>();
  /** The same by `kind x state`. */
  readonly coverage = new Map<string, number>();
  /** Nodes that are down or must not be touched, because a fault or change is acting on them. */
  readonly held = new Set<number>();
  /** By node, when the operator asked to remove it although it was running. */
  readonly forcedOutMs = new Map<number, number>();
  /** The number of machines whose clock is hours off. */
  wrongClockCount = 0;
  private readonly cluster: SimCluster;
  private readonly disturbances: Disturbance[] = [];
  /** The times of `told`. */
  private readonly eventsMs: number[] = [];
  /** Cut and bad links. */
  private readonly cuts: Cut[] = [];

  constructor(cluster: SimCluster) {
    this.cluster = cluster;
  }

  /** A fault or a change begins. */
  begins(kind: string, details: string): void {
    count(this.counts, kind);
    for (const state of this.states()) count(this.coverage, `${kind} x ${state}`);
    this.tell(`${kind} ${details}`);
  }

  private states(): readonly (typeof STATES)[number][] {
    const { cluster } = this;
    const started = cluster.present.filter((i) => cluster.isStarted(i));
    const states: (typeof STATES)[number][] = [];
    if (started.length < cluster.present.length) states.push("a node is down");
    if (started.some((i) => !cluster.isServing(i))) states.push("a node catches up");
    if (started.some((i) => cluster.clusterOf(i).view.layouts.length > 1))
      states.push("the ring changes");
    if (started.some((i) => holdsHints(cluster, i))) states.push("hints are held");
    if (this.cutsNow() > 0) states.push("the net is cut");
    return states.length === 0 ? ["calm"] : states;
  }

  tell(what: string): void {
    this.eventsMs.push(this.cluster.nowMs);
    this.told.push(`${this.cluster.nowMs.toFixed(1)} ms: ${what}`);
  }

  /** The caller may make the disturbance shorter or longer. */
  disturbed(index: number, forMs: number): Disturbance {
    const { nowMs } = this.cluster;
    const disturbance = { index, fromMs: nowMs, untilMs: nowMs + forMs };
    this.disturbances.push(disturbance);
    return disturbance;
  }

  /** @param isFault it counts for the nemesis's limit on concurrent cuts */
  cut(forMs: number, isFault = true): Cut {
    const { nowMs } = this.cluster;
    const cut = { fromMs: nowMs, untilMs: nowMs + forMs, isFault };
    this.cuts.push(cut);
    return cut;
  }

  cutsNow(): number {
    const { nowMs } = this.cluster;
    return this.cuts.filter((cut) => cut.isFault && cut.fromMs <= nowMs && nowMs < cut.untilMs)
      .length;
  }

  /** Are all nodes running, unimpaired and connected? */
  isQuiet(): boolean {
    const { cluster } = this;
    const isWell = (i: number): boolean =>
      cluster.isStarted(i) && !this.wasDisturbed(i, cluster.nowMs);
    return this.held.size === 0 && this.cutsNow() === 0 && cluster.present.every(isWell);
  }

  /** Was the node impaired at any time between `sinceMs` and now? */
  wasDisturbed(index: number, sinceMs: number): boolean {
    const { nowMs } = this.cluster;
    return this.disturbances.some(
      (own) => own.index === index && own.fromMs <= nowMs && own.untilMs >= sinceMs,
    );
  }

  /** Was anything wrong with any node or link then, or shortly before? */
  wasTrouble(fromMs: number, untilMs: number): boolean {
    return [...this.disturbances, ...this.cuts].some(
      (own) => own.fromMs <= untilMs && own.untilMs + NOTICE_MS >= fromMs,
    );
  }

  /** `wasTrouble`, but any fault or change counts, also one that impairs no node for certain. */
  wasAnything(fromMs: number, untilMs: number): boolean {
    const isNear = (atMs: number): boolean => atMs <= untilMs && atMs + AFTERMATH_MS >= fromMs;
    return this.wasTrouble(fromMs, untilMs) || this.eventsMs.some(isNear);
  }

  /** Was the network cut then or shortly before, or were two nodes impaired? */
  wasWidespread(fromMs: number, untilMs: number): boolean {
    const overlaps = (own: Cut | Disturbance): boolean =>
      own.fromMs <= untilMs && own.untilMs + AFTERMATH_MS >= fromMs;
    const impaired = new Set(this.disturbances.filter(overlaps).map(({ index }) => index));
    return impaired.size > 1 || this.cuts.some(overlaps);
  }

  /** Was the network cut in that period, and did a process end from then until the nodes had noticed its healing? */
  hasEndedWhileCut(fromMs: number, untilMs: number): boolean {
    const overlaps = (own: Cut): boolean =>
      own.fromMs <= untilMs && own.untilMs + NOTICE_MS >= fromMs;
    const lastMs = Math.max(...this.cuts.filter(overlaps).map((cut) => cut.untilMs + NOTICE_MS));
    return this.cluster.hasEndBetween(fromMs, lastMs);
  }

  /** Until such a node learns of its removal, it serves alone what needs only one replica. */
  wasForcedOut(index: number, atMs: number): boolean {
    return atMs >= (this.forcedOutMs.get(index) ?? Infinity);
  }

  /** Restarts the node, unless it is already up, is held, or has left. */
  bringBack(index: number): void {
    const { cluster } = this;
    if (cluster.isUp(index) || cluster.gone.has(index) || this.held.has(index)) return;
    cluster.restart(index);
  }

  /** Waits until all nodes are up. A paused node detects a disk failure only when it resumes. */
  bringAllBack(): void {
    const { cluster } = this;
    const areUp = (): boolean => {
      for (const index of cluster.present) this.bringBack(index);
      return cluster.present.every((index) => cluster.isUp(index));
    };
    cluster.waitFor("all are up again", areUp, UP_AGAIN_MS_MAX);
    cluster.world.run(STANDSTILL_MS_MAX);
    cluster.waitFor("all are up again", areUp, UP_AGAIN_MS_MAX);
  }
}

function holdsHints(cluster: SimCluster, index: number): boolean {
  const { hints } = cluster.clusterOf(index).local.data;
  return hints.targets().some((target) => hints.heldFor(target).count > 0);
}

export function count(counts: Map<string, number>, what: string): void {
  counts.set(what, (counts.get(what) ?? 0) + 1);
}
