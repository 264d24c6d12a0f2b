/**
 * What "no space" means depends on the call that says it. A write that finds none has left nothing, and is tried again. A sync that finds none has done all of
 * its work, or some, or none: the store stops, removes nothing from then on, and the next start has all that was acknowledged. A removal that finds none undoes
 * nothing of what came before it.
 */
import { describe, expect, test } from "bun:test";
import { utf8, utf8Text } from "../../src/base/bytes.ts";
import { zstdCompression } from "../../src/bun/compression.ts";
import { SimDisk } from "../../src/simulated-world/disk.ts";
import type { DiskCallKind } from "../../src/simulated-world/disk-faults.ts";
import type { Inode } from "../../src/simulated-world/disk-image.ts";
import type { SimNode } from "../../src/simulated-world/world.ts";
import { SimWorld } from "../../src/simulated-world/world.ts";
import { createStorageJobs, keepEverything } from "../../src/storage/jobs.ts";
import { loadManifest, Manifest } from "../../src/storage/levels/manifest.ts";
import { EMPTY_STATE } from "../../src/storage/levels/manifest-edit.ts";
import { WriteBatch } from "../../src/storage/store.ts";
import { type OpenStore, openStore, SMALL_OPTIONS } from "../harness/parts/open-store.ts";

const SYNCS = ["sync", "syncNow", "syncDirectory"] as const;
/** What a failed call leaves is drawn. */
const SEEDS = Number(process.env["HUTCH_SEEDS"] ?? 2);
const LIMIT_MS = 10_000;
const KEYS = 30;
const OWNER = { clusterId: new Uint8Array(16), nodeId: new Uint8Array(8) };

/** One store on one simulated machine, and what it has acknowledged. */
class Scene {
  readonly node: SimNode;
  opened!: OpenStore;
  private readonly world: SimWorld;
  private readonly acknowledged = new Map<string, string>();
  /** May be there, or not. */
  private underWay = "";

  constructor(seed: string) {
    this.world = new SimWorld(seed, { jobs: createStorageJobs(zstdCompression, keepEverything) });
    this.node = this.world.node("a");
    this.open();
    this.run(this.write(0, 70));
  }

  open(): void {
    this.opened = this.world.runUntil(openStore(this.node, SMALL_OPTIONS), LIMIT_MS);
  }

  async write(from: number, to: number, words = 40): Promise<void> {
    for (let i = from; i < to; i++) {
      const key = `key-${i % KEYS}`;
      const value = `${i} `.repeat(words);
      this.underWay = value;
      await this.opened.store.apply(new WriteBatch().put(utf8(key), utf8(value)));
      this.acknowledged.set(key, value);
    }
  }

  /** Until it ends, by itself or with an error, or nothing comes of it. */
  run(work: Promise<unknown>): void {
    let isOver = false;
    void work.catch(() => undefined).finally(() => (isOver = true));
    for (let ms = 0; ms < LIMIT_MS && !isOver; ms += 100) this.world.run(100);
  }

  wait(ms: number): void {
    this.world.run(ms);
  }

  /** Does `work`, in which the `nth` call of `kind` finds no space. False where there were not so many. */
  failNth(kind: DiskCallKind, nth: number, work: (scene: Scene) => Promise<unknown>): boolean {
    const { node } = this;
    let left = nth;
    node.onDiskCall = (call) => void (call.kind === kind && left--);
    node.disk.faults.failNth(kind, nth, "no-space");
    this.run(work(this));
    node.disk.faults.clearPlanned();
    return left <= 0;
  }

  expectAll(): void {
    for (const [key, value] of this.acknowledged) {
      const read = this.opened.store.get(utf8(key));
      const text = read && utf8Text(read.value);
      if (text !== this.underWay) expect(`${key}: ${text}`).toBe(`${key}: ${value}`);
    }
  }

  /** All is there after a power loss; where `isKilled`, also after a start before it that could still read the page cache. */
  expectAllAfterwards(isKilled: boolean): void {
    const { node } = this;
    if (isKilled) {
      node.crash();
      node.restart();
      this.open();
      this.expectAll();
    }
    node.powerLoss();
    node.restart();
    this.open();
    this.expectAll();
  }
}

const WORK: Readonly<Record<string, (scene: Scene) => Promise<unknown>>> = {
  "a flush": ({ opened }) => opened.store.flush(),
  "a compaction": ({ opened }) => opened.store.compact(),
  "the registration of log segments": (scene) => scene.write(100, 110, 300),
  "a snapshot": ({ opened: { store, directory } }) =>
    store.diskSnapshots.take("s", directory.identityOfSnapshot()),
  "a clean stop": ({ opened }) => opened.close(),
};

describe.each(SYNCS)("no space for the n-th %s", (kind) => {
  test.each(Object.keys(WORK))(
    "of %s: the store stops, and what it acknowledged is there",
    (what) => {
      for (let nth = 1, hasFailed = true; hasFailed; nth++)
        for (let seed = 0; seed < SEEDS; seed++) {
          const scene = new Scene(`${kind}/${what}/${nth}/${seed}`);
          const { image, trust } = scene.node.disk;
          let names: string[] = [];
          trust.onLost(() => (names = [...image.visible.keys()]));
          hasFailed = scene.failNth(kind, nth, WORK[what]!);
          if (hasFailed) {
            expect(() => trust.require()).toThrow("no-space");
            expect([...image.visible.keys()]).toEqual(names);
            if (what !== "a clean stop") expect(scene.opened.store.failure?.code).toBe("io-error");
          }
          scene.expectAllAfterwards(seed % 2 === 0);
        }
    },
  );

  test("of a start: it fails, and the next one finds all", () => {
    for (let nth = 1, hasFailed = true; hasFailed; nth++) {
      const scene = new Scene(`${kind}/start/${nth}`);
      scene.node.crash();
      scene.node.restart();
      hasFailed = scene.failNth(kind, nth, ({ node }) => openStore(node, SMALL_OPTIONS));
      scene.expectAllAfterwards(nth % 2 === 0);
    }
  });

  test("of a manifest that is rewritten: every edit that was taken is there", async () => {
    for (let nth = 1, hasFailed = true; hasFailed; nth++) {
      const disk = new SimDisk({ seed: `${kind}/${nth}` });
      const manifest = new Manifest(disk, OWNER, EMPTY_STATE, () => 7, 400);
      disk.faults.failNth(kind, nth, "no-space");
      let taken = 0;
      const append = (i: number): Promise<void> =>
        manifest.append({ flushedSequence: i }, () => (taken = i));
      const failure = await Promise.all(Array.from({ length: 40 }, (_, i) => append(i + 1))).then(
        () => undefined,
        (error: unknown) => error,
      );
      hasFailed = failure !== undefined;
      if (hasFailed) await expect(append(99)).rejects.toThrow("no-space");
      const found = loadManifest(disk.powerLoss("strict"), OWNER);
      expect(found!.state.flushedSequence).toBeGreaterThanOrEqual(taken);
    }
  });
});

describe("no space", () => {
  test.each(Object.keys(WORK))("for the n-th removal of %s: all goes on", (what) => {
    for (let nth = 1, hasFailed = true; hasFailed; nth++) {
      const scene = new Scene(`unlink/${what}/${nth}`);
      hasFailed = scene.failNth("unlink", nth, WORK[what]!);
      expect(scene.opened.store.failure).toBeUndefined();
      if (what !== "a clean stop") scene.expectAll();
      scene.expectAllAfterwards(nth % 2 === 0);
    }
  });

  test.each([
    ["append", "no-space", 2],
    ["create", "too-many-files", 2],
  ] as const)(
    "for the %s of a new manifest (%s): nothing is left of it",
    async (kind, fault, nth) => {
      const disk = new SimDisk();
      const manifest = new Manifest(disk, OWNER, EMPTY_STATE, () => 7, 100);
      const names = disk.list("");
      for (let i = 1; i < 10; i++) {
        manifest.reserveFileIds(1);
        disk.faults.failNth(kind, nth, fault);
        await manifest.append({ flushedSequence: i });
        disk.faults.clearPlanned();
      }
      expect(disk.list("")).toEqual(names);
      expect(loadManifest(disk.powerLoss("strict"), OWNER)?.state.flushedSequence).toBe(9);
    },
  );

  test("for an edit of the manifest: no power loss can bring back what its caller has undone", async () => {
    const disk = new SimDisk();
    const manifest = new Manifest(disk, OWNER, EMPTY_STATE, () => 7);
    const append = (flushedSequence: number): Promise<void> => manifest.append({ flushedSequence });
    await append(1);
    disk.faults.failNth("append", 1, "no-space");
    await expect(append(2)).rejects.toThrow("no-space");
    const file = disk.image.visible.get(disk.list("").find((name) => name.endsWith(".manifest"))!);
    expect((file as Inode).pending).toEqual([]);
    await append(3);
    expect(loadManifest(disk.powerLoss("strict"), OWNER)?.state.flushedSequence).toBe(3);
  });
});

describe("a disk that fills before the manifest lists a new log segment", () => {
  /** Keeps the disk full for `fullMs`, and returns how the writes have ended. */
  function fillFor(scene: Scene, fullMs: number, meanwhile = () => {}): string {
    const { faults } = scene.node.disk;
    const { quotaBytes } = faults;
    scene.run(scene.opened.store.flush());
    scene.node.onDiskCall = ({ kind }) => {
      if (kind === "syncDirectory") faults.quotaBytes = 1;
    };
    let outcome = "waiting";
    scene.write(100, 104, 300).then(
      () => (outcome = "acknowledged"),
      ({ code }) => (outcome = code),
    );
    scene.wait(fullMs);
    meanwhile();
    scene.node.onDiskCall = () => undefined;
    faults.quotaBytes = quotaBytes;
    scene.wait(LIMIT_MS);
    return outcome;
  }

  test("delays the writes until there is space", () => {
    const scene = new Scene("full for a while");
    expect([fillFor(scene, 55_000), scene.opened.store.failure]).toEqual([
      "acknowledged",
      undefined,
    ]);
    scene.expectAllAfterwards(true);
  });

  test("serves reads for an hour, refuses further writes, and takes them once there is room", () => {
    const scene = new Scene("full for long");
    const { store } = scene.opened;
    const write = () => store.apply(new WriteBatch().put(utf8("other"), utf8("x")));
    const outcome = fillFor(scene, 3_600_000, () => {
      scene.expectAll();
      expect(store.whenDurable(store.get(utf8("key-1"))!.sequence)).toBeUndefined();
      expect(write).toThrow(expect.objectContaining({ code: "disk-full" }));
    });
    scene.run(write());
    expect([outcome, store.failure, store.refusal]).toEqual(["acknowledged", undefined, ""]);
    scene.expectAllAfterwards(true);
  });

  test("does not hold up a stop, and what it acknowledged is there", () => {
    const scene = new Scene("stopped while full");
    let isClean;
    const close = () => scene.run(scene.opened.store.close().then((is) => (isClean = is)));
    expect([fillFor(scene, 65_000, close), isClean]).toEqual(["write-indeterminate", false]);
    scene.expectAllAfterwards(true);
  });
});
