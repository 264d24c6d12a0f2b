/** The machine of one node: its addresses, its disk, its firewall and its process. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import type { Abilities } from "../../test/harness/nemesis/abilities.ts";
import { run } from "../../test/harness/nemesis/command.ts";
import { SmallDisk } from "../../test/harness/nemesis/disks.ts";
import {
  CLIENT_PORT,
  PEER_PORT,
  addressOf,
  entering,
  hubOf,
  nodeOf,
} from "../../test/harness/nemesis/namespaces.ts";
import { directoryOf } from "../../test/harness/nemesis/scratch.ts";
import { spawnServer } from "../support/cleanup.ts";
import { type Ports, freePorts } from "../../test/harness/free-port.ts";
import { asks } from "../support/clusters.ts";

/** A change of the members is not idempotent, so its response is awaited longer than that of a check. */
const CHANGE_MS_MAX = 30_000;
export const NODE_COUNT = 5;
/** The last machine is for the node that joins. */
export const MACHINE_COUNT = NODE_COUNT + 1;
export const SMALL_DISK_INDEX = 4;
/** hutch reserves up to half of a disk, and etcd allocates 128 MB for its log at once. */
const SMALL_DISK_MIB = 512;

/** Waiting does not help against this error. */
export class NotRunning extends Error {}

export interface Site {
  /** The name by which the janitor finds everything. */
  readonly run: string;
  readonly logDirectory: string;
  readonly whyNot: Pick<Abilities, "namespaces" | "smallDisk">;
}

/** @param place of the store among those of the run, each of which has its own namespaces */
export async function makeMachines(site: Site, store: string, place: number): Promise<Machine[]> {
  const ports = site.whyNot.namespaces === undefined ? [] : freePorts(MACHINE_COUNT);
  const machines = Array.from(
    { length: MACHINE_COUNT },
    (_, index) => new Machine(site, store, place * MACHINE_COUNT + index, ports[index]),
  );
  const small = machines[SMALL_DISK_INDEX]!;
  if (site.whyNot.smallDisk === undefined)
    small.disk = await SmallDisk.make(small.directory, SMALL_DISK_MIB);
  return machines;
}

export class Machine {
  readonly name: string;
  readonly clientAddress: string;
  readonly peerAddress: string;
  readonly directory: string;
  disk: SmallDisk | undefined;
  /** For a node that checks tokens. */
  credentials: Record<string, string> = {};
  readonly #host: string;
  readonly #hub: string;
  readonly #namespace: string | undefined;
  readonly #logPrefix: string;
  #child: Bun.Subprocess | undefined;
  #startCount = 0;

  /** @param loopback the ports of a machine without a namespace */
  constructor(site: Site, store: string, index: number, loopback: Ports | undefined) {
    this.name = `n${(index % MACHINE_COUNT) + 1}`;
    this.#host = loopback === undefined ? addressOf(index) : "127.0.0.1";
    this.#hub = hubOf(site.run);
    this.#namespace = loopback === undefined ? nodeOf(site.run, index) : undefined;
    this.clientAddress = `${this.#host}:${loopback?.client ?? CLIENT_PORT}`;
    this.peerAddress = `${this.#host}:${loopback?.peer ?? PEER_PORT}`;
    this.directory = join(directoryOf(site.run), `${store}-${this.name}`);
    this.#logPrefix = join(site.logDirectory, `${store}-${this.name}`);
  }

  get url(): string {
    return `http://${this.clientAddress}`;
  }

  get isRunning(): boolean {
    return this.#child?.exitCode === null && this.#child.signalCode === null;
  }

  start(command: readonly string[]): void {
    mkdirSync(this.directory, { recursive: true });
    const placed = this.#namespace === undefined ? command : entering(this.#namespace, command);
    this.#child = spawnServer(placed, `${this.#logPrefix}-${++this.#startCount}.log`);
  }

  signal(signal: NodeJS.Signals): void {
    this.#child?.kill(signal);
  }

  /** Sends a GET, or a POST if there is a body. Throws unless the node responds with success. */
  async ask(path: string, body?: object): Promise<Response> {
    if (!this.isRunning) throw new NotRunning(`${this.name} does not run`);
    const headers = { ...this.credentials, ...(body && { "Content-Type": "application/json" }) };
    const post = body && {
      method: "POST",
      body: JSON.stringify(body),
      signal: AbortSignal.timeout(CHANGE_MS_MAX),
    };
    const response = await asks(this.url + path, { ...post, headers, keepalive: false });
    if (response === undefined) throw new Error(`${this.name} does not respond`);
    if (response.ok) return response;
    throw new Error(`${this.name} ${path}: ${response.status} ${(await response.text()).trim()}`);
  }

  /** The caller names the shape that the store documents. */
  async json<Answer>(path: string, body?: object): Promise<Answer> {
    return (await (await this.ask(path, body)).json()) as Answer;
  }

  /** The router drops the outgoing packets, because a local rule would give the sender an error. */
  withoutPackets(work: () => Promise<void>): Promise<void> {
    return this.#dropping(this.#hub, `ip saddr ${this.#host}`, () =>
      this.#dropping(this.#namespace!, "iifname eth0", work),
    );
  }

  /** The loss hits both directions, and clients as well as peers. */
  losingPackets(percent: number, work: () => Promise<void>): Promise<void> {
    const chance = `numgen random mod 100 < ${percent}`;
    return this.#dropping(this.#hub, `ip saddr ${this.#host} ${chance}`, () =>
      this.#dropping(this.#namespace!, `iifname eth0 ${chance}`, work),
    );
  }

  /** Accepted connections fall silent too. Datagrams and the node's own connections still work. */
  withoutTcp(work: () => Promise<void>): Promise<void> {
    const match = `iifname eth0 tcp dport { ${CLIENT_PORT}, ${PEER_PORT} }`;
    return this.#dropping(this.#namespace!, match, work);
  }

  async #dropping(namespace: string, match: string, work: () => Promise<void>): Promise<void> {
    const nft = entering(namespace, ["nft", "-f", "-"]);
    const table = `table ip fault_${this.#host.replaceAll(".", "_")}`;
    const chain = `chain arriving { type filter hook prerouting priority 0; ${match} drop; }`;
    await run(nft, `${table} {\n${chain}\n}\n`);
    try {
      await work();
    } finally {
      await run(nft, `delete ${table}\n`);
    }
  }
}
