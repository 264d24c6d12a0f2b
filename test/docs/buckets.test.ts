/** docs/buckets.md on a cluster of three: its commands in their order, with `jq` and a film of some MB. */
// Needs real time.
import { expect } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { lacking, testUnless } from "../harness/skips.ts";
import { CLUSTER, guide, withWalk } from "../support/guide.ts";
import { WHY_NO_WALK } from "../support/walk.ts";

testUnless(WHY_NO_WALK || lacking("jq"))("docs/buckets.md", () =>
  withWalk({ HUTCH_PARTITIONS: "16" }, async (walk, directory) => {
    const film = Buffer.alloc(3_000_000, "The film. ");
    writeFileSync(join(directory, "film.mp4"), film);
    await walk.run([...CLUSTER, ...guide("docs/buckets.md")]);
    expect(readFileSync(join(directory, "copy.mp4")).equals(film)).toBe(true);
    expect(readFileSync(join(directory, "start.bin")).equals(film.subarray(0, 1000))).toBe(true);
  }),
);
