/**
 * The complete list of a cluster's buckets, for backups.
 *
 * One node's bucket table is not enough: it may lag behind, it has a size limit, and damage can take entries.
 *
 *   1. Every serving node sends its bucket entries and the buckets of its stored keys (`bucket-skip-scan.ts`).
 *   2. A majority of the replicas of every partition must have responded without damage. Each acknowledged write is
 *      then on a node that has responded. Otherwise the list fails.
 *   3. The entries are joined. A bucket without an entry gets the properties that its keys reveal.
 *
 * The majority is counted for the default replication factor. A bucket with another one has an entry on every node.
 */
import { EMPTY_BYTES, utf8, utf8Text } from "../../../base/bytes.ts";
import { HutchError, messageOf } from "../../../base/errors.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { DEFAULT_BUCKET_PROPERTIES, type InventoryBucket } from "../../../quorum/operation.ts";
import { type BucketEntry, joinEntries } from "../../local/buckets/bucket-entry.ts";
import {
  type BucketEvidence,
  addEvidence,
  inferEntry,
  needsEvidence,
} from "../../local/buckets/bucket-evidence.ts";
import { type Bucket, bucketOfEntry } from "../../local/buckets/bucket-properties.ts";
import { partitionsLost } from "../../local/keyspace/lost-partitions.ts";
import { PartitionSet } from "../../local/keyspace/partition-set.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { ask, isExpected } from "../../peers/topics.ts";
import type { ClusterView } from "../../local/view/cluster-view.ts";
import { isProvenEmpty } from "./proven-empty.ts";
import { PAGES_MAX, scanBuckets } from "./bucket-skip-scan.ts";
import {
  INVENTORY_PAGE,
  INVENTORY_PHASES,
  INVENTORY_QUESTION,
  type InventoryPage,
  type InventoryQuestion,
} from "./inventory-messages.ts";
import type { Listing } from "./listing.ts";
import { cover } from "./partition-coverage.ts";

/** An entry has at most about 4 KiB, so a page stays below 4 MiB. */
const PAGE_ENTRIES_MAX = 1000;
const PAGE_TIMEOUT_MS = 5000;
/** An error message explains this many nodes, and counts the others. */
const NAMED_NODES_MAX = 5;

/** The responses of all nodes so far. Pages of a node that fails later stay in it: they can only add buckets. */
class Survey {
  readonly entries = new Map<string, BucketEntry>();
  readonly evidence = new Map<string, BucketEvidence>();
  /** The reason for each node that counts for no partition. */
  readonly failures = new Map<NodeId, string>();
  readonly lostPartitions = new Map<NodeId, Set<number>>();
  hasDamage = false;

  add(id: NodeId, page: InventoryPage): void {
    for (const entry of page.entries)
      this.entries.set(entry.name, joinEntries(this.entries.get(entry.name) ?? entry, entry));
    for (const evidence of page.found) addEvidence(this.evidence, evidence);
    for (const partition of page.lostPartitions)
      this.lostPartitions.getOrInsert(id, new Set()).add(partition);
    if (!page.isServing) this.failures.set(id, "is syncing");
    if (page.isTableDamaged) this.failures.set(id, "has a damaged bucket table");
    this.hasDamage ||= page.isTableDamaged || page.lostPartitions.length > 0;
  }

  counts(id: NodeId, partition: number): boolean {
    return !this.failures.has(id) && this.lostPartitions.get(id)?.has(partition) !== true;
  }

  /** The reason for each node that does not count in full. */
  reasons(view: ClusterView): readonly string[] {
    const reasons = new Map<NodeId, string>();
    for (const [id, { size }] of this.lostPartitions)
      reasons.set(id, `has lost keys in ${size} of ${view.layout.q} partitions`);
    for (const [id, reason] of this.failures) reasons.set(id, reason);
    return [...reasons].map(([id, reason]) => `node "${view.nameOf(id)}" ${reason}`).sort();
  }
}

export class BucketInventory {
  private readonly node: LocalNode;
  private readonly listing: Listing;

  constructor(node: LocalNode, listing: Listing) {
    this.node = node;
    this.listing = listing;
  }

  /**
   * Returns every bucket that holds a key or has properties, sorted by name.
   *
   * @throws HutchError `unavailable` if too few replicas respond, and `data-corrupt` for damage on a lone node
   */
  async all(): Promise<readonly InventoryBucket[]> {
    const { view } = this.node;
    const survey = new Survey();
    await Promise.all([...view.planned.keys()].map((id) => this.surveyNode(id, view, survey)));
    expectQuorums(view, survey);
    // Former replicas drop their keys once reads have moved to a new layout.
    if (this.node.view.readLayout.version !== view.readLayout.version)
      throw new HutchError("unavailable", "Cannot list all buckets: the layout has just changed");
    const listed: InventoryBucket[] = [];
    for (const name of [...new Set([...survey.entries.keys(), ...survey.evidence.keys()])].sort()) {
      const bucket = await this.resolve(survey.entries.get(name), survey.evidence.get(name));
      if (bucket !== undefined) listed.push(describe(bucket, view));
    }
    return listed;
  }

  /** Responds to another node's request with one page. */
  async answer(body: Uint8Array): Promise<Uint8Array> {
    return INVENTORY_PAGE.encode(await this.ownPage(INVENTORY_QUESTION.decode(body)));
  }

  private async surveyNode(id: NodeId, view: ClusterView, survey: Survey): Promise<void> {
    if (!view.isServing(id)) {
      survey.failures.set(id, view.isUp(id) ? "is syncing" : "is down");
      return;
    }
    try {
      for (const phase of INVENTORY_PHASES) await this.readPhase(id, phase, survey);
    } catch (thrown) {
      if (!isExpected(thrown)) throw thrown;
      survey.hasDamage ||= thrown instanceof HutchError && thrown.code === "data-corrupt";
      survey.failures.set(id, `has failed to respond (${messageOf(thrown)})`);
    }
  }

  private async readPhase(
    id: NodeId,
    phase: InventoryQuestion["phase"],
    survey: Survey,
  ): Promise<void> {
    let from: Uint8Array = EMPTY_BYTES;
    for (let pages = 0; pages < PAGES_MAX; pages++) {
      const page = await this.pageOf(id, { phase, from });
      survey.add(id, page);
      if (page.next.length === 0) return;
      from = page.next;
    }
    throw new HutchError("unavailable", `its response has more than ${PAGES_MAX} pages`);
  }

  private async pageOf(id: NodeId, question: InventoryQuestion): Promise<InventoryPage> {
    const { node } = this;
    if (id === node.id) return this.ownPage(question);
    const request = { topic: "inventory", body: INVENTORY_QUESTION.encode(question) } as const;
    return INVENTORY_PAGE.decode(
      await ask(node.cluster.relay, id, request, PAGE_TIMEOUT_MS, "client"),
    );
  }

  private async ownPage({ phase, from }: InventoryQuestion): Promise<InventoryPage> {
    const { node } = this;
    const { buckets, store } = node;
    // A range may heal during the scan, after the scan's snapshot has hidden its keys.
    const lostBefore = store.lostRanges;
    const wasServing = node.view.isServing(node.id);
    const content =
      phase === "entries"
        ? entriesFrom(buckets.all(), utf8Text(from) ?? "")
        : await scanBuckets(node, from, (name) => needsEvidence(buckets.entryOf(name)));
    const lost = [lostBefore, store.lostRanges].flatMap((ranges) =>
      partitionsLost(ranges, node.identity.q),
    );
    return {
      entries: [],
      found: [],
      ...content,
      isServing: wasServing && node.view.isServing(node.id),
      isTableDamaged: buckets.isDamaged,
      lostPartitions: [...new Set(lost)],
    };
  }

  /** Returns `undefined` for a deleted bucket, unless it has been written to since. */
  private async resolve(
    entry: BucketEntry | undefined,
    evidence: BucketEvidence | undefined,
  ): Promise<Bucket | undefined> {
    if (evidence !== undefined && needsEvidence(entry))
      return bucketOfEntry(inferEntry(evidence, entry));
    if (entry === undefined) return undefined;
    const bucket = bucketOfEntry(entry);
    if (!entry.isDeleted) return bucket;
    // A deleted bucket keeps its tombstones for a while, and a full table does not list it again at a write.
    const isEmpty = evidence === undefined || (await isProvenEmpty(this.listing, bucket));
    return isEmpty ? undefined : bucket;
  }
}

function entriesFrom(
  all: readonly BucketEntry[],
  first: string,
): Pick<InventoryPage, "entries" | "next"> {
  const rest = all.filter(({ name }) => name >= first).sort((a, b) => (a.name < b.name ? -1 : 1));
  return {
    entries: rest.slice(0, PAGE_ENTRIES_MAX),
    next: utf8(rest[PAGE_ENTRIES_MAX]?.name ?? ""),
  };
}

function expectQuorums(view: ClusterView, survey: Survey): void {
  const { n } = DEFAULT_BUCKET_PROPERTIES;
  const { q } = view.layout;
  const { partial, missing } = cover(view, {
    n,
    partitions: PartitionSet.all(q).members(),
    copies: Math.floor(view.effectiveN(n) / 2) + 1,
    mayAsk: (id, partition) => survey.counts(id, partition),
  });
  const shortCount = partial.members().length + missing.members().length;
  if (shortCount === 0) return;
  const reasons = survey.reasons(view);
  const moreCount = reasons.length - NAMED_NODES_MAX;
  const why =
    reasons.slice(0, NAMED_NODES_MAX).join(", ") + (moreCount > 0 ? `, and ${moreCount} more` : "");
  const acceptLoss = "stop the node and run `hutch repair --data-dir DIR --accept-loss`";
  if (survey.hasDamage && view.planned.size === 1)
    throw new HutchError(
      "data-corrupt",
      `Cannot list all buckets: ${why}; restore a backup, or ${acceptLoss}`,
    );
  const advice = survey.hasDamage
    ? `wait until the damage is healed, or if no other node has the keys, ${acceptLoss}`
    : "start these nodes or wait until they are up";
  throw new HutchError(
    "unavailable",
    `Cannot list all buckets: ${shortCount} of ${q} partitions lack a quorum of their replicas: ${why}; ${advice}`,
  );
}

function describe(bucket: Bucket, view: ClusterView): InventoryBucket {
  const { name, shown, unknown } = bucket;
  if (unknown !== "")
    return { name, problem: `a later version has set its properties (${unknown})` };
  return { name, ...shown, n: shown.cache === null ? view.wantedN(bucket) : shown.n };
}
