/** The code that writes a store's files, loaded from the checkout whose node is to read them. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import type * as MerkleStore from "../../src/cluster/anti-entropy/merkle-store.ts";
import type * as Disk from "../../src/bun/disk/disk.ts";
import type * as Directory from "../../src/storage/data-directory.ts";
import type * as ManifestEdit from "../../src/storage/levels/manifest-edit.ts";
import type * as Manifest from "../../src/storage/levels/manifest.ts";
import type * as TableWriter from "../../src/storage/table/table-writer.ts";

export const THIS_CHECKOUT = join(import.meta.dir, "..", "..");

const MODULES = [
  "bun/native-kernels.ts",
  "cluster/anti-entropy/merkle-store.ts",
  "storage/data-directory.ts",
  "storage/levels/manifest-edit.ts",
  "storage/levels/manifest.ts",
  "storage/table/table-writer.ts",
];

export type StorageCode = typeof Disk &
  typeof MerkleStore &
  typeof Directory &
  typeof ManifestEdit &
  typeof Manifest &
  typeof TableWriter;

export async function loadStorageCode(checkout: string): Promise<StorageCode> {
  // Releases before 0.3.0 have no folders in `src/bun`.
  const disk = existsSync(join(checkout, "src/bun/disk")) ? "bun/disk/disk.ts" : "bun/disk.ts";
  const modules = await Promise.all(
    [disk, ...MODULES].map((path) => import(join(checkout, "src", path))),
  );
  return Object.assign({}, ...modules) as StorageCode;
}
