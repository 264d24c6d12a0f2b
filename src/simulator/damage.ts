/** Media faults in the SSTables of one simulated node. */
import { attempt, CorruptionError } from "../base/errors.ts";
import { Prng } from "../base/prng.ts";
import {
  type Footer,
  FOOTER_BYTES,
  bloomOffset,
  decodeFooter,
  propertiesOffset,
} from "../storage/table/footer.ts";
import { ByteStore } from "../simulated-world/byte-store.ts";
import { fileName } from "../storage/file-names.ts";
import { TableIterator } from "../storage/table/table-iterator.ts";
import type { SimCluster } from "./cluster.ts";
import { entryName } from "./contents.ts";

const BLOCK_BYTES = 4096;

/** Where a bit flips, or what becomes of the file. */
export const TABLE_DAMAGES = [
  "data",
  "index",
  "bloom",
  "properties",
  "footer",
  "zeroed block",
  "cut short",
  "empty",
  "missing",
] as const;
export type TableDamage = (typeof TABLE_DAMAGES)[number];

/** The SSTable files on a node's disk. */
export function tablesOf(cluster: SimCluster, index: number): string[] {
  const paths = cluster.machines[index]!.disk.image.visible.keys();
  return [...paths].filter((path) => path.endsWith(".sst")).sort();
}

/** The entries of these tables, as far as the node uses them and they are intact (`entryName`). */
export function entriesOf(
  cluster: SimCluster,
  index: number,
  paths: readonly string[],
): Set<string> {
  using _inspection = cluster.machines[index]!.disk.inspect();
  const names = new Set<string>();
  for (const table of cluster.node(index).inside.store.openTables) {
    if (!paths.includes(fileName("table", table.metadata.id))) continue;
    const entries = new TableIterator(table, true);
    attempt(CorruptionError, () => {
      for (entries.seekToFirst(); entries.isValid; entries.next())
        names.add(
          entryName(entries.keyBytes.subarray(entries.keyStart, entries.keyEnd), entries.sequence),
        );
    });
  }
  return names;
}

export function damageTable(
  cluster: SimCluster,
  index: number,
  path: string,
  how: TableDamage,
  prng: Prng,
): void {
  const { image } = cluster.machines[index]!.disk;
  const entry = image.visible.get(path);
  if (entry === undefined || entry === "directory") return;
  const bytes = entry.durable.slice();
  // The file is still being written, so it is not completely on disk yet.
  if (!hasFooter(bytes)) return;
  if (how === "missing") {
    image.visible.delete(path);
    image.durable.delete(path);
    return;
  }
  entry.durable = new ByteStore(damaged(bytes, how, prng));
  entry.dropCache();
}

function damaged(bytes: Uint8Array, how: Exclude<TableDamage, "missing">, prng: Prng): Uint8Array {
  switch (how) {
    case "zeroed block":
      return bytes.fill(0, 0, BLOCK_BYTES);
    case "cut short":
      return bytes.subarray(0, prng.below(bytes.length));
    case "empty":
      return bytes.subarray(0, 0);
    default:
      bytes[offsetIn(how, bytes, prng)]! ^= 1 << prng.below(8);
      return bytes;
  }
}

function hasFooter(bytes: Uint8Array): boolean {
  if (bytes.length < FOOTER_BYTES) return false;
  return attempt(CorruptionError, () => footerOf(bytes)) !== undefined;
}

function footerOf(bytes: Uint8Array): Footer {
  return decodeFooter(bytes.subarray(bytes.length - FOOTER_BYTES), "damaged", bytes.length);
}

function offsetIn(
  section: "data" | "index" | "bloom" | "properties" | "footer",
  bytes: Uint8Array,
  prng: Prng,
): number {
  const footerAt = bytes.length - FOOTER_BYTES;
  const footer = footerOf(bytes);
  switch (section) {
    case "data":
      return prng.below(footer.indexOffset);
    case "index":
      return footer.indexOffset + prng.below(footer.indexBytes);
    case "bloom":
      return bloomOffset(footer) + prng.below(footer.bloomBytes);
    case "properties":
      return propertiesOffset(footer) + prng.below(footer.propertiesBytes);
    case "footer":
      return footerAt + prng.below(FOOTER_BYTES);
  }
}
