/** The rules of the findings, the bounds of the survey, and both together in a simulated cluster. */
import { createHash } from "node:crypto";
import { describe, expect, test } from "bun:test";
import { HutchError } from "../../../src/base/errors.ts";
import { Prng } from "../../../src/base/prng.ts";
import { unchosenFinding } from "../../../src/administration/unchosen-kind.ts";
import { doctorLines } from "../../../src/cli/admin/finding-lines.ts";
import * as survey from "../../../src/cluster/interface/admin/node-survey.ts";
import { findingsOf } from "../../../src/http/findings/findings.ts";
import type { CheckedNode } from "../../../src/http/findings/rule-parts.ts";
import { ownFacts } from "../../../src/http/findings/node-facts.ts";
import { upgradeFindings } from "../../../src/http/findings/version-findings.ts";
import { quotaFindings } from "../../../src/http/findings/quota-findings.ts";
import { Access } from "../../../src/http/gate/access.ts";
import { TokenTable } from "../../../src/http/tokens/token-table.ts";
import type { LogFields } from "../../../src/ports/logger.ts";
import { FINDING_CODES, type FindingsReport } from "../../../src/administration/findings.ts";
import { SimCluster, type SimClusterOptions } from "../../../src/simulator/cluster.ts";
import { bearer, entry, tokenOf } from "../../attacks/closed-node.ts";
import { SimRedis } from "../../support/sim-redis.ts";
import { replicaFindings } from "../../../src/http/findings/replica-findings.ts";
import { largeGroupFindings, listingFindings } from "../../../src/http/findings/group-findings.ts";
import { nameFindings } from "../../../src/http/findings/member-findings.ts";
import { seedFindings } from "../../../src/http/findings/seed-findings.ts";
import { voteFindings } from "../../../src/http/findings/setting-notes.ts";
import { networkFindings } from "../../../src/http/findings/network-findings.ts";
import { KvSpy } from "../../support/kv-spy.ts";

const HOUR = 3_600_000;
const NOW = 1e12;
const node = (name: string, facts: Partial<CheckedNode> = {}): CheckedNode => ({
  name,
  version: "1.0.0",
  uptimeMs: HOUR,
  preset: "lan",
  isLoopbackOnly: false,
  tokens: "aa",
  clusterKeys: ["k1", "k2", "k3"],
  certificates: [{ setting: "tls-cert", expiresAtMs: NOW + 15 * 24 * HOUR }],
  openFiles: { count: 50, limit: 65_536 },
  lastBackupMs: NOW - HOUR,
  writeRefusal: "",
  failingLinks: [],
  ...facts,
});
const brief = ({ findings }: FindingsReport) =>
  findings.map(({ code, nodes }) => `${code} ${nodes}`);
const link = (state: string) => ({
  failingLinks: [{ bucket: "b", cluster: "eu", state, why: "" }],
});
const certificate = (expiresAtMs: number) => ({
  certificates: [{ setting: "peer-cert", expiresAtMs }],
});
const FAULTS: [string, Partial<CheckedNode>][] = [
  ["versions-differ", { version: "1.1.0" }],
  ["tokens-differ", { tokens: null }],
  ["cluster-keys-differ", { clusterKeys: ["k2", "k1", "k3"] }],
  ["certificate-expired", certificate(NOW)],
  ["certificate-expires", certificate(NOW + 13 * 24 * HOUR)],
  ["link-down", link("down")],
  ["link-incomplete", link("incomplete")],
  ["link-missing", { missingLinks: [{ bucket: "b", cluster: "eu", third: "ap" }] }],
  ["memory-exhausted", { memoryShortage: { heldBytes: 9e8, limitBytes: 1e9 } }],
  ["memory-rising", { memoryRise: { bytes: 3e8, spanMs: HOUR } }],
  ["value-nearly-full", { nearlyFullCollections: [{ bucket: "app", share: 0.9 }] }],
  ["large-memos", { nearlyFullCollections: [{ bucket: "app", share: 0.9, isMemos: true }] }],
  ["cache-full", { fullCaches: ["sessions"] }],
  ["open-files-exhausted", { openFiles: { count: 900, limit: 1024 } }],
  ["open-files-limit-low", { openFiles: { count: 9, limit: 1024 } }],
  ["kind-change-in-doubt", { bucketsInDoubt: 1 }],
  ["kind-change-refused", { refusedKinds: ["locks"] }],
  ["redis-multi-key-refused", { crossSlots: [{ bucket: "app", commands: "MULTI HSET SADD" }] }],
  ["strong-votes-blocked", { recallWaitsFor: ["n9"] }],
  ["removal-pending", { removal: { nodes: ["b"], leftMs: HOUR, obstacle: "" } }],
  ["join-waits", { waitingJoins: [{ name: "b", reason: "Cannot move data", remedy: "wait" }] }],
  ["removal-blocked", { removal: { nodes: ["b"], leftMs: 0, obstacle: "the layout is changing" } }],
  ["removed-automatically", { pastRemovals: [{ name: "b", atMs: NOW - HOUR }] }],
  ["snapshots-keep-space", { snapshotBytes: 3e7 }],
  ["reclaiming-paused", { pausedDeadBytes: 3e7 }],
  ["background-job-failed", { failedJobs: ["scrub"] }],
  ["values-quarantined", { quarantinedKeys: 3 }],
  ["clocks-apart", { distantClock: { name: "n9", offsetMs: 9000 } }],
  ["clock-stepped", { clockStepMs: HOUR }],
  ["writes-refused", { writeRefusal: "the disk is full" }],
];

describe("rules", () => {
  test.each(FAULTS)("%s names the node", (code, facts) => {
    const nodes = [node("a"), node("b", facts), node("c", { clusterKeys: ["k1", "k3", "k2"] })];
    expect(brief(findingsOf(nodes, [], NOW))).toEqual([`${code} b`]);
  });

  test("link-missing allows for a link that is only down", () => {
    const missingLinks = [{ bucket: "b", cluster: "eu", third: "ap" }];
    expect(findingsOf([node("a", { missingLinks })], [], NOW).findings).toMatchObject([
      {
        message: expect.stringContaining("or down since a restart"),
        remedy: expect.stringMatching(/`hutch links`.*is down/),
      },
    ]);
  });

  test("the service for points may miss ten periods, and its latest report counts", () => {
    const of = (...reports: [ageMs: number, everyMs: number][]) => {
      const nodes = reports.map(([ageMs, everyMs]) =>
        node("a", { pointService: { everyMs, reportedMs: NOW - ageMs, isFullFailing: false } }),
      );
      return brief(findingsOf(nodes, [], NOW));
    };
    expect(of([HOUR, 1000], [10_000, 1000])).toEqual([]);
    expect(of([HOUR, 0], [10_001, 1000])).toEqual(["points-stopped "]);
    expect(of([HOUR, 1000], [10_001, 0])).toEqual([]);
  });

  test("the latest backup of any node counts, and a throw-away cluster needs none", () => {
    const of = (...facts: Partial<CheckedNode>[]) =>
      brief(
        findingsOf(
          facts.map((each) => node("a", { lastBackupMs: 0, ...each })),
          [],
          NOW,
        ),
      );
    expect(of({}, { lastBackupMs: NOW - 29 * HOUR })).toEqual([]);
    expect(of({}, { lastBackupMs: NOW - 31 * HOUR })).toEqual(["backup-stale "]);
    expect(of({}, { isLoopbackOnly: true })).toEqual(["backup-missing "]);
    expect(of({ isLoopbackOnly: true })).toEqual([]);
    const old = { isLoopbackOnly: true, uptimeMs: 31 * HOUR };
    expect(of(old)).toEqual(["backup-missing "]);
    expect(of({ ...old, preset: "local" })).toEqual([]);
  });

  test("1,000 nodes with every fault give one short finding for each code", () => {
    const checked = Array.from({ length: 700 }, (_, at) =>
      node(`n${at}`, {
        ...FAULTS[at % FAULTS.length]![1],
        tokens: `t${at}`,
        settings: { fsync: "os" },
        knocks: [{ address: `10.0.0.2:${at}`, outcome: "other-cluster" }],
        expectedBy: `10.0.0.3:${at}`,
        groupableBuckets: [`b${at}`],
        ...(at === 0 && { removeDeadAfterMs: HOUR }),
        lastBackupMs: 0,
        pointService: { everyMs: 1000, reportedMs: NOW - HOUR, isFullFailing: true },
        collectionHeldUp: { forMs: 1000, by: `u${at}` },
        network: { lossy: [`n${at % 100}`], far: [], failing: [`n${at + 1}`] },
        uncallable: [{ name: `u${at}`, address: `10.0.0.1:${at}` }],
        skewedClocks: [{ name: `n${at}`, offsetMs: -7_200_000, isOutvoted: at % 2 === 0 }],
      }),
    );
    const outcomes = ["down", "silent"] as const;
    const unchecked = Array.from({ length: 300 }, (_, at) => ({
      name: `u${at}`,
      outcome: outcomes[at % 2]!,
    }));
    const thin = checked.map(({ name }) => ({ id: name, partitions: 3 }));
    const uses = checked.map((_, at) => ({ bucket: `b${at}`, share: at / 100 }));
    const ring = { q: 4096, partitions: { serving: 0, syncing: 4096 } };
    const missing = replicaFindings(
      thin.map(({ id }) => id),
      ring,
      checked,
    );
    const groups = uses.map((use) => ({
      ...use,
      node: "n1",
      group: Buffer.from("a/"),
      bytes: 1e9,
    }));
    const report = findingsOf(checked, unchecked, NOW, thin, [
      ...missing,
      ...seedFindings(checked, []),
      ...nameFindings([{ name: "n1", members: thin.map(({ id }) => ({ id, peerAddress: id })) }]),
      ...voteFindings(checked, () => 4096),
      ...networkFindings(checked),
      ...quotaFindings(uses),
      ...largeGroupFindings(groups),
      ...listingFindings(checked),
      ...upgradeFindings({
        current: "0.13.0",
        target: "0.14.0",
        heldBackBy: thin.map(({ id }) => id),
      }),
      unchosenFinding(["app", "app.db1"], ""),
    ]);
    expect(report.findings.map(({ code }) => code).sort()).toEqual(
      FINDING_CODES.filter((code) => code !== "backup-stale").sort(),
    );
    for (const { message } of report.findings) expect(message.length).toBeLessThan(240);
    expect(doctorLines(report, 80).length / report.findings.length).toBeLessThan(6.25);
  });

  test("packet loss is blamed neither on `advertise` nor on a pair", () => {
    const codesWith = (lossy) =>
      networkFindings([
        node("a", { uncallable: [{ name: "c", address: "c:1" }] }),
        node("b", { network: { lossy, far: ["a"], failing: ["c"] } }),
        node("c"),
      ]).map(({ code, nodes }) => `${code} ${nodes}`);
    expect(codesWith([])).toEqual(["node-unreachable c", "pair-broken b,c"]);
    expect(codesWith(["c"])).toEqual(["node-lossy c"]);
  });

  test("the facts omit the key that an incomplete link quotes", async () => {
    const summaries = () => [
      { bucket: "b", cluster: "eu", state: "incomplete", why: "key PLANTED" },
    ];
    const facts = ownFacts({
      kv: (await KvSpy.start()).kv,
      commands: { crossSlots: { recent: () => [] } },
      clock: { monoMs: () => 0 },
      admission: { heavy: { times: { groupable: () => [] } } },
      self: { facts: () => node("a"), settings: () => ({}) },
      keyHash: () => "",
      links: { summaries },
    } as never);
    expect(facts.failingLinks).toEqual(link("incomplete").failingLinks);
  });
});

test("a survey is bounded in concurrency and time, and accounts for every node", async () => {
  const nodes = Array.from({ length: 1000 }, (_, at) => ({
    id: `${at}`,
    name: `n${at}`,
    isDown: false,
  }));
  let [nowMs, running, runningMax, sent] = [0, 0, 0, 0];
  const send = async (id: string, _: unknown, timeoutMs: number) => {
    const endMs = nowMs + timeoutMs;
    sent++;
    runningMax = Math.max(runningMax, ++running);
    await new Promise(setImmediate);
    running--;
    nowMs = Math.max(nowMs, endMs);
    if (id === "0") return { status: 501, headers: [], body: new Uint8Array() };
    throw new HutchError(id === "1" ? "not-implemented" : "unavailable", "no");
  };
  const result = await survey.surveyNodes(nodes, "/", send, { monoMs: () => nowMs });
  expect([runningMax, nowMs]).toEqual([survey.SURVEY_REQUESTS_MAX, survey.SURVEY_MS_MAX]);
  expect(sent).toBeLessThan(1000);
  expect(result.map(({ outcome }) => outcome)).toEqual(Array(1000).fill("silent"));
});

describe("in a cluster", () => {
  const TOKENS = [entry("admin", ["admin"]), entry("app", ["read", "write"])];
  function site(seed: string, nodes: number) {
    const accesses: Access[] = [];
    const audited: LogFields[] = [];
    const digest = (text: string) => createHash("sha256").update(text).digest();
    const ports: SimClusterOptions["ports"] = ({ clock }) => {
      accesses.push(new Access(new TokenTable(TOKENS), digest, clock));
      return { access: accesses.at(-1)!, auditSink: (_, fields) => void audited.push(fields) };
    };
    const cluster = new SimCluster(seed, { nodes, ports, flags: { redisMultiKey: "split" } });
    for (const index of cluster.present) cluster.start(index);
    cluster.world.run(15_000);
    const send = (id: string, line: string, body?: unknown) => {
      const [method = "", path = ""] = line.split(" ");
      const headers = { ...bearer(id), "Content-Type": "application/json" };
      return cluster.request(0, path, { method, headers, body: JSON.stringify(body) });
    };
    return { cluster, accesses, audited, send };
  }

  test("a bucket is named near and above its quota, and each node has its ratio in a metric", () => {
    const cluster = new SimCluster("findings of quotas", { nodes: 4 }).form();
    for (let at = 0; at < 200; at++)
      cluster.request(0, `/v1/kv/files/${1000 + at}`, { method: "PUT", body: "x".repeat(96) });
    const foundAt = (quotaBytes: number) => {
      const body = JSON.stringify({ quotaBytes });
      cluster.request(0, "/v1/buckets/files", { method: "PATCH", body });
      cluster.world.run(5000);
      const { findings } = cluster.json<FindingsReport>(1, "/v1/cluster/findings");
      return findings.filter(({ code }) => code.startsWith("bucket")).map(({ message }) => message);
    };
    expect(foundAt(40_000)).toEqual([]);
    expect(foundAt(21_000)).toEqual(["The quota is nearly reached in bucket files (95 %)."]);
    expect(foundAt(10_000)).toEqual([
      "Writes are refused above the quota in bucket files (200 %).",
    ]);
    const ratios = cluster.present.map((index) => {
      const { text } = cluster.request(index, "/metrics");
      return Number(/^hutch_bucket_quota_used_ratio\{bucket="files"\} (.*)$/m.exec(text)![1]);
    });
    expect(ratios.reduce((sum, ratio) => sum + ratio) / ratios.length).toBeCloseTo(2, 1);
  });

  test("a single node reports the minute in which it refuses writes after a clock step", () => {
    const cluster = new SimCluster("findings of a step", { nodes: 1 }).form();
    const isFound = () =>
      brief(cluster.json<FindingsReport>(0, "/v1/cluster/findings"))
        .join()
        .includes("clock-stepped");
    const status = () => cluster.request(0, "/v1/kv/b/k", { method: "PUT", body: "x" }).status;
    cluster.machines[0]!.clock.step(HOUR);
    expect([status(), isFound()]).toEqual([503, true]);
    cluster.world.run(61_000);
    expect([status(), isFound()]).toEqual([204, false]);
  });

  test("a node reports many dead bytes while a snapshot pauses their reclaiming", () => {
    const flags = { diskReserveBytes: "8MiB", memtableBytes: "32MiB", walSegmentBytes: "64MiB" };
    const cluster = new SimCluster("findings of a pause", { nodes: 1, flags }).form();
    const isFound = () => {
      cluster.world.run(6000);
      return brief(cluster.json<FindingsReport>(0, "/v1/cluster/findings")).includes(
        "reclaiming-paused n1",
      );
    };
    const { store } = cluster.node(0).inside;
    const { disk } = cluster.machines[0]!;
    const paths = Array.from({ length: 27 }, (_, at) => `/v1/kv/b/${at}`);
    const body = new Prng("pause").bytes(1_000_000);
    for (const path of paths) cluster.request(0, path, { method: "PUT", body });
    cluster.request(0, "/v1/admin/snapshot", { method: "POST", body: '{"name":"kept"}' });
    expect(isFound()).toBe(false);
    disk.faults.quotaBytes = disk.image.usedBytes() + 7 * 2 ** 20;
    expect(isFound()).toBe(false);
    // Each blob keeps a live value.
    for (const path of paths.filter((_, at) => at % 5 > 0))
      cluster.request(0, path, { method: "DELETE" });
    expect(isFound()).toBe(true);
    cluster.world.runUntil(store.diskSnapshots.remove("kept"));
    expect(isFound()).toBe(false);
  });

  test("a node reports that its disk is full for as long as it refuses writes", () => {
    const cluster = new SimCluster("findings of a full disk", { nodes: 1 }).form();
    const found = () => brief(cluster.json<FindingsReport>(0, "/v1/cluster/findings"));
    const status = () => cluster.request(0, "/v1/kv/b/k", { method: "PUT", body: "x" }).status;
    const { faults } = cluster.machines[0]!.disk;
    const roomy = faults.quotaBytes;
    faults.quotaBytes = 1;
    expect(status()).toBe(507);
    expect(found()).toContain("writes-refused n1");
    faults.quotaBytes = roomy;
    cluster.world.run(5000);
    expect(status()).toBe(204);
    expect(found()).not.toContain("writes-refused n1");
  });

  test("a node that missed a revocation is named, and so is one that is silent or down", () => {
    const { cluster, accesses, send } = site("findings", 3);
    const found = () => brief(JSON.parse(send("admin", "GET /v1/cluster/findings").text));
    expect(send("admin", "POST /v1/admin/backups/export?node=n2").status).toBe(204);
    accesses[1]!.replace(new TokenTable(TOKENS.toReversed()));
    expect(found()).toEqual([]);
    for (const access of accesses.slice(0, 2)) access.replace(new TokenTable(TOKENS.slice(0, 1)));
    expect(found()).toEqual(["tokens-differ n3"]);
    cluster.crash(2);
    expect(found()).toEqual(["node-not-checked n3"]);
    cluster.world.run(60_000);
    expect(found()).toEqual(["node-down n3"]);
  });

  test("the same tokens have another fingerprint in another cluster", () => {
    const [one, other] = ["one", "other"].map(
      (seed) => JSON.parse(site(seed, 1).send("admin", "GET /v1/admin/facts").text).tokens,
    );
    expect(one).toMatch(/^[0-9a-f]{16}$/);
    expect(one).not.toBe(other);
  });

  test("exports, flushes and changed properties are audited, without keys", () => {
    const { cluster, audited, send } = site("audit", 1);
    const taken = () =>
      audited
        .splice(0)
        .map(({ who, act, bucket, changed, status }) =>
          [who, act, bucket, changed, status].filter((each) => each !== undefined).join(" | "),
        );
    send("admin", "PATCH /v1/buckets/b", { ttl: 60, strict: false });
    expect(taken()).toEqual(["admin | PATCH /v1/buckets/b | ttl: 0 -> 60 | 200"]);
    for (const path of ["export/b", "kv/b?values=1", "kv/b", "kv/b?values=1&prefix=x"])
      send("app", `GET /v1/${path}`);
    expect(taken()).toEqual(["app | GET /v1/export/b | 200", "app | list with values | b | 200"]);
    send("app", "POST /redis/b", ["FLUSHDB"]);
    send("app", "POST /redis/b/multi-exec", [["FLUSHALL"]]);
    send("app", "DELETE /unstorage/b/planted/:");
    send("app", "DELETE /unstorage/b/planted");
    expect(taken()).toEqual([
      "app | redis flush | b | 200",
      "app | redis flush | b | 200",
      "app | unstorage clear | b | 200",
    ]);
    const redis = new SimRedis(cluster, 0);
    redis.ask(["AUTH", tokenOf("app")]);
    for (const line of [
      "FLUSHDB",
      "FLUSHALL",
      "MULTI",
      "FLUSHDB",
      "DISCARD",
      "MULTI",
      "FLUSHDB",
      "EXEC",
    ])
      redis.ask([line]);
    const databases = Array.from({ length: 16 }, (_, at) => (at === 0 ? "app" : `app.db${at}`));
    const flushed = ["app", ...databases, "app"];
    expect(taken()).toEqual(flushed.map((bucket) => `app | redis flush | ${bucket} | 200`));
    redis.ask(["SCRIPT", "FLUSH"]);
    expect(taken()).toEqual([expect.stringContaining("redis SCRIPT FLUSH")]);
  });
});
