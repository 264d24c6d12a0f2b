/** A write that a full disk rolls back keeps its place in the memtable. Such writes must not block deletes. */
import { expect, test } from "bun:test";
import { utf8 } from "../../src/base/bytes.ts";
import { Prng } from "../../src/base/prng.ts";
import { SimDisk } from "../../src/simulated-world/disk.ts";
import { WriteBatch } from "../../src/storage/store.ts";
import { ManualClock } from "../harness/fakes/manual-clock.ts";
import { SMALL_OPTIONS, openStore } from "../harness/parts/open-store.ts";

const KIB = 1024;
const MEMTABLE_BYTES = 64 * KIB;

/** A store with unflushed keys, whose disk another program has filled, and which then gets ten memtables of puts. */
async function afterRefusedPuts(diskReserveBytes: number, freeBytes: number) {
  const [disk, clock, random] = [
    new SimDisk({ seed: "full" }),
    new ManualClock(),
    new Prng("full"),
  ];
  const sizes = { memtableBytes: MEMTABLE_BYTES, walSegmentBytes: MEMTABLE_BYTES };
  const options = { ...SMALL_OPTIONS, ...sizes, diskReserveBytes, blobValueBytes: Infinity };
  const { store } = await openStore({ disk, clock, random }, options);
  const pass = async (ms: number): Promise<void> => {
    clock.advance(ms);
    for (let turn = 0; turn < 300; turn++) await Promise.resolve();
  };
  const write = async (purpose: "put" | "delete", batch: WriteBatch): Promise<string> => {
    let outcome = "waits";
    const attempt = async () => store.admit(purpose) ?? store.apply(batch);
    void attempt().then(
      () => (outcome = "stored"),
      (error: { code: string }) => (outcome = error.code),
    );
    await pass(1);
    return outcome;
  };
  const put = (key: string, bytes: number) =>
    write("put", new WriteBatch().put(utf8(key), random.bytes(bytes)));
  for (let index = 0; index < 30; index++) expect(await put(`old-${index}`, KIB)).toBe("stored");
  const leave = (bytes: number): Promise<void> => {
    disk.faults.quotaBytes = disk.image.usedBytes() + bytes;
    return pass(1000);
  };
  // The store has not checked the free space since.
  disk.faults.quotaBytes = disk.image.usedBytes() + freeBytes;
  for (let index = 0; index < 20; index++)
    expect(await put(`new-${index}`, MEMTABLE_BYTES / 2)).not.toBe("stored");
  return { store, leave, remove: () => write("delete", new WriteBatch().delete(utf8("old-0"))) };
}

test("with the default reserve, the first rollback stops puts, and deletes resume before them", async () => {
  const { store, leave, remove } = await afterRefusedPuts(0, 8 * KIB);
  expect(store.stats().refusedWrites).toBe(19);
  expect(await remove()).toBe("disk-full");
  await leave(130 * KIB);
  expect(await remove()).toBe("stored");
  expect(() => store.admit("put")).toThrow("below its reserve");
});

test("with a reserve too small for a flush, deletes wait until space is freed, and no key is lost", async () => {
  const { store, leave, remove } = await afterRefusedPuts(1, 8 * KIB);
  expect(await remove()).toBe("waits");
  await leave(130 * KIB);
  expect(await remove()).toBe("stored");
  expect(store.get(utf8("old-1"))?.value).toHaveLength(KIB);
  expect(store.get(utf8("new-0"))).toBeUndefined();
});
