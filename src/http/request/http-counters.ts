/**
 * The metrics of the REST API. Each series is looked up once and kept, so recording is one
 * addition.
 *
 * Single-key operations are in `hutch_http_kv_seconds` by operation and outcome, everything else in
 * `hutch_http_request_seconds` by method and outcome. `ok` is a request that was served, including
 * a read of an absent key; `refused` is a 4xx, `failed` a 5xx.
 */
import {
  type Counter,
  type Distribution,
  type Histogram,
  Metrics,
} from "../../base/telemetry/metrics.ts";
import type { RestCode } from "../../base/errors.ts";
import type { Consistency } from "../../quorum/consistency.ts";
import type { AckCounts, ReplyCounts } from "../../quorum/operation.ts";

export const OPERATIONS = ["read", "write", "delete"] as const;
export type Operation = (typeof OPERATIONS)[number];

const OUTCOMES = ["ok", "refused", "failed"] as const;
type Outcome = (typeof OUTCOMES)[number];
export type OutcomeTimes = Readonly<Record<Outcome, Histogram>>;

const METHODS: ReadonlySet<string> = new Set(["GET", "HEAD", "PUT", "POST", "PATCH", "DELETE"]);
const LEVEL_OF = {
  ONE: "one",
  QUORUM: "quorum",
  ALL: "all",
  STRONG: "strong",
  EACH_QUORUM: "each_quorum",
  "": "custom",
} as const satisfies Record<Consistency["level"], string>;

/** Operations of one level, and the nodes that responded to them. */
export interface LevelCounters {
  readonly operations: Counter;
  readonly primary: Counter;
  readonly fallback: Counter;
}
interface WriteLevelCounters extends LevelCounters {
  readonly hinted: Counter;
}
type Levels<Of> = Readonly<Record<Consistency["level"], Of>>;

/**
 * Problems that alerts ask for (`ops/prometheus/rules.yml`): reported as 0 until the first.
 * Prometheus sees no increase in a series that begins with it, so the alert would miss the first
 * burst.
 */
const ALERTED_PROBLEMS: readonly RestCode[] = ["disk-full", "overloaded", "clock-skew"];

const SIBLING_EDGES = [0, 1, 2, 3, 4, 6, 8, 12, 16, 24, 32, 50];

export class HttpCounters {
  /** The durations of single-key operations. */
  readonly kv: Readonly<Record<Operation, OutcomeTimes>>;
  /** For the dashboard. */
  listingPages = 0;
  readonly clientAborted: Counter;
  readonly slowBodies: Counter;
  /** Values and tombstones that a read has found. */
  readonly siblings: Distribution;
  readonly #requests: ReturnType<Metrics["histogram"]>;
  readonly #readLevels: Levels<LevelCounters>;
  readonly #writeLevels: Levels<WriteLevelCounters>;
  readonly #sessionsRefused: Counter;
  readonly #problems: ReturnType<Metrics["counter"]>;

  constructor(metrics: Metrics = new Metrics()) {
    const durations = metrics.histogram(
      "hutch_http_kv",
      "Time from request to response of single-key operations and of Redis commands on keys; " +
        "outcome is ok, refused (4xx) or failed (5xx)",
      "operation",
      "outcome",
    );
    const kv = (operation: Operation): OutcomeTimes => outcomesOf(durations, operation);
    this.kv = { read: kv("read"), write: kv("write"), delete: kv("delete") };
    this.#requests = metrics.histogram(
      "hutch_http_request",
      "Time from request to the response headers of all requests but GET, PUT and DELETE " +
        "of a key; outcome is ok, refused (4xx) or failed (5xx)",
      "method",
      "outcome",
    );
    this.siblings = metrics.distribution(
      "hutch_read_siblings",
      "Siblings, including tombstones, that a read of one key found; 1 without a conflict",
      SIBLING_EDGES,
    );
    [this.#readLevels, this.#writeLevels] = defineLevels(metrics);
    this.#sessionsRefused = counterOf(
      metrics,
      "hutch_sessions_refused",
      "Requests whose X-Session no reachable replica could satisfy",
    );
    this.clientAborted = counterOf(
      metrics,
      "hutch_http_client_aborted",
      "Requests whose client disconnected in the middle of the body",
    );
    this.slowBodies = counterOf(
      metrics,
      "hutch_http_slow_bodies",
      "Requests ended because their body came too slowly",
    );
    this.#problems = metrics.counter(
      "hutch_http_problems",
      "Problem documents sent, by their code",
      "code",
    );
    for (const code of ALERTED_PROBLEMS) this.#problems.of(code);
  }

  /** `code` is one of a closed set. */
  problem(code: string): void {
    this.#problems.of(code).add();
    if (code === "session-unsatisfied") this.#sessionsRefused.add();
  }

  /** Times of the requests of a route that is not a single-key operation. */
  timesOf(method: string): OutcomeTimes {
    return outcomesOf(this.#requests, METHODS.has(method) ? method : "other");
  }

  levelOfReads(consistency: Consistency): LevelCounters {
    return this.#readLevels[consistency.level];
  }

  replied(consistency: Consistency, { ok, primary }: ReplyCounts): void {
    const level = this.levelOfReads(consistency);
    level.operations.value++;
    level.primary.value += primary;
    level.fallback.value += ok - primary;
  }

  acknowledged(consistency: Consistency, { ok, primary, hinted }: AckCounts): void {
    const level = this.#writeLevels[consistency.level];
    level.operations.value++;
    level.primary.value += primary;
    level.fallback.value += ok - primary;
    level.hinted.value += hinted;
  }
}

export function outcomeOf(status: number): Outcome {
  if (status < 400) return "ok";
  return status < 500 ? "refused" : "failed";
}

export function outcomesOf(family: ReturnType<Metrics["histogram"]>, label: string): OutcomeTimes {
  const [ok, refused, failed] = OUTCOMES.map((outcome) => family.of(label, outcome));
  return { ok: ok!, refused: refused!, failed: failed! };
}

function counterOf(metrics: Metrics, name: string, help: string): Counter {
  return metrics.counter(name, help).of();
}

/** Defines the counters for reads and for writes. */
function defineLevels(metrics: Metrics): [Levels<LevelCounters>, Levels<WriteLevelCounters>] {
  const operations = metrics.counter(
    "hutch_operations",
    "Single-key operations that reached their consistency level; custom is a dictionary as r=2, w=2",
    "operation",
    "level",
  );
  const replies = metrics.counter(
    "hutch_replies",
    "Replies that these operations had when they completed, by level and by role: replicas " +
      "(primary), fallback nodes (fallback), hints stored for a replica (hinted)",
    "operation",
    "level",
    "role",
  );
  const levelOf = (operation: Operation, label: string): LevelCounters => ({
    operations: operations.of(operation, label),
    primary: replies.of(operation, label, "primary"),
    fallback: replies.of(operation, label, "fallback"),
  });
  return [
    levelsOf((label) => levelOf("read", label)),
    levelsOf((label) => ({
      ...levelOf("write", label),
      hinted: replies.of("write", label, "hinted"),
    })),
  ];
}

function levelsOf<Of>(make: (label: string) => Of): Levels<Of> {
  const made = Object.entries(LEVEL_OF).map(([level, label]) => [level, make(label)]);
  return Object.fromEntries(made) as Levels<Of>; // the table has all levels
}
