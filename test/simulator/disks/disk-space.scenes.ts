/** The check of disk space that ends every run. It measures a node at rest, and still finds one that frees nothing. */
import { deepStrictEqual as same, ok } from "node:assert";
import { Prng } from "../../../src/base/prng.ts";
import { checkLean } from "../../../src/simulator/at-rest.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { filesOf } from "../../../src/storage/file-names.ts";
import type { Scenes } from "../../planted/scenes.ts";
import { put, remove } from "../../support/sim-requests.ts";

const KEYS = Array.from({ length: 100 }, (_, at) => `key${at}`);
const WAIT_MS = 10_000;

/** One node with 80 KB that do not compress, in tables that one compaction rewrites. */
function filled() {
  const cluster = new SimCluster("disk space", { nodes: 1, flags: { tableBytes: "16KiB" } }).form();
  const { store } = cluster.node(0).inside;
  const prng = new Prng(1);
  for (const key of KEYS) same(put(cluster, 0, key, prng.bytes(600).toBase64()).status, 204);
  cluster.world.runUntil(store.flush());
  return { cluster, store };
}

function emptied() {
  const { cluster, store } = filled();
  for (const key of KEYS) same(remove(cluster, 0, key).status, 204);
  same(store.stats().deadBytes, 0);
  return { cluster, store };
}

export const DISK_SPACE_SCENES: Readonly<Record<string, () => void>> = {
  "the outputs of a running compaction do not count beside its inputs"() {
    const { cluster, store } = filled();
    const { disk } = cluster.machines[0]!;
    const usedBytes = () =>
      filesOf(disk, "table").reduce((sum, { name }) => sum + disk.sizeOf(name), 0);
    const [inputBytes, endMs] = [usedBytes(), cluster.nowMs + WAIT_MS];
    cluster.world.runUntil(store.estimateDeadBytes());
    const compacted = store.compact();
    while (usedBytes() < 1.7 * inputBytes && cluster.nowMs < endMs) cluster.world.run(0.1);
    ok(store.stats().isCompacting);
    same(checkLean(cluster), []);
    cluster.world.runUntil(compacted);
  },

  "the inputs of a compaction do not count while a short scan still reads them"() {
    const { cluster, store } = filled();
    const snapshot = store.snapshot();
    cluster.world.runUntil(store.compact());
    same(store.stats().pinnedViews, 1);
    cluster.machines[0]!.clock.after(50, () => snapshot[Symbol.dispose]());
    same(checkLean(cluster), []);
  },

  "deletes that the node's last estimate has missed get their time"() {
    same(checkLean(emptied().cluster), []);
  },

  "a node that frees nothing is reported"() {
    const { cluster, store } = emptied();
    store["reclaimer"].reclaim = async () => {};
    store["compactor"].kick = () => {};
    same(
      checkLean(cluster).map(({ invariant }) => invariant),
      ["disk space"],
    );
  },
};

export const NAMED_SCENES: Scenes = {
  "disk space": () => {
    for (const scene of Object.values(DISK_SPACE_SCENES)) scene();
    return "";
  },
};
