/**
 * The data that a cluster may legitimately lose. Three cases are not violations:
 *
 *   collected   a state of which every value was dead for longer than gc-delay is dropped by all replicas, with the
 *               dots in it; a delete or an expiry from before a dot cannot have killed that dot
 *   burnt       disks were destroyed on purpose, and with them the writes on no other disk: those with fewer
 *               acknowledgements than lost disks (S1)
 *   quarantined only fallback nodes had acknowledged the write, a disk was lost since, and a replica keeps the write
 *               for the operator (docs/internals/decisions/tombstones.md#old-values)
 *
 * A read that lacks a dot is a violation only if no case applies.
 */
import {
  type History,
  type Operation,
  type Seen,
  type Violation,
  covers,
  isWrite,
  lastChanceMs,
  parseDot,
  placeOf,
} from "./history.ts";

/** A disk that was lost, wiped, corrupted or rolled back. */
export interface DiskLoss {
  readonly atMs: number;
  /** For a node that ran on until `atMs`: the time of its forced removal, from which no other node reads its disk. */
  readonly removedMs?: number;
  /** The versions of each key on the other disks at that moment. */
  readonly known: ReadonlyMap<string, Seen>;
  /** The versions of each key on the lost disk; `undefined` if they are unknown. */
  readonly held?: ReadonlyMap<string, Seen> | undefined;
  /** The same two at `removedMs`, before the context of a client could bring a lost dot to another disk. */
  readonly atRemoval?: Pick<DiskLoss, "known" | "held"> | undefined;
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
  /** The acknowledged writes that `forgive` has marked as indeterminate. */
  private readonly forgiven = new Set<Operation>();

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

  /** A write must not depend on the operator if a replica has acknowledged it, or if no disk was lost. */
  isQuarantined(place: string, dot: string, atMs: number): boolean {
    const { quarantined, gcDelayMs, losses } = this.options;
    if (quarantined?.has(dot) !== true || atMs - this.timeOf(dot) < gcDelayMs) return false;
    const write = this.writeOf(place, dot);
    if (write?.primary !== 0) return false;
    return losses.some((loss) => loss.atMs >= write.startMs && loss.atMs <= atMs);
  }

  private writeOf(place: string, dot: string): Operation | undefined {
    return this.byKey.get(place)?.find((own) => isWrite(own) && own.dot === dot);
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

  /** After the forced removal of an only replica, a context may bring a dot to another disk, without its value. */
  isValueBurnt(write: Operation, byMs: number): boolean {
    const place = placeOf(write);
    if (this.isBurnt(place, write.dot, byMs)) return true;
    if (write.bucket.n !== 1) return false;
    const bringers = this.byKey.get(place)!.filter(({ given }) => knows(given, write.dot));
    return this.options.losses.some(
      ({ atMs, removedMs = Infinity }) =>
        removedMs <= byMs &&
        bringers.some(({ startMs, endMs }) => endMs >= removedMs && startMs <= atMs),
    );
  }

  /** Was the dot only on lost disks? */
  private isBurnt(place: string, dot: string, byMs: number): boolean {
    const assignedMs = this.timeOf(dot);
    return this.options.losses.some(
      ({ atMs, removedMs = atMs, known, held, atRemoval }) =>
        atMs >= assignedMs &&
        removedMs <= byMs &&
        mayHaveHeld(held, place, dot) &&
        (!knows(known.get(place), dot) ||
          byMs < this.broughtBackMs(place, dot, removedMs, atRemoval)),
    );
  }

  /**
   * A client may get a dot from a key's only replica, also after its forced removal, and bring it to another disk in
   * the context of a write. Returns the end of the first such write, before which that disk lacked the dot.
   */
  private broughtBackMs(
    place: string,
    dot: string,
    removedMs: number,
    atRemoval: DiskLoss["atRemoval"],
  ): number {
    const wasServed = (own: Operation): boolean => own.outcome === "ok" || this.forgiven.has(own);
    const since = (this.byKey.get(place) ?? []).filter(
      (own) => own.bucket.n === 1 && wasServed(own) && own.endMs >= removedMs,
    );
    const read = since.find((own) => !isWrite(own) && own.primary === 0 && covers(own.seen, dot));
    const write = since.find(({ primary, given }) => primary > 0 && knows(given, dot));
    if (write === undefined) return -Infinity;
    if (read !== undefined && write.startMs >= read.endMs) return write.endMs;
    const wasOnlyCopy =
      knows(atRemoval?.held?.get(place), dot) && !knows(atRemoval?.known.get(place), dot);
    const shown = since.find(({ primary, seen }) => primary > 0 && covers(seen, dot)) ?? write;
    return wasOnlyCopy ? Math.min(shown.endMs, write.endMs) : -Infinity;
  }

  /**
   * Marks an acknowledged write as indeterminate if as many disks were lost as had acknowledged it, and only the last
   * of them still had it.
   */
  forgive(history: History): number {
    let count = 0;
    for (const write of history.operations) {
      if (!isWrite(write) || write.outcome !== "ok" || write.dot === "") continue;
      const lost = this.options.losses.filter(({ atMs }) => atMs >= write.startMs);
      const [place, { dot }] = [placeOf(write), write];
      const isGone = lost.some(
        ({ known, held }, i) =>
          i + 1 >= write.ok && mayHaveHeld(held, place, dot) && !knows(known.get(place), dot),
      );
      if (!isGone) continue;
      write.outcome = "info";
      this.forgiven.add(write);
      count++;
    }
    return count;
  }

  private mayBeCollected(place: string, dot: string, atMs: number): boolean {
    const { gcDelayMs, clockErrorMs } = this.options;
    const diedByMs = atMs - gcDelayMs + clockErrorMs;
    if (this.timeOf(dot) > diedByMs) return false;
    const operations = this.byKey.get(place) ?? [];
    const write = this.writeOf(place, dot);
    // Under last write wins, an earlier delete wins if its clock was ahead.
    const isCausal = write !== undefined && write.bucket.conflicts !== "lww";
    const sinceMs = isCausal ? write.startMs : this.timeOf(dot);
    return operations.some(
      (operation) =>
        Math.max(operation.endMs, lastChanceMs(operation)) >= sinceMs &&
        isDeadBy(operation, diedByMs, clockErrorMs),
    );
  }

  /** The earliest time at which the dot can have been assigned. */
  private timeOf(dot: string): number {
    return this.options.timeOfCounter(parseDot(dot).counter) - this.options.clockErrorMs;
  }
}

/** While all members keep their disks, no value waits for the operator. */
export function checkQuarantine(
  quarantined: ReadonlySet<string>,
  losses: readonly DiskLoss[],
): Violation[] {
  if (quarantined.size === 0 || losses.length > 0) return [];
  const message = `no disk was lost, and these versions are quarantined: ${[...quarantined].join(" ")}`;
  return [{ invariant: "no quarantine", message, key: "" }];
}

function mayHaveHeld(held: DiskLoss["held"], place: string, dot: string): boolean {
  return held === undefined || knows(held.get(place), dot);
}

function knows(seen: Seen | undefined, dot: string): boolean {
  return seen !== undefined && covers(seen, dot);
}

/** Is the operation a delete or an expired value, which can make a whole state dead? */
function isDeadBy(
  { kind, outcome, startMs, ttlMs }: Operation,
  byMs: number,
  errorMs: number,
): boolean {
  if (outcome === "fail") return false;
  if (kind === "delete") return startMs <= byMs;
  return ttlMs > 0 && startMs + ttlMs - errorMs <= byMs;
}
