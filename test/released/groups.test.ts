/** No node or command of 0.5.0 meets a key of a grouped bucket. */
import { expect, setDefaultTimeout } from "bun:test";
import { Site, expectFailure } from "../backup/fixture.ts";
import { untilAllUp } from "../harness/cluster-eyes.ts";
import { NodeProcess, hutch, withCluster } from "../harness/node-process.ts";
import { testUnless } from "../harness/skips.ts";
import { checkOut, lackingHistory } from "./program.ts";

setDefaultTimeout(120_000);

const RELEASE = "94cccec";
const BUCKET = "orders:grouped";

testUnless(lackingHistory(RELEASE))(
  "the name is refused beside it, and the cluster can still go back",
  async () => {
    await using site = new Site();
    const released = await checkOut(RELEASE, site.path("released"));
    const programs = [undefined, released];
    await withCluster(
      2,
      async (cluster) => {
        await untilAllUp(cluster);
        const refused = await fetch(cluster.key(0, BUCKET, "ann/1"), {
          method: "PUT",
          body: "tea",
        });
        expect([refused.status, await refused.text()]).toEqual([
          501,
          expect.stringMatching(/n2.* runs an older version/),
        ]);
        await cluster.kill(0, "SIGTERM");
        programs[0] = released;
        await cluster.restart(0);
        await untilAllUp(cluster);
        expect(await site.storeAt(cluster.url(0)).bucketNames()).toEqual([]);
      },
      { checkoutOf: (index) => programs[index] },
    );
  },
);

testUnless(lackingHistory(RELEASE))(
  "it refuses the link, the backup and the data directory",
  async () => {
    await using site = new Site();
    const checkout = await checkOut(RELEASE, site.path("released"));
    const onSpawn = (node) => site.defer(() => node.end("SIGKILL"));
    const old = await NodeProcess.start(site.path("old"), { checkout, onSpawn });
    const current = await NodeProcess.start(site.path("current"), { onSpawn });
    const store = site.storeAt(current.url);
    await store.put(`${BUCKET}/ann/1`, "tea");
    expectFailure(await store.run("link", BUCKET, "--with", old.url, "--yes"), "older version");
    expect(await store.properties(BUCKET)).toMatchObject({ links: [] });
    await store.save(site.path("saved"));
    expectFailure(
      await hutch(["snapshot", "restore", site.path("saved"), "--url", old.url], { checkout }),
      /format/,
    );
    expect(await site.storeAt(old.url).bucketNames()).toEqual([]);
    await current.end("SIGTERM");
    await expect(NodeProcess.start(site.path("current"), { checkout, onSpawn })).rejects.toThrow(
      /newer|format/,
    );
  },
);
