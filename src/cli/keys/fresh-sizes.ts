/**
 * Waits for fresh sizes of buckets. A node renews only some counts for a list, and reuses them for long, so that a
 * dashboard cannot keep it busy. A request for one bucket goes ahead, so each old size is requested by itself.
 */
import type { BucketSize } from "../../administration/reports.ts";
import { HutchError } from "../../base/errors.ts";
import { failureText } from "../../base/text/failure-text.ts";
import { isOldSize } from "../../base/text/uncounted.ts";
import type { Client } from "../../client/client.ts";
import { Progress } from "../console/progress.ts";
import { note } from "../console/terminal.ts";

export const FRESH_SIZES_WAIT_MS = 30_000;
/** A node counts one bucket at a time, so more requests would only wait there. */
const REQUESTS_AT_ONCE = 4;
const ROUND_PAUSE_MS = 500;

interface Sized {
  readonly name: string;
  readonly size?: BucketSize | undefined;
}

export interface Refreshed<Bucket> {
  /** Their ages are as of the end of the wait. */
  readonly buckets: readonly Bucket[];
  readonly waitedMs: number;
}

/** A size, and the time since the start of the wait at which it arrived. */
interface Reading {
  readonly name: string;
  size: BucketSize | undefined;
  atMs: number;
}

/** A size that is still old after `waitMs`, or after a failed request, is returned with its age. */
export async function withFreshSizes<Bucket extends Sized>(
  client: Pick<Client, "json">,
  buckets: readonly Bucket[],
  waitMs: number,
): Promise<Refreshed<Bucket>> {
  const readings = buckets.map(({ name, size }): Reading => ({ name, size, atMs: 0 }));
  if (waitMs === 0 || !readings.some(isDue)) return { buckets, waitedMs: 0 };
  const wait = new SizeWait(client, readings, waitMs);
  await wait.run();
  const { waitedMs } = wait;
  const sizes = readings.map((reading) => sizeAt(reading, waitedMs));
  return { buckets: buckets.map((bucket, at) => ({ ...bucket, size: sizes[at] })), waitedMs };
}

function isDue({ size, atMs }: Reading): boolean {
  return size?.counting === true || isOldSize(size, atMs);
}

function sizeAt({ size, atMs }: Reading, nowMs: number): BucketSize | undefined {
  return size?.ageMs === undefined ? size : { ...size, ageMs: size.ageMs + nowMs - atMs };
}

class SizeWait {
  readonly #client: Pick<Client, "json">;
  readonly #readings: readonly Reading[];
  readonly #waitMs: number;
  readonly #startMs = performance.now();
  readonly #ended = new AbortController();
  readonly #progress = new Progress();
  readonly #dueCount: number;
  #freshCount = 0;

  constructor(client: Pick<Client, "json">, readings: readonly Reading[], waitMs: number) {
    this.#client = client;
    this.#readings = readings;
    this.#waitMs = waitMs;
    this.#dueCount = readings.filter(isDue).length;
  }

  get waitedMs(): number {
    return Math.round(performance.now() - this.#startMs);
  }

  async run(): Promise<void> {
    const deadline = setTimeout(() => this.#ended.abort(), this.#waitMs);
    try {
      for (;;) {
        const due = this.#readings.filter(isDue).values();
        await Promise.all(Array.from({ length: REQUESTS_AT_ONCE }, () => this.#renewEach(due)));
        if (this.#freshCount === this.#dueCount || this.#ended.signal.aborted) return;
        await Bun.sleep(Math.max(1, Math.min(ROUND_PAUSE_MS, this.#waitMs - this.waitedMs)));
      }
    } finally {
      clearTimeout(deadline);
      this.#progress.stop();
    }
  }

  /** @param due shared with the other requests of the round */
  async #renewEach(due: Iterable<Reading>): Promise<void> {
    const { signal } = this.#ended;
    try {
      for (const reading of due) if (!signal.aborted) await this.#renew(reading);
    } catch (thrown) {
      if (signal.aborted) return;
      this.#ended.abort();
      if (!(thrown instanceof HutchError)) throw thrown;
      this.#progress.stop();
      note(`warning: some sizes are not renewed: ${failureText(thrown)}`);
    }
  }

  async #renew(reading: Reading): Promise<void> {
    const answer = await this.#client.json(`/v1/buckets/${reading.name}`, this.#ended.signal);
    reading.size = (answer as Pick<Sized, "size">).size; // as in the node's OpenAPI document
    reading.atMs = this.waitedMs;
    if (!isDue(reading)) this.#freshCount++;
    if (this.#freshCount > 0)
      this.#progress.counted(this.#freshCount / this.#dueCount, this.#freshCount, "sizes");
  }
}
