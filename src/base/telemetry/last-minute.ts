/** Counts the events of the last minute, with a resolution of one second. */

const SECONDS = 60;

export class LastMinute {
  /** Each slot holds a second and the count of that second. */
  readonly #seconds = new Float64Array(SECONDS);
  readonly #counts = new Float64Array(SECONDS);

  /** @param nowMs monotonic, and not negative */
  add(nowMs: number, count = 1): void {
    const second = Math.floor(nowMs / 1000);
    const place = second % SECONDS;
    this.#counts[place] = this.#seconds[place] === second ? this.#counts[place]! + count : count;
    this.#seconds[place] = second;
  }

  count(nowMs: number): number {
    const oldest = Math.floor(nowMs / 1000) - SECONDS + 1;
    return this.#counts.reduce((sum, own, at) => sum + (this.#seconds[at]! >= oldest ? own : 0), 0);
  }
}
