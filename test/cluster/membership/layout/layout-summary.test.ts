import { expect, test } from "bun:test";
import fc from "fast-check";
import {
  LAYOUT_NEWS,
  LayoutExchange,
} from "../../../../src/cluster/membership/layout/layout-exchange.ts";
import { LayoutSummaries } from "../../../../src/cluster/membership/layout/layout-summary.ts";
import { assignLayout } from "../../../../src/ring/assignment.ts";
import { differenceOf, withDifference } from "../../../../src/ring/layout-difference.ts";
import { LayoutState } from "../../../../src/ring/layout-state.ts";
import { encodeLayout, type LayoutMember } from "../../../../src/ring/layout.ts";
import * as some from "../../../fuzz/arbitrary-cluster.ts";

const NOTHING = { version: 0, hasRest: false };

function memberOf(index: number): LayoutMember {
  const id = (index + 1).toString(16).padStart(16, "0");
  const zone = { dc: "dc", rack: "rack", host: id };
  return { id, name: `n${index}`, zone, weight: 1, peerAddress: `n${index}:1` };
}

function firstOf(nodes: number, version = 1): LayoutState {
  const members = Array.from({ length: nodes }, (_, index) => memberOf(index));
  return LayoutState.first(assignLayout({ version, q: 256, n: 3, members }));
}

function withJoins(state: LayoutState, count: number): LayoutState {
  const joins = Array.from({ length: count }, (_, index) => memberOf(5000 + index));
  const stamp = { hlc: 1, node: memberOf(0).id };
  return state.stage(
    joins.map((member) => ({ kind: "join", member })),
    stamp as never,
  );
}

test("a difference leads from any layout to any other", () => {
  fc.assert(
    fc.property(some.layout, some.layout, (base, layout) => {
      const rebuilt = withDifference(base, differenceOf(base, layout));
      expect(encodeLayout(rebuilt)).toEqual(encodeLayout(layout));
    }),
  );
});

test("a summary gives the sender's whole state or nothing, whatever the receiver has", () => {
  let rebuilt = 0;
  fc.assert(
    fc.property(some.layoutState, some.layoutState, (state, own) => {
      const summary = new LayoutSummaries().summaryOf(state, NOTHING);
      const whole = new LayoutSummaries().expand(summary, own);
      if (whole === undefined) return;
      rebuilt++;
      expect(whole).toEqual(state.encode());
    }),
    { numRuns: 40 },
  );
  expect(rebuilt).toBeGreaterThan(0);
});

test("a summary with other progress than its digest covers is not used", () => {
  const state = firstOf(10).report(memberOf(0).id, { ack: 1 });
  const summary = new LayoutSummaries().summaryOf(state, NOTHING);
  expect(new LayoutSummaries().expand(summary, state)).toEqual(state.encode());
  const runs = summary.runs.toReversed();
  expect(new LayoutSummaries().expand({ ...summary, runs }, state)).toBeUndefined();
});

test("the summary of a join among 200 nodes is shorter than a hundredth of the state", () => {
  const first = firstOf(200);
  let state = first.withLayout(withJoins(first, 1).next(3));
  for (const id of state.members.keys()) state = state.report(id, { ack: 2 });
  const summary = new LayoutSummaries().summaryOf(state, NOTHING);
  expect(new LayoutSummaries().expand(summary, first)).toEqual(state.encode());
  const { length } = LAYOUT_NEWS.encode({ purpose: "announce", summary });
  expect(length).toBeLessThan(state.encode().length / 100);
});

/** Sends `state` to a node that has `other`. Returns the form of each request. */
async function formsOf(state: LayoutState, other: LayoutState) {
  const forms: string[] = [];
  const view = { state: other };
  const receiver = new LayoutExchange({ view } as never, async (theirs) => {
    view.state = view.state.merge(theirs);
  });
  const peers = {
    call: async (_: string, { body }: { body: Uint8Array }) => {
      const isSummary = body[0] !== state.encode()[0];
      forms.push(isSummary ? "summary" : "whole");
      return { kind: "exchange", body: await receiver.answer(body, memberOf(0).id) };
    },
  };
  const sender = new LayoutExchange({ peers } as never, () => Promise.resolve());
  expect(await sender.send(memberOf(1).id, state, "announce")).toBe(true);
  expect(view.state.hash).toBe(other.merge(state).hash);
  return forms.join();
}

test("a receiver that lacks a part gets a longer summary, and then the whole state", async () => {
  const first = firstOf(10);
  expect(await formsOf(withJoins(first, 1), first)).toBe("summary");
  expect(await formsOf(withJoins(first, 10), first)).toBe("summary,summary");
  expect(await formsOf(firstOf(11, 2), first)).toBe("summary,summary,whole");
});

test("a small cluster gets whole states", async () => {
  expect(await formsOf(withJoins(firstOf(8), 1), firstOf(8))).toBe("whole");
});
