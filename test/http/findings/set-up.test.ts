/** The findings and notes about mistakes in the set-up. `test/e2e/set-up` follows their remedies on real nodes. */
import { describe, expect, test } from "bun:test";
import { type FindingsReport, NOTE_CODES } from "../../../src/administration/findings.ts";
import { unchosenFinding } from "../../../src/administration/unchosen-kind.ts";
import { authorityNotes } from "../../../src/http/findings/certificate-findings.ts";
import { differenceFindings } from "../../../src/http/findings/difference-findings.ts";
import { downRemedy } from "../../../src/http/findings/down-causes.ts";
import { startOf } from "../../../src/http/findings/down-findings.ts";
import { memberNotes, stagedJoinNotes } from "../../../src/http/findings/member-notes.ts";
import { networkFindings } from "../../../src/http/findings/network-findings.ts";
import { seedFindings, seedNotes } from "../../../src/http/findings/seed-findings.ts";
import { olderLinkNotes } from "../../../src/http/findings/version-findings.ts";
import { settingNotes, voteFindings } from "../../../src/http/findings/setting-notes.ts";
import { sharedSettingsOf } from "../../../src/http/findings/shared-settings.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";

const node = (name: string, facts = {}): any => ({ name, ...facts });
const members = (count: number) =>
  Array.from({ length: count }, (_, at) => ({
    name: `n${at + 1}`,
    peerAddress: `m${at + 1}:7101`,
  }));

describe("the remedy of node-down", () => {
  const knock = (id: string, outcome: string, address = "m:7101") => ({
    address,
    outcome,
    member: { id, name: id },
  });
  const remedyOf = (down: string[], ...knocks: object[]) =>
    downRemedy(
      down.map((id) => ({ id })),
      [node("n1", { knocks }), node("old")],
      (id) => `Replace ${id}.`,
    );

  test.each([
    ["member", "m:7101", "UDP", false],
    ["other-name", "m:7101", "same `cluster`", false],
    ["other-key", "m:7101", "`cluster-key-file`", false],
    ["other-clock", "m:7101", "NTP", false],
    ["other-version", "m:7101", "Upgrade", false],
    ["other-tls", "m:7101", "`peer-ca`", false],
    ["hangs-up", "m:7101", "`peer-ca`", true],
    ["other-port", "m:7101", "--advertise", true],
    ["this-node", "0.0.0.0:7101", "--advertise", false],
    ["silent", "[::]:7101", "--advertise", false],
    ["other-member", "m:7101", "--advertise", true],
    ["other-cluster", "m:7101", "own data directory", true],
    ["silent", "m:7101", "Start each such node", true],
    ["of-a-later-release", "m:7101", "Start each such node", true],
  ])("%s at %s names %s", (outcome, address, cause, mayBeLost) => {
    const remedy = remedyOf(["n2"], knock("n2", outcome, address));
    expect(remedy).toContain(cause);
    expect(remedy.includes("Replace n2")).toBe(mayBeLost);
  });

  test("only a numbered node of `hutch cluster` is started by that command", () => {
    const starts = ["n2", "own"].map((name) => startOf(name, "hutch cluster --start NODE"));
    expect(starts).toEqual(["hutch cluster --start n2", undefined]);
  });

  test("no node is to be replaced while one that is down still runs", () => {
    expect(remedyOf(["n2", "n3"], knock("n3", "member"))).toMatch(/UDP.*each other node[^.]*\.$/);
    expect(remedyOf(["n2"], knock("n3", "member"))).toContain("Replace n2");
  });
});

test("a node without authentication needs a restart, and the others only a reload", () => {
  const remedyOf = (...all: (string | null)[]) =>
    differenceFindings(all.map((tokens, at) => node(`n${at + 1}`, { tokens, clusterKeys: [] })))[0]
      ?.remedy;
  expect(remedyOf(null, null, "a")).toContain("restart n1 and n2 with `--auth-tokens FILE`");
  expect(remedyOf("a", "b")).not.toContain("restart");
});

test("a changed name is a cause of node-unreachable only with peer TLS", () => {
  const uncallable = [{ name: "n9", address: "m:7101" }];
  const remedyOf = (setting: string) =>
    networkFindings([node("n1", { uncallable, certificates: [{ setting }] })])[0]?.remedy;
  expect(remedyOf("peer-cert")).toContain("`node-id`");
  expect(remedyOf("tls-cert")).not.toContain("`node-id`");
});

describe("notes", () => {
  const withSettings = (name: string, all: Record<string, string>) =>
    node(name, { settings: sharedSettingsOf(all, (text) => `${Bun.hash(text)}`) });

  test("the facts of an earlier release cause nothing", () => {
    const nodes = [withSettings("n1", {}), node("n2")];
    expect([...settingNotes(nodes), ...seedNotes(nodes, members(2))]).toEqual([]);
    expect([...voteFindings(nodes, () => 1), ...seedFindings(nodes, members(1))]).toEqual([]);
  });

  test("redis-buckets is compared among the nodes with a Redis port, and no bucket is named", () => {
    const notes = settingNotes([
      ...["n1", "n2"].map((name) => withSettings(name, { "redis-buckets": "private" })),
      withSettings("n3", { "redis-buckets": "" }),
      withSettings("n4", { "redis-buckets": "", "redis-port": "0" }),
    ]);
    expect(notes).toMatchObject([
      { nodes: ["n3"], message: expect.stringMatching(/redis-buckets/) },
    ]);
    expect(JSON.stringify(notes)).not.toContain("private");
  });

  test("a refusal is no finding, and the seed of a member that is down gets no note", () => {
    const seed = { address: "x:1", outcome: "other-key" };
    const nodes = [node("n1", { knocks: [seed] })];
    expect(seedFindings(nodes, members(1))).toEqual([]);
    expect(seedNotes(nodes, members(1))).toMatchObject([{ code: "seed-refuses" }]);
    const knocks = [seed, { ...seed, member: { id: "2", name: "n2" } }];
    expect(seedNotes([node("n1", { knocks })], members(2))).toEqual([]);
  });

  test("TLS for clients and allowed-origins are compared, but not their files or order", () => {
    const n1 = withSettings("n1", {
      "tls-cert": "a.pem",
      "allowed-origins": "https://a,https://b",
    });
    const n2 = withSettings("n2", {
      "tls-cert": "b.pem",
      "allowed-origins": "https://b,https://a",
    });
    expect(settingNotes([n1, n2])).toEqual([]);
    expect(settingNotes([n1, n2, withSettings("n3", {})]).map(({ message }) => message)).toEqual([
      expect.stringContaining("tls-cert: n1 and n2 (set) versus n3 (not set)"),
      "The nodes differ in allowed-origins: n1 and n2 versus n3.",
    ]);
  });

  test.each(["127.0.0.1:7001", "0.0.0.0:7001", ""])(
    "machines may all have the client address '%s'",
    (clientAddress) => {
      expect(
        memberNotes(
          [],
          members(3).map((member) => ({ ...member, clientAddress })),
        ),
      ).toEqual([]);
    },
  );

  test.each([
    ["fra fra dc1", ["n3"]],
    ["eu-west EUwest eu-west", ["n2"]],
    ["dc2 dc2 dc1", []],
    ["dc1 dc1 fra", []],
    ["fra fra ams", []],
    ["fra dc1", []],
  ])("of the data centres %s, those of %p are doubtful", (dcs, doubtful) => {
    const all = dcs.split(" ").map((dc, at) => ({ ...members(3)[at]!, dc }));
    expect(memberNotes([], all).flatMap(({ nodes }) => nodes)).toEqual(doubtful);
  });

  test("a client address that is the peer address gets a note", () => {
    const all = members(2)
      .map((member) => ({ ...member, clientAddress: "m2:7101" }))
      .slice(1);
    expect(memberNotes([], all)).toMatchObject([{ code: "client-address-shared", nodes: ["n2"] }]);
  });

  test("the nodes of one machine get a finding for a foreign seed on another", () => {
    const cores = [7101, 7102].map((port) => ({ name: `n${port}`, peerAddress: `m1:${port}` }));
    const countsFor = (address: string) => {
      const nodes = [node("n7101", { knocks: [{ address, outcome: "other-cluster" }] })];
      return [seedFindings(nodes, cores).length, seedNotes(nodes, cores).length];
    };
    expect(countsFor("m2:7101")).toEqual([1, 0]);
    expect(countsFor("m1:8101")).toEqual([0, 1]);
  });

  test("1,000 nodes give one short note for each code", () => {
    const nodes = members(1000).map(({ name }) => ({
      ...withSettings(name, { "key-bytes-max": name, joins: "stage" }),
      seedCount: 0,
      certificates: [{ setting: "peer-cert" }],
      earlyReplacements: [{ name: `new-${name}`, replaces: name }],
      knocks: ["other-cluster", "other-name"].map((outcome) => ({ address: name, outcome })),
    }));
    const all = members(1000).map((member, at) => ({
      ...member,
      clientAddress: "balancer:7001",
      dc: at < 400 ? "dc1" : "fra",
    }));
    const notes = [
      ...seedNotes(nodes, all),
      ...settingNotes(nodes),
      ...memberNotes(nodes, all),
      ...authorityNotes(nodes),
      ...stagedJoinNotes(
        nodes,
        all.map(({ name }) => name),
      ),
      ...olderLinkNotes(
        { current: "0.14.0", target: "0.14.0", heldBackBy: [] },
        all.map(({ name }) => ({ bucket: name, cluster: "us", olderVersion: "0.13.0" })),
      ),
      unchosenFinding(["app", "app.db1"], "once a second node joins"),
    ];
    expect(notes.map(({ code }) => code)).toEqual([...NOTE_CODES]);
    for (const { message } of notes) expect(message.length).toBeLessThan(240);
  });
});

describe("in a cluster", () => {
  const remedyOfDown = (cluster: SimCluster) =>
    cluster
      .json<FindingsReport>(0, "/v1/cluster/findings")
      .findings.find(({ code }) => code === "node-down")?.remedy;

  test("a shared name removes no member", () => {
    const cluster = new SimCluster("namesakes", { nodes: 4 }).form();
    const remove = (name: string) =>
      cluster.request(2, `/v1/cluster/nodes/${name}/remove`, {
        method: "POST",
        body: '{"force":true}',
      }).status;
    const { id } = cluster.clusterOf(1).local;
    cluster.crash(1);
    cluster.restart(1, { nodeId: "n1" });
    cluster.world.run(10_000);
    cluster.crash(1);
    cluster.world.run(30_000);
    expect(remedyOfDown(cluster)).toContain(`hutch remove ${id}`);
    expect([remove("n1"), remove(id)]).toEqual([409, 202]);
  });

  test("a node with fsync=os has no vote in the stop check", () => {
    const cluster = new SimCluster("votes", { nodes: 3 }).form();
    const verdict = (name: string) => cluster.json(0, `/v1/cluster/can-stop?nodes=${name}`);
    cluster.world.runUntil(cluster.stop(2));
    cluster.restart(2, { fsync: "os" });
    cluster.quiesce();
    expect(verdict("n2")).toMatchObject({ canStop: true });
    cluster.request(0, "/v1/buckets/locks", { method: "PATCH", body: '{"strong":true}' });
    expect(verdict("n2")).toMatchObject({ canStop: false, neverVoting: ["n3"] });
    expect(verdict("n3")).toMatchObject({ canStop: true });
  });

  test("force is advised only without a majority, and a removal only if it is accepted", () => {
    const [ofTwo, ofThree] = [2, 3].map((nodes) => {
      const cluster = new SimCluster("a loss", { nodes }).form();
      cluster.crash(1);
      cluster.world.run(30_000);
      return remedyOfDown(cluster);
    });
    expect(ofTwo).toMatch(/network partition.*`hutch remove n2 --force`/);
    expect(ofTwo).not.toContain("--replace");
    expect(ofThree).toContain("--replace n2");
    expect(ofThree).not.toMatch(/--force|hutch remove/);
  });
});
