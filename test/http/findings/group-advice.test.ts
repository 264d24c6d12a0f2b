/** The exit code of `hutch doctor` when it only advises to group a bucket. */
// Needs real time.
import { expect, test } from "bun:test";
import { listingFindings } from "../../../src/http/findings/group-findings.ts";
import { hutch } from "../../harness/node-process.ts";

test("the advice to group sets no exit code", async () => {
  const findings = listingFindings([{ name: "n1", groupableBuckets: ["demo"] }]);
  using node = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: () => Response.json({ findings, versions: [] }, { headers: { "X-Node": "n1" } }),
  });
  const { exitCode, stdout } = await hutch(["doctor", "--url", node.url.origin]);
  expect([exitCode, stdout]).toEqual([0, expect.stringContaining("demo:grouped")]);
});
