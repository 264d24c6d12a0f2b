/** The unpacked folders of all releases that `make.ts` was run for. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { unpacked } from "./archive.ts";

export const releaseOf = (commit: string): string => unpacked(join(import.meta.dir, commit));

export const RELEASES: readonly string[] = readdirSync(import.meta.dir, { withFileTypes: true })
  .filter((entry) => entry.isDirectory())
  .map(({ name }) => releaseOf(name));

/** The releases that know neither SSTables of version 2 nor references to blobs in the log. */
export const BEFORE_FORMAT_5: readonly string[] = ["97ae4f1", "1f0a7ed"];
