/**
 * The machines of docs/deploy.md, and the operator's computer.
 *
 *   operator 10.0.0.100 ── bridge ──┬── 10.0.0.1   systemd-nspawn, with systemd as PID 1 and sshd
 *                                   ├── 10.0.0.2
 *                                   └── ...
 *
 * All addresses exist only in network namespaces of this run, which have no route to any other
 * network. The page's commands therefore run with the addresses that the page gives.
 */
import { appendFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { whyNoRoutedNamespaces } from "../../../test/harness/nemesis/abilities.ts";
import { attempt, type Ran, run } from "../../../test/harness/nemesis/command.ts";
import { entering, hubOf } from "../../../test/harness/nemesis/namespaces.ts";
import { makeDirectory, removeRun } from "../../../test/harness/nemesis/scratch.ts";
import { cgroupHierarchy, Machine } from "./machine.ts";
import { eventually } from "../../../test/harness/until.ts";
import { lacking } from "../../../test/harness/prerequisites.ts";
import { EXCUSES } from "../../../test/harness/excuses.ts";

/** Returns why this machine cannot run a site, or `undefined` if it can. */
export async function whyNoSite(): Promise<string | undefined> {
  const why = await whyNoRoutedNamespaces();
  if (why !== undefined) return why;
  const missing = lacking("debootstrap", "systemd-nspawn", "ssh", "node", "prometheus", "promtool");
  if (missing !== undefined) return missing;
  return cgroupHierarchy() === undefined ? EXCUSES.cgroups : undefined;
}

export class Site implements AsyncDisposable {
  readonly #name: string;
  readonly #debianRoot: string;
  readonly #directory: string;
  readonly #machines = new Map<string, Machine>();
  /** The operator's working directory. */
  readonly folder: string;

  constructor(name: string, debianRoot: string) {
    this.#name = name;
    this.#debianRoot = debianRoot;
    this.#directory = makeDirectory(name);
    this.folder = join(this.#directory, "operator");
  }

  /** Creates the network and the operator's login. */
  async open(): Promise<void> {
    const hub = hubOf(this.#name);
    await run(["ip", "netns", "add", hub]);
    const bridge = "link add br0 type bridge\naddr add 10.0.0.100/24 dev br0\nlink set br0 up";
    await run(["ip", "-n", hub, "-batch", "-"], `link set lo up\n${bridge}\n`);
    const at = (name: string): string => join(this.#directory, name);
    for (const folder of [this.folder, at("bin")]) mkdirSync(folder);
    await run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", at("login")]);
    const settings = [
      `IdentityFile ${at("login")}`,
      `UserKnownHostsFile ${at("known_hosts")}`,
      "StrictHostKeyChecking accept-new",
      "BatchMode yes",
      "ConnectTimeout 10",
      "LogLevel error",
    ];
    writeFileSync(at("ssh_config"), settings.join("\n"));
    // The real programs run, with these settings in place of the user's own.
    for (const program of ["ssh", "scp"]) {
      const script = `#!/bin/sh\nexec ${Bun.which(program)} -F ${at("ssh_config")} "$@"\n`;
      writeFileSync(at(`bin/${program}`), script, { mode: 0o755 });
    }
  }

  /** Boots a new machine, and waits until the operator can log in. */
  async addMachine(address: string): Promise<void> {
    const machine = new Machine(this.#name, address);
    this.#machines.set(address, machine);
    await machine.create(this.#debianRoot, readFileSync(join(this.#directory, "login.pub")));
    machine.powerOn();
    await this.awaitLogin(address);
  }

  machine(address: string): Machine {
    const machine = this.#machines.get(address);
    if (machine === undefined) throw new Error(`There is no machine at ${address}`);
    return machine;
  }

  async awaitLogin(address: string): Promise<void> {
    const machine = this.machine(address);
    await eventually(async () => !machine.isOn || this.run(`ssh root@${address} true`));
    if (!machine.isOn) throw new Error(`${address} did not boot:\n${await machine.logs()}`);
  }

  /** The words that run `command` on the operator's computer, with none of this user's variables. */
  commandOf(command: readonly string[]): string[] {
    const path = `PATH=${join(this.#directory, "bin")}:${process.env["PATH"]}`;
    const environment = ["env", "-i", "-C", this.folder, path, `HOME=${this.folder}`];
    return [...entering(hubOf(this.#name), [...environment, ...command])];
  }

  /** Runs a script in the operator's shell, up to its first failing command. */
  async attempt(script: string): Promise<Ran> {
    const ran = await attempt(this.commandOf(["sh", "-e", "-c", script]));
    appendFileSync(this.transcript, `$ ${script}\n${ran.stdout}${ran.stderr}\n`);
    return ran;
  }

  /** Returns the script's standard output. @throws Error with all its output, if it fails */
  async run(script: string): Promise<string> {
    const { isOk, stdout, stderr } = await this.attempt(script);
    if (!isOk) throw new Error(`These commands failed:\n${script}\n\n${stdout}${stderr}`);
    return stdout;
  }

  /** The file with the operator's commands and their output. */
  get transcript(): string {
    return join(this.#directory, "transcript");
  }

  /** Copies the transcript, the consoles and the journals of the running machines to `folder`. */
  async saveLogs(folder: string): Promise<void> {
    mkdirSync(folder, { recursive: true });
    if (existsSync(this.transcript))
      await Bun.write(join(folder, "transcript"), Bun.file(this.transcript));
    for (const [address, machine] of this.#machines)
      writeFileSync(join(folder, `${address}.log`), await machine.logs());
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const machine of this.#machines.values()) await machine.powerOff();
    await removeRun(this.#name);
  }
}
