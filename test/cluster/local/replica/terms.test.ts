/** What an owner of strong keys has promised outlives the process, or it was never said. */
import { expect, test } from "bun:test";
import { Prng } from "../../../../src/base/prng.ts";
import { Terms } from "../../../../src/cluster/local/replica/terms.ts";
import { SimDisk } from "../../../../src/simulated-world/disk.ts";
import { codeOf } from "../../../harness/parts/one-node.ts";
import { openStore } from "../../../harness/parts/open-store.ts";
import { StillClock } from "../../../harness/fakes/still-clock.ts";

const GIVEN = [{ group: 3, promised: { term: 7, node: "00000000000000b2" } }];

const termsOn = async (disk: SimDisk) =>
  new Terms((await openStore({ disk, clock: new StillClock(), random: new Prng("terms") })).store);

test("a promise that a full disk has refused is stored when it is given again", async () => {
  const disk = new SimDisk({ seed: 1 });
  const terms = await termsOn(disk);
  const { quotaBytes } = disk.faults;
  disk.faults.quotaBytes = 1;
  expect(await codeOf(terms.takeOver(GIVEN))).toBe("disk-full");
  disk.faults.quotaBytes = quotaBytes;
  await terms.takeOver(GIVEN);
  expect((await termsOn(disk.powerLoss("strict"))).of(3).term).toBe(7);
});

test("a promise that is given twice at once is on disk for both", async () => {
  const disk = new SimDisk({ seed: 2 });
  const terms = await termsOn(disk);
  void terms.takeOver(GIVEN);
  await terms.takeOver(GIVEN);
  expect((await termsOn(disk.powerLoss("strict"))).of(3).term).toBe(7);
});
