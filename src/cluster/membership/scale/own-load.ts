/** This node's load, measured once a second and reported to other nodes on request (`load-message.ts`). */
import { HutchError } from "../../../base/errors.ts";
import { Histogram, type Metrics } from "../../../base/telemetry/metrics.ts";
import type { Disk } from "../../../ports/disk.ts";
import type { LoadMeter } from "../../../ports/load-meter.ts";
import type { MemoryPressure } from "../../../ports/memory.ts";
import type { Timer } from "../../../ports/clock.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import type { Mechanism } from "../../local/node/mechanism.ts";
import type { Topics } from "../../peers/topics.ts";
import { LoadHistory, SLOT_MS } from "./load-history.ts";
import { LOAD_ANSWER, LOAD_QUESTION, type LoadAnswer, type LoadQuestion } from "./load-message.ts";

type NodeParts = NodeWith<"clock" | "store" | "data" | "view">;

/** The metrics in which the REST API counts its requests (`http/request/http-counters.ts`). */
const REQUEST_TIMES: readonly string[] = ["hutch_http_kv_seconds", "hutch_http_request_seconds"];

export interface LoadPorts {
  readonly disk: Pick<Disk, "space">;
  /** Omitted if the load is not measured. The node then reports that it does not know. */
  readonly load?: LoadMeter;
  readonly memory?: MemoryPressure;
}

export class OwnLoad implements Mechanism {
  readonly topics: Topics = {
    load: async (body) => {
      const answer = this.answer(LOAD_QUESTION.decode(body));
      if (answer !== undefined) return LOAD_ANSWER.encode(answer);
      throw new HutchError(
        "not-implemented",
        "Cannot report the load of the node: it is not measured",
      );
    },
  };
  private readonly node: NodeParts;
  private readonly ports: LoadPorts;
  private readonly metrics: Metrics;
  private readonly history: LoadHistory;
  private busy = 0;
  private requests = 0;
  private measuredMs: number;
  /** The last layout change that this process has seen. */
  private changedMs: number;
  private layoutVersion: number;
  private timer: Timer | undefined;

  /** @param metrics the node's metrics, in which the REST API counts */
  constructor(node: NodeParts, ports: LoadPorts, metrics: Metrics) {
    const nowMs = node.clock.monoMs();
    this.node = node;
    this.ports = ports;
    this.metrics = metrics;
    this.history = new LoadHistory(nowMs);
    this.measuredMs = nowMs;
    this.changedMs = nowMs;
    this.layoutVersion = node.view.layout.version;
  }

  start(): void {
    if (this.ports.load !== undefined) this.measureLater(this.ports.load);
  }

  stop(): void {
    this.timer?.cancel();
  }

  defineMetrics(metrics: Metrics): void {
    metrics.gauge(
      "hutch_busy_ratio",
      "Fraction of the last second for which the request thread was busy; 0.6 counts as full",
      () => this.busy,
    );
  }

  /** Returns `undefined` if the load is not measured. */
  answer({ spanSeconds, spanCount }: LoadQuestion): LoadAnswer | undefined {
    const { load, disk, memory } = this.ports;
    const { store, clock } = this.node;
    // A history with gaps must not scale the cluster.
    if (load === undefined || store.readingJobs.failed.includes("load")) return undefined;
    const { hints } = this.node.data;
    const bytes = store.stats().usedBytes;
    return {
      spans: this.history.spans(spanSeconds * SLOT_MS, spanCount),
      bytes,
      // Disk space used by other programs is no reason for more nodes.
      diskBytes: bytes + disk.space().freeBytes,
      memoryBytes: memory?.limitBytes ?? 0,
      hints: hints.targets().reduce((sum, target) => sum + hints.heldFor(target).count, 0),
      settledSeconds: (clock.monoMs() - this.changedMs) / SLOT_MS,
      idleCores: load.idleCores(),
    };
  }

  private measureLater(load: LoadMeter): void {
    this.timer = this.node.clock.after(SLOT_MS, () => {
      void this.node.store.readingJobs.run("load", () => this.measure(load));
      this.measureLater(load);
    });
  }

  private measure(load: LoadMeter): void {
    const { clock, view } = this.node;
    const nowMs = clock.monoMs();
    const answered = this.answeredRequests();
    const requests = ((answered - this.requests) * 1000) / Math.max(1, nowMs - this.measuredMs);
    const { busy, memory } = load.measure();
    this.history.note(nowMs, { busy, memory, requests });
    this.busy = busy;
    this.requests = answered;
    this.measuredMs = nowMs;
    if (view.isChanging || view.layout.version !== this.layoutVersion) this.changedMs = nowMs;
    this.layoutVersion = view.layout.version;
  }

  /** The total number of client requests. */
  private answeredRequests(): number {
    let requests = 0;
    for (const { name, entries } of this.metrics.list())
      if (REQUEST_TIMES.includes(name))
        for (const [, times] of entries()) if (times instanceof Histogram) requests += times.count;
    return requests;
  }
}
