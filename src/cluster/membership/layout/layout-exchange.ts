/**
 * One exchange of layout states between two nodes, in which each merges the state of the other.
 *
 * A large cluster sends summaries (`layout-summary.ts`). If the receiver lacks a part, the sender tries a longer
 * summary, and then the whole state. Small clusters exchange whole states.
 */
import {
  type Message,
  type ValueOf,
  choice,
  message,
  struct,
  variants,
} from "../../../base/encoding/message-table.ts";
import { type NodeId, SMALL_CLUSTER_MAX } from "../../../gossip/member.ts";
import { LayoutState } from "../../../ring/layout-state.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { ask } from "../../peers/topics.ts";
import { type Assumed, LayoutSummaries, milestoneOf, SUMMARY } from "./layout-summary.ts";

type NodeParts = NodeWith<"peers" | "view">;

const TIMEOUT_MS = 2000;
/** The first byte, which no whole state begins with. */
const FORMAT = 128;

/**
 *   compare    the two states may differ
 *   report     the sender has taken a step, and does not need the progress of other nodes within the phase
 *   announce   the sender is telling all nodes
 */
const PURPOSES = ["compare", "report", "announce"] as const;
export type Purpose = (typeof PURPOSES)[number];

const REQUEST = struct({ purpose: choice(PURPOSES, "purpose"), summary: SUMMARY });
export const LAYOUT_NEWS: Message<ValueOf<typeof REQUEST>> = message(REQUEST, FORMAT);
const RESPONSE = variants(
  { lacking: [0, struct({})], merged: [1, struct({})], differing: [2, SUMMARY] },
  "response",
);
export const LAYOUT_NEWS_RESPONSE: Message<ValueOf<typeof RESPONSE>> = message(RESPONSE);

/** Merges the layout state of `node`. Resolves when it is durable and in use. Throws `DecodeError`. */
export type LearnLayouts = (theirs: LayoutState, node: NodeId, purpose: Purpose) => Promise<void>;

export function isLarge({ members }: LayoutState): boolean {
  return members.size > SMALL_CLUSTER_MAX;
}

export class LayoutExchange {
  private readonly node: NodeParts;
  private readonly learn: LearnLayouts;
  private readonly summaries = new LayoutSummaries();

  constructor(node: NodeParts, learn: LearnLayouts) {
    this.node = node;
    this.learn = learn;
  }

  /** Returns true if `other` has responded. Never rejects. */
  async send(other: NodeId, state: LayoutState, purpose: Purpose): Promise<boolean> {
    try {
      if (isLarge(state) && (await this.sendSummary(other, state, purpose))) return true;
      await this.learn(decoded(await this.ask(other, state.encode())), other, "compare");
      return true;
    } catch {
      // Gossip triggers a retry for as long as the states differ.
      return false;
    }
  }

  /** Returns false if the whole state is needed. */
  private async sendSummary(other: NodeId, state: LayoutState, purpose: Purpose): Promise<boolean> {
    const attempts: Assumed[] = [
      { version: state.trackers.progress.get(other)?.ack ?? 0, hasRest: true },
      { version: 0, hasRest: false },
    ];
    for (const assumed of attempts) {
      const summary = this.summaries.summaryOf(state, assumed);
      const body = await this.ask(other, LAYOUT_NEWS.encode({ purpose, summary }));
      const response = LAYOUT_NEWS_RESPONSE.decode(body);
      if (response.kind === "merged") return true;
      if (response.kind === "lacking") continue;
      const whole = this.summaries.expand(response, state);
      if (whole !== undefined) await this.learn(decoded(whole), other, "compare");
      return whole !== undefined;
    }
    return false;
  }

  private ask(other: NodeId, body: Uint8Array): Promise<Uint8Array> {
    return ask(this.node.peers, other, { topic: "layout", body }, TIMEOUT_MS, "client");
  }

  /** Responds in the form of the request. Throws `DecodeError`. */
  async answer(body: Uint8Array, from: NodeId): Promise<Uint8Array> {
    if (body[0] === FORMAT) return LAYOUT_NEWS_RESPONSE.encode(await this.answerNews(body, from));
    await this.learn(decoded(body), from, "compare");
    return this.node.view.state.encode();
  }

  private async answerNews(body: Uint8Array, from: NodeId): Promise<ValueOf<typeof RESPONSE>> {
    const { purpose, summary } = LAYOUT_NEWS.decode(body);
    const whole = this.summaries.expand(summary, this.node.view.state);
    if (whole === undefined) return { kind: "lacking" };
    const theirs = decoded(whole);
    await this.learn(theirs, from, purpose);
    const { state } = this.node.view;
    const isSameMilestone = milestoneOf(state) === milestoneOf(theirs);
    if (purpose === "compare" ? state.hash === theirs.hash : isSameMilestone)
      return { kind: "merged" };
    const assumed = { version: theirs.newest.version, hasRest: isSameMilestone };
    return { kind: "differing", ...this.summaries.summaryOf(state, assumed) };
  }
}

/** The state outlives its message, so the bytes are copied. */
function decoded(bytes: Uint8Array): LayoutState {
  return LayoutState.decode(bytes.slice());
}
