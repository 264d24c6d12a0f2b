/** Three real nodes on small file systems that no other program frees. */
// Needs real time.
import { afterAll, expect } from "bun:test";
import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync, statfsSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { until } from "../../harness/until.ts";
import { untilAllUp } from "../../harness/cluster-eyes.ts";
import { testUnless } from "../../harness/skips.ts";
import {
  type ClusterProcess,
  NodeProcess,
  hutch,
  withCluster,
} from "../../harness/node-process.ts";
import { freePort } from "../../harness/free-port.ts";
import { EXCUSES } from "../../harness/excuses.ts";
import { sliced } from "../../support/long-run.ts";

const RESERVE_BYTES = 8 * 2 ** 20;
const RECOVERY_MS_MAX = 180_000;
/** The findings ask every node. */
const RECOVERY_POLL_MS = 500;
const SIZES = `--partitions 16 --disk-reserve ${RESERVE_BYTES} --memtable-bytes 512KiB --table-bytes 512KiB --level-base-bytes 1MiB`;
const SHORT_DELAYS = "--gc-delay 10s --hint-ttl 3s --request-timeout-max 5s --drift-max 1s";

const disks = [24, 32, 34].map((mebibytes) => {
  const path = mkdtempSync(join(tmpdir(), "hutch-full-"));
  const mount = ["mount", "-t", "tmpfs", "-o", `size=${mebibytes}m`, "hutch-test", path];
  return { path, isMounted: Bun.spawnSync(mount).exitCode === 0 };
});
afterAll(() => {
  for (const { path, isMounted } of disks) {
    if (isMounted) Bun.spawnSync(["umount", "-l", path]);
    rmSync(path, { recursive: true, force: true });
  }
});
const test = testUnless(disks.every(({ isMounted }) => isMounted) ? undefined : EXCUSES.mounts);

function onSmallDisks(flags: string, body: (cluster: ClusterProcess) => Promise<void>) {
  for (const { path } of disks)
    for (const name of ["data", "filler"])
      rmSync(join(path, name), { recursive: true, force: true });
  return withCluster(3, (cluster) => untilAllUp(cluster).then(() => body(cluster)), {
    args: flags.split(" "),
    dataDirOf: (index) => join(disks[index]!.path, "data"),
  });
}

async function send(cluster: ClusterProcess, method: string, at: number, headers = {}) {
  const body = method === "PUT" ? randomBytes(20_000) : null;
  const init = { method, body, headers: { "X-Timeout": "5s", ...headers } };
  const response = await fetch(`${cluster.url(at % 3)}/v1/kv/b/k${at}`, init);
  await response.bytes();
  return response.status;
}

function untilWritable(cluster: ClusterProcess): Promise<number> {
  const put = async (): Promise<number> => {
    const findings = await (await fetch(`${cluster.url(0)}/v1/cluster/findings`)).text();
    if (findings.includes("writes-refused")) return 507;
    return send(cluster, "PUT", 0, { "X-Consistency": "ALL" });
  };
  return until("writes resume", put, (status) => status === 204, RECOVERY_MS_MAX, RECOVERY_POLL_MS);
}

test("with three quarters of the reserve free, the runbook's deletes and compactions let writes resume", () =>
  onSmallDisks(SIZES, async (cluster) => {
    const run = (command: string) => hutch([...command.split(" "), "--url", cluster.url(0)]);
    for (let at = 0; at < 450; at++) expect(await send(cluster, "PUT", at)).toBe(204);
    const compactAll = async (): Promise<void> => {
      for (const node of ["n1", "n2", "n3"])
        expect(await run(`maintain compact --node ${node}`)).toMatchObject({ exitCode: 0 });
    };
    await compactAll();
    expect(await run("snapshot take old")).toMatchObject({ exitCode: 0 });
    for (const { path } of disks) {
      const { bavail, bsize } = statfsSync(path);
      writeFileSync(join(path, "filler"), new Uint8Array(bavail * bsize - 0.75 * RESERVE_BYTES));
    }
    await until(
      "doctor names all nodes",
      () => run("doctor"),
      ({ stdout }) => stdout.includes("Writes are refused on n1, n2 and n3"),
    );
    expect(await send(cluster, "PUT", 0)).toBe(507);
    expect((await run("snapshot ls")).stdout).toContain("old");
    expect(await run("snapshot rm old --yes")).toMatchObject({ exitCode: 0 });
    for (let at = 0; at < 30; at++)
      expect([await send(cluster, "DELETE", at), await send(cluster, "GET", at)]).toEqual([
        204, 404,
      ]);
    expect(await run("delete b --prefix k --yes")).toMatchObject({ exitCode: 0 });
    await compactAll();
    await untilWritable(cluster);
  }));

// The normal run has the next two in `full-disk.scenes.ts`, as `nodesAreAdded` and `burstExpires`.
if (sliced(true, false))
  test("when the live data does not fit, the runbook's new nodes let writes resume", () =>
    onSmallDisks(SIZES, async (cluster) => {
      const run = (command: string) => hutch([...command.split(" "), "--url", cluster.url(0)]);
      let count = 0;
      while ((await send(cluster, "PUT", count, { "X-Consistency": "ALL" })) === 204) count++;
      expect((await run("doctor")).stdout).toContain("Writes are refused on n1");
      const added: NodeProcess[] = [];
      try {
        for (const name of ["n4", "n5", "n6"]) {
          const place = `--node-id ${name} --rack ${name} --peer 127.0.0.1:${freePort()} --seeds ${cluster.peerAddress(0)}`;
          const args = `${SIZES} --preset local ${place}`.split(" ");
          added.push(await NodeProcess.start(join(cluster.directory, name), { args }));
        }
        await untilWritable(cluster);
        for (let at = 0; at < count; at++) expect(await send(cluster, "GET", at)).toBe(200);
      } finally {
        for (const { child } of added) child.kill("SIGKILL");
        await Promise.all(added.map(({ child }) => child.exited));
      }
    }));

if (sliced(true, false))
  test("writes resume by themselves when the burst that has filled three unequal disks expires", () =>
    onSmallDisks(`${SIZES} ${SHORT_DELAYS}`, async (cluster) => {
      const startMs = performance.now();
      for (let at = 0, isFull = false; !isFull; at += 8) {
        // With a fixed TTL, a slow machine would free expired values as fast as it writes them.
        const ttl = `${10 + Math.floor((performance.now() - startMs) / 1000)}s`;
        const puts = Array.from({ length: 8 }, (_, i) =>
          send(cluster, "PUT", at + i, { "X-TTL": ttl }),
        );
        isFull = (await Promise.all(puts)).every((status) => status === 507);
      }
      expect(await untilWritable(cluster)).toBe(204);
    }));
