/** The operations that a release has left unfinished, or has recorded, go on in this version (`operations.ts`). */
import { describe, expect, test } from "bun:test";
import { cpSync, existsSync, readdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { BunDisk } from "../../src/bun/disk/disk.ts";
import { EXPIRIES, decodeReminder } from "../../src/cluster/local/keyspace/expiry-index.ts";
import { filesOf } from "../../src/storage/file-names.ts";
import { readLog } from "../../src/storage/log/log-scan.ts";
import { withDirectory } from "../harness/node-process.ts";
import { NODES } from "./cluster.ts";
import { isWhole, OpenedCluster } from "./opened.ts";
import {
  EXPIRING_TTL_MS,
  EXPIRING_VALUE,
  KEPT_KEYS,
  MEMBERS,
  type Operations,
} from "./operations.ts";
import { RELEASES } from "./releases.ts";

const releases = RELEASES.filter((release) => existsSync(join(release, "operations.json"))).map(
  (release) => ({ name: basename(release), release }),
);

/** The releases that store a deletion by prefix as one that can wait for a member. */
const WITH_WAITING_JOBS = ["5e5bf1c", "04587a6"];

describe.each(releases)("release $name", ({ release }) => {
  const canWait = WITH_WAITING_JOBS.includes(basename(release));
  const textOf = (...path: string[]): string => readFileSync(join(...path), "utf8");
  const { absent, collected, recovered, trimmed, touched, removed, points, scrubbed } = JSON.parse(
    textOf(release, "operations.json"),
  ) as Operations;

  test("its killed node has left prepared zeros in the log", () =>
    withDirectory(async (directory) => {
      cpSync(join(release, "alone"), directory, { recursive: true });
      const disk = new BunDisk(directory);
      const { bytes, soundEnd } = readLog(disk, filesOf(disk, "wal").at(-1)!.name);
      expect(bytes.length).toBeGreaterThan(soundEnd);
    }));

  test("a deletion by prefix resumes, and a member that was passed over catches up", () => {
    const cluster = new OpenedCluster(join(release, "absent"), absent.atMs);
    const job = `/v1/deletions/names/${absent.deletion}`;
    for (const name of ["n1", "n2", "n4"]) cluster.start(name, name);
    cluster.waitFor("n1", job);
    expect(JSON.parse(cluster.ask("n1", job).text)).toMatchObject({ state: "running" });
    cluster.waitFor("n2", "/v1/cluster/layout", ({ passedOver }) => passedOver?.join() === "n3");
    // The member that is down may hold hints, so the job deletes all keys, but cannot end as done.
    cluster.waitFor("n1", job, ({ state }) => state !== "running");
    expect(JSON.parse(cluster.ask("n1", job).text)).toMatchObject({
      failed: 0,
      ...(canWait
        ? { state: "waiting", waitingFor: ["n3"] }
        : { state: "failed", problem: expect.stringContaining('node "n3" does not respond') }),
    });
    cluster.start("n3", "n3");
    if (canWait) cluster.waitFor("n1", job, ({ state }) => state === "done");
    for (const name of MEMBERS) {
      cluster.waitFor(name, "/v1/cluster/layout", ({ passedOver }) => passedOver === undefined);
      cluster.waitFor(
        name,
        "/v1/kv/names?consistency=ALL",
        ({ keys }) => keys.length === KEPT_KEYS,
      );
      cluster.waitFor(name, "/v1/kv/names?prefix=old/", ({ keys }) => keys.length === 0);
    }
  });

  test("a floor, a quota and the time of a backup still hold", () => {
    const cluster = new OpenedCluster(release, collected.atMs);
    cluster.start("collected");
    cluster.waitFor("collected", "/v1/buckets/full", ({ size }) => size?.bytes > 1);
    const ask = (path: string, init?: RequestInit): string =>
      cluster.ask("collected", path, init).text;
    const restore = (bucket: string): string => {
      const path = `/v1/restore/${bucket}?from=${collected.savedMs}&until=${collected.savedMs}`;
      const headers = { "Content-Type": "application/octet-stream" };
      return ask(path, { method: "POST", headers, body: collected.saved });
    };
    expect(restore("names")).toContain('"restored":0');
    expect(restore("other")).toContain('"restored":1');
    cluster.world.run(30_000);
    expect(ask("/v1/kv/full/b", { method: "PUT", body: "x" })).toContain("quota-exceeded");
    expect(ask("/metrics")).toMatch(/^hutch_\w*backup\w*\{kind="export"\} [1-9]/m);
  });

  if (recovered !== undefined)
    test("a restored cluster keeps its horizon and the marks of its loss, and repeats no fencing token", () => {
      const cluster = new OpenedCluster(join(release, "recovered"), recovered.atMs);
      for (const name of NODES) cluster.start(name, name);
      for (const name of NODES) cluster.waitFor(name, "/v1/cluster", isWhole);
      const { store } = cluster.inside("n1");
      for (const name of ["horizon", "sequence-clock/lost", "term/floor", "vote/"])
        expect(store.get(Buffer.from(`\0\0\x01${name}`)), name).toBeDefined();
      cluster.world.run(30_000);
      expect(cluster.ask("n2", "/v1/kv/names/gone").status).toBe(404);
      expect(cluster.ask("n2", "/v1/kv/locks/a").text).toBe("kept");
      const { headers } = cluster.ask("n3", "/v1/kv/locks/a", { method: "PUT", body: "next" });
      expect(Number(headers.get("X-Fencing-Token"))).toBeGreaterThan(recovered.lostToken);
    });

  if (trimmed !== undefined)
    test("a trimmed value stays a tombstone, and the index of expiries leads to the next one", () => {
      const cluster = new OpenedCluster(release, trimmed.atMs);
      cluster.start("trimmed");
      cluster.waitFor("trimmed", "/readyz");
      const ask = (path: string) => cluster.ask("trimmed", path);
      expect(ask("/v1/kv/pages/expired").status).toBe(404);
      expect(ask("/v1/export/pages").text).toMatch(/"key":"expired".*"deleted":true/);
      expect(ask("/v1/kv/pages/live").text).toBe(EXPIRING_VALUE);
      const { store } = cluster.inside("trimmed");
      const indexed: Uint8Array[] = [];
      EXPIRIES.read(store, (rest) => void indexed.push(decodeReminder(rest).key));
      const hasPayloads = () =>
        indexed.map((key) => store.get(key)!.value.length > EXPIRING_VALUE.length);
      expect(hasPayloads()).toEqual([true]);
      cluster.world.run(2 * EXPIRING_TTL_MS);
      expect(ask("/v1/kv/pages/live").status).toBe(404);
      expect(hasPayloads()).toEqual([false]);
    });

  if (touched !== undefined)
    test("a touched value lives until its later expiry, and its bucket keeps its expiry events", () => {
      const cluster = new OpenedCluster(release, touched.atMs);
      cluster.start("touched");
      cluster.waitFor("touched", "/readyz");
      const ask = (path: string) => cluster.ask("touched", path);
      expect(ask("/v1/buckets/sessions").text).toContain('"expiryEvents":true');
      cluster.world.run(2 * EXPIRING_TTL_MS);
      expect(ask("/v1/kv/sessions/a").text).toBe("x");
      cluster.world.run(2 * EXPIRING_TTL_MS);
      expect(ask("/v1/kv/sessions/a").status).toBe(404);
    });

  if (removed !== undefined)
    test("an automatic removal is still reported", () => {
      const cluster = new OpenedCluster(join(release, "removed"), removed.atMs);
      for (const name of ["n1", "n2", "n3"]) cluster.start(name, name);
      cluster.waitFor("n1", "/readyz");
      expect(cluster.ask("n1", "/v1/cluster/findings").text).toContain(
        "n4 was removed automatically",
      );
    });

  if (scrubbed !== undefined)
    test("the values in blobs count as verified since their last scrub", () => {
      const cluster = new OpenedCluster(release, scrubbed.atMs);
      cluster.start("scrubbed");
      cluster.waitFor("scrubbed", "/readyz");
      expect(readdirSync(join(release, "scrubbed"))).toContain("SCRUB");
      const { verifiedSince } = cluster.inside("scrubbed").store.scrubProgress;
      expect(verifiedSince).toBeWithin(scrubbed.askedMs, scrubbed.atMs);
    });

  if (points !== undefined)
    test("a node keeps its hold on tombstones, and the time of its last recovery point", () => {
      const cluster = new OpenedCluster(join(release, "points"), points.atMs);
      cluster.start("node");
      cluster.waitFor("node", "/v1/cluster/findings", ({ pointAgeMs }) => pointAgeMs >= 0);
      expect(
        cluster.inside("node").store.get(Buffer.from("\0\0\x01sequence-clock/hold")),
      ).toBeDefined();
    });
});
