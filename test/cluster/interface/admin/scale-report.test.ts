/** Who is asked how busy it is, and what keeps the ring from changing, on a view made by hand: n1, n2, n3, with n1 asking. */
import { expect, test } from "bun:test";
import { ScaleReport } from "../../../../src/cluster/interface/admin/scale-report.ts";
import type { PeerReply, Peers } from "../../../../src/cluster/peers/peer-messages.ts";
import { PeerError } from "../../../../src/cluster/peers/peer-messages.ts";
import { SPAN_COUNT } from "../../../../src/cluster/membership/scale/adviser.ts";
import {
  LOAD_ANSWER,
  LOAD_QUESTION,
  type LoadAnswer,
} from "../../../../src/cluster/membership/scale/load-message.ts";
import type { OwnLoad } from "../../../../src/cluster/membership/scale/own-load.ts";
import { ClusterView } from "../../../../src/cluster/local/view/cluster-view.ts";
import { ViewHolder } from "../../../../src/cluster/local/view/view-holder.ts";
import type { Liveness, Member } from "../../../../src/gossip/member.ts";
import { assignLayout } from "../../../../src/ring/assignment.ts";
import { LayoutState } from "../../../../src/ring/layout-state.ts";
import { NO_PEERS, makeLocalNode } from "../../../harness/parts/local-node.ts";

const Q = 16;
const NAMES = ["n1", "n2", "n3"];
const idOf = (name: string): string => name.slice(1).padStart(16, "0");
const plannedOf = (name: string, machine: string) => ({
  id: idOf(name),
  name,
  zone: { dc: "dc1", rack: "r1", host: "h1" },
  weight: 1,
  peerAddress: `${machine}:71${name.slice(1)}`,
});

const busyWith = (busy: number, others: Partial<LoadAnswer> = {}): LoadAnswer => ({
  spans: Array.from({ length: SPAN_COUNT }, () => ({ busy, requests: 100, memory: 0.1 })),
  bytes: 2 ** 30,
  diskBytes: 2 ** 34,
  memoryBytes: 2 ** 33,
  hints: 0,
  settledSeconds: 7200,
  idleCores: 4,
  ...others,
});
const LARGER = { diskBytes: 2 ** 35, memoryBytes: 2 ** 34 };
const replyOf = (load: LoadAnswer): PeerReply => ({ kind: "load", body: LOAD_ANSWER.encode(load) });
const OLD: PeerReply = {
  kind: "failed",
  code: "not-implemented",
  message: "",
  retry: "no",
  data: {},
};

interface World {
  answers?: Record<string, PeerReply | undefined>;
  liveness?: Partial<Record<string, Liveness>>;
  machines?: readonly string[];
  staged?: boolean;
  own?: LoadAnswer;
}

function reportOn(world: World) {
  const { answers = {}, liveness = {}, machines = ["a", "b", "c"], own = busyWith(0.9) } = world;
  const planned = NAMES.map((name, at) => plannedOf(name, machines[at]!));
  let state = LayoutState.first(assignLayout({ version: 1, q: Q, n: 3, members: planned }));
  if (world.staged === true)
    state = state.stage([{ kind: "update", node: idOf("n2"), weight: 2 }], {
      hlc: 1,
      node: idOf("n1"),
    });
  const memberOf = (member: (typeof planned)[number]): Member => ({
    record: {
      ...member,
      ...{ clientAddress: "", incarnation: 1, version: 1, phase: "serving" },
      ...{ layoutVersion: 1, layoutHash: 0, bucketsHash: 0 },
    },
    liveness: liveness[member.name] ?? "alive",
  });
  const members = new Map(planned.map((member) => [member.id, memberOf(member)]));
  const asked: string[] = [];
  const peers: Peers = {
    ...NO_PEERS,
    isReachable: () => true,
    call: async (id, request) => {
      const name = NAMES.find((each) => idOf(each) === id)!;
      if (request.kind !== "load") throw new Error(request.kind);
      const { spanSeconds, spanCount } = LOAD_QUESTION.decode(request.body);
      asked.push(`${name} ${spanCount} x ${spanSeconds}s`);
      const answer = name in answers ? answers[name] : replyOf(busyWith(0.9));
      if (answer === undefined) throw new PeerError("unknown", "timeout", id);
      return answer;
    },
  };
  const views = new ViewHolder(new ClusterView(state, idOf("n1"), members));
  const identity = { nodeId: Uint8Array.fromHex(idOf("n1")), q: Q };
  const node = makeLocalNode({ views, peers, identity });
  const report = new ScaleReport(node, { answer: () => own } as unknown as OwnLoad);
  const summary = (windowMs = 1_800_000) =>
    report.summary({ min: 3, max: 8, perNode: 0, windowMs });
  return { asked, summary };
}

test("ScaleReport.summary() asks every member, and shows the load of each", async () => {
  const { asked, summary } = reportOn({ answers: { n3: replyOf(busyWith(0.6, LARGER)) } });
  expect(await summary()).toMatchObject({
    nodes: 3,
    wanted: 4,
    load: 1.33,
    because: "busy",
    hold: "",
    moves: { bytes: 805_306_368, seconds: 73 },
    of: [
      { node: "n1", load: 1.5, weight: 1 },
      { node: "n2", load: 1.5, weight: 1 },
      { node: "n3", load: 1, weight: 2 },
    ],
  });
  expect(asked).toEqual(["n2 30 x 60s", "n3 30 x 60s"]);
});

test("ScaleReport.summary() asks once for all who ask the same at the same time", async () => {
  const { asked, summary } = reportOn({});
  await Promise.all([summary(), summary(), summary(30_000)]);
  expect(asked).toEqual(["n2 30 x 60s", "n3 30 x 60s", "n2 30 x 1s", "n3 30 x 1s"]);
  await summary();
  expect(asked).toHaveLength(6);
});

test.each([
  ["a node of before", { answers: { n2: OLD } }, /^n2 does not say how busy it is/],
  ["a node that does not answer", { answers: { n3: undefined } }, /^n3 does not say/],
  ["a node that is down", { liveness: { n2: "down" } }, /^n2 is not up and ready$/],
  ["staged changes", { staged: true }, /^changes of the ring are staged$/],
  [
    "a machine without an idle core, where all nodes are",
    { machines: ["a", "a", "a"], own: busyWith(0.9, { idleCores: 0.5 }) },
    /no idle core/,
  ],
  [
    "a ring that has changed, as those know who have seen it",
    {
      own: busyWith(0.9, { settledSeconds: 60 }),
      answers: {
        n2: replyOf(busyWith(0.9, { settledSeconds: 61 })),
        n3: replyOf(busyWith(0.9, { settledSeconds: 5 })),
      },
    },
    /^only 1m of/,
  ],
] as [string, World, RegExp][])("ScaleReport.summary() waits for %s", async (_, world, hold) => {
  const advice = await reportOn(world).summary();
  expect(advice).toMatchObject({ nodes: 3, wanted: 3, hold: expect.stringMatching(hold) });
});

test("ScaleReport.summary() of a node alone says that it stays alone", async () => {
  const report = new ScaleReport(makeLocalNode({}), undefined);
  const advice = await report.summary({ min: 3, max: 8, perNode: 0, windowMs: 1_800_000 });
  expect(advice).toMatchObject({ nodes: 1, wanted: 1, hold: "a node without --seeds stays alone" });
});
