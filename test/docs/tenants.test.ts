/** docs/tenants.md: its commands in their order, and what it says of a revoked token and of a late write. */
import { expect } from "bun:test";
import { withDirectory } from "../harness/node-process.ts";
import { blocksOf, pageText } from "../harness/pages.ts";
import { testUnless } from "../harness/skips.ts";
import { Walk, WHY_NO_WALK } from "../support/walk.ts";

/** The page's node gets free ports, and ends with the shell if a step fails. */
const SET_UP = `
\`\`\`sh
export HUTCH_LISTEN=127.0.0.1:7001 HUTCH_PEER=127.0.0.1:7101
trap 'kill $(jobs -p) 2> /dev/null; wait' EXIT
\`\`\`
`;

const CLAIMS = `
\`\`\`console
$ hutch get acme/users/ann --token-file acme.token > /dev/null 2>&1 || echo $?
77

$ hutch buckets delete acme-test --with-keys --yes
...

$ hutch export acme-test - --format csv 2> /dev/null | grep -c users/ann || true
0

$ hutch snapshot restore acme-monday --bucket acme --as acme-test --dry-run
...
would restore 0 keys...
...

$ hutch put acme-test/late 1; hutch buckets show acme-test
...
--quota-bytes      0
...

$ hutch list acme-test
late
\`\`\`
`;

testUnless(WHY_NO_WALK)("docs/tenants.md", async () => {
  await withDirectory(async (directory) => {
    const blocks = blocksOf(pageText("docs/tenants.md"));
    const walk = new Walk(directory, { HUTCH_PARTITIONS: "16" });
    try {
      await walk.run([...blocksOf(SET_UP), ...blocks.slice(0, -1)]);
      await walk.run([...blocksOf(CLAIMS), ...blocks.slice(-1)]);
      expect(walk.count).toBeGreaterThan(20);
    } finally {
      await walk.close();
    }
  });
});
