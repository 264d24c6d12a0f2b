/** The descent between two trees in memory, and what it asks of them. */
import { describe, expect, test } from "bun:test";
import fc from "fast-check";
import { Prng } from "../../src/base/prng.ts";
import {
  type ExchangeOutcome,
  LEAVES_MAX,
  LOOPS_MAX,
  type Leaves,
  MerkleExchange,
  type RootAnswer,
  type TreePair,
} from "../../src/merkle/merkle-exchange.ts";
import { MerkleTree } from "../../src/merkle/merkle-tree.ts";

const LEAF_COUNT = 4096;

/** Leaf -> how many entries differ there. Comparing a leaf makes it equal. */
class Pair implements TreePair {
  readonly own = new MerkleTree(LEAF_COUNT);
  readonly theirs = new MerkleTree(LEAF_COUNT);
  private readonly prng = new Prng("pair");
  private readonly only = new Map<number, [number, number][]>();
  readonly asked: string[] = [];
  readonly compared: number[][] = [];
  /** What happens during a pause. */
  meanwhile: () => void = () => undefined;

  /** An entry that both have. */
  both(leaf: number): void {
    const [low, high] = this.hash();
    this.own.toggle(leaf, low, high);
    this.theirs.toggle(leaf, low, high);
  }

  differ(leaf: number): void {
    const hash = this.hash();
    this.own.toggle(leaf, ...hash);
    this.only.set(leaf, [...(this.only.get(leaf) ?? []), hash]);
  }

  mend(leaf: number): void {
    for (const hash of this.only.get(leaf) ?? []) this.theirs.toggle(leaf, ...hash);
    this.only.delete(leaf);
  }

  mendAll(): void {
    for (const leaf of [...this.only.keys()]) this.mend(leaf);
  }

  get differing(): number[] {
    return [...this.only.keys()].sort((a, b) => a - b);
  }

  private hash(): [number, number] {
    return [this.prng.u32(), this.prng.u32()];
  }

  private get rootAnswer(): RootAnswer {
    const [own, theirs] = [this.own.root().join(), this.theirs.root().join()];
    if (own === theirs) return "equal";
    if (own === "0,0") return "empty-here";
    return theirs === "0,0" ? "empty-there" : "differs";
  }

  async roots(): Promise<RootAnswer> {
    this.asked.push("roots");
    return this.rootAnswer;
  }

  async branches(): Promise<[Uint32Array, Uint32Array]> {
    this.asked.push("branches");
    return [this.own.branches(), this.theirs.branches()];
  }

  async leaves(branches: readonly number[]): Promise<[Uint32Array[], Uint32Array[]]> {
    this.asked.push("leaves");
    return [
      branches.map((branch) => this.own.leaves(branch)),
      branches.map((branch) => this.theirs.leaves(branch)),
    ];
  }

  async pause(): Promise<void> {
    this.asked.push("pause");
    this.meanwhile();
  }

  async compare(some: Leaves): Promise<void> {
    this.asked.push("compare");
    const leaves = some ?? Array.from({ length: LEAF_COUNT }, (_, leaf) => leaf);
    this.compared.push([...leaves]);
    for (const leaf of leaves) this.mend(leaf);
  }

  run(isBulk = false): Promise<ExchangeOutcome> {
    return new MerkleExchange(this, LEAF_COUNT, isBulk).run();
  }
}

/** One side has no tree. */
class HalfPair extends Pair {
  override async roots(): Promise<RootAnswer> {
    return "unknown";
  }
}

function pairWith(...leaves: number[]): Pair {
  return filled(new Pair(), leaves);
}

function filled(pair: Pair, leaves: readonly number[]): Pair {
  for (let leaf = 0; leaf < LEAF_COUNT; leaf++) pair.both(leaf);
  for (const leaf of leaves) pair.differ(leaf);
  return pair;
}

const spread = (count: number, by: number): number[] =>
  Array.from({ length: count }, (_, i) => i * by);

describe("MerkleExchange", () => {
  test("equal trees cost one look at their roots", async () => {
    const pair = pairWith();
    expect(await pair.run()).toBe("equal");
    expect(pair.asked).toEqual(["roots"]);
  });

  test("it goes down where hashes differ, looks twice, and compares exactly the leaves that differ", async () => {
    const pair = pairWith(5, 64, 4095);
    expect(await pair.run()).toBe("equal");
    expect(pair.compared).toEqual([[5, 64, 4095]]);
    expect(pair.asked.join(" ")).toBe("roots branches leaves pause leaves compare roots");
  });

  test("a leaf that differs only for a moment is left alone", async () => {
    const pair = pairWith(5, 700);
    pair.meanwhile = () => {
      pair.mend(700);
      pair.differ(1234);
    };
    await pair.run();
    expect(pair.compared).toEqual([[5]]);
    const passing = pairWith(9);
    passing.meanwhile = () => passing.mendAll();
    expect(await passing.run()).toBe("settled");
    expect(passing.compared).toEqual([]);
  });

  test("one loop compares at most 64 leaves, and there are at most four", async () => {
    const pair = pairWith(...spread(LEAVES_MAX * 3 + 1, 16));
    expect(await pair.run()).toBe("equal");
    expect(pair.compared.map(({ length }) => length)).toEqual([64, 64, 64, 1]);
    const restless = pairWith(...spread(LEAVES_MAX * LOOPS_MAX, 16));
    restless.meanwhile = () => {
      for (const leaf of spread(LEAVES_MAX, 16))
        restless.differ(leaf + restless.compared.length + 1);
    };
    expect(await restless.run()).toBe("limited");
    expect(restless.compared.length).toBe(LOOPS_MAX);
  });

  test("leaves that stay different are compared once, and do not keep the others waiting", async () => {
    const leaves = spread(LEAVES_MAX * LOOPS_MAX, 16);
    const pair = pairWith(...leaves);
    pair.meanwhile = () => leaves.forEach((leaf) => pair.differ(leaf));
    expect(await pair.run()).toBe("settled");
    expect(pair.compared.flat()).toEqual(leaves);
  });

  test("more than four loops could mend, or most of the leaves: all at once, unconfirmed", async () => {
    const many = pairWith(...spread(LEAVES_MAX * LOOPS_MAX + 1, 8));
    expect(await many.run()).toBe("equal");
    expect(many.asked).not.toContain("pause");
    expect(many.compared.map(({ length }) => length)).toEqual([257]);
    const most = pairWith(...spread(LEAF_COUNT / 2 + 1, 1));
    await most.run();
    expect(most.compared.map(({ length }) => length)).toEqual([LEAF_COUNT]);
  });

  test("in bulk nothing is confirmed, and all leaves that differ are compared in one loop", async () => {
    const pair = pairWith(...spread(200, 20));
    expect(await pair.run(true)).toBe("equal");
    expect(pair.asked).not.toContain("pause");
    expect(pair.compared).toEqual([spread(200, 20)]);
  });

  test("an empty tree is filled at once; without a tree only bulk goes on", async () => {
    const pair = new Pair();
    pair.differ(3);
    expect(await pair.run()).toBe("equal");
    expect(pair.asked).toEqual(["roots", "compare", "roots"]);
    expect(await filled(new HalfPair(), [1]).run()).toBe("unknown");
    const rebuilt = filled(new HalfPair(), [1]);
    expect(await rebuilt.run(true)).toBe("settled");
    expect(rebuilt.compared[0]!.length).toBe(LEAF_COUNT);
  });

  test("whatever differs, it ends, and leaves no difference that lasted", async () => {
    const leaf = fc.integer({ min: 0, max: LEAF_COUNT - 1 });
    await fc.assert(
      fc.asyncProperty(
        fc.uniqueArray(leaf, { maxLength: 400 }),
        fc.uniqueArray(leaf, { maxLength: 20 }),
        fc.boolean(),
        async (differing, passing, isBulk) => {
          const pair = pairWith(...differing);
          pair.meanwhile = () => passing.forEach((each) => pair.differ(each));
          const outcome = await pair.run(isBulk);
          if (outcome === "limited") return;
          const left = pair.differing.filter((each) => !passing.includes(each));
          expect(left).toEqual([]);
        },
      ),
      { numRuns: 60 },
    );
  });
});
