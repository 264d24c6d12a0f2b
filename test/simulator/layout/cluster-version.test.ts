/** The cluster version rises when all members are known to run this release. */
import { describe, expect, spyOn, test } from "bun:test";
import { DecodeError } from "../../../src/base/encoding/byte-reader.ts";
import { LINK_QUESTION } from "../../../src/cluster/links/link-messages.ts";
import { encodeHello } from "../../../src/cluster/peers/peer-protocol.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { readIdentity } from "../../../src/storage/data-directory.ts";
import { LinkedClusters, SHOP } from "../../support/linked-clusters.ts";

const PREVIOUS = { version: 18, release: "0.14.0" };
const CURRENT = { version: 19, release: "0.15.0" };
const NOTICE_MS = 20_000;
const RAISED = "cluster_version_raised";

const localOf = (cluster: SimCluster, node: number) => cluster.node(node).inside.cluster.local;

/** The nodes in `older` run the previous release in each process that they start. */
function releasesOf(...names: string[]) {
  const older = new Set(names);
  return {
    parametersOf: (name: string) => (older.has(name) ? { announcedVersion: PREVIOUS.version } : {}),
    upgrade(cluster: SimCluster, node: number): void {
      if (cluster.isStarted(node)) cluster.crash(node);
      older.delete(cluster.names[node]);
      cluster.restart(node);
      cluster.world.run(NOTICE_MS);
    },
  };
}

function besideOlder(names: string[], nodes = 3) {
  const { parametersOf, upgrade } = releasesOf(...names);
  const ports = ({ name }) => ({ parameters: parametersOf(name) });
  const cluster = new SimCluster("versions", { nodes, ports, words: 10_000 }).form();
  const at = (node: number) => localOf(cluster, node).clusterVersion;
  const report = (node = 0) => cluster.json(node, "/v1/cluster/findings");
  const holders = () => report().findings.find(({ code }) => code === "upgrade-unfinished")?.nodes;
  return { cluster, at, report, holders, upgrade: (node: number) => upgrade(cluster, node) };
}

test.each([0, 2])("an older founding member is waited for, also while it is down (%d)", (older) => {
  const { cluster, at, upgrade } = besideOlder([`n${older + 1}`]);
  cluster.crash(older);
  cluster.world.run(NOTICE_MS);
  expect(at(1).current).toBe(PREVIOUS.version);
  upgrade(older);
  for (const node of [0, 1, 2]) expect(at(node).current).toBe(CURRENT.version);
  expect(cluster.lastWords()).toContain(RAISED);
});

test("a member that has stayed down since a whole stop is waited for", () => {
  const { cluster, at, holders } = besideOlder(["n3"]);
  for (const index of [0, 1, 2]) cluster.crash(index);
  for (const index of [0, 1]) cluster.restart(index);
  cluster.world.run(NOTICE_MS);
  expect([at(0).hasReached(CURRENT.version), at(1).hasReached(CURRENT.version), holders()]).toEqual(
    [false, false, ["n3"]],
  );
});

test("a node that was down at the end of the upgrade learns the version from a handshake", () => {
  const { cluster, at, upgrade } = besideOlder(["n3"], 4);
  cluster.crash(0);
  upgrade(2);
  for (const index of [1, 2, 3]) cluster.crash(index);
  for (const index of [0, 1]) cluster.restart(index);
  cluster.world.run(NOTICE_MS);
  expect([at(0).hasReached(CURRENT.version), at(1).hasReached(CURRENT.version)]).toEqual([
    true,
    true,
  ]);
});

test("the findings name the version, and the members that hold it back", () => {
  const { report, holders, upgrade } = besideOlder(["n2", "n3"]);
  expect([report().clusterVersion, holders().sort()]).toEqual([PREVIOUS.release, ["n2", "n3"]]);
  upgrade(1);
  expect(holders()).toEqual(["n3"]);
  upgrade(2);
  expect([report().clusterVersion, holders()]).toEqual([CURRENT.release, undefined]);
});

test("the version rises when the member that holds it back is removed, which exits when it returns", () => {
  const { cluster, at } = besideOlder(["n4"], 4);
  cluster.crash(3);
  cluster.world.run(NOTICE_MS);
  const remove = { method: "POST", body: "{}" };
  expect(cluster.request(0, "/v1/cluster/nodes/n4/remove", remove).status).toBe(202);
  cluster.waitFor(
    "the version has risen",
    () => [0, 1, 2].every((node) => at(node).hasReached(CURRENT.version)),
    NOTICE_MS,
  );
  cluster.mayEnd.add(3);
  cluster.restart(3);
  cluster.waitFor("the removed node exits", () => !cluster.isUp(3), NOTICE_MS);
  expect(cluster.gone.has(3)).toBe(true);
});

test("a link of the previous release ends when the version rises", () => {
  const { cluster, upgrade } = besideOlder(["n3"]);
  const { peers } = localOf(cluster, 1);
  const hello = peers.options.hello();
  const linkOf = (max: number) => {
    const link = { hasEnded: false };
    const events = { message() {}, ended: () => (link.hasEnded = true) };
    const bytes = encodeHello({
      ...hello,
      nodeId: `${max}`.repeat(8),
      versions: { min: PREVIOUS.version, max },
    });
    void peers.options.transport.connect(cluster.peerAddress(0), bytes, 1000, () => events);
    return link;
  };
  const links = [PREVIOUS.version, CURRENT.version].map(linkOf);
  cluster.world.run(1000);
  expect(links.map(({ hasEnded }) => hasEnded)).toEqual([false, false]);
  upgrade(2);
  expect(links.map(({ hasEnded }) => hasEnded)).toEqual([true, false]);
});

test("a joining node takes the version of its cluster", () => {
  const { cluster, at, upgrade } = besideOlder(["n3"]);
  const join = () => {
    const node = cluster.add();
    cluster.waitFor("the node has started", () => cluster.isStarted(node), NOTICE_MS);
    return at(node).hasReached(CURRENT.version);
  };
  expect(join()).toBe(false);
  upgrade(2);
  expect(join()).toBe(true);
});

test.each([1, 3])(
  "a new cluster of %d begins at the current version, and need not raise it",
  (nodes) => {
    const { cluster, at } = besideOlder([], nodes);
    for (const node of cluster.present) expect(at(node).hasReached(CURRENT.version)).toBe(true);
    expect(cluster.lastWords()).not.toContain(RAISED);
  },
);

test("the directory of a single node has the format of its version from its start on", () => {
  const { cluster, at, upgrade } = besideOlder(["n1"], 1);
  const format = () => readIdentity(cluster.machines[0].disk).format;
  expect([at(0).hasReached(CURRENT.version), format()]).toEqual([false, 4]);
  upgrade(0);
  expect([at(0).hasReached(CURRENT.version), format()]).toEqual([true, 5]);
});

test("beside a member that is not upgraded, the features of its release stay on", () => {
  const { cluster, at } = besideOlder(["n3"]);
  const replace = { method: "PATCH", body: '{"replace":[52,13,52]}' };
  for (const node of cluster.present) {
    expect(at(node).current).toBe(PREVIOUS.version);
    expect(cluster.request(node, `/v1/kv/b/k${node}`, replace).text).toBe("[52,13,52]");
    const { store } = cluster.node(node).inside;
    cluster.world.runUntil(store.flush());
    expect(new Set(store.openTables.map(({ metadata }) => metadata.version))).toEqual(new Set([3]));
  }
});

describe("a linked bucket", () => {
  /** Single nodes, of which the last runs the previous release. */
  function linkedAs(pairs: readonly (readonly [number, number])[], count: number) {
    const names = ["a", "b", "c", "d"].slice(0, count);
    const { parametersOf, upgrade } = releasesOf(`${names.at(-1)}1`);
    const linked = new LinkedClusters("versions", names, {}, 1, parametersOf);
    const { sides } = linked;
    const linkOf = (at: number, others: number[]) =>
      linked.patch(sides[at], { links: others.map((other) => linked.linkTo(sides[other])) });
    for (const at of sides.keys()) {
      const others = pairs.flatMap(([a, b]) => (a === at ? b : b === at ? a : []));
      if (others.length > 0) expect(linkOf(at, others).status).toBe(200);
    }
    linked.world.run(NOTICE_MS);
    const hasRisen = (side: SimCluster, bucket = SHOP): boolean => {
      const { clusterVersion, buckets } = localOf(side, 0);
      return clusterVersion.hasReached(CURRENT.version, buckets.get(bucket));
    };
    return { linked, sides, linkOf, hasRisen, upgradeLast: () => upgrade(sides.at(-1), 0) };
  }

  test.each([
    ["a pair", 2, [[0, 1]]],
    [
      "a chain",
      3,
      [
        [0, 1],
        [1, 2],
      ],
    ],
    [
      "a ring",
      4,
      [
        [0, 1],
        [1, 2],
        [2, 3],
        [3, 0],
      ],
    ],
  ])("has the lowest version of its clusters: %s", (_, count, pairs) => {
    const { sides, hasRisen, upgradeLast } = linkedAs(pairs, count);
    const notes = () => sides[0].json(0, "/v1/cluster/findings").notes.map(({ code }) => code);
    expect(sides.filter((side) => hasRisen(side))).toHaveLength(0);
    expect(hasRisen(sides[0], "unlinked")).toBe(true);
    expect(notes()).toContain("link-older");
    upgradeLast();
    expect(sides.filter((side) => hasRisen(side))).toHaveLength(count);
    expect(notes()).not.toContain("link-older");
  });

  test("keeps the features of the older cluster's release", () => {
    const { linked, sides } = linkedAs([[0, 1]], 2);
    const replace = { method: "PATCH", body: '{"replace":[52,13,52]}' };
    expect(sides[0].request(0, `/v1/kv/${SHOP}/k`, replace).text).toBe("[52,13,52]");
    linked.world.run(NOTICE_MS);
    expect(linked.get(sides[1], "k").text).toBe("[52,13,52]");
  });

  test("refuses a cluster that names no version", () => {
    const { linked, sides, linkOf } = linkedAs([], 2);
    const { decode } = LINK_QUESTION;
    using _ = spyOn(LINK_QUESTION, "decode").mockImplementation((bytes) => {
      const question = decode(bytes);
      if (question.ask.kind === "version") throw new DecodeError("Cannot read an unknown question");
      return question;
    });
    for (const at of [0, 1]) linkOf(at, [1 - at]);
    linked.world.run(NOTICE_MS);
    expect(sides[0].request(0, "/v1/links").text).toMatch(/"refused".*version before 0\.14\.0/);
  });

  test("keeps its version after a restart while the other cluster cannot be reached", () => {
    const { linked, sides, hasRisen, upgradeLast } = linkedAs([[0, 1]], 2);
    upgradeLast();
    linked.cut();
    sides[0].crash(0);
    sides[0].restart(0);
    linked.world.run(NOTICE_MS);
    expect(hasRisen(sides[0])).toBe(true);
  });

  test("at the current version gets no link to an older cluster, even while it is empty", () => {
    const { linkOf, sides, hasRisen } = linkedAs([[0, 1]], 3);
    expect(hasRisen(sides[0])).toBe(true);
    expect(linkOf(1, [0, 2]).text).toContain("has an older cluster version");
  });
});
