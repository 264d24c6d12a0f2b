/** The clusters on the bad network. Node i is host i. */
import { chmodSync, chownSync, mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { HutchClient } from "../../src/client/index.ts";
import {
  type BadNetwork,
  boundAddressOf,
  routedAddressOf,
  userIdOf,
} from "../../test/harness/bad-network/bad-network.ts";
import { until } from "../../test/harness/until.ts";
import { spawnServer } from "../support/cleanup.ts";
import { CHECKOUT, asks, asksAt, etcdLeaderOf } from "../support/clusters.ts";
import type { Endpoint } from "../support/caller.ts";
import { TLS_FILES, etcdTlsFlags, tokenIn, trustIn } from "../support/credentials.ts";
import { type EtcdClient, etcdClient, requireToken } from "../support/etcd-client.ts";
import { asHutch } from "../support/executables.ts";
import { BUCKETS, PlainBucket, hutchKind } from "./hutch-kinds.ts";
import { type Kind, type Read, type Write, deletes, reads, writes } from "./ledgers.ts";
import { CallFailure } from "./open-loop.ts";
import {
  type Aside,
  CLIENT_PORT,
  type KindName,
  PEER_PORT,
  type Plan,
  hostsUpTo,
  zoneOf,
} from "./plan.ts";

const WAIT_MS_MAX = 60_000;
const POLL_MS = 500;

export const ETCD_KINDS: readonly KindName[] = ["get", "put", "delete", "put-if"];

export abstract class Store {
  readonly hosts: readonly number[];
  protected readonly plan: Plan;
  protected readonly directory: string;
  readonly #children = new Map<number, Bun.Subprocess>();

  constructor(plan: Plan, directory: string) {
    this.plan = plan;
    this.directory = directory;
    this.hosts = hostsUpTo(plan.nodeCount);
  }

  /** Returns the host that a fault should hit. */
  abstract start(network: BadNetwork): Promise<number>;
  abstract kind(name: KindName, through: readonly number[]): Promise<Kind>;
  /** The node serves calls together with the others. */
  protected abstract isWell(host: number): Promise<boolean>;

  async untilWell(hosts: readonly number[] = this.hosts): Promise<void> {
    for (const host of hosts)
      await until(`n${host} serves`, () => {
        for (const [each, { exitCode, signalCode }] of this.#children)
          if ((exitCode ?? signalCode) !== null)
            throw new Error(`n${each} has ended: see ${this.#logOf(each)}`);
        return this.isWell(host);
      });
  }

  signal(host: number, signal: NodeJS.Signals): void {
    this.#children.get(host)!.kill(signal);
  }

  /** Version 0.6.0 logs no cause, because it knows only one. */
  asides(zeroEpochMs: number): Aside[] {
    return [...this.#children.keys()].flatMap((host) =>
      readFileSync(this.#logOf(host), "utf8")
        .split("\n")
        .filter((line) => line.includes('"event":"standing_aside"'))
        .map((line) => {
          const { time, cause = "slow" } = JSON.parse(line);
          return { node: `n${host}`, cause, atSeconds: (Date.parse(time) - zeroEpochMs) / 1000 };
        }),
    );
  }

  protected spawn(host: number, command: readonly string[]): void {
    this.#children.set(host, spawnServer(command, this.#logOf(host)));
  }

  #logOf(host: number): string {
    return join(this.plan.logDirectory, `n${host}.log`);
  }
}

const urlOf = (host: number): string => `https://${routedAddressOf(host)}:${CLIENT_PORT}`;
const peerOf = (host: number): string => `${routedAddressOf(host)}:${PEER_PORT}`;

/** Its directory has the files of `hutch init`. */
export class HutchStore extends Store {
  readonly #client = this.clientOf("app");

  clientOf(role: "app" | "operator"): HutchClient {
    return new HutchClient({ urls: this.hosts.map(urlOf), token: this.#tokenOf(role) });
  }

  async start(): Promise<number> {
    for (const host of this.hosts) this.#startNode(host);
    await this.untilWell();
    await this.clientOf("operator").ensure(BUCKETS);
    return this.hosts.at(-1)!;
  }

  /** A node that still stood aside after the warm-up would hide the onset of its fault. */
  async untilRested(): Promise<void> {
    const headers = { Authorization: `Bearer ${this.#tokenOf("metrics")}` };
    const isBack = async (host: number): Promise<boolean> => {
      const response = await fetch(`${urlOf(host)}/metrics`, { headers });
      return /^hutch_standing_aside\S* 0$/m.test(await response.text());
    };
    for (const host of this.hosts)
      await until(
        `n${host} stands aside no longer`,
        () => isBack(host),
        Boolean,
        WAIT_MS_MAX,
        POLL_MS,
      );
  }

  /** Settles when the new node has its partitions. */
  async join(host: number): Promise<void> {
    this.#startNode(host);
    await this.untilWell([host]);
    const headers = { Authorization: `Bearer ${this.#tokenOf("operator")}` };
    const hasJoined = async (): Promise<boolean> => {
      const response = await fetch(`${urlOf(host)}/v1/cluster/layout`, { headers });
      const { change, nodes } = JSON.parse(await response.text());
      return change === null && nodes.length === host;
    };
    await until(`n${host} joins`, hasJoined, Boolean, WAIT_MS_MAX, POLL_MS);
  }

  #startNode(host: number): void {
    const checkout = this.plan.checkouts[host - 1] ?? CHECKOUT;
    const { executable } = this.plan;
    const source = [process.execPath, join(checkout, "src", "cli", "main.ts")];
    const [own, bound] = [join(this.directory, `n${host}`), boundAddressOf(host)];
    this.spawn(host, [
      ...[...(executable === undefined ? source : asHutch(executable)), "serve"],
      ...["--config", join(own, "hutch.toml"), "--data-dir", join(own, "data")],
      ...["--listen", `${bound}:${CLIENT_PORT}`, "--peer", `${bound}:${PEER_PORT}`],
      ...["--advertise-client", `${routedAddressOf(host)}:${CLIENT_PORT}`],
      ...["--seeds", this.hosts.map(peerOf).join(), "--dc", `zone${zoneOf(host)}`],
      ...["--log-format", "json"],
    ]);
  }

  async kind(name: KindName, through: readonly number[]): Promise<Kind> {
    return hutchKind(new PlainBucket(name, through.map(urlOf), this.#tokenOf("app")), this.#client);
  }

  protected async isWell(host: number): Promise<boolean> {
    if ((await asks(`${urlOf(host)}/readyz`))?.ok !== true) return false;
    const headers = { Authorization: `Bearer ${this.#tokenOf("operator")}` };
    const response = await asks(`${urlOf(host)}/v1/cluster/nodes`, { headers });
    if (response?.ok !== true) return false;
    const { nodes }: { nodes: { state: string; hintsFor: number }[] } = JSON.parse(
      await response.text(),
    );
    // A quorum read may miss a sloppy write until its hint is delivered.
    return (
      nodes.length >= this.hosts.length &&
      nodes.every(({ state, hintsFor }) => state === "up" && hintsFor === 0)
    );
  }

  #tokenOf(role: string): string {
    return tokenIn(this.directory, role);
  }
}

export class EtcdStore extends Store {
  #token: string | undefined;

  #endpointOf(host: number): Endpoint {
    return {
      hostname: routedAddressOf(host),
      port: CLIENT_PORT,
      ...(this.plan.isEtcdSecure && { tls: trustIn(this.directory) }),
      ...(this.#token !== undefined && { token: this.#token }),
    };
  }

  async start(network: BadNetwork): Promise<number> {
    const { isEtcdSecure } = this.plan;
    const scheme = isEtcdSecure ? "https" : "http";
    const members = this.hosts.map((host) => `n${host}=${scheme}://${peerOf(host)}`).join();
    chmodSync(this.directory, 0o711);
    for (const host of this.hosts) {
      const own = join(this.directory, `n${host}`);
      mkdirSync(own, { mode: 0o700, recursive: true });
      chownSync(own, userIdOf(host), 0);
      if (isEtcdSecure) for (const file of TLS_FILES) chownSync(join(own, file), userIdOf(host), 0);
      this.spawn(host, [
        ...(await network.asHost(host)),
        ...[
          "etcd",
          "--name",
          `n${host}`,
          "--data-dir",
          join(own, "etcd"),
          "--initial-cluster",
          members,
        ],
        ...["--listen-client-urls", `${scheme}://${boundAddressOf(host)}:${CLIENT_PORT}`],
        ...["--advertise-client-urls", `${scheme}://${routedAddressOf(host)}:${CLIENT_PORT}`],
        ...["--listen-peer-urls", `${scheme}://${boundAddressOf(host)}:${PEER_PORT}`],
        ...["--initial-advertise-peer-urls", `${scheme}://${peerOf(host)}`],
        ...["--logger", "zap", "--log-level", "warn"],
        ...(isEtcdSecure ? etcdTlsFlags(own) : []),
      ]);
    }
    await this.untilWell();
    if (isEtcdSecure) this.#token = await requireToken(this.#endpointOf(1));
    const leader =
      this.hosts[await etcdLeaderOf(this.hosts.map((host) => this.#endpointOf(host)))]!;
    // A broken pair is the victim and the next host, which for this follower is the leader.
    return this.plan.store === "etcd" ? leader : this.hosts.at(leader - 2)!;
  }

  async kind(name: KindName, through: readonly number[]): Promise<Kind> {
    const clients = await Promise.all(through.map((host) => etcdClient(this.#endpointOf(host))));
    let turn = 0;
    const next = (): EtcdClient => clients[turn++ % clients.length]!;
    const put: Write = (key, value) => next().put(`${name}/${key}`, Buffer.from(value));
    const get: Read = async (key) =>
      (await next().range(`${name}/${key}`, "", { values: true })).map(({ value }) =>
        String(value),
      );
    if (name === "get") return reads(put, get);
    if (name === "put") return writes(put, get);
    if (name === "delete")
      return deletes(put, (key) => next().putAll([[`${name}/${key}`, undefined]]), get);
    if (name !== "put-if") throw new Error(`Cannot run ${name} on etcd: want ${ETCD_KINDS.join()}`);
    const revisions = new Map<string, number>();
    return writes(async (key, value) => {
      const swap = await next().swap(`${name}/${key}`, Buffer.from(value), revisions.get(key) ?? 0);
      if (!swap.isDone) throw new CallFailure("compare-failed", `key ${key} has another revision`);
      revisions.set(key, swap.revision);
    }, get);
  }

  protected async isWell(host: number): Promise<boolean> {
    return (await asksAt(this.#endpointOf(host), "/health"))?.ok === true;
  }
}
