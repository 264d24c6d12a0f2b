/** docs/two-data-centres.md: its commands in their order, on the two clusters that it starts. */
// Needs real time.
import { expect } from "bun:test";
import { testUnless } from "../harness/skips.ts";
import { guide, steps, withWalk } from "../support/guide.ts";
import { WHY_NO_WALK } from "../support/walk.ts";

const PARTITION = steps(`
  $ hutch cluster --cut us

  $ curl -X PUT localhost:7001/v1/kv/demo/one -d 'written in eu'

  $ curl -X PUT localhost:7004/v1/kv/demo/two -d 'written in us'

  $ hutch cluster --mend

  $ curl localhost:7004/v1/kv/demo/one
  written in eu

  $ curl localhost:7001/v1/kv/demo/two
  written in us`);

const RETURN = steps(`
  $ curl -X PUT localhost:7004/v1/kv/demo/order -d 'sent'

  $ hutch cluster --start eu
  cluster eu is ready again

  $ curl localhost:7001/v1/kv/demo/order
  sent`);

testUnless(WHY_NO_WALK)("docs/two-data-centres.md", () =>
  withWalk({ HUTCH_PARTITIONS: "16" }, async (walk) => {
    await walk.run([...guide("docs/two-data-centres.md", { EACH_QUORUM: PARTITION }), ...RETURN]);
    expect(walk.count).toBeGreaterThan(12);
  }),
);
