/**
 * Metrics, audit log and log for commands of Redis, on the port and over HTTP. Commands on keys are counted in the
 * series of single-key requests, so alerts, dashboards and `hutch top` see them without rules of their own.
 */
import { HutchError, PROBLEM_KINDS } from "../../base/errors.ts";
import { type Counter, Metrics } from "../../base/telemetry/metrics.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Logger } from "../../ports/logger.ts";
import type { KeyOperation, ObservedCommand } from "../../redis/connection/client-gate.ts";
import { CommandError, CrossSlot } from "../../redis/reply.ts";
import type { Audit, Requester } from "./audit.ts";
import { CrossSlotRefusals } from "./cross-slot-refusals.ts";
import { type HttpCounters, outcomeOf } from "../request/http-counters.ts";
import { causeFields, restCodeOf } from "../text/problem.ts";
import type { CommandAudit } from "../tokens/command-caller.ts";

/** Further kinds of refusal are not logged. */
const KINDS_MAX = 256;
/**
 * Refusals that Redis would not give, so that a client may not expect them. The match ends before anything that could
 * be a key or a value.
 */
const OWN_REFUSAL =
  /^[A-Z]+ (?:Cannot [^"'\n]{1,200}|unknown command|DB index is out of range|Protocol error)/;
const STALL_WARNING_INTERVAL_MS = 60_000;
const COMMAND_NAME = /^[A-Z][A-Z_.]{0,23}$/;

export class CommandMonitor {
  /** Connections to the port. */
  clientCount = 0;
  readonly crossSlots = new CrossSlotRefusals();
  readonly #counters: HttpCounters;
  readonly #audit: Audit;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #commands: Readonly<Record<ReturnType<typeof outcomeOf>, Counter>>;
  readonly #loggedKinds = new Set<string>();
  #nextStallWarningMs = 0;

  constructor(
    counters: HttpCounters,
    audit: Audit,
    { clock, logger, metrics = new Metrics() }: { clock: Clock; logger: Logger; metrics?: Metrics },
  ) {
    this.#counters = counters;
    this.#audit = audit;
    this.#clock = clock;
    this.#logger = logger;
    const commands = metrics.counter(
      "hutch_redis_commands",
      "Commands of Redis, on the port and over HTTP; outcome is ok, refused or failed",
      "outcome",
    );
    const [ok, refused, failed] = ["ok", "refused", "failed"].map((label) => commands.of(label));
    this.#commands = { ok: ok!, refused: refused!, failed: failed! };
    metrics.gauge("hutch_redis_clients", "Connections to redis-port", () => this.clientCount);
  }

  begin(requester: Requester, name: string, operation: KeyOperation | undefined): ObservedCommand {
    return new Observed(this, requester, name, operation, this.#clock.monoMs());
  }

  auditOf(requester: Requester, bucket: string): CommandAudit {
    return (act, work) => this.#audit.during(requester, `redis ${act}`, bucket, work);
  }

  /** Counts and logs an error. @returns the status that HTTP has for it */
  noteError(requester: Requester, name: string, thrown: unknown): number {
    const error = thrown instanceof CommandError ? (thrown.cause ?? thrown) : thrown;
    // A client that is not logged in may send its password in the place of a name.
    const command = COMMAND_NAME.test(name) ? name : "other";
    if (error instanceof CrossSlot) this.crossSlots.note(error, this.#clock.monoMs());
    if (error instanceof CommandError) {
      const reason = OWN_REFUSAL.exec(error.message)?.[0];
      if (reason !== undefined) this.#logFirst(reason.split(/[:\d]/)[0]!, command, reason);
      return 400;
    }
    const code = restCodeOf(error);
    const { status, title } = PROBLEM_KINDS[code];
    this.#counters.problem(code);
    this.#audit.refused(requester, `redis ${command}`, error);
    if (status === 500 || !(error instanceof HutchError))
      this.#logger.error("command_failed", { requestId: requester.id, ...causeFields(error) });
    else this.#logFirst(code, command, `${code}: ${title}`);
    return status;
  }

  noteStall({ clientAddress }: Requester, waitingBytes: number, limit: string): void {
    const nowMs = this.#clock.monoMs();
    if (nowMs < this.#nextStallWarningMs) return;
    this.#nextStallWarningMs = nowMs + STALL_WARNING_INTERVAL_MS;
    const remedy =
      "the client reads no replies, and may time out and resend; send shorter pipelines";
    this.#logger.warn("redis_pipeline_stalled", { clientAddress, waitingBytes, limit, remedy });
  }

  noteEnd(operation: KeyOperation | undefined, status: number, startMs: number): void {
    const outcome = outcomeOf(status);
    this.#commands[outcome].value++;
    if (operation !== undefined)
      this.#counters.kv[operation][outcome].record(this.#clock.monoMs() - startMs);
  }

  /** Caches swallow errors, so the operator may learn of a refusal nowhere else. */
  #logFirst(kind: string, command: string, reason: string): void {
    if (this.#loggedKinds.has(kind) || this.#loggedKinds.size >= KINDS_MAX) return;
    this.#loggedKinds.add(kind);
    this.#logger.warn("command_refused", { command, reason });
  }
}

class Observed implements ObservedCommand {
  readonly #monitor: CommandMonitor;
  readonly #requester: Requester;
  readonly #name: string;
  readonly #operation: KeyOperation | undefined;
  readonly #startMs: number;
  /** The status of the worst error. */
  #status = 200;

  constructor(
    monitor: CommandMonitor,
    requester: Requester,
    name: string,
    operation: KeyOperation | undefined,
    startMs: number,
  ) {
    this.#monitor = monitor;
    this.#requester = requester;
    this.#name = name;
    this.#operation = operation;
    this.#startMs = startMs;
  }

  get hasFailed(): boolean {
    return this.#status !== 200;
  }

  fail(thrown: unknown): void {
    const status = this.#monitor.noteError(this.#requester, this.#name, thrown);
    this.#status = Math.max(this.#status, status);
  }

  end(): void {
    this.#monitor.noteEnd(this.#operation, this.#status, this.#startMs);
  }
}
