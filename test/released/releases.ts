/** The unpacked folders of all releases that `make.ts` was run for. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { unpacked } from "./archive.ts";

export const releaseOf = (commit: string): string => unpacked(join(import.meta.dir, commit));

export const COMMITS: readonly string[] = readdirSync(import.meta.dir, { withFileTypes: true })
  .filter((entry) => entry.isDirectory())
  .map(({ name }) => name)
  .sort();

export const RELEASES: readonly string[] = COMMITS.map(releaseOf);

/** 0.14.0, from which a rolling upgrade starts. */
export const PREVIOUS_RELEASE = "04587a6";
