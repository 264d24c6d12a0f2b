/** A process is killed, and a sector of its SSTable turns bad. The next one must meet it as an error, not under a map. */
import { utf8 } from "../../src/base/bytes.ts";
import { zstdCompression } from "../../src/bun/compression.ts";
import { SimWorld } from "../../src/simulated-world/world.ts";
import { createStorageJobs, keepEverything } from "../../src/storage/jobs.ts";
import { WriteBatch } from "../../src/storage/store.ts";
import { orCorrupt } from "./table/support.ts";
import { damageOf } from "../support/disk-damage.ts";
import { openStore } from "../harness/parts/open-store.ts";
import type { Scenes } from "../planted/scenes.ts";

const LIMIT_MS = 60_000;

/** What is wrong, "" for nothing. */
export function runCrashMaps(seed) {
  const world = new SimWorld(seed, { jobs: createStorageJobs(zstdCompression, keepEverything) });
  const machine = world.node("a");
  const open = () => {
    const { disk, clock, random, workers } = machine;
    return world.runUntil(openStore({ disk, clock, random, workers }), LIMIT_MS).store;
  };
  const first = open();
  world.runUntil(first.apply(new WriteBatch().put(utf8("key"), utf8("value"))), LIMIT_MS);
  world.runUntil(first.flush(), LIMIT_MS);
  machine.crash();
  machine.restart();
  const table = machine.disk.list("").find((name) => name.endsWith(".sst"));
  damageOf(machine.disk).failReads(table, 0, 1);
  const second = open();
  if (second.stats().mappedTables > 0) return "an unverified table is mapped after a crash";
  return orCorrupt(() => second.get(utf8("key"))) === "corrupt"
    ? ""
    : "the bad sector is not reported";
}

export const NAMED_SCENES: Scenes = {
  "crash maps": (seed) => runCrashMaps(seed),
};
