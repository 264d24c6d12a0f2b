/** All trees that this node ships for one layout version, and how far it has come. */
import { messageOf } from "../../../base/errors.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { boundsIn } from "../../local/keyspace/partition-scan.ts";
import { forEachConcurrently } from "../../peers/pacing/for-each-concurrently.ts";
import type { AntiEntropy } from "../../repair/anti-entropy/anti-entropy.ts";
import type { ExchangeCalls } from "../../repair/anti-entropy/exchange-calls.ts";
import { isSharedWith } from "../../repair/anti-entropy/held-trees.ts";
import { ShipSender } from "./ship-sender.ts";

/** Concurrent shipments. A receiver accepts no more. */
const SHIPMENTS_MAX = 3;

/** A partition that goes to another node. */
export interface Push {
  readonly partition: number;
  readonly target: NodeId;
  /** This node is the first live replica of the partition. */
  readonly isFirst: boolean;
}

/** In bytes of this node's SSTables. Each partition counts on its first live replica alone. */
export interface ShippedBytes {
  readonly doneBytes: number;
  readonly totalBytes: number;
}

const nameOf = ({ partition, target }: Push): string => `${partition}/${target}`;

export class Shipments {
  readonly version: number;
  readonly #antiEntropy: AntiEntropy;
  /** The size of each push when it was first planned, by name. */
  readonly #bytes = new Map<string, number>();
  readonly #shipped = new Set<string>();
  readonly #running = new Map<
    Push,
    { readonly sender: ShipSender; readonly calls: ExchangeCalls }
  >();
  #pushes: readonly Push[] = [];
  readonly #spares: SharedArrayBuffer[] = [];
  #endedBytesSent = 0;

  constructor(antiEntropy: AntiEntropy, version: number) {
    this.#antiEntropy = antiEntropy;
    this.version = version;
  }

  /** On the network. */
  get bytesSent(): number {
    return this.#running
      .values()
      .reduce((sum, { calls }) => sum + calls.result.bytesSent, this.#endedBytesSent);
  }

  progress(): ShippedBytes {
    let [doneBytes, totalBytes] = [0, 0];
    for (const push of this.#pushes.filter(({ isFirst }) => isFirst)) {
      const bytes = this.#bytes.getOrInsertComputed(nameOf(push), () => this.#bytesBefore(push));
      const cursor = this.#running.get(push)?.sender.cursor;
      totalBytes += bytes;
      if (this.#shipped.has(nameOf(push))) doneBytes += bytes;
      else if (cursor !== undefined && cursor.length > 0)
        doneBytes += Math.min(bytes, this.#bytesBefore(push, cursor));
    }
    return { doneBytes, totalBytes };
  }

  #bytesBefore({ partition }: Push, cursor?: Uint8Array): number {
    return this.#antiEntropy.side.node.store.ranges.bytesIn(boundsIn(partition, undefined, cursor));
  }

  /**
   * Returns false if it must be retried. The partitions of which this node is the first replica go first. It takes
   * the others from the end, where their own senders arrive last. A target that fails does not hold up the others.
   */
  async run(pushes: readonly Push[], mayContinue: () => boolean): Promise<boolean> {
    this.#pushes = pushes;
    const open = pushes.filter((push) => !this.#shipped.has(nameOf(push)));
    const ordered = [
      ...open.filter(({ isFirst }) => isFirst),
      ...open.filter(({ isFirst }) => !isFirst).reverse(),
    ];
    const failed = new Set<NodeId>();
    await forEachConcurrently(SHIPMENTS_MAX, ordered, async (push) => {
      if (failed.has(push.target) || !mayContinue()) return;
      try {
        if (await this.#ship(push, mayContinue)) return void this.#shipped.add(nameOf(push));
      } catch (thrown) {
        this.#antiEntropy.side.node.logger.info("handover_waits", {
          ...push,
          reason: messageOf(thrown),
        });
      }
      failed.add(push.target);
    });
    this.#spares.length = 0;
    return failed.size === 0 && mayContinue();
  }

  /** Ships the trees of which the target is a new replica. */
  async #ship(push: Push, mayContinue: () => boolean): Promise<boolean> {
    const { side } = this.#antiEntropy;
    const { partition, target } = push;
    for (const n of side.node.cluster.copies.all()) {
      const tree = { partition, n };
      if (
        !isSharedWith(side.node, target, tree) ||
        side.node.view.owners(partition, n).includes(target)
      )
        continue;
      const calls = this.#antiEntropy.callsTo(target);
      const sender = new ShipSender(side, calls, tree, this.version, mayContinue);
      this.#running.set(push, { sender, calls });
      try {
        if (!(await sender.run(this.#spares)) || !mayContinue()) return false;
      } finally {
        this.#running.delete(push);
        this.#endedBytesSent += calls.result.bytesSent;
      }
    }
    return true;
  }
}
