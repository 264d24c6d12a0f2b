/** Write ids beside the program of the previous release: in one cluster, and over a link. */
// Needs real time.
import { expect } from "bun:test";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { untilAllUp } from "../harness/cluster-eyes.ts";
import { ClusterProcess, hutch, withDirectory } from "../harness/node-process.ts";
import { DEFAULT_THRESHOLDS } from "../harness/timeouts.ts";
import { ROOT } from "../harness/pages.ts";
import { testUnless } from "../harness/skips.ts";
import { until } from "../harness/until.ts";
import { checkOut, lackingHistory } from "./program.ts";
import { PREVIOUS_RELEASE as RELEASE } from "./releases.ts";

const NODES = [0, 1, 2];
const ARGS = ["--partitions", "16", "--gossip-interval", "1s"];
/** Long enough for a stopped node to drop the messages that have waited for it. */
const STOPPED_MS = 3000;

const put = (url: string, body: string, headers = {}) =>
  fetch(url, { method: "PUT", body, headers: { "X-Timeout": "20s", ...headers } });

async function shownAt(url: string): Promise<string> {
  const response = await fetch(url, { headers: { "X-Consistency": "ALL", "X-Timeout": "20s" } });
  if (response.status !== 300) return response.ok ? response.text() : `${response.status}`;
  const { siblings } = await response.json();
  return siblings.map(({ value }) => value).join(" and ");
}

/** A key whose first replica is n1. */
async function keyOfFirst(cluster: ClusterProcess, bucket: string, prefix: string) {
  for (let at = 0; ; at++) {
    const ring = await fetch(`${cluster.url(0)}/v1/cluster/ring?key=${bucket}/${prefix}${at}`);
    if ((await ring.json()).owners[0] === "n1") return `${prefix}${at}`;
  }
}

/** n1 stores a write alone and dies. Its retry is stored again, and then replaced. Returns the key. */
async function replaceDuplicate(cluster: ClusterProcess, bucket: string, prefix: string) {
  const key = await keyOfFirst(cluster, bucket, prefix);
  const urlAt = (index: number) => cluster.key(index, bucket, key);
  const stored = async (body: string, headers = {}) => (await put(urlAt(1), body, headers)).status;
  const headers = { "Idempotency-Key": key };
  for (const index of [1, 2]) await cluster.kill(index, "SIGSTOP");
  expect((await put(urlAt(0), "twice", { ...headers, "X-Consistency": "ONE" })).status).toBe(204);
  await cluster.kill(0);
  await Bun.sleep(STOPPED_MS);
  for (const index of [1, 2]) await cluster.kill(index, "SIGCONT");
  await until(
    "the retry is stored",
    () => stored("twice", headers),
    (status) => status === 204,
  );
  expect(await stored("new")).toBe(204);
  await cluster.restart(0);
  await untilAllUp(cluster);
  return key;
}

testUnless(lackingHistory(RELEASE))(
  "a duplicate goes with its write beside a member or a linked cluster of the previous release",
  () =>
    withDirectory(async (directory) => {
      const released = await checkOut(RELEASE, join(directory, "released"));
      const programs = NODES.map(() => released);
      mkdirSync(join(directory, "far"));
      const far = await ClusterProcess.start(1, join(directory, "far"), {
        args: ["--cluster", "far"],
        checkoutOf: () => released,
      });
      let cluster: ClusterProcess | undefined;
      const link = (bucket: string) =>
        hutch(["link", bucket, "--with", far.url(0), "--yes", "--url", cluster.url(0)]);
      const upgrade = async (index: number) => {
        await cluster.kill(index, "SIGTERM");
        programs[index] = ROOT;
        await cluster.restart(index);
        await untilAllUp(cluster);
      };
      const expectAfterDuplicate = async (bucket: string, prefix: string, wanted: string) => {
        const key = await replaceDuplicate(cluster, bucket, prefix);
        for (const index of NODES)
          expect(await shownAt(cluster.key(index, bucket, key))).toBe(wanted);
        if (bucket !== "linked") return;
        const there = () => shownAt(far.key(0, bucket, key));
        await until("the other cluster has it", there, (shown) => shown === wanted);
      };
      try {
        const args = [...ARGS, "--link-check", "1s"];
        const checkoutOf = (index: number) => programs[index];
        cluster = await ClusterProcess.start(NODES.length, directory, {
          args,
          checkoutOf,
          environmentOf: () => DEFAULT_THRESHOLDS,
        });
        await untilAllUp(cluster);
        expect((await link("linked")).exitCode).toBe(0);
        for (const index of [0, 1]) await upgrade(index);
        await expectAfterDuplicate("b", "mixed", "new");

        await upgrade(2);
        await expectAfterDuplicate("linked", "older", "new");
      } finally {
        await Promise.all([cluster?.stop(), far.stop()]);
      }
    }),
);
