/**
 * Catching up by what was missed (docs/internals/decisions/failures.md). A long outage leaves nearly all Merkle leaves
 * different, so their comparison would read the whole store. A returning member therefore first fetches the records
 * that one replica has stored since the outage began, which lie in its upper levels.
 *
 *   outage    -> the time since which the responder's hints for the caller are incomplete
 *   records   -> one page of the records of these leaves that the responder has stored since that time
 *
 * This pass promises nothing. The Merkle exchange follows and decides, also beside a node that lacks the topic.
 *
 * The nodes that dropped the hints date the outage, because the member cannot know when a network partition began.
 */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import {
  type Message,
  type ValueOf,
  bytes,
  message,
  struct,
  variants,
  varint,
} from "../../../base/encoding/message-table.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { EmptySide, Leaves } from "../../../merkle/merkle-exchange.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { forEachConcurrently } from "../../peers/pacing/for-each-concurrently.ts";
import { type Topics, hear } from "../../peers/topics.ts";
import type { ExchangeAnswers } from "./exchange-answers.ts";
import type { ExchangeCalls } from "./exchange-calls.ts";
import { COMPARE, type TreeId, compareReply } from "./exchange-codec.ts";
import type { ExchangeSide } from "./exchange-side.ts";
import { ManyMerge } from "./merge-many.ts";
import { TreeExchange } from "./tree-exchange.ts";

const ASK_TIMEOUT_MS = 1000;
const ASKED_AT_ONCE_MAX = 64;
/** The time limit for merging one page. */
const MERGE_MS_MAX = 60_000;
/** Writes get hints only once their replica is known to be down. */
const DETECTION_MS = 30_000;
const NO_HASHES = new Uint32Array(0);

const REQUEST = variants(
  {
    outage: [0, struct({})],
    /** `comparison` is a `COMPARE` without hashes, and the response is its reply. */
    records: [1, struct({ sinceMs: varint, comparison: bytes })],
  },
  "request",
);
export const MISSED: Message<ValueOf<typeof REQUEST>> = message(REQUEST, 1);
/** Unix ms; 0 if it is not known. */
export const OUTAGE_START: Message<number> = message(varint, 1);

/** The node's `SequenceClock`. */
interface StoreHistory {
  sequenceAbout(ms: number): number;
}

export function missedTopics(
  node: LocalNode,
  answers: ExchangeAnswers,
  history: StoreHistory,
): Topics {
  return {
    missed: async (body, from, budgetMs) => {
      const request = MISSED.decode(body);
      if (request.kind === "outage")
        return OUTAGE_START.encode(await node.data.hints.needsRepair.sinceMs(from));
      return answers.compare(request.comparison, budgetMs, history.sequenceAbout(request.sinceMs));
    },
  };
}

/** The Unix ms from which this node may have missed writes; `undefined` if none of these members can tell. */
export async function askForOutage(
  node: LocalNode,
  members: readonly NodeId[],
): Promise<number | undefined> {
  const question = { topic: "missed", body: MISSED.encode({ kind: "outage" }) } as const;
  let startMs = Infinity;
  await forEachConcurrently(ASKED_AT_ONCE_MAX, members, async (member) => {
    const heardMs = await hear(
      node.peers,
      member,
      question,
      OUTAGE_START,
      ASK_TIMEOUT_MS,
      "replica",
    );
    startMs = Math.min(startMs, heardMs || Infinity);
  });
  return startMs === Infinity
    ? undefined
    : Math.max(0, startMs - DETECTION_MS - node.config.driftMaxMs);
}

/** An exchange that fetches the recent records of the leaves that differ, instead of comparing all their keys. */
export class MissedWrites extends TreeExchange {
  readonly #sinceMs: number;

  constructor(side: ExchangeSide, calls: ExchangeCalls, tree: TreeId, sinceMs: number) {
    super(side, calls, tree, { direction: "both", isBulk: true });
    this.#sinceMs = sinceMs;
  }

  override async compare(leaves: Leaves, emptySide: EmptySide): Promise<void> {
    if (emptySide !== "neither") return;
    const { side, calls, tree } = this;
    let lower: Uint8Array = EMPTY_BYTES;
    do {
      const asked = {
        ...tree,
        wantsRecords: true,
        leaves,
        lower,
        upper: EMPTY_BYTES,
        hashes: NO_HASHES,
      };
      const body = MISSED.encode({
        kind: "records",
        sinceMs: this.#sinceMs,
        comparison: COMPARE.encode(asked),
      });
      const { records, ownedSince, reached } = compareReply(asked).decode(
        await calls.ask("missed", body),
      );
      const options = {
        from: calls.peer,
        ownedSince,
        deadlineMs: side.node.clock.monoMs() + MERGE_MS_MAX,
      };
      calls.result.keysReceived += (await new ManyMerge(side.node, records, options).run()).changed;
      lower = reached;
    } while (lower.length > 0);
  }
}
