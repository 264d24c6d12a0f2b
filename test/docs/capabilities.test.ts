import { expect, test } from "bun:test";
import { CAPABILITIES } from "../../src/cluster/peers/capabilities.ts";

/** By the highest version of their protocol. */
const RELEASES = {
  5: "the second release",
  6: "the third release",
  7: "0.2.0",
  8: "0.3.0",
  9: "0.4.0",
  10: "0.5.0",
  11: "0.6.0",
};

test("the manual lists what older members refuse, as the table of capabilities has it", async () => {
  const required = Object.values(CAPABILITIES).filter((each) => "refused" in each);
  const byRelease = Map.groupBy(required, ({ version }) => RELEASES[Math.max(5, version)]);
  const lines = [...byRelease].map(
    ([release, all]) => `- **${release}:** ${all.map(({ refused }) => refused).join(", ")}`,
  );
  const page = await Bun.file(`${import.meta.dir}/../../docs/upgrading.md`).text();
  expect(page.replace(" (`PATCH`)", "")).toContain(`\n\n${lines.join("\n")}\n\n`);
});
