/**
 * The data of a release is kept as one archive beside its programs. It includes the private keys and tokens of its
 * clusters, which were generated for these tests and protect nothing.
 */
import { execFileSync } from "node:child_process";
import {
  cpSync,
  existsSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { basename, join } from "node:path";
import { gunzipSync } from "node:zlib";
import { ROOT } from "../harness/pages.ts";

export const ARCHIVE = "data.tar.gz";

const BLOCK_BYTES = 512;
/** The offset and length of the fields in the header of an entry. Numbers are octal. */
const FIELDS = {
  name: [0, 100],
  mode: [100, 8],
  size: [124, 12],
  type: [156, 1],
  target: [157, 100],
} as const;
const [FILE, HARD_LINK, DIRECTORY] = ["0", "1", "5"];

/** Writes the archive of the release in `folder`. It needs GNU tar. */
export function pack(directory: string, folder: string): void {
  const neutral = ["--sort=name", "--owner=0", "--group=0", "--numeric-owner", "--mode=a+rX"];
  execFileSync("tar", ["-czf", join(folder, ARCHIVE), ...neutral, "-C", directory, "."]);
}

/** Returns a folder of the same name with all files of the release. All tests share it, so none may write to it. */
export function unpacked(folder: string): string {
  const hashes = readdirSync(folder).map((name) => Bun.hash(readFileSync(join(folder, name))));
  const builds = process.env["TEST_BUILDS"] || join(ROOT, "build");
  const parent = join(builds, "released", Bun.hash(hashes.join()).toString(16));
  const shared = join(parent, basename(folder));
  if (existsSync(shared)) return shared;
  mkdirSync(parent, { recursive: true });
  const unfinished = mkdtempSync(`${shared}-`);
  try {
    cpSync(folder, unfinished, { recursive: true, filter: (path) => basename(path) !== ARCHIVE });
    extract(join(folder, ARCHIVE), unfinished);
    renameSync(unfinished, shared);
  } catch (error) {
    rmSync(unfinished, { recursive: true, force: true });
    // Another process may have finished first.
    if (!existsSync(shared)) throw error;
  }
  return shared;
}

/** A test on the virtual clock cannot start tar, and `Bun.Archive` leaves out the hard links of the snapshots. */
function extract(archive: string, directory: string): void {
  const bytes = gunzipSync(readFileSync(archive));
  for (let at = 0; bytes[at] !== 0;) {
    const header = bytes.subarray(at, at + BLOCK_BYTES);
    const field = (name: keyof typeof FIELDS): string => {
      const [offset, length] = FIELDS[name];
      return header.toString("utf8", offset, offset + length).split("\0")[0]!;
    };
    const [path, type] = [join(directory, field("name")), field("type")];
    const [size, mode] = [parseInt(field("size"), 8), parseInt(field("mode"), 8)];
    at += BLOCK_BYTES;
    if (type === FILE) writeFileSync(path, bytes.subarray(at, at + size), { mode });
    else if (type === HARD_LINK) linkSync(join(directory, field("target")), path);
    else if (type === DIRECTORY) mkdirSync(path, { recursive: true, mode });
    else
      throw new Error(`Cannot extract ${field("name")} of ${archive}: it has the type "${type}"`);
    at += Math.ceil(size / BLOCK_BYTES) * BLOCK_BYTES;
  }
}
