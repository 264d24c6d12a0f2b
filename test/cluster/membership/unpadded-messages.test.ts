/** A node of 0.12.0 gets the bytes that it reads, and a later one gets them without their padding. */
import { expect, test } from "bun:test";
import { BUCKET_NEWS } from "../../../src/cluster/local/buckets/table-messages.ts";
import { decodeLease, encodeLease } from "../../../src/cluster/membership/aside-messages.ts";
import { answerToJoin, askToJoin } from "../../../src/cluster/membership/join-messages.ts";
import { ScriptedCluster } from "../../support/scripted-cluster.ts";

test.each([
  [16, "01050100000700"],
  [17, "0205000700"],
])("a lease for version %d", (version, bytes) => {
  const lease = { leaseMs: 5, cause: "slow", delayMs: 7, losesPackets: false } as const;
  expect(encodeLease(lease, version).toHex()).toBe(bytes);
  expect(decodeLease(Uint8Array.fromHex(bytes))).toMatchObject(lease);
});

test.each([
  [16, 1],
  [17, 2],
])("the response to a join of version %d has format %d", async (version, format) => {
  const member = new ScriptedCluster(1).nodes[0].local.config.self;
  const request = { member, replaces: "" };
  const body = answerToJoin({ kind: "fresh", member }, version);
  expect(body[0]).toBe(format);
  const knock = async () => ({ reply: { kind: "knock", body } });
  expect(await askToJoin(knock as never, request)).toMatchObject({ of: { member } });
});

test("the news of buckets begins with the byte that 0.12.0 expects", () => {
  expect(BUCKET_NEWS.encode([]).toHex()).toBe("0000");
});

test("a question for sizes is padded only for the older member", () => {
  const ports = ({ name }) => ({ parameters: name === "n3" ? { announcedVersion: 16 } : {} });
  const cluster = new ScriptedCluster(3, { ports });
  const questions = new Set<string>();
  cluster.nodes[0].put("k", "v");
  cluster.intercept = ({ to, request }) =>
    void (request.kind === "sizes" && questions.add(`${to.name} ${request.body.toHex()}`));
  cluster.sim.request(0, "/v1/buckets/demo");
  expect([...questions].sort()).toEqual(["n2 010464656d6f", "n3 010464656d6f01"]);
});
