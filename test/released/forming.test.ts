/** New nodes and those of a release form one cluster, and a new node notices that it belongs to a cluster of a release. */
// Needs real time.
import { expect } from "bun:test";
import { join } from "node:path";
import { Site, seedsOf } from "../e2e/set-up/site.ts";
import { untilAllUp } from "../harness/cluster-eyes.ts";
import { type ClusterProcess, withCluster, withDirectory } from "../harness/node-process.ts";
import { ROOT } from "../harness/pages.ts";
import { testUnless } from "../harness/skips.ts";
import { until } from "../harness/until.ts";
import { checkOut, lackingHistory } from "./program.ts";
import { PREVIOUS_RELEASE as LAST } from "./releases.ts";

function withSite(body: (site: Site, checkout: string) => Promise<void>) {
  return withDirectory(async (directory) => {
    const site = new Site(directory);
    try {
      await body(site, await checkOut(LAST, join(directory, "release")));
    } finally {
      await site.close();
    }
  });
}

for (const older of [0, 1])
  testUnless(lackingHistory(LAST))(`seed ${older + 1} of two runs the previous release`, () =>
    withSite(async (site, checkout) => {
      const machines = site.machines(2);
      machines[older]!.checkout = checkout;
      await Promise.all(machines.map((each) => each.start({ seeds: seedsOf(machines) })));
      await site.expectOneCluster(machines);
    }),
  );

testUnless(lackingHistory(LAST))(
  "a node without its directory stops beside the previous release",
  () =>
    withSite(async (site, checkout) => {
      const [n1, n2] = site.machines(2);
      n1!.checkout = n2!.checkout = checkout;
      await n1!.start();
      await n2!.start({ seeds: n1!.peer });
      await site.settled([n1!, n2!]);
      await n1!.stop();
      n1!.moveDataAway();
      n1!.checkout = ROOT;
      await n1!.launch().logged(/cluster of one/);
      expect(await n1!.process.exited).toBe(78);
    }),
);

testUnless(lackingHistory(LAST))(
  "the last member of the previous release leaves and exits, and the cluster version rises",
  () =>
    withDirectory(async (directory) => {
      const released = await checkOut(LAST, join(directory, "release"));
      const checkoutOf = (index: number) => (index === 3 ? released : ROOT);
      const leave = async (cluster: ClusterProcess): Promise<void> => {
        const ask = (path: string, init = {}) =>
          fetch(`${cluster.url(0)}/v1/cluster/${path}`, init);
        const version = async () => (await (await ask("findings")).json()).clusterVersion;
        await untilAllUp(cluster);
        expect(await version()).toBe("0.14.0");
        expect((await ask("nodes/n4/leave", { method: "POST", body: "{}" })).status).toBe(202);
        await until("the version has risen", version, (found) => found === "0.15.0");
        expect(await cluster.node(3).child.exited).toBe(0);
      };
      await withCluster(4, leave, { args: ["--partitions", "16"], checkoutOf });
    }),
);
