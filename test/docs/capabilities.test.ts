import { expect, test } from "bun:test";
import { CAPABILITIES, type RequiredCapability } from "../../src/cluster/peers/capabilities.ts";

/** By the highest version of their protocol. */
const RELEASES: Record<number, string> = {
  5: "the second release",
  6: "the third release",
  7: "0.2.0",
  8: "0.3.0",
  9: "0.4.0",
  10: "0.5.0",
  11: "0.6.0",
};

/** The manual's term for each. The type checker asks for that of a new capability. */
const FEATURES: Record<RequiredCapability, string> = {
  crdts: "`PATCH` of a key",
  strong: "strong buckets",
  caches: "caches",
  largeValues: "large values",
  links: "linked buckets",
  quotas: "quotas",
  touches: "touches",
  expiryEvents: "expiry events",
  recoveryPoints: "recovery points",
  groups: "grouped buckets",
};

test("the manual names the release that each feature needs on all nodes", async () => {
  const page = await Bun.file(`${import.meta.dir}/../../docs/upgrading.md`).text();
  const rows = [...page.matchAll(/^\| \[(.+?)\]\(.+?\) +\| ([^|]+?) +\|$/gm)];
  const needed = Object.entries(CAPABILITIES)
    .filter(([, capability]) => "refused" in capability)
    .map(([name, { version }]) => [
      FEATURES[name as RequiredCapability],
      RELEASES[Math.max(5, version)],
    ]);
  const listed = rows.map(([, feature, release]) => [feature, release]);
  expect(Object.fromEntries(listed)).toEqual(Object.fromEntries(needed));
});
