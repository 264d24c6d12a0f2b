/** That a node has forgotten something outlives its process, whatever the disk refuses: as details in the store, or as a mark in the data directory. */
import { expect, test } from "bun:test";
import { Amnesia } from "../../../../src/cluster/local/node/amnesia.ts";
import { silentLogger } from "../../../../src/ports/logger.ts";
import { SimDisk } from "../../../../src/simulated-world/disk.ts";
import { DataDirectory } from "../../../../src/storage/data-directory.ts";
import { settle } from "../../../support/peer-pair.ts";
import { ManualClock } from "../../../harness/fakes/manual-clock.ts";

const random = { u32: () => 7, bytes: (length) => new Uint8Array(length).fill(7) };

/** A directory after a clean stop, and a node that has it open. */
function started() {
  const clock = new ManualClock();
  const first = new SimDisk({ seed: 1 });
  DataDirectory.open(first, clock, random, "n1", 16).closeClean();
  const disk = first.kill();
  const directory = DataDirectory.open(disk, clock, random, "n1", 16);
  const node = { isFull: false, saves: 0, hasCaughtUp: true };
  const detail = {
    saved: () => {
      node.saves++;
      return node.isFull ? Promise.reject(new Error("no space")) : Promise.resolve();
    },
  };
  const amnesia = new Amnesia(directory, clock, silentLogger, () => node.hasCaughtUp);
  const isCopiedNext = (): boolean =>
    DataDirectory.open(disk.copy(), clock, random, "n1", 16).isCopied;
  const pass = async (ms: number): Promise<void> => {
    clock.advance(ms);
    await settle();
  };
  return { disk, directory, node, detail, amnesia, isCopiedNext, pass };
}

test("what the store takes needs no mark", async () => {
  const { detail, amnesia, isCopiedNext, pass } = started();
  amnesia.note(detail);
  await pass(0);
  expect(isCopiedNext()).toBe(false);
});

test("killed before the store has taken it, the node starts with a copy; killed afterwards it does not", async () => {
  const { node, detail, amnesia, isCopiedNext, pass } = started();
  node.isFull = true;
  for (let i = 0; i < 100; i++) {
    amnesia.note(detail);
    await pass(1);
  }
  expect([isCopiedNext(), node.saves]).toEqual([true, 1]);
  node.isFull = false;
  await pass(10_000);
  expect([isCopiedNext(), node.saves]).toEqual([false, 2]);
});

test("a mark of what was not fetched from the others yet stays until it is", async () => {
  const { node, detail, amnesia, directory, isCopiedNext, pass } = started();
  node.hasCaughtUp = false;
  directory.forget();
  amnesia.note(detail);
  await pass(0);
  expect(isCopiedNext()).toBe(true);
  node.hasCaughtUp = true;
  amnesia.settle();
  expect(isCopiedNext()).toBe(false);
});

test("a disk that takes neither has the mark with the clean end", async () => {
  const { disk, node, detail, amnesia, directory, isCopiedNext } = started();
  node.isFull = true;
  disk.faults.failNth("append", 1, "no-space");
  amnesia.note(detail);
  await settle();
  expect(isCopiedNext()).toBe(false);
  await amnesia.close();
  directory.closeClean();
  expect(isCopiedNext()).toBe(true);
});
