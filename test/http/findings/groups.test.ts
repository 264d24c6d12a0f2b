/** What `hutch doctor` says about large groups and read-only buckets. */
import { expect, test } from "bun:test";
import { Prng } from "../../../src/base/prng.ts";
import { withoutKeys } from "../../../src/cli/admin/doctor-report.ts";
import { doctorLines } from "../../../src/cli/admin/finding-lines.ts";
import { largeGroupFindings } from "../../../src/http/findings/group-findings.ts";
import { ScriptedCluster } from "../../support/scripted-cluster.ts";
import { ClusterReport } from "../../../src/cluster/interface/admin/cluster-report.ts";

test("the replicas of a large group name it, but not in a bug report", () => {
  const cluster = new ScriptedCluster(4, {
    flags: { memtableBytes: "32MiB", walSegmentBytes: "64MiB" },
  });
  const [bucket, prng] = ["rooms:grouped", new Prng("groups")];
  for (let at = 0; at < 600; at++)
    cluster.nodes[0].put(`room${at % 10 === 0 ? at : 7}/${at}`, prng.bytes(6000).toBase64(), {
      bucket,
      level: "ALL",
    });
  cluster.run(Promise.all(cluster.nodes.map(({ store }) => store.flush())));
  const groups = cluster.run(new ClusterReport(cluster.nodes[0].local).largeGroups());
  expect(largeGroupFindings(groups)).toEqual([]);
  const findings = largeGroupFindings(
    groups.map((group) => ({ ...group, bytes: 100 * group.bytes })),
  );
  expect(findings).toMatchObject([
    {
      nodes: [1, 2, 3].map(() => expect.any(String)),
      message: expect.stringContaining('The group "room7/" of bucket rooms:grouped'),
    },
  ]);
  expect(
    withoutKeys({ findings: largeGroupFindings([{ ...groups[0], bytes: 1e9 }]), versions: [] })
      .findings[0].message,
  ).toStartWith("A group of bucket");
});

test("a read-only bucket gets a note, and no finding", () => {
  const { sim, nodes } = new ScriptedCluster(3);
  const before = sim.json(0, "/v1/cluster/findings");
  nodes[0].setBucket("users", { readOnly: true });
  const report = sim.json(0, "/v1/cluster/findings");
  expect(report).toEqual({ ...before, readOnlyBuckets: ["users"] });
  expect(doctorLines(report, 80).at(-1)).toContain("hutch buckets set users --read-only false");
});

test("only costly listings of a whole group get the advice to restore into groups", () => {
  const cluster = new ScriptedCluster(1, { flags: { partitions: "256" } });
  const adviceAfter = (...prefixes) => {
    for (const prefix of prefixes)
      for (let count = 0; count < 1300; count++)
        cluster.sim.request(0, `/v1/kv/demo?prefix=${prefix}&limit=1`);
    const { findings } = cluster.sim.json(0, "/v1/cluster/findings");
    return findings.find(({ code }) => code === "listings-want-group")?.remedy;
  };
  // Prefix filters leave one seek for the owner of one key, and nearly 256 for the others.
  cluster.nodes[0].put("u2/1", "v");
  for (const prefix of ["users/u1/", "u1:", "u1/"])
    for (let at = 0; at < 1000; at++) cluster.nodes[0].put(`${prefix}${at}`, "v");
  expect(adviceAfter("users/u1/", "u1:", "u2/")).toBeUndefined();
  expect(adviceAfter("u1/")).toContain("restore PLACE --bucket demo --as demo:grouped");
});
