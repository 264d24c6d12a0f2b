/**
 * Keys of ordinary buckets: Dynamo-style quorum reads (`client-reads.ts`) and writes (`choose-coordinator.ts`). A
 * linked bucket also sends its writes to the other clusters, and asks them at `EACH_QUORUM`.
 */
import { defineCounters } from "../../../base/telemetry/counters.ts";
import type { Metrics } from "../../../base/telemetry/metrics.ts";
import { type Waiter, promised, settle } from "../../../base/concurrency/waiter.ts";
import type { Record } from "../../../causality/record.ts";
import type { ExplainAnswer } from "../../../administration/reports.ts";
import type { ReadRequest, ReadResult } from "../../../quorum/operation.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import type { EarlyResponses } from "../request/early-responses.ts";
import type { Topics } from "../../peers/topics.ts";
import { explainKey } from "../request/explain.ts";
import type { KeyProtocol } from "../request/key-protocol.ts";
import type { CoordinatedWrite, PendingWrite } from "../request/pending-write.ts";
import { ClientReads } from "./client-reads.ts";
import { ReplicatedRoute, coordinateForwarded } from "./choose-coordinator.ts";
import { WriteCoordination } from "./coordinate-put.ts";
import type { Coordination } from "./coordination.ts";
import { FallbackActor, LEASE } from "./fallback-actor.ts";
import { importState } from "./import-state.ts";
import type { LinkedClusters } from "./linked-clusters.ts";
import { TouchRoute, touchState } from "./touch-state.ts";
import { nameRoute } from "./write-identity.ts";

export class ReplicatedKeys implements KeyProtocol {
  readonly reads: ClientReads;
  readonly fallbackActor: FallbackActor;
  readonly #shared: Coordination;
  readonly #here: WriteCoordination;

  constructor(shared: Coordination) {
    this.#shared = shared;
    this.reads = new ClientReads(shared);
    this.fallbackActor = new FallbackActor(shared.node);
    shared.node.data.state.afterDamage(LEASE, () => this.fallbackActor.leaseAnew());
    shared.node.data.state.afterRestore(LEASE, () => this.fallbackActor.leaseAnew());
    this.#here = new WriteCoordination(shared, this.fallbackActor);
  }

  link(clusters: LinkedClusters): void {
    this.#here.linked = clusters;
  }

  get topics(): Topics {
    return this.early.topics;
  }

  get early(): EarlyResponses {
    return this.#here.early;
  }

  defineMetrics(metrics: Metrics): void {
    defineCounters(metrics, "read_repair", "Read repair", () => this.#shared.repairs.counters);
  }

  read(place: KeyPlace, key: Uint8Array, request: ReadRequest): ReadResult | Promise<ReadResult> {
    if (request.consistency.level === "EACH_QUORUM" && place.bucket.properties.links.length > 0)
      return this.#readEverywhere(place, key, request);
    return this.reads.read(place, request);
  }

  /** The state of the linked clusters is stored on a local quorum before a client sees it. */
  async #readEverywhere(
    place: KeyPlace,
    key: Uint8Array,
    request: ReadRequest,
  ): Promise<ReadResult> {
    await this.#here.linked?.bring(place.bucket, key, request.timeoutMs);
    const answer = await this.reads.read(place, request);
    answer.freshness = -1;
    return answer;
  }

  write(write: PendingWrite, waiter: Waiter<CoordinatedWrite>): void {
    if (write.request.kind === "touch") return settle(waiter, this.#touch(write));
    nameRoute(this.#shared.node, write);
    if (write.place.bucket.properties.links.length > 0) settle(waiter, this.#writeLinked(write));
    else new ReplicatedRoute(this.#here, write, waiter).begin();
  }

  async #touch(write: PendingWrite): Promise<CoordinatedWrite> {
    const linked = write.place.bucket.properties.links.length > 0 ? this.#here.linked : undefined;
    if (write.request.consistency.level === "EACH_QUORUM") linked?.expectAll(write.place.bucket);
    const touched = await promised<CoordinatedWrite>((waiter) =>
      new TouchRoute(this.#shared.node, write, (own) => this.#touchHere(own), waiter).begin(),
    );
    await linked?.tell(write, touched);
    return touched;
  }

  #touchHere(write: PendingWrite): Promise<CoordinatedWrite> {
    return touchState(this.#shared, write, (update) =>
      promised((waiter) => this.write(update, waiter)),
    );
  }

  #routed(write: PendingWrite): Promise<CoordinatedWrite> {
    return promised((waiter) => new ReplicatedRoute(this.#here, write, waiter).begin());
  }

  async #writeLinked(write: PendingWrite): Promise<CoordinatedWrite> {
    if (write.request.consistency.level === "EACH_QUORUM")
      this.#here.linked?.expectAll(write.place.bucket);
    const written = await this.#routed(write);
    // A write that only fallback nodes hold is sent to other clusters once a replica has it.
    if (written.acks.primary > 0) await this.#here.linked?.tell(write, written);
    return written;
  }

  writeForwarded(write: PendingWrite, waiter: Waiter<CoordinatedWrite>): void {
    if (write.request.kind === "touch") settle(waiter, this.#touchHere(write));
    else coordinateForwarded(this.#here, write, waiter);
  }

  /** The record is merged, so a later write becomes its sibling or supersedes it. The caller has verified it. */
  async import(place: KeyPlace, _key: Uint8Array, record: Record): Promise<boolean> {
    await importState(this.#shared, { place, record, isVerified: true, isPaged: true });
    return true;
  }

  explain(place: KeyPlace): Promise<ExplainAnswer> {
    return explainKey(this.#shared.node, place);
  }
}
