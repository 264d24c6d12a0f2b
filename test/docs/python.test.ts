/** docs/python.md, run by real Python: on a node, and through a sidecar before a cluster of three. */
import { expect } from "bun:test";
import { withCluster, withNode } from "../harness/node-process.ts";
import { blocksOf, pageText } from "../harness/pages.ts";
import { required } from "../harness/prerequisites.ts";
import { startSidecar } from "../harness/sidecar-process.ts";
import { lacking, testUnless } from "../harness/skips.ts";

async function expectWhatThePageSays(url: string): Promise<void> {
  const program = blocksOf(pageText("docs/python.md"))
    .filter(({ language }) => language === "python")
    .flatMap(({ lines }) => lines)
    .join("\n")
    .replace("http://127.0.0.1:7001", url);
  const said = [...program.matchAll(/^print\(.*  # (.+)$/gm)].map(([, line]) => line);
  const child = Bun.spawn([required("python3-requests"), "-c", program], {
    stderr: "pipe",
    env: { ...process.env, no_proxy: "127.0.0.1" },
  });
  const [out, error] = await Promise.all([child.stdout.text(), child.stderr.text()]);
  expect([await child.exited, error]).toEqual([0, ""]);
  expect(said.length).toBeGreaterThan(3);
  expect(out.trim().split("\n")).toEqual(said);
}

const testWithPython = testUnless(lacking("python3-requests"));

testWithPython("docs/python.md prints what it says on one node", () =>
  withNode(({ url }) => expectWhatThePageSays(url)),
);

testWithPython("docs/python.md prints the same through a sidecar, although a node has died", () =>
  withCluster(3, async (cluster) => {
    await using sidecar = await startSidecar(cluster.urls);
    await cluster.kill(0);
    await expectWhatThePageSays(sidecar.url);
  }),
);
