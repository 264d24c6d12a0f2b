/** What operators see of 1,000 nodes, and what it costs the cluster. */
import { expect, test } from "bun:test";
import { SERIES_MAX, shownOf } from "../../src/base/telemetry/metrics.ts";
import { ringLines } from "../../src/cli/admin/ring.ts";
import { statusLines } from "../../src/cli/admin/nodes.ts";
import { previewOf } from "../../src/cluster/interface/admin/layout-plan.ts";
import {
  PacedSurvey,
  SURVEYED_PER_SECOND_MAX,
} from "../../src/cluster/interface/admin/paced-survey.ts";
import { assignLayout } from "../../src/ring/assignment.ts";
import { cluster, nodes, ring } from "../support/thousand-nodes.ts";

test("status puts the troubled nodes first and summarises the rest, unless all are wanted", () => {
  const answer = { cluster, nodes, node: "n1" };
  const lines = statusLines(answer, 120).map(Bun.stripANSI);
  expect(lines.length).toBeLessThan(25);
  expect(lines[lines.findIndex((line) => line.startsWith("state")) + 1]).toMatch(/^down +n400 /);
  expect(lines.at(-1)).toStartWith("and 988 more: 988 up");
  expect(statusLines(answer, 120, true).length).toBeGreaterThan(1000);
});

test("the ring fits on a screen", () => {
  expect(ringLines({ ring, nodes }, 120).length).toBeLessThan(25);
});

test("a down peer keeps its series among more peers than a metric shows", () => {
  const shown = shownOf(nodes, ({ state }) => Number(state === "down"));
  expect(shown).toHaveLength(SERIES_MAX);
  expect(shown.slice(0, 2).map(({ id }) => id)).toEqual(["n400", "n800"]);
});

test.each([
  [SURVEYED_PER_SECOND_MAX, 60],
  [1000, 4],
])(
  "a survey of %d nodes that is wanted every second runs %d times a minute",
  async (count, want) => {
    let [nowMs, runs] = [0, 0];
    const paced = new PacedSurvey<number>({ monoMs: () => nowMs });
    for (; nowMs < 60_000; nowMs += 1000) await paced.run(count, async () => ++runs);
    expect(runs).toBe(want);
  },
);

test("a preview warns of nodes with fewer than four partition replicas", () => {
  const layoutOf = (count: number) => {
    const members = nodes.slice(0, count).map(({ id, zone, peerAddress }, at) => {
      return {
        id: at.toString(16).padStart(16, "0"),
        name: id,
        zone: { ...zone, rack: "r" },
        weight: 1,
        peerAddress,
      };
    });
    return assignLayout({ version: count, q: 16, n: 3, members });
  };
  expect(previewOf(layoutOf(11), layoutOf(12), () => 0).warnings).toBeUndefined();
  expect(previewOf(layoutOf(12), layoutOf(13), () => 0).warnings).toEqual([
    expect.stringContaining("fewer than 4 partition replicas"),
  ]);
});
