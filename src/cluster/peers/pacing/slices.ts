/**
 * Cuts work on many entries into slices of about a millisecond, with a rest after each, so that no request waits long
 * for the event loop.
 *
 * These slices are not those of `Turns`. The pace already limits background work, and the scans of clients would use up
 * a shared slice, which leaves repair about a ninth of its speed.
 */
import type { Clock } from "../../../ports/clock.ts";
import type { BackgroundPace } from "./background-pace.ts";

interface NodeParts {
  readonly clock: Clock;
  readonly work: { readonly pace: BackgroundPace };
  readonly parameters: { readonly scanSliceEntries: number };
}

/** The bytes that are looked at in one turn. */
const SLICE_BYTES_MAX = 512 * 1024;
/** And time, asked for once in so many entries. */
const SLICE_MS_MAX = 1.5;
const KEYS_PER_LOOK = 32;

/** All time since the last rest counts as work, so an instance lives only as long as one loop. */
export class Slices {
  private readonly clock: Clock;
  private readonly pace: BackgroundPace;
  private readonly keysMax: number;
  private keys = 0;
  private bytes = 0;
  private startMs: number;

  constructor({ clock, work, parameters }: NodeParts) {
    this.clock = clock;
    this.pace = work.pace;
    this.keysMax = parameters.scanSliceEntries;
    this.startMs = clock.monoMs();
  }

  /** One entry more is done. A promise where the slice is full: to be awaited before the next. */
  add(entryBytes: number): Promise<void> | undefined {
    this.keys++;
    this.bytes += entryBytes;
    const isFull = this.keys >= this.keysMax || this.bytes >= SLICE_BYTES_MAX;
    if (!isFull && (this.keys % KEYS_PER_LOOK !== 0 || this.passedMs < SLICE_MS_MAX))
      return undefined;
    return this.rest();
  }

  /** Leaves a wait out of the slice, such as that for a peer. As work, it would delay all background work in turn. */
  async waitFor(other: Promise<void> | undefined): Promise<void> {
    const workMs = this.passedMs;
    await other;
    this.startMs = this.clock.monoMs() - workMs;
  }

  /** Ends the slice; what was done since is accounted for. */
  async rest(): Promise<void> {
    const workMs = this.passedMs;
    this.keys = 0;
    this.bytes = 0;
    await this.pace.rest(workMs, 0);
    this.startMs = this.clock.monoMs();
  }

  private get passedMs(): number {
    return this.clock.monoMs() - this.startMs;
  }
}
