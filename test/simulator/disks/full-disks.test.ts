/** Dead data gives its space back, also on full disks and in a cluster that never runs for long. */
import { expect, test } from "bun:test";
import { FULL_DISK_SCENARIOS, nodesAreAdded } from "./full-disk.scenes.ts";
import { SHORT_LIFE_SCENARIOS } from "./short-lives.scenes.ts";
import { RESERVE_BYTES, SmallDisks } from "../../support/small-disks.ts";
import { DiskError } from "../../../src/ports/disk.ts";

for (const scenario of [...FULL_DISK_SCENARIOS, ...SHORT_LIFE_SCENARIOS])
  test.each([1, 2])(`${scenario.name}, seed %d`, (seed) =>
    expect(() => scenario(seed)).not.toThrow(),
  );

test("a full node frees what it has handed over, although level 0 overlaps more than is free", () =>
  expect(() => nodesAreAdded(5)).not.toThrow());

test("a burst between two periodic checks leaves room for deletes", () => {
  const run = new SmallDisks("burst", 1);
  run.shrink(() => 1.6);
  for (let at = 0; at < 100; at++) run.send(`PUT kv/lww/k${at}`, { body: run.value(8000) });
  expect(run.cluster.machines[0]!.disk.freeBytes()).toBeWithin(
    RESERVE_BYTES / 2,
    1.5 * RESERVE_BYTES,
  );
});

test.each([
  ["flush", "their flush fails"],
  ["compact", "compaction is behind"],
])("doctor names a %s job that keeps failing on a disk with room", (failing, reason) => {
  const run = new SmallDisks("jobs", 1);
  const { workers } = run.cluster.machines[0]!;
  const runJob = workers.run.bind(workers);
  workers.run = (name, ...rest) =>
    name === failing
      ? Promise.reject(new DiskError("no-space", "", "over the user's quota"))
      : runJob(name, ...rest);
  let at = 0;
  run.waitFor(
    "writes stall",
    () => run.send(`PUT kv/lww/k${at++}`, { body: run.value(8000) }).status === 503,
  );
  expect(run.finding("writes-refused")?.message).toContain(reason);
  workers.run = runJob;
  run.expectRecovery();
});
