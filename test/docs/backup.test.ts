/** docs/backup.md: its commands in their order, against a real S3 server. */
// Needs real time.
import { expect } from "bun:test";
import { S3Server, WHY_NO_S3 } from "../harness/s3-server.ts";
import { testUnless } from "../harness/skips.ts";
import { CLUSTER, guide, script, steps, STOP_ALL, terminal, withWalk } from "../support/guide.ts";
import { WHY_NO_WALK } from "../support/walk.ts";

const BEFORE = {
  "saved 2 buckets": [
    ...CLUSTER,
    ...script(`hutch put users/ann Ann && hutch put users/bob Bob &&
      hutch patch visits/home '{"increment":41}'`),
  ],
  "saved a recovery point": script("hutch put users/eve Eve"),
  "--read-only true": script(`sleep 1; DEPLOYED=$(date -u +%FT%TZ)
    hutch put users/ann garbage && hutch delete users/eve && hutch put users/junk 1`),
  "--key users/bob": steps(`
    $ hutch delete users/bob; hutch put users/ann garbage

    $ hutch snapshot restore s3://backups/hutch --bucket users --yes
    ...
    restored 0 keys, left 3 (...1 newer in the cluster, 1 deleted in the cluster...)
    ...

    $ hutch snapshot ls --from s3://backups/hutch --key users/bob
    ...
    hutch snapshot restore s3://backups/hutch/... --key users/bob --undelete`),
  "localhost:8001": [
    ...steps(`
      $ hutch snapshot restore s3://backups/hutch --bucket users --prefix a --overwrite --yes
      ...
      restored 1 key (1 over a live value)
      ...

      $ hutch get users/ann; hutch get users/bob
      AnnBob

      $ hutch snapshot restore s3://backups/hutch --bucket visits --as old-visits --yes
      ...

      $ curl -X PATCH localhost:7001/v1/kv/old-visits/home -d '{"increment":1}'
      42`),
    ...terminal("hutch cluster --nodes 1 --data-dir staging --base-port 8001", "hutch: ..."),
  ],
  "restore s3://backups/hutch --yes": [
    ...steps("$ hutch get users/ann --url localhost:8001\nAnn"),
    ...STOP_ALL,
    ...script("rm -r .hutch"),
    ...CLUSTER,
  ],
};

testUnless(WHY_NO_WALK ?? WHY_NO_S3)(
  "docs/backup.md: save, verify, undo a mistake, recover a lost cluster, import and export",
  async () => {
    const s3 = await S3Server.start();
    const knobs = { HUTCH_PRESET: "local", HUTCH_PARTITIONS: "16", ...s3.environment };
    await withWalk(knobs, async (walk) => {
      await walk.run(guide("docs/backup.md", BEFORE));
      expect(walk.count).toBeGreaterThan(15);
    }).finally(() => s3.stop());
  },
);
