/**
 * One log line for each single-key operation that took longer than it should, with the reason: the
 * duration of each wait, and the node waited for.
 *
 *   slow_request operation=write ms=1240 reason=replicas node=n3 replicasMs=1180 syncMs=30 key=5f1c... requestId=...
 *
 *   admission   back-pressure of the local storage
 *   forward     another node coordinates
 *   repair      lagging replicas are repaired before a read
 *   replicas    responses of other nodes; `node` is the one waited for
 *   sync        the local disk
 *   local       nothing of these: this node was busy, or reading its disk
 *
 * Keys are hashed. At most `LINES_PER_SECOND` lines; the next one says how many there were besides.
 * Waits shorter than an eighth of the threshold are not kept, so that a request which is quick
 * costs nothing here.
 */
import type { Clock } from "../../ports/clock.ts";
import type { LogFields, Logger } from "../../ports/logger.ts";
import type { Waits } from "../request/request-context.ts";
import { Meter } from "../tokens/grant.ts";

const LINES_PER_SECOND = 5;
const TELLING_SHARE = 1 / 8;

/** Replaces a key where keys must not be disclosed. */
type KeyHash = (bucket: string, key: Uint8Array) => string;

/** A request of a node, or of a sidecar. */
interface SlowRequest {
  readonly operation: string;
  readonly id: string | undefined;
  readonly bucket: string | undefined;
  readonly key?: Uint8Array | undefined;
  readonly waits: Waits | undefined;
}

type MonoClock = Pick<Clock, "monoMs">;

export class SlowRequests {
  /** `Infinity` disables the log. */
  readonly thresholdMs: number;
  readonly hashOf: KeyHash;
  /** Shorter waits are not kept. */
  readonly tellingMs: number;
  readonly #clock: MonoClock;
  readonly #logger: Logger;
  readonly #lines = new Meter(LINES_PER_SECOND);
  #suppressed = 0;
  /** The number of slow requests, for the metrics. */
  count = 0;

  /** @param slowRequestMs 0 for none */
  constructor(slowRequestMs: number, keyHash: KeyHash, clock: MonoClock, logger: Logger) {
    this.thresholdMs = slowRequestMs > 0 ? slowRequestMs : Infinity;
    this.tellingMs = this.thresholdMs * TELLING_SHARE;
    this.hashOf = keyHash;
    this.#clock = clock;
    this.#logger = logger;
  }

  /** @param code of the problem that it became, "" for none */
  log(exchange: SlowRequest, durationMs: number, code: string, more?: LogFields): void {
    this.count++;
    if (this.#lines.take(this.#clock.monoMs()) > 0) {
      this.#suppressed++;
      return;
    }
    const { operation, bucket, key, id } = exchange;
    this.#logger.warn("slow_request", {
      operation,
      ms: Math.round(durationMs),
      ...waitFields(exchange.waits),
      bucket,
      key: key === undefined ? undefined : this.hashOf(bucket ?? "", key),
      ...more,
      code: code || undefined,
      requestId: id,
      suppressed: this.#suppressed || undefined,
    });
    this.#suppressed = 0;
  }
}

function waitFields(waits: Waits | undefined): Record<string, string | number | undefined> {
  if (waits === undefined) return { reason: "local" };
  const times = [...waits.byPhase].map(([phase, ms]) => [`${phase}Ms`, Math.round(ms)] as const);
  return { reason: waits.reason, node: waits.node || undefined, ...Object.fromEntries(times) };
}
