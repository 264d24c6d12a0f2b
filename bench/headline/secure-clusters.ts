/** Three nodes of hutch or of etcd on loopback, with TLS for clients, mutual TLS between nodes, and a token. */
import { join } from "node:path";
import { Load } from "../../src/load/load-generator.ts";
import { hutchProtocol } from "../../src/load/protocol.ts";
import { freePorts } from "../../test/harness/free-port.ts";
import { EtcdCaller, HutchCaller, type StoreCaller } from "../shapes/callers.ts";
import { Contestant, flushNode } from "../shapes/contestants.ts";
import type { DataSet } from "../shapes/data-sets.ts";
import { untilIdle } from "../shapes/gauges.ts";
import { CallLoad, type StoreLoad } from "../support/call-load.ts";
import type { Endpoint } from "../support/caller.ts";
import { temporaryDirectory } from "../support/cleanup.ts";
import { ETCD_QUOTA_BYTES, Processes, asksAt, complaintAboutAcks } from "../support/clusters.ts";
import { etcdTlsFlags, initMachines, tokenIn, trustIn } from "../support/credentials.ts";
import { etcdClient, requireToken } from "../support/etcd-client.ts";
import { asHutch } from "../support/executables.ts";
import { hutchHttp2Client } from "../support/http2-caller.ts";
import type { RunningLoad } from "../support/run-load.ts";

/** Each machine needs an address of its own, but all certificates are also valid for `HOST`. */
const MACHINES = ["127.0.0.1", "127.0.0.2", "127.0.0.3"];
const HOST = "127.0.0.1";
/** By default, etcd forgets a token that is not used for five minutes, as during the rows of hutch. */
const ETCD_TOKEN_SECONDS = 3600;
/** The compaction after a gigabyte may take this long. */
const QUIET_WAIT_MS_MAX = 120_000;

interface Started {
  readonly processes: Processes;
  readonly targets: readonly Endpoint[];
  readonly token: string;
  /** Only hutch has one. */
  readonly operatorToken?: string;
  /** Holds the files of all nodes. */
  readonly directory: string;
}

export class SecureCluster extends Contestant {
  readonly #started: Started;

  /** @param scale multiplies the keys of large data sets */
  static async ofHutch(
    executable: string,
    scale: number,
    nodeCount: number = MACHINES.length,
  ): Promise<SecureCluster> {
    return new SecureCluster("hutch", await startHutch(executable, nodeCount), scale);
  }

  static async ofEtcd(scale: number): Promise<SecureCluster> {
    return new SecureCluster("etcd", await startEtcd(), scale);
  }

  private constructor(name: string, started: Started, scale: number) {
    const targets = started.targets.map((target) => ({ ...target, token: started.token }));
    super(name, targets, {
      nodeCount: targets.length,
      scale,
      isMemoryLimited: false,
      profiles: undefined,
    });
    this.#started = started;
  }

  get pids(): number[] {
    return this.targets.map((_, index) => this.#started.processes.pid(index));
  }

  get directory(): string {
    return this.#started.directory;
  }

  /** Only for hutch, and before the bucket's first write. */
  makeStrong(bucket: string): Promise<void> {
    return this.#setBucket(bucket, { strong: true });
  }

  /** The application's token may not do that. etcd has no buckets. */
  async create(bucket: string): Promise<void> {
    if (this.#started.operatorToken !== undefined) await this.#setBucket(bucket, {});
  }

  protected override async fill(data: DataSet): Promise<DataSet> {
    await this.create(data.bucket);
    return super.fill(data);
  }

  async #setBucket(bucket: string, properties: object): Promise<void> {
    const { processes, targets, operatorToken } = this.#started;
    const headers = { Authorization: `Bearer ${operatorToken}` };
    const request = { method: "PATCH", body: JSON.stringify(properties), headers };
    await processes.until(`the bucket ${bucket}`, async () => {
      const response = await asksAt(targets[0]!, `/v1/buckets/${bucket}`, request);
      return response?.ok ? undefined : (response?.text() ?? "no response");
    });
  }

  /** Flushes the memtables of these nodes. etcd has none. */
  async flush(nodes: readonly number[] = [...this.targets.keys()]): Promise<void> {
    const { targets, operatorToken: token } = this.#started;
    if (token === undefined) return;
    await Promise.all(nodes.map((index) => flushNode({ ...targets[index]!, token })));
  }

  /** The sum over all nodes of hutch of the metrics whose names match. */
  async total(names: RegExp): Promise<number> {
    const { targets, operatorToken } = this.#started;
    const headers = { Authorization: `Bearer ${operatorToken}` };
    const pages = await Promise.all(
      targets.map(async (target) => (await asksAt(target, "/metrics", { headers }))?.text()),
    );
    const lines = pages
      .join("\n")
      .split("\n")
      .filter((line) => names.test(line));
    if (lines.length < targets.length) throw new Error(`Cannot read ${names} from every node`);
    return lines.reduce((sum, line) => sum + Number(line.split(" ").at(-1)), 0);
  }

  untilQuiet(): Promise<void> {
    return untilIdle(this.pids, QUIET_WAIT_MS_MAX);
  }

  offers(): boolean {
    return true;
  }

  caller(index: number): StoreCaller {
    const target = this.targets[index % this.targets.length]!;
    return this.name === "hutch" ? new HutchCaller(target) : new EtcdCaller(target);
  }

  /** In etcd, the bucket is a prefix of the keys, and the protocol is always gRPC. */
  generator(bucket: string, load: Omit<StoreLoad, "targets">, isHttp2 = false): RunningLoad {
    const options = { ...load, targets: this.targets };
    const client = this.name === "etcd" ? etcdClient : isHttp2 && hutchHttp2Client;
    if (client) return new CallLoad(client, { ...options, keyPrefix: `${bucket}/` });
    const headers = [`Authorization: Bearer ${this.#started.token}`];
    const protocol = hutchProtocol(bucket, load.valueBytes, headers, load.windows);
    return new Load({ ...options, protocol });
  }

  async discard(): Promise<void> {
    const { processes } = this.#started;
    await Promise.all(this.targets.map((_, index) => processes.kill(index)));
    await processes.stop();
  }
}

async function newMachines(count: number = MACHINES.length) {
  const directory = temporaryDirectory("headline");
  await initMachines(directory, MACHINES.slice(0, count));
  const ports = freePorts(count);
  const targets = ports.map(({ client }) => ({
    hostname: HOST,
    port: client,
    tls: trustIn(directory),
  }));
  const machines = ports.map(({ client, peer }, index) => ({
    name: `n${index + 1}`,
    own: join(directory, `n${index + 1}`),
    client: `${HOST}:${client}`,
    peer: `${HOST}:${peer}`,
  }));
  return { directory, targets, machines };
}

async function startHutch(executable: string, nodeCount: number): Promise<Started> {
  const { directory, targets, machines } = await newMachines(nodeCount);
  const seeds = machines.map(({ peer }) => peer).join();
  const commands = machines.map(({ own, client, peer }) => [
    ...[...asHutch(executable), "serve", "--http2"],
    ...["--config", join(own, "hutch.toml"), "--data-dir", join(own, "data")],
    ...["--listen", client, "--peer", peer, "--advertise", peer, "--seeds", seeds],
  ]);
  const processes = new Processes(directory, commands);
  const operatorToken = tokenIn(directory, "operator");
  const headers = { Authorization: `Bearer ${operatorToken}` };
  await processes.until("the hutch cluster", () => complaintAboutAcks(targets, headers));
  return { processes, targets, directory, token: tokenIn(directory, "app"), operatorToken };
}

async function startEtcd(): Promise<Started> {
  const { directory, targets, machines } = await newMachines();
  const members = machines.map(({ name, peer }) => `${name}=https://${peer}`).join();
  const commands = machines.map(({ name, own, client, peer }) => [
    ...["etcd", "--name", name, "--data-dir", join(own, "etcd"), "--initial-cluster", members],
    ...[`--listen-client-urls=https://${client}`, `--advertise-client-urls=https://${client}`],
    ...[`--listen-peer-urls=https://${peer}`, `--initial-advertise-peer-urls=https://${peer}`],
    `--auth-token-ttl=${ETCD_TOKEN_SECONDS}`,
    ...["--logger=zap", "--log-level=error", `--quota-backend-bytes=${ETCD_QUOTA_BYTES}`],
    ...etcdTlsFlags(own),
  ]);
  const processes = new Processes(directory, commands);
  for (const target of targets)
    await processes.until("the etcd cluster", async () =>
      (await asksAt(target, "/health"))?.ok ? undefined : `port ${target.port} is not healthy`,
    );
  return { processes, targets, directory, token: await requireToken(targets[0]!) };
}
