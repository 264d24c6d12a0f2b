/** The code that writes a store's files, loaded from the checkout whose node is to read them. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import type * as MerkleStore from "../../src/cluster/repair/anti-entropy/merkle-store.ts";
import type * as Disk from "../../src/bun/disk/disk.ts";
import type * as Directory from "../../src/storage/data-directory.ts";
import type * as ManifestEdit from "../../src/storage/levels/manifest-edit.ts";
import type * as Manifest from "../../src/storage/levels/manifest.ts";
import type * as TableWriter from "../../src/storage/table/table-writer.ts";

export const THIS_CHECKOUT = join(import.meta.dir, "..", "..");

const MODULES = [
  "bun/native-kernels.ts",
  "storage/data-directory.ts",
  "storage/levels/manifest-edit.ts",
  "storage/levels/manifest.ts",
  "storage/table/table-writer.ts",
];

/** Each with its path in earlier releases. */
const MOVED_MODULES = [
  ["bun/disk/disk.ts", "bun/disk.ts"],
  ["cluster/repair/anti-entropy/merkle-store.ts", "cluster/anti-entropy/merkle-store.ts"],
] as const;

export type StorageCode = typeof Disk &
  typeof MerkleStore &
  typeof Directory &
  typeof ManifestEdit &
  typeof Manifest &
  typeof TableWriter;

export async function loadStorageCode(checkout: string): Promise<StorageCode> {
  const moved = MOVED_MODULES.map(([path, former]) =>
    existsSync(join(checkout, "src", path)) ? path : former,
  );
  const modules = await Promise.all(
    [...moved, ...MODULES].map((path) => import(join(checkout, "src", path))),
  );
  return Object.assign({}, ...modules) as StorageCode;
}
