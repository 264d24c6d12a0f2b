/** Wires up this node's part in layout changes: the layout state, votes, joins and handovers. */
import type { Waiter } from "../../../base/concurrency/waiter.ts";
import type { Mechanism } from "../../local/node/mechanism.ts";
import type { Topics } from "../../peers/topics.ts";
import type { Metrics } from "../../../base/telemetry/metrics.ts";
import { HutchError } from "../../../base/errors.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { AntiEntropy } from "../../repair/anti-entropy/anti-entropy.ts";
import type { BucketExchange } from "../../local/node/bucket-exchange.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import type { PeerReply, PeerRequest } from "../../peers/peer-messages.ts";
import { BUCKET_BYTES, BUCKET_BYTES_QUESTION, ownBucketBytes } from "./bucket-bytes.ts";
import { takeAttempts } from "./hand-over-attempts.ts";
import { Handover } from "./handover.ts";
import { LayoutJoin } from "./layout-join.ts";
import { LayoutManager } from "./layout-manager.ts";
import { ShipReceiver } from "../shipping/ship-receiver.ts";
import { TransferMeter } from "./transfer-meter.ts";

/**
 * The requests whose sender has chosen this node by its own layouts, and counts the reply. The fence keeps a member
 * that was passed over from completing a quorum of old replicas, which the new ones would never hear of.
 *
 * `coordinate` is not among them, for any kind of bucket. Its sender counts nothing: the receiver gathers the quorum
 * under its own layouts, and meets the fence itself if those are stale. Fencing the reply would deny a stored write.
 */
const FENCED: ReadonlySet<PeerRequest["kind"]> = new Set<PeerRequest["kind"]>([
  "read",
  "claim",
  "merge",
  "hint",
  "range",
  "page",
  "point",
  "strong",
  "changes",
  "inventory",
  "link",
]);

export class RingChange implements Mechanism {
  readonly topics: Topics;
  readonly layouts: LayoutManager;
  readonly handover: Handover;
  readonly meter: TransferMeter;
  readonly joining: LayoutJoin;
  private readonly receiver: ShipReceiver;
  private readonly node: LocalNode;

  constructor(node: LocalNode, antiEntropy: AntiEntropy, buckets: BucketExchange) {
    this.handover = new Handover(node, antiEntropy);
    this.layouts = new LayoutManager(node, this.handover, buckets);
    this.meter = new TransferMeter(node, this.handover, antiEntropy);
    this.layouts.ticked.on(() => this.meter.sample());
    this.joining = new LayoutJoin(node, this.layouts);
    this.receiver = new ShipReceiver(antiEntropy.side);
    this.node = node;
    const { layouts, joining, receiver } = this;
    this.topics = {
      propose: (body) => layouts.votes.answer(body),
      join: (body) => joining.answer(body),
      joins: async () => joining.admission.answer(),
      ship: (body, from, budgetMs) => receiver.answer(body, from, budgetMs),
      attempts: (body) => takeAttempts(node, body),
      space: async (body) =>
        BUCKET_BYTES.encode(await ownBucketBytes(node, BUCKET_BYTES_QUESTION.decode(body))),
      layout: (body, from) => layouts.answer(body, from),
    };
  }

  start(): void {
    this.layouts.start();
    this.joining.start();
  }

  stop(): void {
    this.joining.stop();
    this.layouts.stop();
    this.receiver.stop();
  }

  /** A node that has left the cluster may only exchange layouts, to learn that. Throws `unavailable`. */
  admit(request: PeerRequest, from: NodeId): void {
    this.fence(request, from);
    const isAboutLayouts = request.kind === "exchange" && request.topic === "layout";
    if (isAboutLayouts || !this.layouts.isRemoved(from)) return;
    throw new HutchError(
      "unavailable",
      "Cannot respond: the node left the cluster; start it with an empty data directory to join again",
    );
  }

  /** A request may be stored only after its sender was passed over and this node has handed over. */
  fenced(request: PeerRequest, from: NodeId, waiter: Waiter<PeerReply>): Waiter<PeerReply> {
    return this.node.view.isChanging ? this.fencedAgain(request, from, waiter) : waiter;
  }

  private fencedAgain(
    request: PeerRequest,
    from: NodeId,
    waiter: Waiter<PeerReply>,
  ): Waiter<PeerReply> {
    return {
      resolve: (reply) => {
        try {
          this.fence(request, from);
        } catch (thrown) {
          return waiter.reject(thrown);
        }
        waiter.resolve(reply);
      },
      reject: (thrown) => waiter.reject(thrown),
    };
  }

  /** A member that was passed over gets no quorum under its old layouts (passed over). Throws `unavailable`. */
  private fence({ kind }: PeerRequest, from: NodeId): void {
    const { current } = this.layouts;
    if (!current.isStale(from) || !FENCED.has(kind)) return;
    this.layouts.differs(from);
    throw new HutchError(
      "unavailable",
      "Cannot respond: the layout changed while the node was down; update it to layout version " +
        `${current.newest.version} first`,
    );
  }

  defineMetrics(metrics: Metrics): void {
    const { handover, layouts } = this;
    this.meter.defineMetrics(metrics);
    metrics.gauge(
      "hutch_layout_version",
      "Newest layout version",
      () => layouts.current.newest.version,
    );
    metrics.gauge(
      "hutch_handover_partitions",
      "Partitions that this node has to hand over to new replicas in the current or last layout " +
        "change",
      () => handover.total,
    );
    metrics.gauge(
      "hutch_handover_partitions_done",
      "Partitions of that handover that their new replicas have received",
      () => handover.done,
    );
    metrics.count(
      "hutch_handover_sent_bytes",
      "Bytes sent to new replicas of partitions",
      () => handover.bytesSentEver,
    );
    const { counters } = this.node.store.ingestion;
    metrics.count(
      "hutch_handover_ingested_bytes",
      "Bytes of the SSTables that this node has written directly from records shipped to it",
      () => counters.bytes,
    );
  }
}
