/** Recovery points and partial backups beside the release 0.4.0. */
import { expect } from "bun:test";
import { existsSync } from "node:fs";
import { Site, expectExit, expectFailure } from "../backup/fixture.ts";
import { untilAllUp } from "../harness/cluster-eyes.ts";
import { hutch, withCluster } from "../harness/node-process.ts";
import { testUnless } from "../harness/skips.ts";
import { checkOut, lackingHistory } from "./program.ts";

const RELEASE = "7176083";

testUnless(lackingHistory(RELEASE))(
  "0.4.0 refuses a chain and a partial backup, and no point is taken beside it",
  async () => {
    await using site = new Site();
    const [checkout, store] = await Promise.all([
      checkOut(RELEASE, site.path("released")),
      site.node(),
    ]);
    await store.put("users/ann", "Ann");
    const restoredByRelease = async (name: string, ...args: string[]) => {
      await store.save(site.path(name), ...args);
      const environment = { XDG_STATE_HOME: site.stateHome };
      return hutch(["snapshot", "restore", site.path(name), "--yes", "--url", store.url], {
        checkout,
        environment,
      });
    };
    expectExit(await restoredByRelease("plain"), 0);
    expectFailure(await restoredByRelease("chain", "--incremental"), "it has format 3");
    expectFailure(await restoredByRelease("part", "--bucket", "users"), "it has format 3");

    await withCluster(
      2,
      async (cluster) => {
        await untilAllUp(cluster);
        for (const [index, option] of ["--incremental", "--every=1s"].entries()) {
          const run = await site
            .storeAt(cluster.url(index))
            .run("snapshot", "save", site.path("mixed"), option);
          expectFailure(expectExit(run, 78), "runs an older version");
        }
        expect(existsSync(site.path("mixed"))).toBe(false);
      },
      { args: ["--partitions", "16"], checkoutOf: (index) => (index === 0 ? undefined : checkout) },
    );
  },
);
