/**
 * This program as a child process of itself, run from a checkout, a package or an executable that
 * `bun build --compile` has made of it.
 *
 * An executable takes its arguments at once, and Bun's options from `BUN_OPTIONS`. Otherwise the
 * child gets Bun's own options of this process (`--preload`). Either way the system ends it with
 * this process (`--no-orphans`). It has a process group of its own: Ctrl-C in a terminal is for
 * this process, which decides how the child shuts down.
 */

import { fileURLToPath } from "node:url";
import { addressOf, isExecutable, MAIN } from "../../bun/own-files.ts";
import { EXIT } from "./exit-codes.ts";
import { eachLine } from "./lines.ts";

const NO_ORPHANS = "--no-orphans";
/** The limit on the final output that is kept of a process. */
const LAST_LINES_MAX = 20;

export function selfCommand(args: readonly string[]) {
  const { BUN_BE_BUN: _, ...env } = process.env;
  const own = isExecutable
    ? { cmd: [], env: { ...env, BUN_OPTIONS: NO_ORPHANS } }
    : {
        cmd: [...process.execArgv, NO_ORPHANS, fileURLToPath(addressOf(MAIN))],
        env: { ...env, BUN_BE_BUN: "1" },
      };
  return { cmd: [process.execPath, ...own.cmd, ...args], env: own.env, detached: true };
}

export function howItEnded({ exitCode, signalCode }: Bun.Subprocess): string {
  return signalCode === null ? `ended with exit code ${exitCode}` : `was ended by ${signalCode}`;
}

/** The child may not be listening before it has sent this message. */
const READY = "ready";

/**
 * A worker process that receives commands and sends reports, as plain data. The process that shows
 * the progress must neither wait for the worker nor block it.
 */
export class HelperProcess<Order, News> {
  readonly ready: Promise<void>;
  readonly #child: Bun.Subprocess<"ignore", "ignore", "pipe">;
  #isClosed = false;

  /**
   * @param command whose `--child` calls `serveOrders`
   * @param ended receives the cause and the final output if the child exits without being closed
   */
  constructor(command: string, told: (news: News) => void, ended: (how: string) => void) {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.ready = promise;
    const child = Bun.spawn({
      ...selfCommand([command, "--child"]),
      stdio: ["ignore", "ignore", "pipe"],
      serialization: "advanced",
      ipc: (news: News | typeof READY) => {
        if (news === READY) resolve();
        else if (!this.#isClosed) told(news);
      },
    });
    this.#child = child;
    const words: string[] = [];
    const said = eachLine(child.stderr, (line) => {
      if (words.push(line) > LAST_LINES_MAX) words.shift();
    });
    void Promise.all([child.exited, said]).then(() => {
      if (!this.#isClosed) ended([howItEnded(child), ...words].join("\n"));
    });
  }

  send(order: Order): void {
    void this.ready.then(() => this.#child.send(order));
  }

  /** Ends the child, even in the middle of its work. No further events are reported. */
  close(): void {
    this.#isClosed = true;
    this.#child.kill("SIGKILL");
  }
}

/** Runs in the child: executes commands until the parent process exits. */
export function serveOrders<Order, News>(
  work: (order: Order, tell: (news: News) => void) => void,
): void {
  const tell = (news: News | typeof READY): void => void process.send?.(news);
  process.on("disconnect", () => process.exit(EXIT.ok));
  process.on("message", (order: Order) => work(order, tell));
  tell(READY);
}
