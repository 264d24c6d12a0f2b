/** Measures this node's handover and catch-up for operators. No decision depends on these figures. */
import type { Progress } from "../../../administration/reports.ts";
import { type HandoverProgress, secondsLeftOf } from "../../../administration/transfers.ts";
import type { Metrics } from "../../../base/telemetry/metrics.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import type { AntiEntropy } from "../../repair/anti-entropy/anti-entropy.ts";
import type { Handover } from "./handover.ts";

/** A rate covers this many samples, which is a minute. The oldest one is dropped. */
const SAMPLES_MAX = 30;

export class TransferMeter {
  /** The latest samples; `undefined` while there is no such work. */
  handover: HandoverProgress | undefined;
  catchUp: Progress | undefined;
  readonly #node: LocalNode;
  readonly #handover: Handover;
  readonly #antiEntropy: AntiEntropy;
  readonly #bytes = new Rate();
  readonly #exchanges = new Rate();
  readonly #trees = new Rate();

  constructor(node: LocalNode, handover: Handover, antiEntropy: AntiEntropy) {
    this.#node = node;
    this.#handover = handover;
    this.#antiEntropy = antiEntropy;
  }

  sample(): void {
    const { view, clock } = this.#node;
    const nowMs = clock.monoMs();
    const trees = this.#antiEntropy.catchingUp;
    this.catchUp = trees && this.#trees.add(trees, nowMs, trees.done, trees.total);
    const { shipments, done, total } = this.#handover;
    this.handover = undefined;
    if (!view.isChanging || shipments.version !== view.layout.version) return;
    const { doneBytes, totalBytes } = shipments.progress();
    this.handover = {
      version: shipments.version,
      bytes: this.#bytes.add(shipments, nowMs, doneBytes, totalBytes),
      exchanges: this.#exchanges.add(shipments, nowMs, done, total),
    };
  }

  defineMetrics(metrics: Metrics): void {
    metrics.gauge(
      "hutch_transfer_bytes",
      "Estimated size of this node's part in the running layout change",
      () => this.handover?.bytes.total ?? 0,
    );
    metrics.gauge(
      "hutch_transfer_done_bytes",
      "Bytes of that part that have been shipped",
      () => this.handover?.bytes.done ?? 0,
    );
    metrics.gauge(
      "hutch_catch_up_trees",
      "Merkle trees that this node has to compare before it serves again",
      () => this.catchUp?.total ?? 0,
    );
    metrics.gauge(
      "hutch_catch_up_trees_done",
      "Merkle trees of that catch-up that have been compared",
      () => this.catchUp?.done ?? 0,
    );
    metrics.gauge(
      "hutch_transfer_remaining_seconds",
      "Estimated time left for this node's catch-up or shipping; 0 if neither advances",
      () => {
        const progress = this.catchUp ?? this.handover?.bytes;
        return (progress && secondsLeftOf(progress)) ?? 0;
      },
    );
  }
}

class Rate {
  #work: object | undefined;
  #samples: { readonly atMs: number; readonly done: number }[] = [];

  /** The measurement begins anew for another `work`, and for as long as nothing is done. */
  add(work: object, atMs: number, done: number, total: number): Progress {
    const kept = work === this.#work && done > 0 ? this.#samples.slice(1 - SAMPLES_MAX) : [];
    this.#work = work;
    this.#samples = [...kept.filter((sample) => sample.done <= done), { atMs, done }];
    const first = this.#samples[0]!;
    const perSecond = atMs > first.atMs ? (1000 * (done - first.done)) / (atMs - first.atMs) : 0;
    return { done, total, perSecond };
  }
}
