import { expect, test } from "bun:test";
import {
  NEVER_MS,
  type OutageReport,
  hostObstacle,
  largeOutageObstacle,
  majorityLeftMs,
  membershipObstacle,
  reportObstacle,
} from "../../../../src/cluster/membership/layout/removal-conditions.ts";
import { Hosts } from "../../../../src/cluster/membership/layout/hosts.ts";
import { ClusterView } from "../../../../src/cluster/local/view/cluster-view.ts";
import type { Member } from "../../../../src/gossip/member.ts";
import { assignLayout } from "../../../../src/ring/assignment.ts";
import { LayoutState } from "../../../../src/ring/layout-state.ts";

const idOf = (at: number): string => `${at + 1}`.padStart(16, "0");
const REPORT: OutageReport = {
  ...{ leftMs: 0, down: [idOf(3)], layoutHash: 1, copiesVersion: 0 },
  ...{ storedBytes: 0, spareBytes: 1 },
};

/** @param hosts the label of each node, with `-` if it is down and `~` if it is syncing. All addresses differ. */
function viewOf(hosts: string): ClusterView {
  const words = hosts.split(" ");
  const members = words.map((word, at) => ({
    ...{ id: idOf(at), name: `n${at + 1}`, weight: 1, peerAddress: `10.0.0.${at}:7101` },
    zone: { dc: "dc1", rack: "rack1", host: word.replace(/[-~]/, "") },
  }));
  const gossiped = members.map((member, at): [string, Member] => [
    member.id,
    {
      record: {
        ...member,
        ...{ clientAddress: "", incarnation: 1, version: 1 },
        ...{ layoutVersion: 1, layoutHash: 0, bucketsHash: 0 },
        phase: words[at]!.endsWith("~") ? "syncing" : "serving",
      },
      liveness: words[at]!.endsWith("-") ? "down" : "alive",
    },
  ]);
  const state = LayoutState.first(assignLayout({ version: 1, q: 16, n: 3, members }));
  return new ClusterView(state, idOf(0), new Map(gossiped));
}

test.each([
  ["a b c d- d-", ""],
  ["a b c d d-", ""],
  ["a b c d- e-", "nodes of more than one host are down"],
  ["a a a a- a-", "nodes of more than one host are down"],
  ["a b c host1- host1-", "nodes of more than one host are down"],
  ["a b c d e f g- h-", "nodes of more than one host are down"],
  ["a b c d e f g h- i- i-", ""],
  ["a b c d e f g- h- i-", "nodes of more than 2 hosts are down"],
])("hostObstacle() of %s is %p", (hosts, obstacle) => {
  expect(hostObstacle(viewOf(hosts), true)).toBe(obstacle);
});

test.each([
  [1, 1],
  [8, 1],
  [9, 2],
  [17, 3],
  [57, 8],
  [100, 8],
])("of %d hosts, %d may be removed at once", (length, wanted) => {
  const { layout } = viewOf(Array.from({ length }, (_, at) => `h${at}`).join(" "));
  expect(Hosts.inLayout(layout).atOnceMax).toBe(wanted);
});

test.each([
  ["a b c d e f g h i-", 2, false],
  ["a b c d e f g h i-", 3, true],
  ["a a a b c d e f g h i-", 4, false],
  ["a b c d e-", 1, false],
  ["a b c d-", 1, true],
])("of %s, the marks of the first %d nodes block a removal: %p", (hosts, count, isBlocked) => {
  const view = viewOf(hosts);
  const reports = [...view.planned.keys()]
    .filter((id) => view.isUp(id))
    .map((id) => [id, { ...REPORT, leftMs: id < idOf(count) ? NEVER_MS : 0 }] as const);
  expect(largeOutageObstacle(view, new Map(reports)) !== "").toBe(isBlocked);
});

test("membershipObstacle() waits for a member that is syncing", () => {
  expect(membershipObstacle(viewOf("a b c d-"))).toBe("");
  expect(membershipObstacle(viewOf("a b~ c d-"))).toBe("n2 has not caught up");
});

test("membershipObstacle() waits for a running change", () => {
  const { state, self, members } = viewOf("a b c d-");
  const changing = new ClusterView(state.withLayout(state.nextAs(state.newest)), self, members);
  expect(membershipObstacle(changing)).toBe("the layout is changing");
});

test.each([
  ["a a a a a b c d-", [0, 0, 0, 0, 0, 7, 9], 9],
  ["a a b c d-", [0, 5, 0, 0], 5],
  ["a b c d e-", [0, 20, 3, 100], 20],
  ["a a a b-", [0, 0, 0], Infinity],
])("majorityLeftMs() gives each host of %s one vote", (hosts, times, wanted) => {
  const reports = new Map(times.map((leftMs, at) => [idOf(at), { ...REPORT, leftMs }]));
  expect(majorityLeftMs(viewOf(hosts), reports)).toBe(wanted);
});

test.each([
  ["n3 does not respond", undefined],
  ["n3 disagrees", { down: [] }],
  ["n3 has another layout", { layoutHash: 2 }],
  ["other replication factors", { copiesVersion: 2 }],
])("reportObstacle() gives one member a veto: %s", (obstacle, differences) => {
  const reports = new Map([0, 1].map((at) => [idOf(at), REPORT]));
  if (differences !== undefined) reports.set(idOf(2), { ...REPORT, ...differences });
  expect(reportObstacle(viewOf("a b c d-"), REPORT, reports)).toContain(obstacle);
});
