/** A simulated cluster of whole nodes with the default timings, and the cost of each thing that happens in it. */
import { heapSize } from "bun:jsc";
import { partitionOfKey } from "../../../src/client/transport/key-partition.ts";
import type { Flags, SimClusterOptions } from "../../../src/simulator/cluster-config.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { type Sent, Traffic } from "./traffic.ts";

export interface Cost extends Sent {
  readonly virtualMs: number;
  /** Of the whole process, so it includes the simulator. */
  readonly cpuMs: number;
}

const PARTITIONS_PER_NODE = 10;
const CHANGE_MS_MAX = 600_000;
const BUCKET = "bench";
const VALUE = "v".repeat(100);
/** The last replica responds after the client has its response. */
const LAST_RESPONSE_MS = 20;
/** The runtime lets a heap double between full collections. Above this size, it may grow by `HEAP_GROWTH_MAX`. */
const LARGE_HEAP_BYTES = 2 * 1024 ** 3;
const HEAP_GROWTH_MAX = 1.4;
/** Measuring a heap takes time in proportion to its size. */
const MEASURE_EVERY_CPU_MS = 3000;
/** A larger cluster allocates gigabytes within one usual step of a wait. */
const LARGE_CLUSTER_NODES = 150;
const LARGE_CLUSTER_STEP_MS = 10;

/** Ten partitions for each node, as the manual recommends, rounded up to a power of two. */
export function partitionsFor(nodes: number): number {
  return 2 ** Math.ceil(Math.log2(Math.max(16, nodes * PARTITIONS_PER_NODE)));
}

export function flagsFor(partitions: number): Flags {
  return { preset: "lan", partitions: String(partitions) };
}

export function cpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

/** True if the node serves, and has one layout that contains all nodes. It sends no request. */
export function isAtRest(cluster: SimCluster, index: number): boolean {
  if (!cluster.isStarted(index)) return false;
  const { view } = cluster.clusterOf(index);
  if (view.isChanging || view.planned.size !== cluster.present.length) return false;
  return view.planned.keys().every((id) => view.isServing(id));
}

export class MeasuredCluster {
  readonly cluster: SimCluster;
  readonly traffic = new Traffic();
  private collectAtBytes = LARGE_HEAP_BYTES;
  private measureAtCpuMs = 0;

  constructor(nodes: number, partitions = partitionsFor(nodes), more: SimClusterOptions = {}) {
    const flags = { ...flagsFor(partitions), ...more.flags };
    this.cluster = new SimCluster(1, { ...more, nodes, flags, wrapPeers: this.traffic.wrap });
  }

  form(): Cost {
    return this.measure(() => {
      for (const index of this.cluster.present) this.cluster.start(index);
      this.waitForRest("the cluster forms");
    });
  }

  idle(forMs: number): Cost {
    return this.measure(() => this.cluster.world.run(forMs));
  }

  /** Sends each request to a replica of its key, which it chooses as `hutch/client` does. */
  requests(method: "PUT" | "GET", count: number): Cost {
    const { cluster } = this;
    const { view } = cluster.clusterOf(0);
    return this.measure(() => {
      for (let i = 0; i < count; i++) {
        const owners = view.owners(partitionOfKey(BUCKET, `k${i}`, Math.log2(view.layout.q)), 3);
        const owner = view.nameOf(owners[method === "PUT" ? 0 : i % owners.length]!);
        const init = method === "PUT" ? { method, body: VALUE } : { method };
        const path = `/v1/kv/${BUCKET}/k${i}`;
        const { status, text } = cluster.request(cluster.names.indexOf(owner), path, init);
        if (status >= 300) throw cluster.broken(`${method} ${path}`, `${status} ${text}`);
      }
      cluster.world.run(LAST_RESPONSE_MS);
    });
  }

  /** From the start of a new node until all nodes use the new layout alone. */
  join(): Cost {
    return this.measure(() => {
      this.cluster.add();
      this.waitForRest("a node joins");
    });
  }

  /** From SIGTERM until all nodes see the new process serving. */
  restart(index: number): Cost {
    const { cluster } = this;
    const { self } = cluster.clusterOf(index).view;
    const incarnationAt = (i: number): number => cluster.clusterOf(i).view.incarnationOf(self);
    const before = incarnationAt(index);
    return this.measure(() => {
      cluster.world.runUntil(cluster.stop(index));
      cluster.restart(index);
      const isKnown = (i: number): boolean => cluster.isStarted(i) && incarnationAt(i) > before;
      cluster.waitFor("a node restarts", () => cluster.present.every(isKnown), CHANGE_MS_MAX);
      this.waitForRest("a restarted node serves");
    });
  }

  private waitForRest(what: string): void {
    const { cluster } = this;
    const areAtRest = (): boolean => {
      this.collectLargeHeap();
      return cluster.present.every((index) => isAtRest(cluster, index));
    };
    const stepMs = cluster.present.length > LARGE_CLUSTER_NODES ? LARGE_CLUSTER_STEP_MS : undefined;
    cluster.waitFor(what, areAtRest, CHANGE_MS_MAX, stepMs);
  }

  private collectLargeHeap(): void {
    if (cpuMs() < this.measureAtCpuMs) return;
    this.measureAtCpuMs = cpuMs() + MEASURE_EVERY_CPU_MS;
    if (heapSize() < this.collectAtBytes) return;
    Bun.gc(true);
    this.collectAtBytes = Math.max(LARGE_HEAP_BYTES, HEAP_GROWTH_MAX * heapSize());
  }

  private measure(work: () => void): Cost {
    this.traffic.take();
    const [fromMs, fromCpuMs] = [this.cluster.nowMs, cpuMs()];
    work();
    const virtualMs = this.cluster.nowMs - fromMs;
    return { ...this.traffic.take(), virtualMs, cpuMs: cpuMs() - fromCpuMs };
  }
}
