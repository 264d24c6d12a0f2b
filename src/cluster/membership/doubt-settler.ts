/**
 * Ends the doubts of a node that stands aside (`health/doubts.ts`), by replicating each write with its idempotency
 * entry. A lookup that skips this node asks a quorum of the others, and so meets a replica with the entry.
 */
import type { NodeId } from "../../gossip/member.ts";
import { unattended } from "../../ports/logger.ts";
import { quorumOf } from "../../quorum/parse-consistency.ts";
import type { LocalNode } from "../local/node/local-node.ts";
import type { Doubt } from "../peers/health/doubts.ts";
import type { MergeMessage } from "../peers/peer-messages.ts";
import { isExpected } from "../peers/topics.ts";

/** Further doubts wait for the next renewal of a lease. */
const ROUND_DOUBTS_MAX = 64;
/** It allows for three retransmissions. */
const TIMEOUT_MS = 2000;

export class DoubtSettler {
  readonly #node: LocalNode;
  readonly #settling = new Set<Doubt>();

  constructor(node: LocalNode) {
    this.#node = node;
  }

  begin(): void {
    const { cluster, logger } = this.#node;
    for (const doubt of cluster.aside.doubts.writes.values().take(ROUND_DOUBTS_MAX))
      if (!this.#settling.has(doubt))
        void unattended(logger, "doubt_not_settled", async () => {
          this.#settling.add(doubt);
          await this.#settle(doubt).finally(() => this.#settling.delete(doubt));
        });
  }

  async #settle(doubt: Doubt): Promise<void> {
    const { store, buckets, cluster, id } = this.#node;
    const { internalKey, entryKey } = doubt;
    await store.cold.whenCached([internalKey, entryKey]);
    const { holders, ownerSets, hasSelf } = cluster.replicaSets.of(buckets.locate(internalKey));
    const record = store.get(internalKey)?.value.slice();
    const entry = store.get(entryKey)?.value.slice();
    if (!hasSelf || record === undefined || entry === undefined) return;
    const side = { key: entryKey, value: entry };
    const how = { kind: "merge", purpose: "repair", isConditional: false } as const;
    const aware = new Set([id]);
    const isQuorum = (owners: readonly NodeId[]): boolean =>
      owners.filter((owner) => aware.has(owner)).length >= quorumOf(owners.length);
    const tell = async (replica: NodeId): Promise<void> => {
      if (await this.#stores(replica, { ...how, internalKey, record, side })) aware.add(replica);
      if (ownerSets.every(isQuorum)) cluster.aside.doubts.end(doubt);
    };
    await Promise.all(holders.filter((replica) => replica !== id).map(tell));
  }

  async #stores(replica: NodeId, merge: MergeMessage): Promise<boolean> {
    try {
      return (await this.#node.peers.call(replica, merge, TIMEOUT_MS, "repair")).kind === "stored";
    } catch (thrown) {
      if (isExpected(thrown)) return false;
      throw thrown;
    }
  }
}
