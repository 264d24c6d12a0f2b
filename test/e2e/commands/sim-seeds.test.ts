/** The few seeds of the simulator that the README's test command runs. */
// Needs real time.
import { expect, test } from "bun:test";
import { hutch, withDirectory } from "../../harness/node-process.ts";
import { freshSeed } from "../../support/fresh-seeds.ts";

test("three short seeds of hutch sim hold", () =>
  withDirectory(async (directory) => {
    const seeds = ["--seed", `${freshSeed()}`, "--seeds", "3", "--jobs", "1"];
    const short = ["--nodes", "3", "--length", "3s", "--changes", "none"];
    const { exitCode, stdout } = await hutch(["sim", ...seeds, ...short], { directory });
    expect([exitCode, stdout]).toEqual([0, expect.stringContaining("broken in 3 runs")]);
  }));
