/**
 * The verdicts on a sender's old records (provenance), by Merkle leaves instead of by keys.
 *
 * A sender that was itself replaced cannot vouch for older values, and the receiver would ask the replicas about each
 * one. But a replica whose leaf equals the sender's has every record of that leaf, so its answers are known.
 *
 * Invariant: a leaf is confirmed only if `verdictOf` calls a value real that the same serving replicas list.
 */
import type { NodeId } from "../../../gossip/member.ts";
import { BRANCH_COUNT } from "../../../merkle/merkle-tree.ts";
import { ask, isExpected, survey } from "../../peers/topics.ts";
import { HASHES, type TreeId, decodeHashes } from "../../repair/anti-entropy/exchange-codec.ts";
import type { ExchangeSide } from "../../repair/anti-entropy/exchange-side.ts";
import { listsNeeded } from "../../repair/tombstones/provenance-verdict.ts";

const CALL_TIMEOUT_MS = 2000;
const BRANCHES: readonly number[] = Array.from({ length: BRANCH_COUNT }, (_, branch) => branch);

/** The hashes of all leaves of other replicas. */
export type Witnesses = ReadonlyMap<NodeId, Uint32Array>;

export class LeafVerdicts {
  readonly #side: ExchangeSide;
  readonly #tree: TreeId;

  constructor(side: ExchangeSide, tree: TreeId) {
    this.#side = side;
    this.#tree = tree;
  }

  /** Asks no replica where the verdicts need none. */
  askWitnesses(): Promise<Witnesses> {
    const { view, id, peers } = this.#side.node;
    const isWitness = (node: NodeId): boolean =>
      node !== id && view.isServing(node) && peers.isReachable(node);
    const isNeeded = this.#mayConfirm && this.#witnessesNeeded > 0;
    return survey(isNeeded ? this.#owners.filter(isWitness) : [], (node) => this.#leavesOf(node));
  }

  /** For each leaf, 1 if it is confirmed. That holds for the records that the store has in this turn. */
  confirmed(witnesses: Witnesses): Uint8Array | undefined {
    if (!this.#mayConfirm) return undefined;
    const { node, trees } = this.#side;
    const needed = this.#witnessesNeeded;
    const voters = this.#owners
      .filter((id) => node.view.isServing(id))
      .flatMap((id) => witnesses.get(id) ?? []);
    const confirmed = new Uint8Array(trees.leafCount);
    trees.tree(this.#tree.partition, this.#tree.n).forEachLeaf((leaf, low, high) => {
      const equal = voters.filter(
        (words) => words[2 * leaf] === low && words[2 * leaf + 1] === high,
      );
      if (equal.length >= needed) confirmed[leaf] = 1;
    });
    return confirmed;
  }

  get #owners(): readonly NodeId[] {
    return this.#side.node.view.owners(this.#tree.partition, this.#tree.n);
  }

  /** Some record may need a verdict, and this node is a voter whose tree is that of its records. */
  get #mayConfirm(): boolean {
    const { node, facts, trees } = this.#side;
    const { partition } = this.#tree;
    const isVoter = node.view.isServing(node.id) && this.#owners.includes(node.id);
    const isIntact = facts.vouchedSinceOf(partition) > 0 && trees.isTrusted(partition);
    return facts.gcFloorOf(partition) > 0 && isVoter && isIntact;
  }

  get #witnessesNeeded(): number {
    const { removed } = this.#side.node.view.state;
    return (
      listsNeeded(this.#owners.length, this.#owners.filter((id) => removed.has(id)).length) - 1
    );
  }

  /** Without a response, the receiver asks about the single keys. */
  async #leavesOf(witness: NodeId): Promise<Uint32Array | undefined> {
    const { node, trees } = this.#side;
    const body = HASHES.encode({ ...this.#tree, branches: BRANCHES });
    try {
      const hashes = await ask(
        node.peers,
        witness,
        { topic: "hashes", body },
        CALL_TIMEOUT_MS,
        "repair",
      );
      return decodeHashes(hashes, 1, trees.leafCount)[0];
    } catch (thrown) {
      if (isExpected(thrown)) return undefined;
      throw thrown;
    }
  }
}
