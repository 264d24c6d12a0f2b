import { expect, test } from "bun:test";
import { linksLines } from "../../../src/cli/links/links.ts";
import type { LinkSummary } from "../../../src/administration/reports.ts";

const link: LinkSummary = {
  bucket: "shop",
  cluster: "us",
  addresses: ["http://us1:7001", "http://us2:7001"],
  state: "up",
  why: "",
  lagSeconds: 0,
  checkedSeconds: 31.4,
  refused: 0,
};

test("hutch links: a line for each, and what is wrong below them", () => {
  const refused = { ...link, bucket: "logs", state: "refused", why: "its clock is wrong" } as const;
  const late = {
    ...link,
    bucket: "old",
    state: "down",
    lagSeconds: 7.2,
    checkedSeconds: null,
  } as const;
  expect(linksLines({ links: [link, refused, late] }, 200).map(Bun.stripANSI)).toEqual([
    "state    bucket  cluster  behind   checked  at",
    "up       shop    us           no  31 s ago  http://us1:7001, http://us2:7001",
    "refused  logs    us           no  31 s ago  http://us1:7001, http://us2:7001",
    "down     old     us        7.2 s     never  http://us1:7001, http://us2:7001",
    "logs, us: its clock is wrong",
  ]);
  expect(linksLines({ links: [] }, 80)[0]).toContain("no bucket is linked");
});
