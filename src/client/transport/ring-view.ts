/**
 * The replicas of a key, from a recent copy of the ring, so that a request can go to one of them
 * and save a hop.
 *
 *   /v1/cluster        layout version, asked for every `REFRESH_MS` while there are requests; where it has changed:
 *   /v1/cluster/ring   replicas of each partition and their addresses, in the compact form
 *
 * It is only ever a hint: no request waits for it, a node that is not a replica forwards, and where
 * the ring cannot be read (a token without that right) requests go to
 * the nodes in turn.
 */

import { CLUSTER_HEADER, clusterTagOf } from "../../base/cluster-tag.ts";
import { groupOf, partitionOfKey } from "./key-partition.ts";
import type { NodePool } from "./node-pool.ts";
import type { Platform } from "../platform/platform.ts";
import { probe } from "./probe.ts";
import { readJson } from "../wire/readings.ts";
import type { Transport } from "./transport.ts";

const REFRESH_MS = 30_000;
/**
 * The delay after a failure. A refresh that never ends (in a worker whose request is over) is
 * abandoned after it too.
 */
const REFRESH_AGAIN_MS = 5000;
/** Concurrent probes. The other nodes of a large cluster are probed when a key needs them. */
const PROBES_MAX = 16;

interface Ring {
  readonly layoutVersion: number;
  readonly partitionBits: number;
  /** Node ids, best first. */
  readonly replicasOf: (partition: number) => readonly string[];
}

export class RingView {
  readonly #transport: Transport;
  readonly #pool: NodePool;
  readonly #platform: Platform;
  readonly #protocol: string;
  #ring: Ring | undefined;
  #dueMs = -Infinity;
  #turn = 0;
  /** The cluster of the ring (`cluster-tag.ts`). */
  #cluster = "";
  /** The addresses of the ring, without those that a probe has found useless. */
  #addresses = new Map<string, string>();
  /** Those of them that have not been probed since the last refresh. */
  #unprobed = new Map<string, string>();
  #probes = 0;

  /** @param protocol of the node addresses, which the cluster reports without one: `http:` or `https:` */
  constructor(transport: Transport, pool: NodePool, platform: Platform, protocol: string) {
    this.#transport = transport;
    this.#pool = pool;
    this.#platform = platform;
    this.#protocol = protocol;
  }

  /** The version that is followed; 0 while none is known. */
  get layoutVersion(): number {
    return this.#ring?.layoutVersion ?? 0;
  }

  /**
   * The ids of a key's replicas, with the preferred one first; none while the ring is not known.
   *
   * The first replica coordinates a write without a context, so such a write goes there. Reads
   * rotate among the replicas.
   */
  ownersOf(bucket: string, key: string, isWrite: boolean): readonly string[] {
    // After a failure the old ring is kept, and a later request tries again.
    if (this.#platform.nowMs() >= this.#dueMs) this.refresh().catch(() => undefined);
    if (!this.#ring) return [];
    const { replicasOf, partitionBits } = this.#ring;
    const owners = replicasOf(partitionOfKey(bucket, groupOf(bucket, key) ?? key, partitionBits));
    for (const id of owners) if (this.#unprobed.has(id)) void this.#meet(id);
    if (isWrite || owners.length < 2) return owners;
    const start = this.#turn++ % owners.length;
    return [...owners.slice(start), ...owners.slice(0, start)];
  }

  /** @param isWhole reads the ring also if the layout is unchanged, for the nodes that have moved or returned */
  async refresh(isWhole?: boolean): Promise<void> {
    this.#dueMs = this.#platform.nowMs() + REFRESH_AGAIN_MS;
    // The shapes are those of docs/reference/rest.md; the responses come from nodes.
    const cluster = (await this.#read("/v1/cluster")) as { id?: string; layoutVersion: number };
    const tag = clusterTagOf(cluster.id ?? "");
    if (cluster.layoutVersion !== this.layoutVersion || tag !== this.#cluster || isWhole)
      await this.#readRing();
    this.#cluster = tag;
    this.#unprobed = new Map(this.#addresses);
    for (const id of this.#addresses.keys()) void this.#meet(id);
    this.#dueMs = this.#platform.nowMs() + REFRESH_MS;
  }

  #read(path: string): Promise<unknown> {
    return this.#transport.run(
      { method: "GET", path },
      { isWrite: false, awaitsNode: false },
      readJson,
    );
  }

  async #readRing(): Promise<void> {
    const ring = (await this.#read("/v1/cluster/ring?compact=1")) as CompactRing;
    const { layoutVersion, q, n, nodes, replicas } = ring;
    const up = nodes.filter(({ state }) => state === "up" || state === "syncing");
    this.#addresses = new Map(up.map(({ id, address }) => [id, `${this.#protocol}//${address}`]));
    this.#ring = {
      layoutVersion,
      partitionBits: Math.log2(q),
      replicasOf: (partition) =>
        replicas.slice(partition * n, partition * n + n).map((at) => nodes[at]!.id),
    };
  }

  /**
   * Adds a node once it has confirmed its name and its cluster. From here, its address may lead nowhere, or to a node
   * of another cluster with the same name. A starting or foreign one is asked again after the next refresh.
   * Never rejects.
   */
  async #meet(id: string): Promise<void> {
    const url = this.#unprobed.get(id);
    if (url === undefined || this.#probes >= PROBES_MAX) return;
    this.#unprobed.delete(id);
    if (this.#pool.knows(id)) return;
    this.#probes++;
    const answer = await probe(this.#platform, `${url}/healthz`);
    this.#probes--;
    const tag = answer?.headers.get(CLUSTER_HEADER);
    if (tag && tag !== this.#cluster) return;
    if (tag && answer?.headers.get("X-Node") === id) this.#pool.learn(id, url, tag);
    else if (this.#addresses.get(id) === url) this.#addresses.delete(id);
  }
}

interface CompactRing {
  readonly layoutVersion: number;
  readonly q: number;
  readonly n: number;
  readonly nodes: readonly NodeAnswer[];
  readonly replicas: readonly number[];
}

interface NodeAnswer {
  readonly id: string;
  readonly address: string;
  readonly state: string;
}
