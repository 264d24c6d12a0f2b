/**
 * The data that a cluster may legitimately lose. Three cases are not violations:
 *
 *   collected   a state of which every value was dead for longer than gc-delay is dropped by all replicas, with the
 *               dots in it
 *   burnt       disks were destroyed on purpose, and with them the writes on no other disk: those with fewer
 *               acknowledgements than lost disks (S1)
 *   quarantined only fallback nodes had the write for longer than gc-delay, and a replica keeps it for the operator
 *               (docs/decisions/old-hints.md)
 *
 * A read that lacks a dot is a violation only if no case applies.
 */
import {
  type History,
  type Operation,
  type Seen,
  covers,
  isWrite,
  parseDot,
  placeOf,
} from "./history.ts";

/** A disk that was lost, wiped, corrupted or rolled back. */
export interface DiskLoss {
  readonly atMs: number;
  /** The versions of each key on the other disks at that moment. */
  readonly known: ReadonlyMap<string, Seen>;
  /** The node cannot detect the loss, and responds as if there were none. */
  readonly isSilent?: boolean;
}

export interface AmnestyOptions {
  readonly gcDelayMs: number;
  /** How far any clock may be off. */
  readonly clockErrorMs: number;
  /** Virtual time of a dot, in ms, from its counter. */
  readonly timeOfCounter: (counter: number) => number;
  readonly losses: readonly DiskLoss[];
  /** The dots that are in the quarantine of some node at the end. */
  readonly quarantined?: ReadonlySet<string>;
}

export class Amnesty {
  private readonly options: AmnestyOptions;
  private readonly byKey: ReadonlyMap<string, readonly Operation[]>;

  constructor(history: History, options: AmnestyOptions) {
    this.options = options;
    this.byKey = history.byKey();
  }

  /** May `dot` be unknown to all nodes at `atMs`? */
  covers(place: string, dot: string, atMs: number): boolean {
    return (
      this.isBurnt(place, dot, atMs) ||
      this.mayBeCollected(place, dot, atMs) ||
      this.isQuarantined(place, dot, atMs)
    );
  }

  /** A write that a replica has acknowledged must never depend on the operator. */
  isQuarantined(place: string, dot: string, atMs: number): boolean {
    const { quarantined, gcDelayMs } = this.options;
    if (quarantined?.has(dot) !== true || atMs - this.timeOf(dot) < gcDelayMs) return false;
    const write = this.byKey.get(place)?.find((own) => isWrite(own) && own.dot === dot);
    return write?.primary === 0;
  }

  /**
   * Did a disk silently lose acknowledged writes in this period? Quorums that included it are invalid until the
   * replicas converge.
   */
  breaksQuorums(sinceMs: number, untilMs: number): boolean {
    return this.options.losses.some(
      ({ isSilent, atMs }) => isSilent === true && sinceMs <= atMs && atMs <= untilMs,
    );
  }

  /** Was the dot only on lost disks? */
  private isBurnt(place: string, dot: string, byMs: number): boolean {
    const assignedMs = this.timeOf(dot);
    return this.options.losses.some(
      ({ atMs, known }) => atMs >= assignedMs && atMs <= byMs && !knows(known.get(place), dot),
    );
  }

  /**
   * Marks an acknowledged write as indeterminate if as many disks were lost as had acknowledged it, and no other disk
   * had it.
   */
  forgive(history: History): number {
    let count = 0;
    for (const write of history.operations) {
      if (!isWrite(write) || write.outcome !== "ok" || write.dot === "") continue;
      const lost = this.options.losses.filter(({ atMs }) => atMs >= write.startMs);
      const isGone = lost.some(
        ({ known }, i) => i + 1 >= write.ok && !knows(known.get(placeOf(write)), write.dot),
      );
      if (!isGone) continue;
      write.outcome = "info";
      count++;
    }
    return count;
  }

  private mayBeCollected(place: string, dot: string, atMs: number): boolean {
    const { gcDelayMs, clockErrorMs } = this.options;
    const diedByMs = atMs - gcDelayMs + clockErrorMs;
    if (this.timeOf(dot) > diedByMs) return false;
    const operations = this.byKey.get(place) ?? [];
    return operations.some((operation) => isDeadBy(operation, diedByMs, clockErrorMs));
  }

  /** The earliest time at which the dot can have been assigned. */
  private timeOf(dot: string): number {
    return this.options.timeOfCounter(parseDot(dot).counter) - this.options.clockErrorMs;
  }
}

function knows(seen: Seen | undefined, dot: string): boolean {
  return seen !== undefined && covers(seen, dot);
}

/** Is the operation a delete or an expired value, which can make a whole state dead? */
export function isDeadBy(
  { kind, outcome, startMs, ttlMs }: Operation,
  byMs: number,
  errorMs: number,
): boolean {
  if (outcome === "fail") return false;
  if (kind === "delete") return startMs <= byMs;
  return ttlMs > 0 && startMs + ttlMs - errorMs <= byMs;
}
