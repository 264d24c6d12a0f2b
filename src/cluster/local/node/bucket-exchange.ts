/**
 * Anti-entropy for the bucket table. When gossip shows that two nodes have different hashes, they descend the hash tree
 * of `bucket-table.ts` and send each other only the entries that differ:
 *
 *   1. the hashes of the 64 branches
 *   2. the hashes of the leaves of the branches that differ
 *   3. the hashes of the entries in the leaves that differ; the response has the missing ones and lists the wanted
 *   4. the wanted entries
 *
 * One differing entry costs about 1 KB.
 */
import type { Mechanism } from "./mechanism.ts";
import { Routine } from "../../peers/pacing/routine.ts";
import { type Topics, ask } from "../../peers/topics.ts";
import { HutchError, messageOf } from "../../../base/errors.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { BUCKET_ENTRIES, BUCKET_ENTRIES_MAX, type BucketEntry } from "../buckets/bucket-entry.ts";
import { FANOUT } from "../buckets/bucket-table.ts";
import {
  BUCKET_NEWS,
  TABLE_DIFFERENCE,
  TABLE_HASHES,
  TABLE_QUESTION,
  type TableQuestion,
} from "../buckets/table-messages.ts";
import type { NodeWith } from "./local-node.ts";

type NodeParts = NodeWith<"clock" | "logger" | "cluster" | "buckets" | "view" | "parameters">;

const FIRST_FETCH_RETRY_MS = 100;
const EXCHANGE_TIMEOUT_MS = 2000;
/** How long a change of properties waits for the others; slower nodes learn of it from gossip. */
const SPREAD_TIMEOUT_MS = 500;

export class BucketExchange implements Mechanism {
  readonly topics: Topics = {
    buckets: (body) => this.answer(body),
    table: async (body) => this.answerTable(TABLE_QUESTION.decode(body)),
  };
  private readonly node: NodeParts;
  /** The nodes with which an exchange is in progress. */
  private readonly inProgress = new Set<NodeId>();
  private readonly firstFetch: Routine;

  constructor(node: NodeParts) {
    this.node = node;
    this.firstFetch = new Routine(node.clock, FIRST_FETCH_RETRY_MS, () => this.fetchFirst());
  }

  start(): void {
    if (this.node.buckets.isUnfetched) void this.firstFetch.run();
  }

  stop(): void {
    this.firstFetch.stop();
  }

  /** A new node refuses requests until this has succeeded. */
  private async fetchFirst(): Promise<void> {
    const { buckets, logger } = this.node;
    try {
      if (buckets.isUnfetched) await this.learnFromOne();
      this.firstFetch.stop();
    } catch (thrown) {
      logger.debug("exchange_failed", { topic: "buckets", reason: messageOf(thrown) });
    }
  }

  /** The body of the reply. Throws `DecodeError`, `bad-property`. */
  async answer(body: Uint8Array): Promise<Uint8Array> {
    await this.node.buckets.merge(BUCKET_NEWS.decode(body));
    return BUCKET_ENTRIES.encode([]);
  }

  private answerTable(question: TableQuestion): Uint8Array {
    const { table } = this.node.buckets;
    if (question.kind === "branches") return TABLE_HASHES.encode([table.branchHashes()]);
    if (question.kind === "leaves")
      return TABLE_HASHES.encode(question.branches.map((branch) => table.leafHashes(branch)));
    const own = this.entriesIn(question.leaves);
    const ownHashes = new Set(own.values());
    const theirHashes = new Set(question.hashes);
    return TABLE_DIFFERENCE.encode({
      entries: entriesWith(own, (hash) => !theirHashes.has(hash)),
      wanted: question.hashes.filter((hash) => !ownHashes.has(hash)),
    });
  }

  private entriesIn(leaves: readonly number[]): ReadonlyMap<BucketEntry, number> {
    return new Map(leaves.flatMap((leaf) => [...this.node.buckets.table.leaf(leaf)]));
  }

  /** Starts an exchange, because gossip shows that `other` has a different table. */
  differs(other: NodeId): void {
    if (this.inProgress.has(other)) return;
    this.inProgress.add(other);
    this.exchange(other)
      .catch((thrown: unknown) =>
        // Gossip reports the difference again for as long as it lasts.
        this.node.logger.debug("exchange_failed", {
          node: other,
          topic: "buckets",
          reason: messageOf(thrown),
        }),
      )
      .finally(() => this.inProgress.delete(other));
  }

  /** Exchanges the table with all nodes that are up. Returns how many of them have responded in time. */
  async learnFromAll(): Promise<number> {
    const timeoutMs = SPREAD_TIMEOUT_MS * this.node.parameters.thresholdFactor;
    const ends = await Promise.allSettled(this.others.map((id) => this.exchange(id, timeoutMs)));
    return ends.filter(({ status }) => status === "fulfilled").length;
  }

  /** Exchanges the table with any one node. Rejects if none responds. */
  async learnFromOne(): Promise<void> {
    const { buckets, view } = this.node;
    // Another new node may have no table either.
    const sources = buckets.isUnfetched
      ? view.readLayout.members.map(({ id }) => id).filter((id) => id !== view.self)
      : view.others;
    const isSource = new Set(sources);
    const up = view.following.filter((id) => isSource.has(id) && view.isUp(id));
    if (sources.length > 0) await this.exchangeWithAny(up);
    buckets.isUnfetched = false;
  }

  /** Rejects if the node does not respond. */
  async learnFrom(other: NodeId): Promise<void> {
    await this.exchange(other);
  }

  private async exchangeWithAny(nodes: readonly NodeId[]): Promise<void> {
    let failure: unknown = new HutchError(
      "unavailable",
      "Cannot fetch the buckets: no other node is up",
    );
    for (const node of nodes)
      try {
        await this.exchange(node);
        return;
      } catch (thrown) {
        failure = thrown;
      }
    throw failure;
  }

  /** The other nodes that are up. */
  private get others(): readonly NodeId[] {
    const { view } = this.node;
    return view.others.filter((id) => view.isUp(id));
  }

  private async exchange(other: NodeId, timeoutMs = EXCHANGE_TIMEOUT_MS): Promise<void> {
    const { cluster, buckets } = this.node;
    const { table } = buckets;
    const call = (question: TableQuestion): Promise<Uint8Array> => {
      const body = TABLE_QUESTION.encode(question);
      return ask(cluster.relay, other, { topic: "table", body }, timeoutMs, "client");
    };
    const [branchHashes] = TABLE_HASHES.decode(await call({ kind: "branches" }));
    const branches = differing(table.branchHashes(), branchHashes);
    if (branches.length === 0) return;
    const leafHashes = TABLE_HASHES.decode(await call({ kind: "leaves", branches }));
    const allLeaves = branches.flatMap((branch, at) =>
      differing(table.leafHashes(branch), leafHashes[at]).map((leaf) => branch * FANOUT + leaf),
    );
    for (let start = 0; start < allLeaves.length; start += FANOUT) {
      const leaves = allLeaves.slice(start, start + FANOUT);
      const own = this.entriesIn(leaves);
      const answer = await call({ kind: "entries", leaves, hashes: [...own.values()] });
      const { entries, wanted } = TABLE_DIFFERENCE.decode(answer);
      await buckets.merge(entries);
      const wantedHashes = new Set(wanted);
      const news = entriesWith(own, (hash) => wantedHashes.has(hash));
      if (news.length > 0) await this.send(other, news, timeoutMs);
      if (entries.length === BUCKET_ENTRIES_MAX)
        throw new HutchError("unavailable", "Cannot fetch all buckets in one exchange");
    }
  }

  private send(
    other: NodeId,
    entries: readonly BucketEntry[],
    timeoutMs: number,
  ): Promise<Uint8Array> {
    const body = BUCKET_NEWS.encode(entries);
    return ask(this.node.cluster.relay, other, { topic: "buckets", body }, timeoutMs, "client");
  }

  /** Sends the entries to all nodes that are up. Settles when they have them, or after a timeout. */
  async spread(entries: readonly BucketEntry[]): Promise<void> {
    const timeoutMs = SPREAD_TIMEOUT_MS * this.node.parameters.thresholdFactor;
    await Promise.allSettled(this.others.map((id) => this.send(id, entries, timeoutMs)));
  }
}

/** The positions at which the hashes differ. */
function differing(own: readonly number[], theirs: readonly number[] | undefined): number[] {
  return own.flatMap((hash, at) => (hash === theirs?.[at] ? [] : at));
}

/** Returns at most as many entries as fit into a message. The next exchange transfers the rest. */
function entriesWith(
  hashes: ReadonlyMap<BucketEntry, number>,
  isWanted: (hash: number) => boolean,
): readonly BucketEntry[] {
  return [...hashes]
    .flatMap(([entry, hash]) => (isWanted(hash) ? entry : []))
    .slice(0, BUCKET_ENTRIES_MAX);
}
