/**
 * A slice of `bun run power-loss`: the real program on real file systems whose power is cut under load, or that are copied at some instant.
 * Where that is impossible these tests are skipped, and the simulated disk covers the same faults (`torture`).
 */
// Needs real time.
import { afterAll, expect, test } from "bun:test";
import { PowerLossDisk, sweepPowerLossDisks } from "../../harness/nemesis/power-loss-disk.ts";
import { powerLossClusterRun } from "../../harness/drills/power-loss-cluster-run.ts";
import { powerLossRun } from "../../harness/drills/power-loss-run.ts";
import { describeUnless } from "../../harness/skips.ts";

describeUnless(PowerLossDisk.available())("a real file system", () => {
  afterAll(() => void sweepPowerLossDisks());

  test("the power returns while another test has a mount namespace of its own", async () => {
    const disk = PowerLossDisk.make();
    await using other = Bun.spawn(["unshare", "--mount", "sh", "-c", "echo ready; exec sleep 60"]);
    expect((await other.stdout.getReader().read()).done).toBe(false);
    await disk.lose();
    expect(await Bun.write(`${disk.mountPoint}/file`, "written")).toBe(7);
    await disk.close();
  });

  test("power lost under load and while starting, and images of the disk at any instant: start below 10 s, no acknowledged write lost", async () => {
    const result = await powerLossRun({ seed: 1, recoveries: 8, acknowledgedMin: 101 });
    expect(result.acknowledged).toBeGreaterThan(100);
    expect(result.recoveries.get("cut")).toBeGreaterThan(0);
    expect(result.recoveries.get("image")).toBeGreaterThan(0);
    expect(result.slowestStartMs).toBeLessThan(10_000);
  }, 300_000);

  test("the same run with fsync os finds what was lost", async () => {
    const lost = await powerLossRun({ seed: 1, recoveries: 60, fsync: "os" }).catch(
      (error: Error) => error.cause,
    );
    expect(lost).toBeInstanceOf(Error);
    expect(String(lost)).toContain("acknowledged up to");
  }, 300_000);

  test("three nodes of which one or all lose their power at one instant: every write acknowledged at QUORUM is there, all copies are equal again", async () => {
    const result = await powerLossClusterRun({ seed: 1, nodes: 3, rounds: 2 });
    expect(result).toMatchObject({ single: 1, total: 1 });
    expect(result.acknowledged).toBeGreaterThan(79);
  }, 300_000);
});
