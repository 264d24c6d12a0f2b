/** Bits flip behind the data blocks of an SSTable. Every lookup and selection is right, or reports the damage. */
import { Prng } from "../../../src/base/prng.ts";
import { SimDisk } from "../../../src/simulated-world/disk.ts";
import { fileName } from "../../../src/storage/file-names.ts";
import { TableFile } from "../../../src/storage/table/table-file.ts";
import { find, openTable, orCorrupt, randomEntries, show, writeTable } from "./support.ts";
import { damageOf } from "../../support/disk-damage.ts";
import type { Scenes } from "../../planted/scenes.ts";

const FLIPS = 60;
const SELECTION = { wants: () => true, wantsTag: (tag) => tag % 2 === 0 };

function answersOf(table, entries) {
  const runs = Array.from({ length: table.index.directory.runCount }, (_, run) => run);
  const { hasSummaries } = table.index.directory;
  return [
    ...entries.map(({ key }) => orCorrupt(() => show(find(table, key)))),
    // A table that has lost its run directory selects every block.
    ...(hasSummaries ? runs : []).map((run) =>
      orCorrupt(() => table.index.selectedBlocks(run, SELECTION).join()),
    ),
  ];
}

/** What is wrong, "" for nothing. */
export function runDamagedIndex(seed) {
  const prng = new Prng(seed);
  const disk = new SimDisk();
  const entries = randomEntries(prng, { count: 200, keySpace: 1000 });
  const metadata = writeTable(disk, 1, entries, { blockBytes: 1 });
  const { footer } = TableFile.open(disk, metadata);
  const intact = answersOf(openTable(disk, metadata, "map"), entries);
  for (let flips = 0; flips < FLIPS; flips++) {
    const bit = prng.between(8 * footer.indexOffset, 8 * footer.fileBytes - 1);
    damageOf(disk).flipBit(fileName("table", 1), bit);
    const table = orCorrupt(() => openTable(disk, metadata, prng.pick(["map", "read"])));
    if (table !== "corrupt") {
      const isWrong = (answer, at) => answer !== "corrupt" && answer !== intact[at];
      if (answersOf(table, entries).some(isWrong)) return `bit ${bit} gives a wrong answer`;
      table.close();
    }
    damageOf(disk).flipBit(fileName("table", 1), bit);
  }
  return "";
}

export const NAMED_SCENES: Scenes = {
  "damaged index": (seed) => runDamagedIndex(seed),
};
