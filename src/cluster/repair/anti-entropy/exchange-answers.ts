/**
 * The responder of a Merkle exchange: the topics `roots`, `hashes`, `compare` and `store` (`exchange-codec.ts`). It is
 * stateless, so an exchange may be interrupted and resumed anywhere. Every request is bounded: `compare` scans at most
 * `comparePageEntries`, returns at most `RECORD_BYTES_MAX` of records, uses half of the caller's timeout, and reports
 * how far it got.
 *
 * A record is reported as present only once it is durable, because the caller may be about to drop its own.
 */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { HutchError } from "../../../base/errors.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { RootAnswer } from "../../../merkle/merkle-exchange.ts";
import {
  type CompareMessage,
  type CompareReply,
  type RootEntry,
  type RootVerdict,
  type TreeId,
  COMPARE,
  HASHES,
  ROOTS,
  RecordPage,
  STORE,
  compareReply,
  encodeHashes,
  rootVerdicts,
  storeReply,
} from "./exchange-codec.ts";
import type { ExchangeSide } from "./exchange-side.ts";
import { holdsTree } from "./held-trees.ts";
import { ManyMerge } from "./merge-many.ts";
import type { Answerer } from "../../peers/topics.ts";
import { Slices } from "../../peers/pacing/slices.ts";
import { TreeScan } from "./tree-scan.ts";

/** The maximum number of concurrent comparisons. More are refused with `overloaded`. */
const COMPARES_MAX = 16;
/** The fraction of the caller's timeout that processing may take. The rest is for the network. */
const BUDGET_SHARE = 0.5;

export class ExchangeAnswers {
  private readonly side: ExchangeSide;
  private comparing = 0;

  constructor(side: ExchangeSide) {
    this.side = side;
  }

  get answerers(): Readonly<Record<"roots" | "hashes" | "compare" | "store", Answerer>> {
    return {
      roots: async (body) => this.roots(body),
      hashes: async (body) => this.hashes(body),
      compare: (body, _from, budgetMs) => this.compare(body, budgetMs),
      store: (body, from, budgetMs) => this.store(body, from, budgetMs),
    };
  }

  private roots(body: Uint8Array): Uint8Array {
    const entries = ROOTS.decode(body);
    return rootVerdicts(entries.length).encode(entries.map((entry) => this.verdict(entry)));
  }

  private verdict(entry: RootEntry): RootVerdict {
    const { node, facts } = this.side;
    if (!holdsTree(node, entry)) return { reply: "not-held", gcFloor: 0 };
    facts.learnFloor(entry.partition, entry.gcFloor);
    const own = this.side.rootEntry(entry);
    return { reply: compareRoots(entry.root, own.root), gcFloor: own.gcFloor };
  }

  private hashes(body: Uint8Array): Uint8Array {
    const message = HASHES.decode(body);
    this.checkHeld(message);
    const { partition, n, branches } = message;
    const { trees } = this.side;
    if (!trees.isReady(partition))
      throw new HutchError("unavailable", "Cannot return hashes: the Merkle tree is being built");
    const tree = trees.tree(partition, n);
    return encodeHashes(
      branches.length === 0 ? [tree.branches()] : branches.map((branch) => tree.leaves(branch)),
    );
  }

  private checkHeld(tree: TreeId): void {
    if (holdsTree(this.side.node, tree)) return;
    throw new HutchError(
      "not-owner",
      `Cannot compare partition ${tree.partition}: it is not this node's`,
    );
  }

  /** @param since only entries with a greater sequence take part */
  async compare(body: Uint8Array, budgetMs: number, since = 0): Promise<Uint8Array> {
    const message = COMPARE.decode(body);
    this.checkHeld(message);
    if (this.comparing >= COMPARES_MAX)
      throw new HutchError("overloaded", "Cannot compare now: too many comparisons are under way");
    this.comparing++;
    try {
      return compareReply(message).encode(await this.compareRange(message, budgetMs, since));
    } catch (thrown) {
      this.side.node.store.reportDamage(thrown);
      throw thrown;
    } finally {
      this.comparing--;
    }
  }

  private async compareRange(
    message: CompareMessage,
    budgetMs: number,
    since: number,
  ): Promise<CompareReply> {
    const { clock } = this.side.node;
    const { comparePageEntries, exchangePageRecords } = this.side.node.parameters;
    const deadlineMs = clock.monoMs() + budgetMs * BUDGET_SHARE;
    const asked = new CallerHashes(message.hashes);
    const page = new RecordPage(exchangePageRecords);
    const slices = new Slices(this.side.node);
    const { lower, upper, leaves } = message;
    const range = { lower, upper: upper.length === 0 ? undefined : upper };
    using scan = new TreeScan(this.side, message, leaves, range, since);
    let sequenceMax = 0;
    for (let visits = 0; await scan.hasEntry(); scan.next(), visits++) {
      const isLate = visits > 0 && clock.monoMs() >= deadlineMs;
      if (isLate || visits >= comparePageEntries || !this.look(scan, asked, page, message)) break;
      if (scan.sequence > sequenceMax) sequenceMax = scan.sequence;
      const rest = slices.add(scan.valueLength);
      if (rest !== undefined) await rest;
    }
    const reached = scan.isValid ? scan.key.slice() : EMPTY_BYTES;
    await slices.rest();
    await scan.whenDurable(sequenceMax);
    const { isIncomplete } = scan;
    const ownedSince = this.side.facts.vouchedSinceOf(message.partition);
    return { isIncomplete, reached, ownedSince, lacking: asked.unmatched(), records: page.records };
  }

  /** Returns false if the entry does not fit in the page. */
  private look(
    scan: TreeScan,
    asked: CallerHashes,
    page: RecordPage,
    { wantsRecords }: CompareMessage,
  ): boolean {
    if (!scan.isWanted) return true;
    const { key, value } = scan;
    const [low, high] = this.side.trees.entryHash(key, value);
    if (asked.meet(low, high) || !wantsRecords) return true;
    if (!page.hasRoomFor(key, value)) return false;
    page.add(key.slice(), value.slice());
    return true;
  }

  private async store(body: Uint8Array, from: NodeId, budgetMs: number): Promise<Uint8Array> {
    const { ownedSince, records } = STORE.decode(body);
    const deadlineMs = this.side.node.clock.monoMs() + budgetMs * BUDGET_SHARE;
    const options = { from, ownedSince, deadlineMs };
    const merged = await new ManyMerge(this.side.node, records, options).run();
    return storeReply(records.length).encode(merged);
  }
}

/** The result is from the caller's point of view. `theirs` is the caller's root. */
function compareRoots(theirs: Uint32Array | undefined, own: Uint32Array | undefined): RootAnswer {
  if (theirs === undefined || own === undefined) return "unknown";
  if (theirs[0] === own[0] && theirs[1] === own[1]) return "equal";
  if (isZero(theirs)) return "empty-here";
  return isZero(own) ? "empty-there" : "differs";
}

function isZero(root: Uint32Array): boolean {
  return root[0] === 0 && root[1] === 0;
}

/** The caller's entry hashes, and which of them match a local entry. */
class CallerHashes {
  private readonly hashes: Uint32Array;
  /** Positions by the low 53 bits. A collision makes one hash look unmatched, which costs a needless transfer. */
  private readonly positions = new Map<number, number>();
  private readonly isMatched: Uint8Array;

  constructor(hashes: Uint32Array) {
    this.hashes = hashes;
    this.isMatched = new Uint8Array(hashes.length / 2);
    for (let i = 0; i < this.isMatched.length; i++)
      this.positions.set(shortened(hashes[2 * i]!, hashes[2 * i + 1]!), i);
  }

  /** Returns true if the caller has the entry with this hash. */
  meet(low: number, high: number): boolean {
    const position = this.positions.get(shortened(low, high));
    if (position === undefined || this.hashes[2 * position + 1] !== high) return false;
    this.isMatched[position] = 1;
    return true;
  }

  unmatched(): number[] {
    const positions: number[] = [];
    for (let i = 0; i < this.isMatched.length; i++) if (this.isMatched[i] === 0) positions.push(i);
    return positions;
  }
}

function shortened(low: number, high: number): number {
  return (high & 0x1fffff) * 2 ** 32 + low;
}
