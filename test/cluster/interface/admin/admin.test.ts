import { describe, expect, test } from "bun:test";
import { hex, utf8 } from "../../../../src/base/bytes.ts";
import type { Admin } from "../../../../src/cluster/interface/admin/admin.ts";
import { SuspectStore } from "../../../../src/cluster/repair/tombstones/suspect-store.ts";
import type { MemberRecord } from "../../../../src/gossip/member.ts";
import { WriteBatch } from "../../../../src/storage/store.ts";
import { makeLocalNode } from "../../../harness/parts/local-node.ts";
import { stateOf } from "../../../harness/parts/scan-cluster.ts";
import { AdminJobs } from "../../../../src/cluster/interface/admin/admin-jobs.ts";
import type { AdminApi } from "../../../../src/http/api/admin-api.ts";
import { ManualClock } from "../../../harness/fakes/manual-clock.ts";
import { startMemoryNode } from "../../../support/memory-node.ts";

const zone = { dc: "dc1", rack: "rack1", host: "host1" };

async function startAdmin() {
  const { health, inside } = await startMemoryNode(new ManualClock());
  return { admin: health as Admin, cluster: inside.cluster, node: inside.cluster.local };
}

describe("Admin", () => {
  test("is what the REST face asks for, and answers for a cluster of one", async () => {
    const { node, ...started } = await startAdmin();
    const admin: AdminApi = started.admin;
    expect(admin.report.cluster()).toEqual({
      name: "hutch",
      id: hex(node.identity.clusterId),
      layoutVersion: 1,
      q: 16,
      n: 3,
      nodes: { up: 1, suspect: 0, down: 0 },
      partitions: { serving: 16, syncing: 0 },
    });
    expect(admin.report.route("demo", new Uint8Array([1]))).toMatchObject({ owners: ["n1"] });
    expect(await admin.report.nodes()).toEqual([
      {
        ...{ id: "n1", address: "127.0.0.1:7001", peerAddress: "127.0.0.1:7101", zone },
        ...{ weight: 1, state: "up", phi: 0, incarnation: 1, partitions: 16 },
        ...{ keys: 0, bytes: expect.any(Number), deadBytes: 0, hintsFor: 0 },
      },
    ]);
    expect(await admin.report.hints()).toEqual([]);
    expect(admin.readiness()).toEqual({
      isReady: true,
      checks: { storage: "ok", cluster: "ok", lifecycle: "ok" },
    });
  });

  test("a node that is syncing is not ready, and one that is draining is leaving", async () => {
    const { admin, node } = await startAdmin();
    const { record } = node.view.members.get(node.id)!;
    const become = (phase: MemberRecord["phase"]) => Object.assign(record, { phase });
    become("syncing");
    expect(admin.readiness()).toEqual({
      isReady: false,
      checks: { storage: "ok", cluster: "syncing", lifecycle: "ok" },
    });
    become("serving");
    expect(admin.readiness()).toMatchObject({ isReady: true, checks: { cluster: "ok" } });
    admin.drain();
    expect(admin.readiness()).toMatchObject({ isReady: false, checks: { lifecycle: "draining" } });
    expect((await admin.report.nodes())[0]!.state).toBe("leaving");
  });

  test("upkeep is what the parts of the node do, with progress", async () => {
    const { admin: alone } = await startAdmin();
    expect(await ended(alone, "repair")).toMatchObject({ state: "done" });
    expect(await ended(alone, "scrub")).toMatchObject({
      detail: "tables read: 0 (0 bytes), 0 damaged",
    });
    expect(await ended(alone, "compact")).toMatchObject({
      detail: "0 tombstones are collected, 0 have to wait; all tables are merged into one level",
    });
    const { admin: kept, node } = await startAdmin();
    node.store.compact = async () => 5000;
    expect((await ended(kept, "compact")).detail).toContain("; 5000 dead bytes stay in blobs: ");
    expect(alone.repair()).toEqual({});
    expect(alone.scrub()).toMatchObject({ quarantinedTables: 0, lostRanges: 0 });
    expect(alone.suspects()).toEqual([]);
    await expect(alone.acceptSuspect("s1")).rejects.toMatchObject({ code: "key-not-found" });
    expect(await alone.layout.show()).toMatchObject({ version: 1, q: 16, n: 1, change: null });

    const gate = Promise.withResolvers<void>();
    const round = { startedMs: 0, total: 16, done: 4, differing: 0, failed: 0, isFinished: false };
    const { admin, cluster } = await startAdmin();
    Object.assign(cluster, { staysAlone: false });
    Object.assign(cluster.antiEntropy, {
      runNow: () => ({ round, finished: gate.promise }),
      report: () => ({ partitions: [{ partition: 3, lastPeer: cluster.local.id }], totals: {} }),
    });
    const job = admin.start("repair");
    expect(admin.start("repair")).toBe(job);
    round.done = 16;
    gate.resolve();
    expect((await ended(admin, "scrub")).detail).toContain(", 0 damaged");
    expect(job).toMatchObject({
      state: "done",
      progress: 1,
      detail: "16 of 16 pairs of replicas are compared, 0 differed",
    });
    expect(admin.repair()).toEqual({ partitions: [{ partition: 3, lastPeer: "n1" }], totals: {} });
    expect(admin.scrub()).toMatchObject({ lostRanges: 0, state: "sound" });
  });

  test("a state that is held back is shown, and accepted by its id", async () => {
    const { admin, node } = await startAdmin();
    const { internalKey } = node.buckets.placeOf(node.buckets.served("demo"), utf8("k"));
    const quarantine = new SuspectStore(node.store);
    const batch = new WriteBatch();
    const record = stateOf(5, "old");
    quarantine.addTo(batch, { internalKey, sinceMs: 7, broughtBy: node.id, record });
    await node.store.apply(batch);
    const id = hex(internalKey);
    const shown = { id, bucket: "demo", key: utf8("k"), sinceMs: 7, broughtBy: "n1", values: 1 };
    expect(admin.suspects()).toEqual([shown]);
    await admin.acceptSuspect(id);
    expect(admin.suspects()).toEqual([]);
    expect(node.store.get(internalKey)).toBeDefined();
  });
});

async function ended(admin: Admin, kind: Parameters<Admin["start"]>[0]) {
  const job = admin.start(kind);
  while (job.state === "running") await new Promise((resolve) => setImmediate(resolve));
  return job;
}

describe("AdminJobs", () => {
  test("keeps the last hundred, never lets a running one go, and starts no more than that", async () => {
    const jobs = new AdminJobs(makeLocalNode({}));
    const gate = Promise.withResolvers<string>();
    const first = jobs.begin("layout", () => gate.promise);
    for (let count = 1; count < 100; count++) jobs.begin("layout", () => gate.promise);
    expect(() => jobs.begin("flush", async () => "done")).toThrow("100 jobs are running");
    gate.resolve("");
    await new Promise((resolve) => setImmediate(resolve));
    expect(first.state).toBe("done");
    for (let count = 0; count < 150; count++) {
      jobs.begin("flush", async () => "done");
      await new Promise((resolve) => setImmediate(resolve));
    }
    expect(jobs.list().length).toBe(100);
    expect(jobs.get(first.id)).toBeUndefined();
  });

  test("an id as long as a request may have it is one that nobody knows", async () => {
    const jobs = new AdminJobs(makeLocalNode({}));
    const { id } = jobs.begin("flush", async () => "done");
    expect(id).toBe("flush-1.n1");
    expect(jobs.get("flush-1")).toMatchObject({ id });
    for (const unknown of ["flush-2", "flush-1.n2", `flush-${"1".repeat(100_000)}.n2`, ".", ""])
      expect(jobs.get(unknown)).toBeUndefined();
  });

  test("a share does not go back, and a failure says why", async () => {
    const jobs = new AdminJobs(makeLocalNode({}));
    const job = jobs.begin("layout", async (onProgress) => {
      onProgress(0.5, "half");
      onProgress(0.25, "more to do");
      throw new Error("no more nodes");
    });
    await new Promise((resolve) => setImmediate(resolve));
    expect(job).toMatchObject({ state: "failed", progress: 0.5, detail: "no more nodes" });
  });
});
