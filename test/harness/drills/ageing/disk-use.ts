/**
 * Measures the disk use of a running node without asking the node.
 *
 *   used    the sizes of its SSTables and blobs on the file system
 *   live    the SSTables, and the parts of blobs that they refer to, after a full compaction of a copy of its files
 */
import {
  closeSync,
  copyFileSync,
  openSync,
  readFileSync,
  readdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { BunClock } from "../../../../src/bun/clock/clock.ts";
import { BunDisk } from "../../../../src/bun/disk/disk.ts";
import { BunRandom } from "../../../../src/bun/random.ts";
import { retainEntries } from "../../../../src/causality/retention.ts";
import { CURRENT_FILE, IDENTITY_FILE, parseFileName } from "../../../../src/storage/file-names.ts";
import { dataBytesOf } from "../../../../src/storage/table/table-metadata.ts";
import { withDirectory } from "../../node-process.ts";
import { DEFAULT_STORE_OPTIONS, openStore } from "../../parts/open-store.ts";
import { until } from "../../until.ts";

export interface DiskUse {
  readonly usedBytes: number;
  readonly liveBytes: number;
}

/** Changes with every write to the store's files, so that an unchanged node need not be measured again. */
export function stateOf(dataDir: string): string {
  const names = readdirSync(dataDir).filter((name) => parseFileName(name) !== undefined);
  return names
    .map((name) => `${name} ${unlessGone(() => statSync(join(dataDir, name)).mtimeMs)}`)
    .join();
}

/** Both figures describe the same state of the node. */
export async function diskUseOf(dataDir: string): Promise<DiskUse> {
  let use: DiskUse = { usedBytes: 0, liveBytes: 0 };
  await withDirectory(async (copy) => {
    await until(`${dataDir} is unchanged for one copy`, () => tryToCopy(dataDir, copy));
    use = { usedBytes: usedBytesIn(copy), liveBytes: await compactedBytesOf(copy) };
  });
  return use;
}

/**
 * False if a flush or a compaction has ended while the files were opened. Otherwise the copy is a state that a crash
 * could leave. SSTables and blobs are read afterwards, because a node that reclaims ends a step during any long copy.
 */
function tryToCopy(dataDir: string, copy: string): boolean {
  for (const name of readdirSync(copy)) rmSync(join(copy, name));
  const opened = new Map<string, number>();
  try {
    const isWhole = unlessGone(() => {
      const before = manifestsIn(dataDir);
      const namesOf = (...kinds: string[]) => kinds.flatMap((kind) => namesIn(dataDir, kind));
      // A log refers only to values that its blob already has, so the logs go first.
      for (const name of [IDENTITY_FILE, CURRENT_FILE, ...namesOf("manifest", "wal")])
        copyFileSync(join(dataDir, name), join(copy, name));
      for (const name of namesOf("table", "blob"))
        opened.set(name, openSync(join(dataDir, name), "r"));
      return manifestsIn(dataDir) === before;
    });
    if (isWhole !== true) return false;
    for (const [name, descriptor] of opened)
      writeFileSync(join(copy, name), readFileSync(descriptor));
    return true;
  } finally {
    for (const descriptor of opened.values()) closeSync(descriptor);
  }
}

/** Returns `undefined` if the node has removed a file between its listing and its use. */
export function unlessGone<Result>(use: () => Result): Result | undefined {
  try {
    return use();
  } catch (error) {
    if (error instanceof Error && "code" in error && error.code === "ENOENT") return undefined;
    throw error;
  }
}

export const namesIn = (directory: string, kind: string): string[] =>
  readdirSync(directory).filter((name) => parseFileName(name)?.kind === kind);

const sizeOf = (directory: string, name: string): number => statSync(join(directory, name)).size;

/** Every change of the set of tables lengthens or replaces the manifest. */
const manifestsIn = (dataDir: string): string =>
  namesIn(dataDir, "manifest")
    .map((name) => `${name} ${sizeOf(dataDir, name)}`)
    .join();

export function usedBytesIn(directory: string): number {
  const names = [...namesIn(directory, "table"), ...namesIn(directory, "blob")];
  return names.reduce((sum, name) => sum + sizeOf(directory, name), 0);
}

async function compactedBytesOf(copy: string): Promise<number> {
  const world = { disk: new BunDisk(copy), clock: new BunClock(), random: new BunRandom() };
  const { store, close } = await openStore(
    { ...world, retention: retainEntries },
    {
      ...DEFAULT_STORE_OPTIONS,
      compactionBytesPerSecond: 0,
      diskReserveBytes: 1,
      retention: () => ({ nowMs: Date.now() }),
    },
  );
  try {
    await store.compact();
    return store.openTables.reduce((sum, { metadata }) => sum + dataBytesOf(metadata), 0);
  } finally {
    await close();
  }
}
