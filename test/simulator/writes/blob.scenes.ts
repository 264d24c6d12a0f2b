/** Scenarios with large values in ordinary buckets. No tombstone is collected in them. */
import { Prng } from "../../../src/base/prng.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { filesOf } from "../../../src/storage/file-names.ts";
import { type Scenes, scenariosOf } from "../../planted/scenes.ts";

const LARGE_BYTES = 20_000;
const FLAGS = {
  driftMaxMs: "1s",
  blobValueBytes: "8KiB",
  memtableBytes: "1MiB",
  walSegmentBytes: "2MiB",
  tableBytes: "1MiB",
  levelBaseBytes: "4MiB",
  blockCacheBytes: "4MiB",
};
const SMALL_TABLE_BYTES = 32_768;
const RETURN_MS_MAX = 60_000;

function check(isSo: boolean, otherwise: string): void {
  if (!isSo) throw new Error(otherwise);
}

class BlobCluster {
  readonly cluster: SimCluster;
  readonly #prng: Prng;
  readonly #lasting = new Map<string, string>();

  constructor(seed: number, nodes: number, flags = {}) {
    this.cluster = new SimCluster(`blobs/${seed}`, { nodes, flags: { ...FLAGS, ...flags } }).form();
    this.#prng = new Prng(`blobs/${seed}`);
  }

  /** The values compress to about a half. */
  put(prefix: string, count: number, bytes = LARGE_BYTES, ttl?: string): void {
    for (let index = 0; index < count; index++) {
      const [path, body] = [`/v1/kv/b/${prefix}${index}`, this.#prng.bytes(bytes / 2).toHex()];
      const headers = { "X-Consistency": "ALL", ...(ttl && { "X-TTL": ttl }) };
      const { status } = this.cluster.request(0, path, { method: "PUT", body, headers });
      check(status === 204, `a put got HTTP ${status}`);
      if (ttl === undefined) this.#lasting.set(path, body);
    }
  }

  /** A merge is a full compaction that rewrites no blob. */
  maintain(job: "flush" | "compact" | "merge"): void {
    const { store } = this.cluster.node(0).inside;
    const merge = () => store.flush().then(() => store.compactor.compactAll());
    let isDone = false;
    void (job === "merge" ? merge() : store[job]()).then(() => (isDone = true));
    this.cluster.waitFor(`the ${job} ends`, () => isDone, RETURN_MS_MAX);
  }

  losePower(): void {
    for (const index of this.cluster.present) this.cluster.powerLoss(index);
    for (const index of this.cluster.present) this.cluster.restart(index);
    this.cluster.quiesce();
  }

  /** The second read of a value finds it in the cache. */
  expectValues(): void {
    for (const [path, value] of [...this.#lasting, ...this.#lasting])
      check(this.cluster.request(0, path).text === value, `${path} has another value`);
  }

  sizesOf(...kinds: ("blob" | "table")[]): number[] {
    const { disk } = this.cluster.machines[0]!;
    return kinds.flatMap((kind) => filesOf(disk, kind)).map(({ name }) => disk.sizeOf(name));
  }

  get bytes(): number {
    return this.sizesOf("blob", "table").reduce((sum, bytes) => sum + bytes, 0);
  }

  expectSpaceBack(fullBytes: number): void {
    this.cluster.waitFor("the space returns", () => this.bytes < fullBytes / 4, RETURN_MS_MAX);
    this.expectValues();
  }
}

function expiredValuesReturnTheirSpace(seed: number): void {
  for (const blobValueBytes of ["8KiB", "1MiB"]) {
    const run = new BlobCluster(seed, 1, { blobValueBytes });
    run.put("small", 600, 20);
    run.put("lasting", 2);
    run.put("expiring", 30, LARGE_BYTES, "5");
    run.maintain("compact");
    run.expectSpaceBack(run.bytes);
  }
}

function spaceReturnsAfterARestart(seed: number): void {
  const run = new BlobCluster(seed, 1);
  run.put("shrinking", 30);
  run.maintain("compact");
  const fullBytes = run.bytes;
  run.put("shrinking", 28, 20);
  run.losePower();
  run.expectSpaceBack(fullBytes);
}

function smallBlobsAreJoined(seed: number): void {
  const run = new BlobCluster(seed, 1);
  for (let flush = 0; flush < 24; flush++) {
    run.put(`rare${flush}-`, 1);
    run.maintain("flush");
  }
  check(run.sizesOf("blob").length <= 12, "each flush has left a blob");
  run.losePower();
  run.expectValues();
}

function aHotKeyStaysInTheMemtable(seed: number): void {
  const run = new BlobCluster(seed, 1);
  run.put("stream", 6);
  run.cluster.world.run(1000);
  const beforeBytes = run.bytes;
  for (let version = 0; version < 12; version++) run.put("hot", 1);
  check(run.bytes - beforeBytes < 2 * LARGE_BYTES, "every version of a hot key went to the blob");
  run.losePower();
  run.expectValues();
}

function aFullDiskRewritesDenseBlobs(seed: number): void {
  const run = new BlobCluster(seed, 1, { diskReserveBytes: "2MiB" });
  run.put("shrinking", 12);
  run.put("lasting", 20);
  run.maintain("compact");
  run.put("shrinking", 12, 20);
  run.maintain("merge");
  run.cluster.world.run(20_000);
  const fullBytes = run.bytes;
  const { disk } = run.cluster.machines[0]!;
  disk.create("filler").append(new Uint8Array(3_000_000));
  disk.faults.quotaBytes = disk.image.usedBytes() + 1_500_000;
  run.cluster.waitFor("the space returns", () => run.bytes < 0.8 * fullBytes, RETURN_MS_MAX);
  run.expectValues();
}

/** Waits for the invariant of `reclaimer.ts`, with the live bytes that a full compaction leaves. */
function expectBoundAtRest(run: BlobCluster): void {
  run.cluster.world.run(RETURN_MS_MAX);
  const restedBytes = run.bytes;
  run.maintain("merge");
  const liveBytes = run.cluster.node(0).inside.store.stats().tableBytes;
  check(restedBytes <= 1.3 * liveBytes + SMALL_TABLE_BYTES, `${restedBytes} of ${liveBytes} bytes`);
}

function anOldNodeShrinksAfterGrowth(seed: number): void {
  const run = new BlobCluster(seed, 3, { tableBytes: String(SMALL_TABLE_BYTES) });
  const { cluster } = run;
  run.put("lasting", 80);
  run.maintain("compact");
  const fullBytes = run.bytes;
  for (const _ of [4, 5]) cluster.add();
  const isReported = () => cluster.json(1, "/v1/cluster/nodes").nodes[0].deadBytes > fullBytes / 5;
  const deadlineMs = cluster.nowMs + RETURN_MS_MAX;
  while (!isReported()) {
    check(cluster.nowMs < deadlineMs, "no other node has reported the dead bytes");
    run.put("busy", 1);
    cluster.world.run(1000);
  }
  cluster.quiesce();
  expectBoundAtRest(run);
  check(run.bytes < 0.8 * fullBytes, "the old node has kept its size");
  run.expectValues();
}

function aDeletedPrefixReturnsItsSpace(seed: number): void {
  for (const bytes of [LARGE_BYTES, 3500, 1000]) {
    const run = new BlobCluster(seed, 1, { tableBytes: String(SMALL_TABLE_BYTES) });
    run.put("small", 400, 20);
    run.put("lasting", 30);
    run.put("gone", 400_000 / bytes, bytes, "86400");
    run.maintain("compact");
    const fullBytes = run.bytes;
    run.cluster.request(0, "/v1/deletions/b?prefix=gone", { method: "POST" });
    expectBoundAtRest(run);
    check(run.bytes < 0.8 * fullBytes, `deleted values of ${bytes} bytes have stayed`);
  }
}

export const BLOB_SCENARIOS = [
  aFullDiskRewritesDenseBlobs,
  expiredValuesReturnTheirSpace,
  spaceReturnsAfterARestart,
  smallBlobsAreJoined,
  aHotKeyStaysInTheMemtable,
  anOldNodeShrinksAfterGrowth,
  aDeletedPrefixReturnsItsSpace,
];

export const NAMED_SCENES: Scenes = {
  blobs: scenariosOf(BLOB_SCENARIOS),
};
