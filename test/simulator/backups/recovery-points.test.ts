import { expect, test } from "bun:test";
import { utf8Text } from "../../../src/base/bytes.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { MemoryFiles, MemoryPlace } from "../../support/fakes/memory-place.ts";
import { freshSeed } from "../../support/fresh-seeds.ts";
import { runPoints } from "./recovery-points.scenes.ts";
import { SimChain, savedAt } from "../../support/sim-chain.ts";

const SEED = freshSeed();

test.each([SEED, SEED + 1, SEED + 2, SEED + 3])(
  "recovery points: each has the writes before it, and none after it (seed %d)",
  (seed) => expect(runPoints(seed)).toBe(""),
);

function chained(nodes = 1) {
  const cluster = new SimCluster("chain", { nodes, flags: { partitions: "16" } }).form();
  const chain = new SimChain(cluster);
  const run = (work) => cluster.world.runUntil(work);
  const put = (path, body) =>
    expect(cluster.request(0, `/v1/${path}`, { method: "PUT", body }).status).toBeLessThan(300);
  const saved = (atMs?) => utf8Text(run(savedAt(chain.place, atMs)).bodies.get("b"));
  put("buckets/b", '{"valueBytesMax":"32MiB"}');
  put("kv/b/first", "v");
  run(chain.saveFull());
  return { cluster, chain, run, put, saved };
}

test("a command that dies at any operation leaves its point whole or absent, and the earlier ones whole", () => {
  const { chain, run, put, saved } = chained();
  put("kv/b/second", "v");
  const earlierMs = Date.parse(run(chain.addPoint()).at);
  const [before, start] = [saved(), [...chain.place.files]];
  put("kv/b/large", "x".repeat(1_100_000));
  put("kv/b/first", "changed");
  run(chain.addPoint());
  const after = saved();
  let count = 0;
  for (let hasDied = true; hasDied; count++) {
    const { files } = (chain.place = new MemoryPlace(new MemoryFiles(start)));
    files.operationsLeft = count;
    hasDied = run(
      chain.addPoint().then(
        () => false,
        () => true,
      ),
    );
    files.operationsLeft = Infinity;
    expect([before, after].includes(saved())).toBe(true);
    run(chain.addPoint());
    expect([saved(earlierMs) === before, saved() === after]).toEqual([true, true]);
  }
  expect(count).toBeGreaterThan(15);
});

test("two commands that add points at once both leave whole ones", () => {
  const { cluster, chain, run, put, saved } = chained();
  for (const round of ["one", "two", "three"]) {
    put(`kv/b/${round}`, "v");
    for (const { at } of run(Promise.all([chain.addPoint(), chain.addPoint()])))
      expect(saved(Date.parse(at))).toBe(cluster.request(0, "/v1/export/b").text);
  }
});

test("a restore opens one file for each sixty earlier points", () => {
  const { cluster, chain, run, put, saved } = chained();
  for (let count = 0; count < 125; count++) {
    put(`kv/b/${count % 70}`, `${count}`);
    run(chain.addPoint());
  }
  expect(saved()).toBe(cluster.request(0, "/v1/export/b").text);
  expect(chain.place.files).toMatchObject({ openCount: 0, openCountMax: 1 + 2 + 5 });
});

test("a point has no keys after a node has joined an idle cluster", () => {
  const { cluster, chain, run, put } = chained(3);
  for (let count = 0; count < 20; count++) put(`kv/b/${count}`, "v");
  cluster.quiesce();
  expect(run(chain.addPoint()).contents[0].keys).toBeGreaterThanOrEqual(20);
  cluster.add();
  cluster.quiesce();
  const { contents, buckets } = run(chain.addPoint());
  expect([contents, buckets]).toEqual([[], undefined]);
});

test("a point from the time of the full scan is restored only as part of a later one", () => {
  const { cluster, chain, run, put, saved } = chained();
  put("kv/b/early", "v");
  cluster.world.run(10);
  run(chain.addPoint(true));
  expect(saved()).not.toContain("early");
  expect(run(chain.addPoint()).contents).toEqual([]);
  expect(saved()).toContain("early");
});

test("a point has each key once where the pages of the replicas end at different keys", () => {
  const { cluster, chain, run, put, saved } = chained(5);
  for (let count = 0; count < 60; count++) put(`kv/b/${count}`, "v".repeat((count % 7) * 40_000));
  let pageCount = 0;
  chain.beforeRequest = async (path) => {
    if (path === "/v1/backup/b" && ++pageCount === 3) cluster.crash(4);
  };
  run(chain.addPoint());
  expect(pageCount).toBeGreaterThan(3);
  expect(saved() === cluster.request(0, "/v1/export/b").text).toBe(true);
});

/** A chain whose nodes are all reverted in place, as by snapshots of their volumes. */
function revertible(nodes = 1) {
  const setup = chained(nodes);
  const { cluster, chain, run, put, saved } = setup;
  let images;
  const snapshot = () => (images = cluster.machines.map(({ disk }) => disk.image.copy()));
  const restart = (disks?) => {
    for (const node of cluster.present) cluster.crash(node);
    cluster.world.run(2000);
    for (const node of cluster.present) {
      if (disks) cluster.machines[node].replaceDisk(disks[node]);
      cluster.restart(node);
    }
    cluster.quiesce();
  };
  const expectNewChain = () => {
    const old = chain.place;
    const outcome = () => run(chain.addPoint().then(() => "a point", String));
    expect(outcome()).toContain("rolled back");
    run(chain.saveFull());
    // The service tries the old chain until the new one is complete.
    const renewed = chain.place;
    chain.place = old;
    expect(outcome()).toContain("rolled back");
    chain.place = renewed;
    restart();
    put("kv/b/last", "v");
    expect(outcome()).toBe("a point");
    expect(saved()).toBe(cluster.request(0, "/v1/export/b").text);
  };
  return { ...setup, snapshot, restart, revert: () => restart(images), expectNewChain };
}

test.each([
  ["at once", 1, 0, 0],
  ["after further writes and restarts", 1, 0, 2],
  ["with a lost restart", 1, 1, 1],
  ["in a whole cluster", 3, 0, 1],
])("a volume that is reverted in place ends its chain %s", (_, nodes, before, after) => {
  const { chain, run, put, snapshot, restart, revert, expectNewChain } = revertible(nodes);
  snapshot();
  if (before > 0) restart();
  put("kv/b/discarded", "v");
  run(chain.addPoint());
  run(chain.addPoint());
  revert();
  for (let round = 0; round < after; round++) {
    for (let count = 0; count < 20; count++) put(`kv/b/${count}`, `${round}`);
    restart();
  }
  expectNewChain();
});

test.each(["addPoint", "saveFull"])("a revert to a time within %s ends the chain", (save) => {
  const { cluster, chain, run, snapshot, revert, expectNewChain } = revertible();
  chain.midway = async () => {
    chain.midway = async () => {};
    snapshot();
    await cluster.send(0, "/v1/kv/b/discarded", { method: "PUT", body: "v" });
  };
  run(chain[save]());
  revert();
  expectNewChain();
});

test("a chain outlasts crashes, and a revert that discards nothing of it", () => {
  const { cluster, chain, run, put, saved, snapshot, restart, revert } = revertible();
  for (const fault of [restart, restart, revert]) {
    put("kv/b/kept", `${cluster.nowMs}`);
    run(chain.addPoint());
    snapshot();
    put("kv/b/unsaved", `${cluster.nowMs}`);
    fault();
    restart();
  }
  run(chain.addPoint());
  expect(saved()).toBe(cluster.request(0, "/v1/export/b").text);
});
