/** One `hutch serve` on loopback with the default settings except `pass-over-after`, as a child process. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { spawnServer } from "../support/cleanup.ts";
import { type Ports } from "../../test/harness/free-port.ts";
import { asks } from "../support/clusters.ts";

export const HOST = "127.0.0.1";
export const CLUSTER = "bench";
const MAIN = join(import.meta.dir, "..", "..", "src", "cli", "main.ts");
/** The time for which a join waits for a node that is down. The default is five minutes. */
const PASS_OVER_AFTER = "10s";
/** The kernel ends the node with the bench, even if the bench gets SIGKILL. */
const WITH_PARENT = Bun.which("setpriv") === null ? [] : ["setpriv", "--pdeathsig", "KILL"];
const POLL_MS = 250;
const WAIT_MS_MAX = 90_000;
const LOG_CHARS_SHOWN = 4000;

/** The first exit of a node that the bench did not cause. */
let unexpectedExit: Error | undefined;

/** Throws with the end of its log if any node has exited by itself. */
export function expectNoExit(): void {
  if (unexpectedExit !== undefined) throw unexpectedExit;
}

export interface RealNodeOptions {
  readonly name: string;
  readonly directory: string;
  readonly ports: Ports;
  readonly seeds: readonly string[];
  /** Arguments for Bun itself. */
  readonly runtime?: readonly string[];
  /** The words that start hutch, instead of Bun with the source. */
  readonly program?: readonly string[];
  /** Further settings. */
  readonly args?: readonly string[];
  /** The directory for the logs, one for each start. */
  readonly logs?: string;
}

export class RealNode {
  readonly name: string;
  readonly url: string;
  readonly dataDir: string;
  readonly #command: readonly string[];
  readonly #logs: string;
  #child: Bun.Subprocess;
  #starts = 0;
  #isKilled = false;

  constructor(options: RealNodeOptions) {
    const { name, directory, ports, seeds, runtime = [], args = [], logs = directory } = options;
    const { program = [process.execPath, ...runtime, MAIN] } = options;
    this.#logs = logs;
    this.name = name;
    this.url = `http://${HOST}:${ports.client}`;
    this.dataDir = join(directory, name);
    this.#command = [
      ...[...WITH_PARENT, ...program, "serve", "--node-id", name, "--cluster", CLUSTER],
      ...["--listen", `${HOST}:${ports.client}`, "--peer", `${HOST}:${ports.peer}`],
      ...["--data-dir", this.dataDir, "--seeds", seeds.join(), "--host", name],
      ...["--pass-over-after", PASS_OVER_AFTER, ...args],
    ];
    this.#child = this.#spawn();
  }

  get pid(): number {
    return this.#child.pid;
  }

  get isRunning(): boolean {
    return !this.#isKilled;
  }

  get logFile(): string {
    return join(this.#logs, `${this.name}.${this.#starts}.log`);
  }

  #spawn(): Bun.Subprocess {
    this.#starts++;
    const child = spawnServer(this.#command, this.logFile);
    this.#isKilled = false;
    void child.exited.then((code) => {
      if (!this.#isKilled) unexpectedExit ??= this.#failure(`exited with code ${code}`);
    });
    return child;
  }

  #failure(what: string): Error {
    const log = readFileSync(this.logFile, "utf8").slice(-LOG_CHARS_SHOWN);
    return new Error(`Node ${this.name} ${what}. Its log ends with:\n${log}`);
  }

  restart(): void {
    this.#child = this.#spawn();
  }

  signal(name: "SIGUSR2" | "SIGSTOP" | "SIGCONT"): void {
    this.#child.kill(name);
  }

  async kill(signal: "SIGKILL" | "SIGTERM" = "SIGKILL"): Promise<void> {
    this.#isKilled = true;
    this.#child.kill(signal);
    await this.#child.exited;
  }

  /** The JSON of a route; `undefined` unless the node responds with HTTP 200. */
  async get<Body>(path: string): Promise<Body | undefined> {
    const response = await asks(this.url + path);
    return response?.ok === true ? ((await response.json()) as Body) : undefined;
  }

  untilReady(): Promise<void> {
    return this.until("be ready", async () => (await asks(`${this.url}/readyz`))?.ok === true);
  }

  /** Throws with the end of a node's log if any node exits by itself, or the wait is too long. */
  async until(what: string, isDone: () => Promise<boolean>): Promise<void> {
    const deadlineMs = performance.now() + WAIT_MS_MAX;
    while (!(await isDone())) {
      expectNoExit();
      if (performance.now() > deadlineMs) throw this.#failure(`did not ${what}`);
      await Bun.sleep(POLL_MS);
    }
  }
}
