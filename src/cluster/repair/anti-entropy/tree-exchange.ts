/**
 * The initiator's side of one exchange of one tree with one peer. It executes the decisions of
 * `merkle/merkle-exchange.ts`. A failure of the peer, the network or a record never causes a rejection: the result says
 * what was transferred and whether that is complete.
 *
 * A full exchange saves its position, so that the next one with the same incarnation of the peer resumes from there.
 * All other exchanges find the remaining differences through the tree. A restart costs a comparison of trees, never a
 * transfer of equal data.
 */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { HutchError, messageOf } from "../../../base/errors.ts";
import {
  type EmptySide,
  type ExchangeOutcome,
  type Leaves,
  MerkleExchange,
  type RootAnswer,
  type TreePair,
} from "../../../merkle/merkle-exchange.ts";
import { BRANCH_COUNT } from "../../../merkle/merkle-tree.ts";
import type { ExchangeSide } from "./exchange-side.ts";
import { isExpected } from "../../peers/topics.ts";
import type { ExchangeCalls, ExchangeOptions, ExchangeResult } from "./exchange-calls.ts";
import { HASHES, ROOTS, type TreeId, decodeHashes, rootVerdicts } from "./exchange-codec.ts";
import { RangeCompare, type RangeJob } from "./range-compare.ts";

export class TreeExchange implements TreePair {
  protected readonly side: ExchangeSide;
  protected readonly tree: TreeId;
  private readonly options: ExchangeOptions;
  protected readonly calls: ExchangeCalls;
  private readonly merkle: MerkleExchange;

  constructor(side: ExchangeSide, calls: ExchangeCalls, tree: TreeId, options: ExchangeOptions) {
    this.side = side;
    this.tree = tree;
    this.options = options;
    this.calls = calls;
    this.merkle = new MerkleExchange(this, side.trees.leafCount, options.isBulk === true);
  }

  async run(): Promise<ExchangeResult> {
    const { result } = this.calls;
    try {
      const outcome = await (this.options.heal === undefined ? this.merkle.run() : this.byRange());
      result.isEqual = outcome === "equal";
      result.isThrough = outcome === "equal" || outcome === "settled";
      if (!result.isThrough) result.failure = outcome;
    } catch (thrown) {
      if (!isExpected(thrown)) throw thrown;
      result.failure = messageOf(thrown);
    }
    result.leavesDiffering = this.merkle.leavesDiffering;
    return result;
  }

  private async byRange(): Promise<ExchangeOutcome> {
    await this.compare(undefined, "neither");
    return "settled";
  }

  async roots(): Promise<RootAnswer> {
    const { side, tree } = this;
    const body = await this.calls.ask("roots", ROOTS.encode([side.rootEntry(tree)]));
    const { reply, gcFloor } = rootVerdicts(1).decode(body)[0]!; // one verdict per tree
    if (reply === "not-held")
      throw new HutchError("not-owner", "Cannot compare: the peer does not hold the partition");
    side.facts.learnFloor(tree.partition, gcFloor);
    return reply;
  }

  async branches(): Promise<[Uint32Array, Uint32Array]> {
    const { partition, n } = this.tree;
    const body = await this.askHashes([]);
    // Read after the response has arrived, which is closer in time to the peer's own read.
    return [this.side.trees.tree(partition, n).branches(), decodeHashes(body, 1, BRANCH_COUNT)[0]!];
  }

  async leaves(branches: readonly number[]): Promise<[Uint32Array[], Uint32Array[]]> {
    const { partition, n } = this.tree;
    const { trees } = this.side;
    const body = await this.askHashes(branches);
    const theirs = decodeHashes(body, branches.length, trees.leafCount / BRANCH_COUNT);
    return [branches.map((branch) => trees.tree(partition, n).leaves(branch)), theirs];
  }

  private askHashes(branches: readonly number[]): Promise<Uint8Array> {
    return this.calls.ask("hashes", HASHES.encode({ ...this.tree, branches }));
  }

  pause(): Promise<void> {
    return this.calls.pause(this.side.confirmPauseMs);
  }

  async compare(leaves: Leaves, emptySide: EmptySide): Promise<void> {
    if (emptySide === "here" && this.options.direction === "push") return;
    const isAll = leaves === undefined && this.options.heal === undefined;
    // A peer that has nothing is sent everything.
    const isResumable = isAll && emptySide !== "there" && this.options.isFromStart !== true;
    const job = this.job(leaves, isResumable);
    const work = new RangeCompare(this.side, this.calls, job);
    if (emptySide === "there") await work.stream();
    else await work.compare();
    if (isAll) this.side.cursors.delete(this.cursorName);
  }

  private job(leaves: Leaves, isResumable: boolean): RangeJob {
    const { tree, options, cursorName } = this;
    const { cursors } = this.side;
    const lower = (isResumable ? cursors.get(cursorName) : undefined) ?? EMPTY_BYTES;
    return {
      ...options,
      tree,
      leaves,
      range: options.heal ?? { lower, upper: undefined },
      onPage: (cursor) => {
        // The cursor must not pass records that were skipped.
        const { unsettled, hasLosses } = this.calls.result;
        const isClean = unsettled === 0 && !hasLosses;
        if (isClean && leaves === undefined && options.heal === undefined)
          cursors.set(cursorName, cursor.slice(), 1); // it may be a view of a whole message
        this.calls.checkWanted();
      },
    };
  }

  /** Includes the peer's incarnation, because a restarted peer may have lost records that it had received. */
  private get cursorName(): string {
    const { peer } = this.calls;
    const { partition, n } = this.tree;
    return `${peer}/${this.side.node.view.incarnationOf(peer)}/${partition}/${n}/${this.options.direction}`;
  }
}
