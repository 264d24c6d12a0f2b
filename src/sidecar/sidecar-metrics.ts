/** The few metrics of a sidecar. They name no bucket, key or token, so they need no token. */
import { metricsText } from "../base/telemetry/exposition.ts";
import { type Counter, type Family, Metrics } from "../base/telemetry/metrics.ts";
import { shownUrl } from "../client/wire/node-url.ts";
import type { Nodes } from "./nodes.ts";

const PLAIN_TEXT = "text/plain; version=0.0.4; charset=utf-8";

export type SidecarReadings = Readonly<Record<"requests" | "streams" | "hotHits", () => number>>;

export class SidecarMetrics {
  readonly all: Metrics = new Metrics();
  readonly requests: Counter;
  readonly errors: Family<Counter>;

  constructor(nodes: Nodes, read: SidecarReadings) {
    const { all } = this;
    this.requests = all.counter("hutch_sidecar_requests", "Requests of callers").of();
    this.errors = all.counter(
      "hutch_sidecar_errors",
      "Problems that the sidecar has reported itself",
      "code",
    );
    all.count("hutch_sidecar_hot_hits", "Reads that were served from memory", read.hotHits);
    all.gauge("hutch_sidecar_waiting_requests", "Requests that wait for a node", read.requests);
    all.gauge("hutch_sidecar_streams", "Open watches and other streamed responses", read.streams);
    all.gauge("hutch_sidecar_nodes", "Addresses of nodes, given or learned", () => nodes.pool.size);
    all.gauges(
      "hutch_sidecar_node_up",
      "1 if the sidecar uses the address; 0 from a failure or a silence until its next response",
      ["node", "address"],
      () =>
        nodes.pool.nodes.map(({ id, url, isBalancer, health }) => [
          [isBalancer ? "" : id, shownUrl(url)],
          Number(health.state === "up"),
        ]),
    );
    all.gauge(
      "hutch_sidecar_layout_version",
      "The layout that it routes by; 0 without the ring",
      () => nodes.layoutVersion,
    );
  }

  answer(headers: Record<string, string>): Response {
    return new Response(metricsText(this.all, "plain"), {
      headers: { ...headers, "Content-Type": PLAIN_TEXT },
    });
  }
}
