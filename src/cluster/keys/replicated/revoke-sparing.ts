/**
 * A node that stands aside has told the holders of its lease to skip it in the lookup of retries. Before it coordinates
 * a write that must not be applied twice, it revokes that promise (docs/decisions/failures.md#slow-nodes).
 *
 * Invariant: the write waits until each holder has confirmed, has lost its lease, or is down. A holder that returns
 * distrusts its overdue lease (`recall-attempt.ts`).
 */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { RENEWED_MS } from "../../peers/health/stand-aside.ts";
import { ask, isExpected } from "../../peers/topics.ts";
import { type PendingWrite, inTime } from "../request/pending-write.ts";

const REVOCATION = { topic: "revoke", body: EMPTY_BYTES } as const;
const RETRY_MS = 100;

export class SparingRevoker {
  readonly #node: LocalNode;
  /** All waiting writes share one request to each holder. */
  #round: Promise<unknown> | undefined;

  constructor(node: LocalNode) {
    this.#node = node;
  }

  /** The wait until a retry of the write at another node would ask this one; `undefined` for none. */
  revoke(write: PendingWrite): Promise<void> | undefined {
    const { aside } = this.#node.cluster;
    // Further leases do not repeat the promise until the write has its outcome.
    aside.doubts.noteUnnamed(write.request.timeoutMs);
    const holders = aside.sparedBy;
    if (holders.length === 0) return undefined;
    this.#round ??= Promise.all(
      holders.map(([holder, { grantedMs }]) => this.#revokeAt(holder, grantedMs)),
    ).finally(() => (this.#round = undefined));
    return inTime(this.#node, this.#round, write).then(() => this.revoke(write));
  }

  async #revokeAt(holder: NodeId, grantedMs: number): Promise<void> {
    const { clock, cluster, config, view } = this.#node;
    const isGone = !view.isUp(holder) && clock.monoMs() - grantedMs > RENEWED_MS;
    try {
      if (!isGone) await ask(cluster.relay, holder, REVOCATION, config.replicaTimeoutMs, "replica");
      cluster.aside.endSparing(holder);
    } catch (thrown) {
      if (!isExpected(thrown)) throw thrown;
      await clock.sleep(RETRY_MS);
    }
  }
}
