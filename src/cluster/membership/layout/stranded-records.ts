/**
 * Sends records that an absence or a leave has stranded to the current replicas of their keys (passed over):
 *
 *   copyHintsFor         hints that cannot be delivered, because their target is absent or down
 *   copyLastHints        the last hints of a node that leaves
 *   pushFormerReplicas   the records that a returning member no longer replicates
 *
 * A record is safe when a majority of its replicas in each active layout has it. Nothing is deleted here, so a failed
 * attempt is simply repeated. Records travel like hints, so the receiver checks their provenance.
 *
 * A leaving node refuses hints once reads have moved, and copies its last ones to a majority of their replicas. It was
 * a fallback node until then.
 */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { MinuteLog } from "../../../ports/minute-log.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import { Deliveries } from "../../repair/handoff/deliveries.ts";
import type { StoredHint } from "../../local/hints/hint-format.ts";
import { PartitionScan, whenPageCached } from "../../local/keyspace/partition-scan.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import type { ScannedEntry, SideEntry } from "../../peers/peer-messages.ts";
import { isExpected } from "../../peers/topics.ts";

const PAGE_BYTES = 1024 * 1024;
/** An attempt to copy the last hints starts over, so the pause after it grows with its duration. */
const RETRY_FACTOR = 4;
const RETRY_MS_MAX = 10_000;

type HintedKeys = "moving" | "all";

export class StrandedRecords {
  private readonly node: LocalNode;
  private readonly deliveries: Deliveries;
  private readonly waitLog: MinuteLog;
  private lastHintsDueMs = -Infinity;

  constructor(node: LocalNode) {
    this.node = node;
    this.deliveries = new Deliveries(node);
    this.waitLog = new MinuteLog(node.logger, "leave_waits_for_hints");
  }

  /**
   * The targets whose hints a handover does not wait for. A member that returns after the change has ended does not
   * wait for one that is down either, because no vote would pass over that one.
   */
  unawaitedTargets(): ReadonlySet<NodeId> {
    const { view } = this.node;
    return new Set([...view.state.absences.keys(), ...(view.isChanging ? [] : view.down)]);
  }

  /** Returns false if it must be retried. */
  async copyHintsFor(unawaited: ReadonlySet<NodeId>, mayContinue: () => boolean): Promise<boolean> {
    for (const target of this.node.data.hints.targets().filter((id) => unawaited.has(id)))
      if (!(await this.copyHints(target, "moving", mayContinue))) return false;
    return true;
  }

  /** Returns false if it must be retried, as long as a key's replicas are down or full. */
  async copyLastHints(mayContinue: () => boolean): Promise<boolean> {
    const { view, data, clock } = this.node;
    const startMs = clock.monoMs();
    if (startMs < this.lastHintsDueMs) return false;
    for (const target of data.hints.targets()) {
      if (await this.copyHints(target, "all", mayContinue)) continue;
      const nowMs = clock.monoMs();
      this.lastHintsDueMs = nowMs + Math.min(RETRY_MS_MAX, RETRY_FACTOR * (nowMs - startMs));
      this.waitLog.note(nowMs, { target: view.nameOf(target) });
      return false;
    }
    return true;
  }

  private async copyHints(
    target: NodeId,
    keys: HintedKeys,
    mayContinue: () => boolean,
  ): Promise<boolean> {
    const { hints } = this.node.data;
    for await (const page of hints.pages(target, this.node.parameters.strandedPageRecords)) {
      await hints.whenExpiryCached(page);
      const copied = await Promise.all(page.map((stored) => this.copyHint(target, keys, stored)));
      if (copied.includes(false) || !mayContinue()) return false;
    }
    return true;
  }

  private async copyHint(target: NodeId, keys: HintedKeys, stored: StoredHint): Promise<boolean> {
    const { view } = this.node;
    const { hints } = this.node.data;
    const place = this.node.buckets.locate(stored.internalKey);
    const sets = view.ownerSets(place.partition, view.copiesOf(place.bucket));
    const isUnmoved = sets.length === 1 && sets[0]!.includes(target);
    if ((isUnmoved && keys === "moving") || hints.isExpired(stored)) return true;
    const { record, sides } = stored.hint;
    for (const side of sides.length === 0 ? [undefined] : sides)
      if (!(await this.replicate(place, record, side))) return false;
    return true;
  }

  /** Does nothing unless this node is absent. Returns false if it must be retried. */
  async pushFormerReplicas(mayContinue: () => boolean): Promise<boolean> {
    const { view, id } = this.node;
    const { copies } = this.node.cluster;
    for (const partition of view.state.absences.get(id)?.partitions ?? []) {
      if (copies.all().every((n) => view.nextOwners(partition, n).includes(id))) continue;
      if (!(await this.pushPartition(partition, mayContinue))) return false;
    }
    return true;
  }

  private async pushPartition(partition: number, mayContinue: () => boolean): Promise<boolean> {
    const { store, clock, parameters } = this.node;
    const { pace } = this.node.work;
    for (let lower: Uint8Array | undefined = EMPTY_BYTES; lower !== undefined;) {
      const rest = { lower, upper: undefined };
      await whenPageCached(store, partition, rest, parameters.strandedPageRecords, PAGE_BYTES);
      const startMs = clock.monoMs();
      const page = readPage(this.node, partition, lower);
      const workMs = clock.monoMs() - startMs;
      const pushed = await Promise.all(page.records.map((entry) => this.pushRecord(entry)));
      if (pushed.includes(false) || !mayContinue()) return false;
      lower = page.next;
      await pace.rest(workMs, page.bytes);
    }
    return true;
  }

  private async pushRecord({ key, record }: ScannedEntry): Promise<boolean> {
    const { view, id } = this.node;
    const place = this.node.buckets.locate(key);
    // A committed state of a strong key was on a majority, so another replica has handed it over.
    if (place.bucket.properties.strong) return true;
    if (view.nextOwners(place.partition, view.copiesOf(place.bucket)).includes(id)) return true;
    return this.replicate(place, record, undefined);
  }

  private async replicate(
    place: KeyPlace,
    record: Uint8Array,
    side: SideEntry | undefined,
  ): Promise<boolean> {
    const { view } = this.node;
    const { internalKey, partition, bucket } = place;
    const message = { internalKey, record, side, isConditional: false };
    const stored = new Set<NodeId>();
    const sendTo = async (id: NodeId): Promise<void> => {
      try {
        const reply = await this.deliveries.send(id, {
          kind: "merge",
          purpose: "handoff",
          ...message,
        });
        if (reply.kind === "stored") stored.add(id);
      } catch (thrown) {
        if (!isExpected(thrown)) throw thrown;
      }
    };
    const up = view.holdersOf(place).filter((id) => view.planned.has(id) && view.isUp(id));
    await Promise.all(up.map(sendTo));
    // A removed node stays a replica until its layout has retired, but never returns.
    return view
      .ownerSets(partition, view.copiesOf(bucket))
      .map((set) => set.filter((id) => view.planned.has(id)))
      .every(
        (set) => set.length === 0 || set.filter((id) => stored.has(id)).length * 2 > set.length,
      );
  }
}

interface Page {
  readonly records: readonly ScannedEntry[];
  readonly bytes: number;
  /** The key at which the next page begins; `undefined` after the last page. */
  readonly next: Uint8Array | undefined;
}

function readPage({ store, parameters }: LocalNode, partition: number, lower: Uint8Array): Page {
  const recordsMax = parameters.strandedPageRecords;
  const records: ScannedEntry[] = [];
  using scan = new PartitionScan(store, [partition], { lower, upper: undefined }, false);
  let bytes = 0;
  for (; scan.isInPage && records.length < recordsMax && bytes < PAGE_BYTES; scan.next()) {
    records.push({ key: scan.key.slice(), record: scan.value.slice() });
    bytes += scan.value.length;
  }
  return { records, bytes, next: scan.position };
}
