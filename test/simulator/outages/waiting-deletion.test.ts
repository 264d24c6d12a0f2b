/** A deletion by prefix beside a member that is down: it waits, passes again, and spares what came after it. */
import { expect, spyOn, test } from "bun:test";
import {
  DELETIONS_KEPT_MAX,
  DELETIONS_WAITING_MAX,
} from "../../../src/administration/prefix-deletion.ts";
import {
  IMPORTS_QUESTION,
  IMPORT_MARKS_MAX,
  MARK_MS,
} from "../../../src/cluster/local/node/import-marks.ts";
import { expectStatus } from "../../cluster/whole-buckets/sizes/quota.scenes.ts";
import { JSON_TYPE, SHORT, Scene } from "./waiting-scene.ts";

/** No page takes it. */
const LONG = { method: "PUT", body: `"${"v".repeat(20_000)}"` };

test("a deletion waits for a silent member, and then deletes the keys of its hints", () => {
  const scene = new Scene({ flags: { hintReplayDelayMs: "10s" } });
  const { cluster, node, fallback } = scene;
  scene.hideKey();
  const path = scene.begin();
  const waiting = { state: "waiting", waitingFor: [cluster.names[fallback]], deleted: 1 };
  expect(scene.job(path)).toMatchObject(waiting);
  expect(scene.keys).toEqual([]);
  expectStatus(cluster, node, "PUT kv/b/u/later", 200, "v");
  cluster.powerLoss(node);
  scene.swap([], [node]);
  cluster.world.run(10_000);
  expect(cluster.json(scene.owners[1]!, path)).toMatchObject(waiting);
  cluster.restart(fallback);
  expect(scene.after("waiting", path)).toMatchObject({ state: "done", deleted: 2, kept: 1 });
  cluster.quiesce();
  expect(scene.keys).toEqual(["u/later"]);
});

test("the awaited members need not be up together, and a removed one is not awaited", () => {
  const scene = new Scene({ nodes: 8 });
  const { cluster, node } = scene;
  const isApart = (a: number, b: number): boolean => {
    const { view } = cluster.clusterOf(node).local;
    const ids = [a, b].map((index) => cluster.clusterOf(index).local.id);
    const walks = Array.from({ length: view.layout.q }, (_, at) => view.walk(at).slice(0, 3));
    return a !== b && !walks.some((owners) => ids.every((id) => owners.includes(id)));
  };
  const others = cluster.present.filter((index) => index !== node);
  const [first, second] = others.flatMap((a) =>
    others.filter((b) => isApart(a, b)).map((b) => [a, b]),
  )[0]!;
  scene.swap([first!, second!], []);
  const path = scene.begin();
  scene.swap([], [first!]);
  cluster.world.run(5000);
  expect(scene.job(path)).toMatchObject({ state: "waiting", waitingFor: [cluster.names[second!]] });
  scene.swap([first!], []);
  const removal = { method: "POST", headers: JSON_TYPE, body: '{"force":true}' };
  const removed = cluster.request(
    node,
    `/v1/cluster/nodes/${cluster.names[second!]}/remove`,
    removal,
  );
  expect(removed.status).toBeLessThan(300);
  expect(scene.after("waiting", path)).toMatchObject({ state: "done", deleted: 1 });
});

const TRANSFERS = {
  "an import": [SHORT, () => "/v1/import/b"],
  "an import of a long value": [LONG, () => "/v1/import/b"],
  "a restore": [SHORT, (ms: number) => `/v1/restore/b?from=${ms}&until=${ms}`],
} as const;

for (const [name, [write, pathAt]] of Object.entries(TRANSFERS))
  test(`the late pass spares the key of ${name} that the job's node has missed`, () => {
    const scene = new Scene({ nodes: 5 });
    const { cluster, node } = scene;
    const lines = scene.exported(write);
    const savedMs = Math.floor(cluster.clusterOf(node).local.nowMs());
    const importer = cluster.ownersOf("b", "u/old").find((index) => index !== node)!;
    const silent = cluster.present.find((index) => index !== node && index !== importer)!;
    scene.swap([silent], []);
    const path = scene.begin();
    scene.swap([node], [silent]);
    expect(scene.post(importer, pathAt(savedMs), lines)).toContain('"errors":[]');
    // The importing node is gone as well, and the mark has survived a loss of power at the others.
    const rest = cluster.present.filter((index) => index !== node && index !== importer);
    cluster.world.run(MARK_MS);
    for (const index of rest) cluster.powerLoss(index);
    scene.swap([importer], [node, ...rest]);
    const problem = expect.stringContaining("an import or a restore may have written them");
    expect(scene.after("waiting", path)).toMatchObject({ state: "failed", problem });
    expect(scene.keys).toEqual(["u/old"]);
  });

test("an import before the job, or of other keys, does not fail it", () => {
  const scene = new Scene();
  const { cluster, node, fallback } = scene;
  const lines = scene.exported();
  scene.post(node, "/v1/import/b", lines);
  cluster.world.run(MARK_MS);
  scene.hideKey();
  const hidden = scene.begin();
  cluster.restart(fallback);
  expect(scene.after("waiting", hidden)).toMatchObject({ state: "done", deleted: 3 });
  scene.swap([fallback], []);
  const path = scene.begin();
  scene.post(node, "/v1/import/b", lines.replace("u/old", "other"));
  cluster.restart(fallback);
  expect(scene.after("waiting", path)).toMatchObject({ state: "done" });
  expect(scene.keys).toEqual(["other"]);
});

test("the late pass keeps an old key if half of the members have forgotten marks", () => {
  const scene = new Scene();
  const { cluster, owners, fallback } = scene;
  scene.hideKey();
  const path = scene.begin();
  for (const index of owners.slice(1)) {
    const { local, clients } = cluster.clusterOf(index);
    const marking = Array.from({ length: IMPORT_MARKS_MAX + 1 }, (_, at) => {
      const question = IMPORTS_QUESTION.encode({ bucket: `b${at}`, untilHlc: local.tick() });
      return clients.topics.imports!(question, local.id, 1000);
    });
    cluster.world.runUntil(Promise.all(marking));
  }
  cluster.restart(fallback);
  const problem = expect.stringContaining("too few members remember");
  expect(scene.after("waiting", path)).toMatchObject({ state: "failed", problem });
  expect(scene.keys).toEqual(["u/hidden"]);
});

test("the late pass keeps an old key if the bucket's properties have changed", () => {
  const scene = new Scene();
  scene.hideKey();
  const path = scene.begin();
  const init = { method: "PATCH", headers: JSON_TYPE, body: '{"conflicts":"lww"}' };
  expect(scene.cluster.request(scene.node, "/v1/buckets/b", init).status).toBe(200);
  scene.cluster.restart(scene.fallback);
  const problem = expect.stringContaining("whose properties have changed");
  expect(scene.after("waiting", path)).toMatchObject({ state: "failed", problem });
  expect(scene.keys).toEqual(["u/hidden"]);
});

test("an import that fewer than half of the members can mark writes nothing", () => {
  const scene = new Scene({ nodes: 5 });
  const { cluster } = scene;
  const lines = scene.exported();
  const up = cluster.ownersOf("b", "u/old").slice(0, 2);
  scene.swap(
    cluster.present.filter((index) => !up.includes(index)),
    [],
  );
  expect(scene.post(up[0]!, "/v1/import/b", lines)).toContain("fewer than half of the 5 members");
  expectStatus(cluster, up[0]!, "GET kv/b/u/old", 404);
});

test("waiting jobs are cancelled, outlast ended ones, and have a limit of their own", () => {
  const scene = new Scene();
  const { cluster, node, fallback } = scene;
  scene.hideKey();
  const paths = Array.from({ length: DELETIONS_KEPT_MAX + 2 }, () => scene.begin());
  const { deletions } = cluster.clusterOf(node).clients;
  const [oldest] = deletions.all();
  const all = spyOn(deletions, "all").mockReturnValue(Array(DELETIONS_WAITING_MAX).fill(oldest));
  const surplus = cluster.request(node, "/v1/deletions/b?prefix=u/", { method: "POST" });
  all.mockRestore();
  const problem = expect.stringContaining("does not respond");
  const failed = scene.after("running", surplus.headers.get("Location")!);
  expect(failed).toMatchObject({ state: "failed", problem });
  for (const path of paths)
    expect(cluster.request(node, path, { method: "DELETE" }).text).toContain('"cancelled"');
  scene.swap([node], [node, fallback]);
  cluster.world.run(10_000);
  expect(scene.keys).toEqual(["u/hidden"]);
});
