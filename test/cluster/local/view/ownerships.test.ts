import { expect, test } from "bun:test";
import { Ownerships } from "../../../../src/cluster/local/view/ownerships.ts";
import { assignLayout } from "../../../../src/ring/assignment.ts";
import type { Layout } from "../../../../src/ring/layout.ts";

const Q = 64;

function layoutOf(version: number, count: number): Layout {
  const members = Array.from({ length: count }, (_, i) => ({
    id: (i + 1).toString(16).padStart(16, "0"),
    name: `n${i + 1}`,
    zone: { dc: "dc1", rack: `r${i % 3}`, host: `h${i}` },
    weight: 1,
    peerAddress: `n${i + 1}:1`,
  }));
  return assignLayout({ version, q: Q, n: 3, members });
}

const [before, after] = [layoutOf(1, 6), layoutOf(2, 9)];

test("a node holds exactly the partitions among whose holders it is", () => {
  for (const readLayout of [before, after])
    for (const copies of [1, 3, 5, 7]) {
      const ownerships = Ownerships.under([before, after], readLayout);
      for (const { id } of after.members)
        expect(ownerships.heldBy(id, copies)).toEqual(
          [...Array(Q).keys()].filter((each) => ownerships.of(each, copies).holders.includes(id)),
        );
    }
});

test("the same layouts share their result, and another read layout or list of layouts does not", () => {
  const first = Ownerships.under([before, after], before);
  expect(Ownerships.under([before, after], before)).toBe(first);
  const second = Ownerships.under([before, after], after);
  expect(second).not.toBe(first);
  expect(Ownerships.under([after], after)).not.toBe(second);
});
