/** The commands about transfers in a cluster of which two nodes still run the release 0.4.0. */
import { expect } from "bun:test";
import { join } from "node:path";
import { untilAllUp, untilSeen } from "../harness/cluster-eyes.ts";
import { type ClusterProcess, hutch, withCluster, withDirectory } from "../harness/node-process.ts";
import { testUnless } from "../harness/skips.ts";
import { checkOut, lackingHistory } from "./program.ts";

const RELEASE = "7176083";

async function check(cluster: ClusterProcess): Promise<void> {
  await untilAllUp(cluster);
  const run = async (index: number, command: string): Promise<string> => {
    const { exitCode, stdout, stderr } = await hutch([
      ...command.split(" "),
      "--url",
      cluster.url(index),
    ]);
    return `${exitCode} ${stdout}${stderr}`;
  };
  expect(await run(0, "health --can-stop")).toStartWith("0 n1 can stop");
  expect(await run(0, "health --can-stop --node n2")).toStartWith("0 n2 can stop");
  expect(await run(1, "health --can-stop")).toStartWith("0 n2 can stop");
  expect(await run(0, "layout limit 2MiB")).toMatch(/^69 .*on 1 node.*n2 \(earlier release\)/s);
  expect(await run(1, "layout limit 2MiB")).toContain("the address of an upgraded node");
  expect(await run(1, "layout")).not.toContain("transfer");
  await cluster.kill(2);
  const refusal = /^69 .*Cannot spare.* n3/s;
  expect(await run(0, "health --can-stop")).toMatch(refusal);
  // A current node calls the others, whereas the release knows only what gossip has noticed.
  await untilSeen(cluster, [1], 2, ["suspect", "down"]);
  expect(await run(1, "health --can-stop")).toMatch(refusal);
}

testUnless(lackingHistory(RELEASE))(
  "health --can-stop and layout limit work beside nodes that do not know them",
  () =>
    withDirectory(async (directory) => {
      const released = await checkOut(RELEASE, join(directory, "released"));
      await withCluster(3, check, {
        args: ["--partitions", "16"],
        checkoutOf: (index) => (index === 0 ? undefined : released),
      });
    }),
);
