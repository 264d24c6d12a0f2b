/** A write that supersedes a shipped record is rolled back, so the record in the SSTable is the newest after all. */
import { expect, spyOn, test } from "bun:test";
import { concatBytes, utf8 } from "../../../../src/base/bytes.ts";
import { systemKey } from "../../../../src/cluster/local/keyspace/replica-store.ts";
import { MerkleTree } from "../../../../src/merkle/merkle-tree.ts";
import { WriteBatch } from "../../../../src/storage/store.ts";
import { MerkleWorld, keyIn } from "../../../support/merkle-world.ts";

const TREE = { partition: 1, n: 3 };
const KEY = keyIn(TREE.partition, "shipped");

/** Installs a table with one record of `KEY`, which a write supersedes, as `ShippedTable` does. */
async function installSuperseded({ store, index }: MerkleWorld): Promise<void> {
  const pending = store.ingestion.begin({ lower: keyIn(1, ""), upper: keyIn(2, "") })!;
  expect(pending.load(concatBytes(Uint8Array.of(KEY.length), KEY, utf8("shipped")), 1)).toBe(true);
  expect(await pending.fill("fill", pending.bounds, null)).toHaveLength(1);
  await pending.install({
    reserve: () => {
      const batch = new WriteBatch().put(systemKey("note"), utf8(""));
      index.beginInstall(batch, TREE.partition);
      return store.apply(batch);
    },
    installed: () => index.addTable(TREE, new MerkleTree(index.leafCount)),
  });
  index.endInstall(TREE.partition);
  expect([...pending.superseded()]).toHaveLength(1);
  pending.close();
}

test.each(["before", "after"])(
  "the tree is exact where the disk refuses the write %s the table is visible",
  async (when) => {
    const world = await MerkleWorld.start();
    let outcome: Promise<unknown> | undefined;
    const write = (): Promise<unknown> => {
      world.disk.faults.failNth("append", 1, "no-space");
      return (outcome = world.write(KEY, utf8("written")).catch((thrown: unknown) => thrown));
    };
    const tables = world.store["tables"];
    const install = tables.install.bind(tables);
    spyOn(tables, "install").mockImplementationOnce(async (edit, installed) => {
      if (when === "before") await write();
      await install(edit, (show) => {
        if (when === "after") void write();
        installed!(show);
      });
    });
    await installSuperseded(world);
    expect(await outcome).toMatchObject({ code: "disk-full" });
    await world.idle();
    expect(world.store.get(KEY)?.value).toEqual(utf8("shipped"));
    expect(world.trees()).toBe(world.expected());
  },
);
