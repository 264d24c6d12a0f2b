/** The disk of a store fills just before the manifest lists a new log segment, and stays full for minutes. */
import { equal, ok, throws } from "node:assert/strict";
import { utf8 } from "../../../src/base/bytes.ts";
import { zstdCompression } from "../../../src/bun/compression.ts";
import { SimWorld } from "../../../src/simulated-world/world.ts";
import { createStorageJobs, keepEverything } from "../../../src/storage/jobs.ts";
import { WriteBatch } from "../../../src/storage/store.ts";
import { openStore, SMALL_OPTIONS } from "../../harness/parts/open-store.ts";
import type { Scenes } from "../../planted/scenes.ts";

const FULL_MS = 300_000;
const LIMIT_MS = 10_000;

/** Throws if the store stops, or takes no writes once there is room. */
export function runFullManifest(seed: number): string {
  const jobs = createStorageJobs(zstdCompression, keepEverything);
  const world = new SimWorld(`full manifest/${seed}`, { jobs });
  const node = world.node("a");
  const { store } = world.runUntil(openStore(node, SMALL_OPTIONS), LIMIT_MS);
  const write = (key: string) => store.apply(new WriteBatch().put(utf8(key), utf8("v")));
  world.runUntil(write("before"), LIMIT_MS);

  const { faults } = node.disk;
  const { quotaBytes } = faults;
  node.onDiskCall = ({ kind }) => {
    if (kind === "syncDirectory") faults.quotaBytes = 1;
  };
  // The flush only serves to begin a segment, and may fail.
  store.flush().catch(() => undefined);
  world.run(FULL_MS);
  equal(store.failure, undefined, "the store has stopped");
  ok(store.get(utf8("before")), "a key is missing");
  throws(() => write("meanwhile"), { code: "disk-full" }, "a write is not refused");

  node.onDiskCall = () => undefined;
  faults.quotaBytes = quotaBytes;
  world.run(LIMIT_MS);
  world.runUntil(write("after"), LIMIT_MS);
  return "";
}

export const NAMED_SCENES: Scenes = {
  "full manifest": (seed) => runFullManifest(seed),
};
