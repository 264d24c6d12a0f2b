/** A feature waits for the members of the previous release, as far as gossip or a handshake shows them. */
import { expect, test } from "bun:test";
import { VERSIONS } from "../../../src/cluster/peers/peer-protocol.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";

const CAPABILITY = "unpaddedMessages";
const NOTICE_MS = 20_000;

/** The third node announces `older.version` in each process that it starts. */
function besideOlder(version: number) {
  const older = { version };
  const ports = ({ name }) => ({
    parameters: name === "n3" ? { announcedVersion: older.version } : {},
  });
  const cluster = new SimCluster("versions", { nodes: 3, ports }).form();
  const expectAll = () =>
    cluster.node(0).inside.cluster.local.cluster.versions.expectAll(CAPABILITY, "use it");
  return { cluster, older, expectAll };
}

test("a member of the previous release is waited for, also while it is down", () => {
  const { cluster, older, expectAll } = besideOlder(VERSIONS.min);
  expect(expectAll).toThrow('node "n3" runs an older version');
  cluster.crash(2);
  cluster.world.run(NOTICE_MS);
  expect(expectAll).toThrow("n3");
  older.version = VERSIONS.max;
  cluster.restart(2);
  cluster.world.run(NOTICE_MS);
  expect(expectAll).not.toThrow();
});

test("a member that has stayed down since a whole stop blocks no feature", () => {
  const { cluster, expectAll } = besideOlder(VERSIONS.min);
  for (const index of [0, 1, 2]) cluster.crash(index);
  for (const index of [0, 1]) cluster.restart(index);
  cluster.world.run(NOTICE_MS);
  expect(expectAll).not.toThrow();
});

test("nor does one whose version gets no link", () => {
  expect(besideOlder(VERSIONS.min - 1).expectAll).not.toThrow();
});
