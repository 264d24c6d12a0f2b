/**
 * A mechanism is a component that runs for the lifetime of a node. The mechanisms of a node form a list. They start in
 * order and stop in reverse order, and each declares its metrics and the peer requests that it handles.
 */
import type { Metrics } from "../../../base/telemetry/metrics.ts";
import type { Topics } from "../../peers/topics.ts";

export interface Mechanism {
  readonly topics?: Topics;
  start?(): void;
  /** The first step of a shutdown: no new work starts. Settles when the client requests in flight have ended. */
  stop?(): void | Promise<void>;
  /** Called after the last write. Settles when the mechanism's state is on disk. */
  close?(): Promise<void>;
  defineMetrics?(metrics: Metrics): void;
}

export class MechanismList {
  readonly topics: Topics;
  private readonly all: readonly Mechanism[];

  constructor(all: readonly Mechanism[]) {
    this.all = all;
    this.topics = Object.assign({}, ...all.map(({ topics }) => topics));
  }

  start(): void {
    for (const mechanism of this.all) mechanism.start?.();
  }

  /** Stops all at once, so that no mechanism restarts work that another has stopped. */
  async stop(): Promise<void> {
    await Promise.all(this.all.toReversed().map((mechanism) => mechanism.stop?.()));
  }

  async close(): Promise<void> {
    for (const mechanism of this.all.toReversed()) await mechanism.close?.();
  }

  defineMetrics(metrics: Metrics): void {
    for (const mechanism of this.all) mechanism.defineMetrics?.(metrics);
  }
}
