/** The cost of a restore and of an import of an export, with all members up and beside a dead one. */
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { tapped } from "../../../src/simulator/wiretap.ts";

const ROUND_TRIP_MS = 2;
const SYNC_MS = 2;
const NDJSON = { "Content-Type": "application/x-ndjson" };
const FLAGS = { memtableBytes: "8MiB", walSegmentBytes: "8MiB", memtableAgeMs: "1h" };

export interface Cost {
  /** Requests between nodes. */
  readonly requests: number;
  readonly syncs: number;
  /** Simulated time, which counts the serial round trips and syncs. */
  readonly ms: number;
}

export class Transfers {
  readonly cluster: SimCluster;
  readonly #keyCount: number;
  readonly #lines: string;
  #requestCount = 0;

  constructor(nodes: number, keyCount: number, further: object = {}) {
    const count = (_: unknown, isReply: boolean): void => void (isReply || this.#requestCount++);
    const wrapPeers = (ports) => tapped(ports, () => undefined, count);
    const flags = { ...FLAGS, repairIntervalMs: "1d", ...further };
    const cluster = new SimCluster("pages beside dead", { nodes, flags, wrapPeers }).form();
    this.cluster = cluster;
    this.#keyCount = keyCount;
    cluster.request(0, "/v1/kv/source/k", { method: "PUT", body: "v" });
    const line = cluster.request(0, "/v1/export/source").text.split("\n")[0]!;
    const lineOf = (at: number): string => `${line.replace('"key":"k"', `"key":"k${at}"`)}\n`;
    this.#lines = Array.from({ length: keyCount }, (_, at) => lineOf(at)).join("");
    cluster.world.network.disturb({ delayMs: ROUND_TRIP_MS / 2 });
    for (const { disk } of cluster.machines)
      disk.faults.syncDelayMs = { min: SYNC_MS, max: SYNC_MS };
  }

  killLast(): void {
    const { cluster } = this;
    cluster.crash(cluster.present.at(-1)!);
    const isDown = () => cluster.clusterOf(0).local.view.down.length === 1;
    cluster.waitFor("the member is marked down", isDown, 60_000);
    cluster.world.run(2000);
  }

  costOf(kind: "restore" | "import", bucket: string): Cost {
    const { cluster } = this;
    const nowMs = Math.floor(cluster.clusterOf(0).local.nowMs());
    const path =
      kind === "restore"
        ? `/v1/restore/${bucket}?from=${nowMs}&until=${nowMs}`
        : `/v1/import/${bucket}?counts=1`;
    const before = this.#totals();
    const { text } = cluster.request(0, path, {
      method: "POST",
      headers: NDJSON,
      body: this.#lines,
    });
    if (!text.includes(`"restored":${this.#keyCount}`)) throw cluster.broken(`${path}: ${text}`);
    const after = this.#totals();
    return {
      requests: after.requests - before.requests,
      syncs: after.syncs - before.syncs,
      ms: after.ms - before.ms,
    };
  }

  #totals(): Cost {
    const { cluster } = this;
    const syncs = cluster.present
      .filter((index) => cluster.isUp(index))
      .reduce((sum, index) => sum + cluster.node(index).inside.store.stats().walSyncs, 0);
    return { requests: this.#requestCount, syncs, ms: cluster.nowMs };
  }
}
