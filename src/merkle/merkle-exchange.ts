/**
 * The anti-entropy descent through one Merkle tree, on the initiating node. It decides which hashes to request next,
 * and finally which leaves to compare key by key. `TreePair` provides the access to the other node.
 *
 *   root ---- equal ----------------------------------------------------------------> done
 *    |  \---- a side has no tree, or one tree is empty -----------------------------> compare everything
 *    v
 *   branches ---> leaves below those that differ ---> pause ---> the same leaves again ---> compare ---> root ...
 *
 * Confirmation: writes in flight make leaves differ briefly, so a leaf is compared only if it differs both before and
 * after a pause. This step is skipped if nearly everything differs (`isBulk`, an empty tree, or more leaves than a few
 * rounds could repair).
 *
 * Bounds: `LEAVES_MAX` leaves in one loop, and `LOOPS_MAX` loops. Remaining differences wait for the next exchange.
 */
import { assert } from "../base/assert.ts";
import { BRANCH_COUNT } from "./merkle-tree.ts";

/** The maximum number of leaves that one loop compares. */
export const LEAVES_MAX = 64;
export const LOOPS_MAX = 4;

/** The result of comparing two roots. `unknown` means that one side currently has no tree. */
export type RootAnswer = "equal" | "differs" | "empty-here" | "empty-there" | "unknown";

/** The side whose tree is empty. */
export type EmptySide = "here" | "there" | "neither";

/** `undefined`: all leaves. Ascending. */
export type Leaves = readonly number[] | undefined;

/** The local tree and the remote tree. Hashes are pairs of words. */
export interface TreePair {
  roots(): Promise<RootAnswer>;
  /** The hashes of all branches. */
  branches(): Promise<readonly [own: Uint32Array, theirs: Uint32Array]>;
  /** The leaves below each of these branches, in that order. */
  leaves(
    branches: readonly number[],
  ): Promise<readonly [own: readonly Uint32Array[], theirs: readonly Uint32Array[]]>;
  /** Waits for writes in flight to arrive. */
  pause(): Promise<void>;
  /** Compares the keys of these leaves and transfers the missing records. */
  compare(leaves: Leaves, emptySide: EmptySide): Promise<void>;
}

/**
 * The outcome of an exchange:
 *
 *   equal      the last comparison of the roots found no difference
 *   settled    all lasting differences were compared
 *   limited    there are more differences than one exchange repairs
 *   unknown    a side has no tree, and a comparison without trees was not requested
 */
export type ExchangeOutcome = "equal" | "settled" | "limited" | "unknown";

const EMPTY_SIDES = { "empty-here": "here", "empty-there": "there", unknown: "neither" } as const;

export class MerkleExchange {
  /** Leaves that were found to differ, over all loops. */
  leavesDiffering = 0;
  private readonly pair: TreePair;
  private readonly leafCount: number;
  private readonly isBulk: boolean;

  /** @param isBulk compare all differences at once and without confirmation, even if a side has no tree */
  constructor(pair: TreePair, leafCount: number, isBulk: boolean) {
    this.pair = pair;
    this.leafCount = leafCount;
    this.isBulk = isBulk;
  }

  async run(): Promise<ExchangeOutcome> {
    const { pair, leafCount, isBulk } = this;
    // True if the previous loop has skipped some leaves.
    let isLimited = false;
    // A leaf still differs after a push to a peer that has more, or if a side has no room for a record.
    const compared = new Set<number>();
    for (let loop = 0; ; loop++) {
      const answer = await pair.roots();
      if (answer === "equal") return "equal";
      if (loop > 0 && !isLimited) return "settled";
      if (loop === LOOPS_MAX) return "limited";
      if (answer === "unknown" && !isBulk) return "unknown";
      isLimited = false;
      if (answer !== "differs") {
        this.leavesDiffering += leafCount;
        await pair.compare(undefined, EMPTY_SIDES[answer]);
        continue;
      }
      const unequal = await this.differingBelow(differing(...(await pair.branches()), 0));
      const found = unequal.filter((leaf) => !compared.has(leaf));
      const isMost = 2 * found.length > leafCount;
      const isAtOnce = isBulk || isMost || found.length > LEAVES_MAX * LOOPS_MAX;
      const lasting = isAtOnce ? found : await this.confirmed(found);
      const leaves = isAtOnce ? found : lasting.slice(0, LEAVES_MAX);
      if (leaves.length === 0) return "settled";
      isLimited = leaves.length < lasting.length;
      if (isLimited) for (const leaf of leaves) compared.add(leaf);
      this.leavesDiffering += leaves.length;
      await pair.compare(isMost ? undefined : leaves, "neither");
    }
  }

  private async differingBelow(branches: readonly number[]): Promise<readonly number[]> {
    if (branches.length === 0) return [];
    const [own, theirs] = await this.pair.leaves(branches);
    assert(own.length === branches.length && theirs.length === branches.length, "no branch less");
    return branches.flatMap((branch, i) =>
      differing(own[i]!, theirs[i]!, branch * this.leavesPerBranch),
    );
  }

  /** The subset of `leaves` that still differ after a pause. */
  private async confirmed(leaves: readonly number[]): Promise<readonly number[]> {
    if (leaves.length === 0) return leaves;
    await this.pair.pause();
    const branches = new Set(leaves.map((leaf) => Math.floor(leaf / this.leavesPerBranch)));
    const again = new Set(await this.differingBelow([...branches]));
    return leaves.filter((leaf) => again.has(leaf));
  }

  private get leavesPerBranch(): number {
    return this.leafCount / BRANCH_COUNT;
  }
}

/** The indexes of the hashes that differ, counted from `first`. */
function differing(own: Uint32Array, theirs: Uint32Array, first: number): number[] {
  assert(own.length === theirs.length, "both sides have as many hashes");
  const found: number[] = [];
  for (let at = 0; at < own.length; at += 2)
    if (own[at] !== theirs[at] || own[at + 1] !== theirs[at + 1]) found.push(first + at / 2);
  return found;
}
