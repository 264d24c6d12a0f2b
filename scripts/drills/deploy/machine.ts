/**
 * One machine of a site: a container with its own overlay on the Debian root, network namespace and
 * cgroup. It needs no systemd on the host, and works whichever cgroup layout the host has.
 */
import * as fs from "node:fs";
import { join } from "node:path";
import { attempt, run } from "../../../test/harness/nemesis/command.ts";
import { hubOf } from "../../../test/harness/nemesis/namespaces.ts";
import { directoryOf } from "../../../test/harness/nemesis/scratch.ts";
import { eventually } from "../../../test/harness/until.ts";

/** The exit code with which `systemd-nspawn --keep-unit` asks to be started again. */
const EXIT_REBOOT = 133;

/** The mount point of the writable cgroup v2 hierarchy. */
export function cgroupHierarchy(): string | undefined {
  return /^\S+ (\S+) cgroup2 rw/m.exec(fs.readFileSync("/proc/self/mounts", "utf8"))?.[1];
}

export class Machine {
  readonly #site: string;
  readonly #address: string;
  /** The last number of the address. */
  readonly #number: string;
  readonly #namespace: string;
  readonly #cgroup: string;
  #container: Bun.Subprocess | undefined;

  constructor(site: string, address: string) {
    this.#site = site;
    this.#address = address;
    this.#number = address.split(".").at(-1)!;
    this.#namespace = `${site}-m${this.#number}`;
    this.#cgroup = join(cgroupHierarchy()!, this.#namespace);
  }

  #at(path: string): string {
    return join(directoryOf(this.#site), this.#address, path);
  }

  async create(debianRoot: string, authorizedKey: Uint8Array): Promise<void> {
    const [root, upper, work] = [this.#at("root"), this.#at("upper"), this.#at("work")];
    for (const folder of [root, upper, work]) fs.mkdirSync(folder, { recursive: true });
    const layers = `lowerdir=${debianRoot},upperdir=${upper},workdir=${work}`;
    await run(["mount", "-t", "overlay", "overlay", "-o", layers, root]);
    fs.writeFileSync(join(root, "etc/hostname"), `machine-${this.#number}\n`);
    fs.writeFileSync(join(root, "etc/machine-id"), `${crypto.randomUUID().replaceAll("-", "")}\n`);
    fs.mkdirSync(join(root, "root/.ssh"), { recursive: true, mode: 0o700 });
    fs.writeFileSync(join(root, "root/.ssh/authorized_keys"), authorizedKey);
    await run(["ip", "netns", "add", this.#namespace]);
    const cable = `link add veth${this.#number} up master br0 type veth peer name eth0 netns ${this.#namespace}`;
    await run(["ip", "-n", hubOf(this.#site), "-batch", "-"], `${cable}\n`);
    const settings = `link set lo up\naddr add ${this.#address}/24 dev eth0\nlink set eth0 up\n`;
    await run(["ip", "-n", this.#namespace, "-batch", "-"], settings);
  }

  powerOn(): void {
    fs.mkdirSync(this.#cgroup);
    // The container sees its own cgroup as the root of a pure v2 hierarchy, and has a /run of its own.
    const prepare = [
      "mount -t cgroup2 cgroup2 /sys/fs/cgroup",
      "mount -t tmpfs tmpfs /run",
      'exec "$@"',
    ];
    const enterCgroup = `echo $$ > ${this.#cgroup}/cgroup.procs && exec "$@"`;
    const log = fs.openSync(this.#at("console"), "a");
    this.#container = Bun.spawn(
      [
        ...["sh", "-c", enterCgroup, "sh", "nsenter", `--net=/run/netns/${this.#namespace}`],
        ...["unshare", "--mount", "--cgroup", "--pid", "--fork", "--mount-proc"],
        ...["sh", "-c", prepare.join(" && "), "sh"],
        ...["systemd-nspawn", "--boot", "--register=no", "--keep-unit", "--console=read-only"],
        ...["--link-journal=no", "--resolv-conf=off", "--directory", this.#at("root")],
      ],
      { stdio: ["ignore", log, log], detached: true },
    );
    fs.closeSync(log);
  }

  get isOn(): boolean {
    return this.#container?.exitCode === null;
  }

  /** Waits for the end of a shutdown that `systemctl reboot` has begun, and boots again. */
  async completeReboot(): Promise<void> {
    const exitCode = await this.#container?.exited;
    if (exitCode !== EXIT_REBOOT) throw new Error(`${this.#address} ended with ${exitCode}`);
    await this.powerOff();
    this.powerOn();
  }

  /** Takes the machine off the network without a word to its peers, and ends all its processes. */
  async lose(): Promise<void> {
    await run(["ip", "-n", hubOf(this.#site), "link", "set", `veth${this.#number}`, "nomaster"]);
    await this.powerOff();
  }

  async powerOff(): Promise<void> {
    if (!fs.existsSync(this.#cgroup)) return;
    fs.writeFileSync(join(this.#cgroup, "cgroup.kill"), "1");
    await this.#container?.exited;
    const remove = ["find", this.#cgroup, "-depth", "-type", "d", "-delete"];
    await eventually(() => run(remove));
  }

  /** The console and the journal. */
  async logs(): Promise<string> {
    const journal = await attempt(["journalctl", "--root", this.#at("root"), "-o", "short-iso"]);
    const screen = await attempt(["cat", this.#at("console")]);
    return [screen, journal].map(({ stdout, stderr }) => stdout + stderr).join("\n");
  }
}
