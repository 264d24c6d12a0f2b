/** Copies of real nodes are started beside their running originals, one of which is a released version. */
// Needs real time.
import { expect } from "bun:test";
import { cpSync } from "node:fs";
import { join } from "node:path";
import { checkOut, lackingHistory } from "../../released/program.ts";
import { PREVIOUS_RELEASE as RELEASE } from "../../released/releases.ts";
import { untilAllUp } from "../../harness/cluster-eyes.ts";
import { ClusterProcess, hutch, withDirectory } from "../../harness/node-process.ts";
import { freePort } from "../../harness/free-port.ts";
import { testUnless } from "../../harness/skips.ts";

const NODES = ["n1", "n2", "n3"];

const textAt = async (url: string, init: RequestInit = {}): Promise<string> =>
  (await fetch(url, { ...init, headers: { "X-Consistency": "ALL" } })).text();

const clusterIdAt = async (url: string): Promise<string> =>
  ((await (await fetch(`${url}/v1/cluster`)).json()) as { id: string }).id;

function serve(
  node: string,
  dataDir: string,
  ...more: readonly string[]
): ReturnType<typeof hutch> {
  const addresses = ["--listen", `127.0.0.1:${freePort()}`, "--peer", `127.0.0.1:${freePort()}`];
  return hutch(["serve", "--node-id", node, "--data-dir", dataDir, ...addresses, ...more]);
}

testUnless(lackingHistory(RELEASE))(
  "copies end beside their originals, and run as a separate cluster with --fork-cluster",
  () =>
    withDirectory(async (directory) => {
      const released = await checkOut(RELEASE, join(directory, "released"));
      const original = await ClusterProcess.start(3, directory, {
        args: ["--partitions", "16"],
        checkoutOf: (index) => (index === 2 ? released : undefined),
      });
      let fork: ClusterProcess | undefined;
      try {
        await untilAllUp(original);
        await textAt(original.key(0, "b", "k"), { method: "PUT", body: "saved" });
        const environment = { HUTCH_URL: original.url(0) };
        expect((await hutch(["snapshot", "take", "monday"], { environment })).exitCode).toBe(0);
        const copies = join(directory, "copies");
        for (const [index, node] of NODES.entries()) {
          const snapshot = join(original.dataDir(index), "snapshots", "monday");
          cpSync(snapshot, join(copies, node), { recursive: true });
          const { exitCode, stderr } = await serve(node, join(copies, node));
          expect([exitCode, stderr]).toEqual([
            78,
            expect.stringContaining(`its original is running at ${original.peerAddress(index)}`),
          ]);
        }

        fork = await ClusterProcess.start(3, copies, { args: ["--fork-cluster", "drill"] });
        await untilAllUp(fork);
        expect(await textAt(fork.key(1, "b", "k"))).toBe("saved");
        await textAt(fork.key(1, "b", "k"), { method: "PUT", body: "changed" });
        expect(await textAt(fork.key(2, "b", "k"))).toBe("changed");
        expect(await clusterIdAt(fork.url(0))).not.toBe(await clusterIdAt(original.url(0)));
        expect(await textAt(original.key(2, "b", "k"))).toBe("saved");

        await original.kill(0, "SIGTERM");
        const refused = await serve("n1", original.dataDir(0), "--fork-cluster", "drill");
        expect([refused.exitCode, refused.stderr]).toEqual([
          78,
          expect.stringContaining("not a fresh copy"),
        ]);
        await original.restart(0);
        await untilAllUp(original);
      } finally {
        await fork?.stop();
        await original.stop();
      }
    }),
);
