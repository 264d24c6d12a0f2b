/** etcd, kube-apiserver and kube-controller-manager on loopback. Without a scheduler and a kubelet, pods are admitted and stay pending. */
import { generateKeyPairSync, randomUUID } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { eventually } from "../../../test/harness/until.ts";
import { run } from "../programs.ts";
import { freePort } from "../../../test/harness/free-port.ts";

const LOG_TAIL_LENGTH = 2000;

export class ControlPlane implements AsyncDisposable {
  readonly url: string;
  /** The API server's certificate and its authority. */
  readonly caFile: string;
  readonly kubeconfig: string;
  readonly #programs: string;
  readonly #directory: string;
  readonly #ports = [freePort(), freePort(), freePort()];
  readonly #children = new Map<string, Bun.Subprocess>();

  /** @param programs the folder of the executables */
  constructor(programs: string, directory: string) {
    this.#programs = programs;
    this.#directory = directory;
    this.url = `https://127.0.0.1:${this.#ports[0]}`;
    this.caFile = this.#at("certificates/apiserver.crt");
    this.kubeconfig = this.#at("kubeconfig");
  }

  async start(): Promise<void> {
    const [port, etcdPort, etcdPeerPort] = this.#ports;
    const etcd = `http://127.0.0.1:${etcdPort}`;
    const etcdPeer = `http://127.0.0.1:${etcdPeerPort}`;
    const key = this.#writeCredentials();
    this.#spawn("etcd", {
      "data-dir": this.#at("etcd"),
      "listen-client-urls": etcd,
      "advertise-client-urls": etcd,
      "listen-peer-urls": etcdPeer,
      "initial-advertise-peer-urls": etcdPeer,
      "initial-cluster": `default=${etcdPeer}`,
    });
    this.#spawn("kube-apiserver", {
      "etcd-servers": etcd,
      "bind-address": "127.0.0.1",
      "advertise-address": "127.0.0.1",
      // The endpoints of the service `kubernetes` may not be on loopback.
      "endpoint-reconciler-type": "none",
      "secure-port": `${port}`,
      "cert-dir": this.#at("certificates"),
      "token-auth-file": this.#at("users.csv"),
      "authorization-mode": "RBAC",
      "service-cluster-ip-range": "10.96.0.0/24",
      "service-account-issuer": this.url,
      "service-account-key-file": key,
      "service-account-signing-key-file": key,
    });
    const kubectl = [join(this.#programs, "kubectl"), `--kubeconfig=${this.kubeconfig}`];
    await eventually(() => run([...kubectl, "get", "--raw=/readyz"])).catch((cause: unknown) => {
      throw new Error(`The API server did not become ready:\n${this.#logTails()}`, { cause });
    });
    this.#spawn("kube-controller-manager", {
      kubeconfig: this.kubeconfig,
      "secure-port": "0",
      "leader-elect": "false",
      controllers: "statefulset,deployment,replicaset,job,serviceaccount",
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const child of this.#children.values()) child.kill("SIGKILL");
    await Promise.all(this.#children.values().map(({ exited }) => exited));
  }

  /** Returns the file of the key that signs the tokens of service accounts. */
  #writeCredentials(): string {
    const token = randomUUID();
    writeFileSync(this.#at("users.csv"), `${token},admin,admin,system:masters\n`);
    const config = {
      apiVersion: "v1",
      kind: "Config",
      clusters: [
        { name: "drill", cluster: { server: this.url, "certificate-authority": this.caFile } },
      ],
      users: [{ name: "admin", user: { token } }],
      contexts: [{ name: "drill", context: { cluster: "drill", user: "admin" } }],
      "current-context": "drill",
    };
    writeFileSync(this.kubeconfig, JSON.stringify(config));
    const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
    writeFileSync(this.#at("accounts.key"), privateKey.export({ type: "pkcs1", format: "pem" }));
    return this.#at("accounts.key");
  }

  #spawn(name: string, flags: Readonly<Record<string, string>>): void {
    const words = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);
    const stderr = Bun.file(this.#at(`${name}.log`));
    const child = Bun.spawn([join(this.#programs, name), ...words], {
      env: {},
      stdout: "ignore",
      stderr,
    });
    this.#children.set(name, child);
  }

  #logTails(): string {
    const tailOf = (name: string): string =>
      readFileSync(this.#at(`${name}.log`), "utf8").slice(-LOG_TAIL_LENGTH);
    return [...this.#children.keys()].map(tailOf).join("\n");
  }

  #at(path: string): string {
    return join(this.#directory, path);
  }
}
