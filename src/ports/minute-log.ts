/**
 * A rate-limited log for frequent events. It writes the first at once, and then one line a minute with the count since
 * the previous line.
 */
import type { Clock } from "./clock.ts";
import type { LogFields, Logger } from "./logger.ts";

const EVERY_MS = 60_000;

export class MinuteLog {
  readonly #logger: Logger;
  readonly #event: string;
  #count = 0;
  #nextMs = -Infinity;

  constructor(logger: Logger, event: string) {
    this.#logger = logger;
    this.#event = event;
  }

  /** @param nowMs monotonic */
  note(nowMs: number, fields: LogFields): void {
    this.#count++;
    if (nowMs < this.#nextMs) return;
    this.#logger.warn(this.#event, { ...fields, count: this.#count });
    this.#count = 0;
    this.#nextMs = nowMs + EVERY_MS;
  }
}

/** For warnings that repeat for each key or at each retry: one `MinuteLog` for each event. */
export class RepeatedWarnings {
  readonly #ports: { readonly logger: Logger; readonly clock: Clock };
  readonly #logs = new Map<string, MinuteLog>();

  constructor(ports: { readonly logger: Logger; readonly clock: Clock }) {
    this.#ports = ports;
  }

  warn(event: string, fields: LogFields): void {
    const { logger, clock } = this.#ports;
    const log = this.#logs.get(event) ?? new MinuteLog(logger, event);
    this.#logs.set(event, log);
    log.note(clock.monoMs(), fields);
  }
}
