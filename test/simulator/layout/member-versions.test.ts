/** A feature waits for the members of the previous release, as far as gossip or a handshake shows them. */
import { expect, test } from "bun:test";
import { VERSIONS } from "../../../src/cluster/peers/peer-protocol.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";

const NOTICE_MS = 20_000;

/** The third node announces `older.version` in each process that it starts. */
function besideOlder(version: number) {
  const older = { version };
  const ports = ({ name }) => ({
    parameters: name === "n3" ? { announcedVersion: older.version } : {},
  });
  const cluster = new SimCluster("versions", { nodes: 3, ports }).form();
  const set = (body: string, node = 0) =>
    cluster.request(node, "/v1/buckets/b", { method: "PATCH", body });
  expect(set('{"strong":true}').status).toBe(200);
  return { cluster, older, freeze: (node = 0) => set('{"readOnly":true}', node) };
}

test("a member of the previous release is waited for, also while it is down", () => {
  const { cluster, older, freeze } = besideOlder(VERSIONS.min);
  expect(freeze()).toMatchObject({ status: 501, text: expect.stringContaining("n3") });
  cluster.crash(2);
  cluster.world.run(NOTICE_MS);
  expect(freeze().status).toBe(501);
  older.version = VERSIONS.max;
  cluster.restart(2);
  cluster.world.run(NOTICE_MS);
  expect(freeze().status).toBe(200);
});

test("a member that has stayed down since a whole stop blocks no feature", () => {
  const { cluster, freeze } = besideOlder(VERSIONS.min);
  for (const index of [0, 1, 2]) cluster.crash(index);
  for (const index of [0, 1]) cluster.restart(index);
  cluster.world.run(NOTICE_MS);
  expect(freeze().status).toBe(200);
});

test("nor does one whose version gets no link", () => {
  expect(besideOlder(VERSIONS.min - 1).freeze().status).toBe(200);
});
