/**
 * The pods of `ops/kubernetes/statefulset.yaml`, without Kubernetes. Each start of a pod gets a new network namespace,
 * and so a new address. Each pod has a hosts file of its own, which stands for its DNS cache.
 */
import { mkdirSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { run } from "../../test/harness/nemesis/command.ts";
import { addressOf, entering, nodeOf } from "../../test/harness/nemesis/namespaces.ts";

export const POD_COUNT = 3;
export const ROOT = join(import.meta.dir, "../..");
const NAMESPACE = "drill";
const WITH_HOSTS = 'mount --bind "$0" /etc/hosts && exec "$@"';

interface StatefulSet {
  readonly spec: { template: { spec: { containers: { readonly args: string[] }[] } } };
}

export class Pods {
  /** The current address of each pod. */
  readonly addresses: string[] = [];
  readonly #prefix: string;
  readonly #directory: string;
  /** The address that each pod's name resolves to on the other pods. */
  readonly #published = Array.from({ length: POD_COUNT }, (_, pod) => addressOf(pod));
  readonly #processes: Bun.Subprocess[] = [];
  #startCount = 0;

  constructor(prefix: string, directory: string) {
    this.#prefix = prefix;
    this.#directory = directory;
  }

  /** Creates the cluster key and the tokens, and returns an administrator's token. */
  async makeSecrets(): Promise<string> {
    const at = (name: string): string => join(this.#directory, name);
    const hutch = [process.execPath, join(ROOT, "src/cli/main.ts")];
    const token = ["--id", "ops", "--role", "admin", "--file", at("tokens"), "--out", at("token")];
    await run([...hutch, "token", "create", ...token]);
    await run([...hutch, "keys", "new", "--file", at("cluster-key")]);
    return readFileSync(at("token"), "utf8").trim();
  }

  start(pod: number, checkout: string): void {
    const slot = this.#startCount++;
    const home = this.#homeOf(pod);
    mkdirSync(home, { recursive: true });
    writeFileSync(join(home, "hutch.toml"), `node-id = "hutch-${pod}"\nhost = "machine-${pod}"\n`);
    this.addresses[pod] = addressOf(slot);
    this.#writeHosts(pod);
    const hutch = [process.execPath, join(checkout, "src/cli/main.ts"), ...this.#argsOf(pod)];
    const command = ["unshare", "--mount", "sh", "-c", WITH_HOSTS, join(home, "hosts"), ...hutch];
    const log = openSync(join(home, "log"), "a");
    this.#processes[pod] = Bun.spawn([...entering(nodeOf(this.#prefix, slot), command)], {
      stdout: log,
      stderr: log,
    });
  }

  /** Sends SIGTERM. Afterwards, packets to the pod's address get no response at all. */
  async stop(pod: number): Promise<void> {
    this.#processes[pod]!.kill("SIGTERM");
    await this.#processes[pod]!.exited;
    await run(["ip", "route", "add", "blackhole", `${this.addresses[pod]}/32`]);
  }

  /** The other pods now resolve the pod's name to its current address. */
  publish(pod: number): void {
    this.#published[pod] = this.addresses[pod]!;
    for (let each = 0; each < POD_COUNT; each++) this.#writeHosts(each);
  }

  async kill(): Promise<void> {
    for (const each of this.#processes) each.kill("SIGKILL");
    await Promise.all(this.#processes.map(({ exited }) => exited));
  }

  #homeOf(pod: number): string {
    return join(this.#directory, `hutch-${pod}`);
  }

  /** The kubelet writes a pod's own address into its hosts file. */
  #writeHosts(pod: number): void {
    const lines = this.#published.map((address, each) => {
      const name = `hutch-${each}.hutch-nodes.${NAMESPACE}.svc.cluster.local`;
      return `${each === pod ? this.addresses[pod] : address} ${name}\n`;
    });
    writeFileSync(join(this.#homeOf(pod), "hosts"), `127.0.0.1 localhost\n${lines.join("")}`);
  }

  #argsOf(pod: number): string[] {
    const manifest = readFileSync(join(ROOT, "ops/kubernetes/statefulset.yaml"), "utf8");
    const { spec } = Bun.YAML.parse(manifest) as StatefulSet; // the API server has accepted it
    return spec.template.spec.containers[0]!.args.map((arg) =>
      arg
        .replaceAll("$(POD_NAME)", `hutch-${pod}`)
        .replaceAll("$(NAMESPACE)", NAMESPACE)
        .replace("/run/hutch/hutch.toml", join(this.#homeOf(pod), "hutch.toml"))
        .replace("/run/hutch", this.#directory)
        .replace("/var/lib/hutch", this.#homeOf(pod)),
    );
  }
}
