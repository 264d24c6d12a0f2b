/** `hutch sim` takes a planted bug from its discovery to its replay. Its processes only simulate. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { readPlan } from "../../../src/simulator/plan.ts";
import { runPlan } from "../../../src/simulator/run.ts";
import { withDirectory } from "../../harness/node-process.ts";
import { hutchWith } from "./planted-hutch.ts";

/** Enough to meet the planted bug. */
const MEETING = [
  ...["--nodes", "3", "--clients", "4", "--length", "2s", "--faults", "none", "--changes", "none"],
  ...["--seed", "1", "--seeds", "30", "--jobs", "1"],
];

test("a planted bug is found, made small, and repeated by the command that is printed", async () => {
  const bug = "delete-ignores-context";
  await withDirectory(async (directory) => {
    const args = ["sim", ...MEETING, "--shrink", "--save", directory];
    const found = await hutchWith(bug, args);
    expect([found.exitCode, found.stderr]).toEqual([1, expect.any(String)]);
    expect(found.stdout).toContain("a smaller plan breaks the same");
    const [, seed] = /^seed (\d+) is BROKEN$/m.exec(found.stdout)!;
    const [, command] = /^replay  hutch (sim --plan \S+)$/m.exec(found.stdout)!;
    const file = join(directory, `seed-${seed}-shrunk.json`);
    expect(command).toBe(`sim --plan ${file}`);
    const steps = (path: string): number =>
      readPlan(readFileSync(path, "utf8")).clients.flatMap((own) => own.steps).length;
    expect(steps(file)).toBeLessThanOrEqual(steps(join(directory, `seed-${seed}.json`)) / 4);

    const again = await hutchWith(bug, [...command!.split(" "), "--json"]);
    expect([again.exitCode, JSON.parse(again.stdout.split("\n")[0]!).held]).toEqual([1, false]);
    expect(runPlan(readPlan(readFileSync(file, "utf8"))).violations).toEqual([]);
  });
});
