/** A second tenant behind the sidecar, which reads one key in an open loop at ten times the rate of its token. */

export const SECOND_RATE = 50;
const OFFERED_RATE = 10 * SECOND_RATE;
/** More than the slots of one node, and fewer than the requests that Bun lets a process make at once. */
const IN_FLIGHT_MAX = 200;
const TICK_MS = 2;

export class SecondTenant {
  /** By HTTP status, or "no response". */
  readonly counts: Record<string, number> = {};
  readonly #url: string;
  readonly #headers: Record<string, string>;
  readonly #inFlight = new Set<Promise<unknown>>();
  #timer: ReturnType<typeof setInterval> | undefined;

  constructor(url: string, token: string) {
    this.#url = `${url}/v1/kv/second/key`;
    this.#headers = { Authorization: `Bearer ${token}` };
  }

  start(): void {
    const startMs = performance.now();
    let count = 0;
    this.#timer = setInterval(() => {
      for (; count < ((performance.now() - startMs) * OFFERED_RATE) / 1000; count++) {
        if (this.#inFlight.size >= IN_FLIGHT_MAX) continue;
        const call: Promise<unknown> = this.#call().then(() => this.#inFlight.delete(call));
        this.#inFlight.add(call);
      }
    }, TICK_MS);
  }

  /** Resolves when its last call has ended. */
  async stop(): Promise<void> {
    clearInterval(this.#timer);
    await Promise.all(this.#inFlight);
  }

  async #call(): Promise<void> {
    const outcome = await fetch(this.#url, { headers: this.#headers })
      .then((response) => response.text().then(() => `HTTP ${response.status}`))
      .catch(() => "no response");
    this.counts[outcome] = (this.counts[outcome] ?? 0) + 1;
  }
}
