/** docs/tenants.md: its commands in their order, and what it says of a revoked token and of a late write. */
// Needs real time.
import { expect } from "bun:test";
import { testUnless } from "../harness/skips.ts";
import { guide, script, steps, withWalk } from "../support/guide.ts";
import { WHY_NO_WALK } from "../support/walk.ts";

/** The node gets free ports, and ends with the shell. */
const NODE = script(`
  export HUTCH_LISTEN=127.0.0.1:7001 HUTCH_PEER=127.0.0.1:7101
  trap 'kill $(jobs -p) 2> /dev/null; wait' EXIT
  hutch token create --id ops --role admin --file tokens.json --out ops.token
  hutch serve --auth-tokens tokens.json > node.log 2>&1 & NODE=$!
  export HUTCH_TOKEN=$(cat ops.token)`);

const BEFORE = {
  "--id acme": [...NODE, ...steps("$ hutch health --ready\n...")],
  "buckets --json": steps(`
    $ kill -HUP $NODE

    $ hutch list acme --token-file acme.token

    $ hutch put acme/users/ann Ann --token-file acme.token; hutch put acme/drafts/1 hello

    $ hutch put globex/users/bob Bob --token-file acme.token 2> /dev/null || echo $?
    77

    $ curl localhost:7001/v1/buckets/acme -H "Authorization: Bearer $HUTCH_TOKEN"
    {...,"quotaBytes":10737418240,...,"size":{"keys":2,"bytes":25...}}`),
  "save acme-final": script("kill -HUP $NODE"),
  "--undelete": steps(`
    $ curl -s localhost:7001/v1/export/acme -H "Authorization: Bearer $HUTCH_TOKEN" | grep -o '"key":"[^"]*"' | sort
    "key":"drafts/1"
    "key":"users/ann"`),
};

const CLAIMS = steps(`
  $ hutch get acme/users/ann
  Ann

  $ hutch buckets show acme; hutch buckets show acme-test
  ...
  --quota-bytes      10GiB
  ...
  --quota-bytes      10GiB
  ...

  $ hutch get acme/users/ann --token-file acme.token > /dev/null 2>&1 || echo $?
  77

  $ hutch buckets delete acme-test --with-keys --yes
  ...

  $ hutch export acme-test - 2> /dev/null || echo $?
  64

  $ hutch snapshot restore acme-monday --bucket acme --as acme-test --dry-run
  ...
  would restore 0 keys...
  ...

  $ hutch put acme-test/late 1; hutch buckets show acme-test
  ...
  --quota-bytes      0
  ...

  $ hutch list acme-test
  late`);

testUnless(WHY_NO_WALK)("docs/tenants.md", () =>
  withWalk({ HUTCH_PARTITIONS: "16" }, async (walk, directory) => {
    await walk.run([...guide("docs/tenants.md", BEFORE), ...CLAIMS]);
    expect(await Bun.file(`${directory}/acme.csv`).text()).toContain("users/ann");
  }),
);
