/** One node as its operator sees it: settings that can be edited, a data directory, and the output of its process. */
import { renameSync } from "node:fs";
import { join } from "node:path";
import { freePort } from "../../harness/free-port.ts";
import { type CommandOptions, hutch, startCommand } from "../../harness/node-process.ts";
import { until } from "../../harness/until.ts";

/** Flags without their dashes. `undefined` removes one, and `true` is a flag without a value. */
export type Settings = Record<string, string | true | undefined>;

export class Machine {
  readonly name: string;
  readonly #directory: string;
  settings: Settings;
  environment: Record<string, string> = {};
  /** Whose program it runs; this one without it. */
  checkout: string | undefined;
  #process: ReturnType<typeof startCommand> | undefined;
  #movedCount = 0;

  constructor(name: string, directory: string, settings: Settings) {
    this.name = name;
    this.#directory = directory;
    this.settings = {
      "node-id": name,
      listen: `127.0.0.1:${freePort()}`,
      peer: `127.0.0.1:${freePort()}`,
      "data-dir": join(directory, name),
      rack: name,
      preset: "local",
      partitions: "16",
      ...settings,
    };
  }

  get url() {
    return `http://${String(this.settings.listen).replace("0.0.0.0", "127.0.0.1")}`;
  }

  get peer() {
    return String(this.settings.advertise ?? this.settings.peer);
  }

  get dataDir() {
    return String(this.settings["data-dir"]);
  }

  get process() {
    if (this.#process === undefined) throw new Error(`${this.name} was not started`);
    return this.#process;
  }

  /** Starts a process with these changes to the settings, which stay. */
  launch(changes: Settings = {}) {
    this.settings = { ...this.settings, ...changes };
    const flags = Object.entries(this.settings).flatMap(([name, value]) =>
      value === undefined ? [] : value === true ? [`--${name}`] : [`--${name}`, value],
    );
    this.#process = startCommand(["serve", ...flags], {
      environment: this.environment,
      directory: this.#directory,
      checkout: this.checkout,
    });
    return this;
  }

  async ready() {
    let isEnded = false;
    void this.process.exited.then(() => (isEnded = true));
    const look = async () => ({ printed: await this.process.until(""), log: await this.log() });
    const { printed, log } = await until(
      `${this.name} is ready`,
      look,
      (seen) => isEnded || seen.printed.includes("try: "),
    );
    if (!printed.includes("try: ")) throw new Error(`${this.name} has ended: ${log}`);
    return this;
  }

  start(changes: Settings = {}) {
    return this.launch(changes).ready();
  }

  async stop(signal: NodeJS.Signals = "SIGTERM") {
    await this.#process?.end(signal);
  }

  async restart(changes: Settings = {}) {
    await this.stop();
    return this.start(changes);
  }

  /** Standard error so far. */
  log() {
    return this.process.untilNoted("");
  }

  /** The first line of standard error that matches. */
  async logged(pattern: RegExp) {
    const lineIn = (log: string) => log.split("\n").find((line) => pattern.test(line));
    const look = () => this.log();
    return lineIn(await until(`${this.name} logs ${pattern}`, look, (log) => !!lineIn(log)))!;
  }

  /** Leaves the node without a data directory, as an unmounted volume does. Returns where the files are now. */
  moveDataAway() {
    const aside = `${this.dataDir}.${++this.#movedCount}`;
    renameSync(this.dataDir, aside);
    return aside;
  }

  /** Runs `hutch ARGS` against this node, unless they name another. */
  hutch(args: readonly string[], options: CommandOptions = {}) {
    const environment = { HUTCH_URL: this.url, ...options.environment };
    return hutch(args, { directory: this.#directory, ...options, environment });
  }
}
