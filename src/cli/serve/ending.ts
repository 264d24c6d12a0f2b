/** Why a process of nodes ends: a signal, a terminal that is gone, or an error. The first reason counts. */
import { closeSync, openSync } from "node:fs";
import { HutchError } from "../../base/errors.ts";

/**
 * Signals within this time count as one: a terminal sends Ctrl-C to launcher and node, and
 * launchers forward it.
 */
const ONE_PRESS_MS = 300;
/** The exit code after a second signal, which is the code that a shell reports for SIGTERM. */
const EXIT_AT_ONCE = 143;

export class Ending {
  readonly #end = Promise.withResolvers<HutchError | undefined>();
  /** `undefined` for an orderly end. */
  readonly reason = this.#end.promise;
  /** The time of the first shutdown request. */
  #askedMs: number | undefined;

  constructor() {
    for (const signal of ["SIGTERM", "SIGINT"] as const) process.on(signal, () => this.#onSignal());
    // No exception should reach this handler. One that does has left work half done, so the node
    // exits, and recovers at its next start.
    process.on("uncaughtException", (error) => this.fail(asFailure(error)));
    process.on("unhandledRejection", (error) => this.fail(asFailure(error)));
  }

  fail(error: HutchError): void {
    this.#end.resolve(error);
  }

  /** As after a signal. */
  endOrderly(): void {
    this.#end.resolve(undefined);
  }

  /**
   * SIGHUP asks a service to reload its files. A closed terminal sends it too; the node would then
   * run unseen, so it exits unless `nohup` or a file has taken its output. Returns true if it
   * exits.
   */
  onHangUp(): boolean {
    const isAlone = process.stderr.isTTY && !hasTerminal();
    if (isAlone) this.endOrderly();
    return isAlone;
  }

  /** The second signal ends the process at once, which is as safe as a crash. */
  #onSignal(): void {
    const nowMs = performance.now();
    this.#askedMs ??= nowMs;
    if (nowMs - this.#askedMs > ONE_PRESS_MS) process.exit(EXIT_AT_ONCE);
    this.endOrderly();
  }
}

function hasTerminal(): boolean {
  try {
    closeSync(openSync("/dev/tty", "r"));
    return true;
  } catch {
    return false;
  }
}

function asFailure(thrown: unknown): HutchError {
  if (thrown instanceof HutchError) return thrown;
  const cause = thrown instanceof Error ? (thrown.stack ?? thrown.message) : String(thrown);
  return new HutchError("io-error", `Cannot go on: ${cause}`, { cause: thrown });
}
