/** The cluster version rises when all members are known to run this release. */
import { expect, test } from "bun:test";
import { VERSIONS } from "../../../src/cluster/peers/peer-protocol.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";

const NOTICE_MS = 20_000;

/** The nodes in `older` run the previous release in each process that they start. */
function besideOlder(names: string[], nodes = 3) {
  const older = new Set(names);
  const ports = ({ name }) => ({
    parameters: older.has(name) ? { announcedVersion: VERSIONS.min } : {},
  });
  const cluster = new SimCluster("versions", { nodes, ports }).form();
  const at = (node: number) => cluster.node(node).inside.cluster.local.clusterVersion;
  const upgrade = (node: number) => {
    cluster.crash(node);
    older.delete(cluster.names[node]);
    cluster.restart(node);
  };
  return { cluster, older, at, upgrade };
}

test("a member of the previous release is waited for, also while it is down", () => {
  const { cluster, at, upgrade } = besideOlder(["n3"]);
  expect(() => at(0).expectNewest("use it")).toThrow("Cannot use it until the upgrade");
  cluster.crash(2);
  cluster.world.run(NOTICE_MS);
  expect(at(0).isNewest).toBe(false);
  upgrade(2);
  cluster.world.run(NOTICE_MS);
  for (const node of [0, 1, 2]) expect(at(node).current).toBe(VERSIONS.max);
});

test("a member that has stayed down since a whole stop is waited for", () => {
  const { cluster, at } = besideOlder(["n3"]);
  for (const index of [0, 1, 2]) cluster.crash(index);
  for (const index of [0, 1]) cluster.restart(index);
  cluster.world.run(NOTICE_MS);
  expect([at(0).isNewest, at(1).isNewest]).toEqual([false, false]);
});
