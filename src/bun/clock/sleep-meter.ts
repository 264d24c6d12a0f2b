/**
 * Measures how long the machine has slept. The uptime includes sleep and the monotonic clock does not, so the lead of
 * the uptime grows only in sleep. A step of the wall clock changes neither.
 */
import { readFileSync } from "node:fs";
import { uptime } from "node:os";
import { attempt } from "../../base/errors.ts";

const UPTIME_FILE = "/proc/uptime";

/** By how much the uptime and the wall clock are ahead of the monotonic clock. */
export interface Leads {
  readonly uptimeMs: number;
  readonly wallMs: number;
}

export class SleepMeter {
  readonly #read: () => Leads | undefined;
  readonly #stepMs: number;
  #first: Leads | undefined;
  #wallMs: number;
  #sleptMs = 0;

  /** @param stepMs the resolution of the uptime, or 0 where it is fine enough */
  constructor(read: () => Leads | undefined, stepMs: number) {
    this.#read = read;
    this.#stepMs = stepMs;
    this.#first = read();
    this.#wallMs = this.#first?.wallMs ?? 0;
  }

  /**
   * The wall clock supplies the precision that a coarse uptime lacks, but counts only within one step of the uptime.
   * All steps of the wall clock together therefore pass for at most two such steps of sleep.
   */
  sleptMs(): number {
    const leads = this.#read();
    // Without a file descriptor, the last known value stands.
    if (leads !== undefined) {
      this.#first ??= leads;
      const byUptimeMs = leads.uptimeMs - this.#first.uptimeMs;
      const byWallMs = this.#sleptMs + leads.wallMs - this.#wallMs;
      const [leastMs, mostMs] = [byUptimeMs - this.#stepMs, byUptimeMs + this.#stepMs];
      this.#sleptMs = Math.min(Math.max(byWallMs, leastMs), mostMs);
      this.#wallMs = leads.wallMs;
    }
    return Math.max(0, this.#sleptMs);
  }
}

/** Linux has the uptime in hundredths of a second. `os.uptime` may have whole seconds only. */
export function machineSleepMeter(uptimeFile: string = UPTIME_FILE): SleepMeter {
  const fromFile = (): Leads | undefined =>
    attempt(Error, () => leadsAt(Number.parseFloat(readFileSync(uptimeFile, "latin1"))));
  if (fromFile() !== undefined) return new SleepMeter(fromFile, 0);
  return new SleepMeter(() => attempt(Error, () => leadsAt(uptime())), 1000);
}

function leadsAt(uptimeSeconds: number): Leads {
  const monoMs = performance.now();
  return { uptimeMs: uptimeSeconds * 1000 - monoMs, wallMs: Date.now() - monoMs };
}
