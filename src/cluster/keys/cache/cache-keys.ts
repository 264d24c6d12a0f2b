/**
 * The keys of cache buckets. A key has one replica, in the memory of its primary (`cache/cache-primary.ts`), which
 * decides every write. An evicted key is indistinguishable from one that never existed.
 *
 *   this node is the primary    it responds at once, and a read is synchronous
 *   another node is             it is asked with the same messages as a replica of an ordinary key
 *
 * While nodes disagree about the primary, a node that is asked in error refuses, and the requester looks it up again.
 */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { HutchError } from "../../../base/errors.ts";
import { type Waiter, promised, settle } from "../../../base/concurrency/waiter.ts";
import { type Dotted, type Record, decodeSingle } from "../../../causality/record.ts";
import { touchedPayload } from "../../../causality/touch.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { ExplainAnswer } from "../../../administration/reports.ts";
import {
  DEFAULT_EXPIRY,
  type ReadRequest,
  type ReadResult,
  isNever,
  ttlOfTouch,
} from "../../../quorum/operation.ts";
import { levelConsistency } from "../../../quorum/parse-consistency.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import { CacheReports } from "./cache-reports.ts";
import { AGAIN_MS, CacheRoute, isAppliedAlready, isOutOfTurn, noAnswer } from "./cache-route.ts";
import { Caches } from "./caches.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { mayBeOvertaken } from "../../local/replica/second-offer.ts";
import { errorOfReply } from "../../peers/peer-failure.ts";
import { PeerError } from "../../peers/peer-messages.ts";
import { preconditionFailed } from "../../../quorum/failed-condition.ts";
import type { KeyAnswer } from "../../local/replica/key-state.ts";
import { ExactWrites } from "../request/exact-write.ts";
import { type Heard, explainHeard, hearPeer } from "../request/explain.ts";
import {
  type CoordinatedWrite,
  type PendingWrite,
  isTooLateToMint,
  pendingWrite,
} from "../request/pending-write.ts";
import { IMPORT_MS_MAX, importedWrite } from "../request/imported-write.ts";
import type { KeyProtocol } from "../request/key-protocol.ts";
import type { Topics } from "../../peers/topics.ts";
import type { Metrics } from "../../../base/telemetry/metrics.ts";

const ONE_REPLY = { n: 1, ok: 1, primary: 1 };
const IN_MEMORY = { ...ONE_REPLY, hinted: 0, durable: 0 };

export class CacheKeys implements KeyProtocol {
  readonly topics: Topics = { caches: (body) => this.reports.answer(body) };
  readonly caches: Caches;
  readonly reports: CacheReports;
  private readonly node: LocalNode;
  private readonly exact: ExactWrites;

  constructor(node: LocalNode) {
    this.node = node;
    this.caches = new Caches(node);
    this.reports = new CacheReports(node, this.caches);
    this.exact = new ExactWrites(node);
  }

  stop(): void {
    this.caches.stop();
  }

  defineMetrics(metrics: Metrics): void {
    this.caches.defineMetrics(metrics);
  }

  read(place: KeyPlace, _key: Uint8Array, request: ReadRequest): ReadResult | Promise<ReadResult> {
    return this.isFirst(place)
      ? this.answer(place, this.caches.read(place)?.single)
      : this.readElsewhere(place, request);
  }

  primaryOf({ partition }: KeyPlace): NodeId | undefined {
    return this.caches.line.of(partition);
  }

  private isFirst(place: KeyPlace): boolean {
    return this.primaryOf(place) === this.node.id;
  }

  private answer(place: KeyPlace, single: Dotted | undefined): KeyAnswer {
    // The primary's clock decides on expiry, and the primary has already omitted an expired value.
    const answer = this.node.data.answers.single(place, single, 0);
    answer.replies = ONE_REPLY;
    return answer;
  }

  /** A cache must respond quickly, so a read retries an unresponsive node only once, in case a link has broken. */
  private readElsewhere(place: KeyPlace, request: ReadRequest): Promise<ReadResult> {
    const { internalKey } = place;
    const { trace, waits } = request;
    const message = { kind: "read", internalKey, knownDigest: EMPTY_BYTES, trace } as const;
    const timeoutMs = Math.min(request.timeoutMs, this.node.config.replicaTimeoutMs);
    const { clock, cluster, view } = this.node;
    return this.atFirst(place, clock.monoMs() + timeoutMs, async (first, leftMs) => {
      if (first === this.node.id) return this.answer(place, this.caches.read(place)?.single);
      const startedMs = clock.monoMs();
      const reply = await cluster.relay.call(first, message, leftMs, "client");
      waits?.waited("replicas", clock.monoMs() - startedMs, view.nameOf(first));
      if (reply.kind === "failed") throw errorOfReply(reply);
      const isThere = reply.kind === "record" && reply.state === "present";
      return this.answer(place, isThere ? decodeSingle(reply.record) : undefined);
    });
  }

  write(write: PendingWrite, waiter: Waiter<CoordinatedWrite>): void {
    new CacheRoute(this.node, this, write, waiter).begin();
  }

  /** Imports the newest live value as a new write. Without its own expiry, it gets the bucket's default. */
  async import(place: KeyPlace, key: Uint8Array, record: Record): Promise<boolean> {
    const saved = importedWrite(record, levelConsistency("ONE", 1, false), this.node.nowMs());
    const request = isNever(saved.expiry) ? { ...saved, expiry: DEFAULT_EXPIRY } : saved;
    const write = pendingWrite(this.node.clock, place, key, request, IMPORT_MS_MAX);
    await promised<CoordinatedWrite>((waiter) => this.write(write, waiter));
    return true;
  }

  /** Asks the primary. If that node denies being the primary, it asks the node that is the primary by then. */
  private async atFirst(
    place: KeyPlace,
    deadlineMonoMs: number,
    ask: (first: NodeId, leftMs: number) => Promise<ReadResult>,
  ): Promise<ReadResult> {
    const { node } = this;
    let asked: NodeId | undefined;
    let silences = 0;
    for (;;) {
      const first = this.primaryOf(place);
      const leftMs = deadlineMonoMs - node.clock.monoMs();
      try {
        if (first !== undefined && leftMs > 0) return await ask(first, leftMs);
      } catch (thrown) {
        asked = first!;
        const isSilent = thrown instanceof PeerError;
        if (isSilent && ++silences > 1) throw noAnswer(node, asked);
        if (!isSilent && !isOutOfTurn(node, place, asked, thrown)) throw thrown;
      }
      if (deadlineMonoMs - node.clock.monoMs() <= AGAIN_MS) throw noAnswer(node, asked);
      await node.clock.sleep(AGAIN_MS);
    }
  }

  /** Describes the key at its primary, as `explain.ts` does for the replicas of other keys. */
  async explain(place: KeyPlace): Promise<ExplainAnswer> {
    const { partition } = place;
    const first = this.caches.line.of(partition);
    if (first === undefined) throw noAnswer(this.node, undefined);
    const { id, peers } = this.node;
    const hear = async (): Promise<Heard> =>
      first === id ? { value: this.caches.held(place)?.record } : hearPeer(peers, place, first);
    const owner = await explainHeard(this.node, first, "primary", hear);
    return { partition, owners: [owner], fallbacks: [], equal: true };
  }

  /** Serves a read from another node. */
  recordHere(place: KeyPlace): Uint8Array | undefined {
    this.expectFirst(place);
    return this.caches.read(place)?.record;
  }

  private expectFirst(place: KeyPlace): void {
    if (this.isFirst(place)) return;
    throw new HutchError("unavailable", "Cannot serve the cache key: another node holds it");
  }

  writeForwarded(write: PendingWrite, waiter: Waiter<CoordinatedWrite>): void {
    settle(waiter, this.writeHere(write));
  }

  /** Decides and applies the write in one turn. */
  writeHere(write: PendingWrite): CoordinatedWrite | Promise<CoordinatedWrite> {
    return this.node.work.mustYield(write.request) ? this.writeLater(write) : this.writeNow(write);
  }

  private async writeLater(write: PendingWrite): Promise<CoordinatedWrite> {
    while (this.node.work.mustYield(write.request)) await this.node.work.turnWork.next(write);
    if (!isTooLateToMint(this.node.clock, write)) return this.writeNow(write);
    throw new HutchError(
      "unavailable",
      "Cannot run the command in time: others keep the node busy",
    );
  }

  private writeNow(write: PendingWrite): CoordinatedWrite {
    const { place } = write;
    this.expectFirst(place);
    const { node, exact, caches } = this;
    const held = caches.held(place)?.single;
    if (write.request.kind === "touch") return this.touch(write, held);
    const current = this.answer(place, held);
    if (write.doubted.length > 0 && isAppliedAlready(write, held, node.id))
      return this.written(write, current, caches.held(place)!.record, EMPTY_BYTES);
    if (!exact.allows(write, current)) throw preconditionFailed(current);
    const { change, result } = exact.changeOf(write, current);
    if (change === undefined) return this.written(write, current, EMPTY_BYTES, result);
    if (change.kind === "delete") {
      caches.delete(place);
      return this.written(write, this.answer(place, undefined), EMPTY_BYTES, result);
    }
    const payload = exact.payloadOf(write, change, held);
    const single = { actor: node.data.replica.name.actor, counter: payload.hlc, payload };
    const record = caches.write(place, single);
    return this.written(write, this.answer(place, single), record, result);
  }

  /** The entry keeps its version. The result omits it, because `clients/touches.ts` reads the key afterwards. */
  private touch(write: PendingWrite, held: Dotted | undefined): CoordinatedWrite {
    const { place, request } = write;
    if (held !== undefined) {
      const nowMs = this.node.time.trusted.nowMsForWrite();
      const payload = touchedPayload(held.payload, ttlOfTouch(request), nowMs);
      const isLater = write.doubted.length > 0 && held.counter > write.offeredHlc;
      if (payload !== held.payload && isLater) throw mayBeOvertaken();
      if (payload !== held.payload) this.caches.write(place, { ...held, payload });
    }
    return this.written(write, this.answer(place, undefined), EMPTY_BYTES, EMPTY_BYTES);
  }

  private written(
    { request }: PendingWrite,
    state: KeyAnswer,
    record: Uint8Array,
    result: Uint8Array,
  ): CoordinatedWrite {
    const isCommand = request.condition.kind === "command";
    return {
      context: state.context,
      state,
      acks: IN_MEMORY,
      session: "",
      isReplay: false,
      result,
      // The sender of a command needs its result, and not the whole value.
      record: isCommand ? EMPTY_BYTES : record,
      nowMs: this.node.nowMs(),
    };
  }
}
