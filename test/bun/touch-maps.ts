/**
 * A process whose page tables take it above its memory limit. It prints what its real memory guard then does.
 *
 *   bun touch-maps.ts DIRECTORY
 *
 * One file of 2 MiB, mapped many times, costs the page tables of 16 GiB. A real store gives up its maps beside them.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { utf8 } from "../../src/base/bytes.ts";
import { BunClock } from "../../src/bun/clock/clock.ts";
import { BunDisk } from "../../src/bun/disk/disk.ts";
import { MemoryGuard } from "../../src/bun/memory/memory-guard.ts";
import { pageTableBytes, unmappedBytes } from "../../src/bun/memory/unmapped-bytes.ts";
import { BunRandom } from "../../src/bun/random.ts";
import { WriteBatch } from "../../src/storage/store.ts";
import { SMALL_OPTIONS, openStore } from "../harness/parts/open-store.ts";

const MIB = 2 ** 20;
/** A page short of 2 MiB, so that no huge page can map it. */
const FILE_BYTES = 2 * MIB - 4096;
const directory = process.argv[2]!;
const tableMaps = (): number => readFileSync("/proc/self/maps", "utf8").split(".sst").length - 1;

const world = {
  disk: new BunDisk(`${directory}/data`),
  clock: new BunClock(),
  random: new BunRandom(),
};
const { store } = await openStore(world, { ...SMALL_OPTIONS, level0Trigger: 10 });
for (let i = 0; i < 8; i++) {
  await store.apply(new WriteBatch().put(utf8(`key-${i}`), utf8("value")));
  await store.flush();
  store.get(utf8(`key-${i}`));
}
writeFileSync(`${directory}/file`, new Uint8Array(FILE_BYTES).fill(1));
const maps = Array.from({ length: 8192 }, () => Bun.mmap(`${directory}/file`, { shared: false }));
const touched = maps.reduce((sum, map) => sum + map[MIB]!, 0);
const before = { pageTableBytes: pageTableBytes(), tableMaps: tableMaps() };

Bun.gc(true);
// The mark is 24 MiB above the process, and the page tables take 32.
const guard = new MemoryGuard((unmappedBytes()! + 24 * MIB) / 0.8);
guard.onMapLimit((mappedBytesMax) => {
  maps.length = Math.min(maps.length, Math.floor(mappedBytesMax / FILE_BYTES));
  store.limitMaps(0);
});
guard.check();
const takesWrites = !guard.isOver && guard.hasRoomFor(MIB);
// The guard collects garbage in the next turn.
await new Promise(setImmediate);

const after = { pageTableBytes: pageTableBytes(), tableMaps: tableMaps() };
const value = Buffer.from(store.get(utf8("key-3"))!.value).toString();
console.log(JSON.stringify({ touched, before, after, takesWrites, keptMaps: maps.length, value }));
process.exit(0);
