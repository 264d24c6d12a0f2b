/** Every test file has one tier, and the runner groups and counts files as it promises. */
import { expect, test } from "bun:test";
import { nightlySteps, skippedTestsIn, verdictOf } from "../scripts/nightly.ts";
import { resultsIn } from "../scripts/test-run/batch-run.ts";
import { batchesOf, RUN_ALONE } from "../scripts/test-run/batches.ts";
import { buildOf, ON_THE_JIT } from "../scripts/test-run/builds.ts";
import { IN_MEMORY } from "../scripts/test-run/in-memory.ts";
import { laneCount } from "../scripts/test-run/test-run.ts";
import { BUDGET_SECONDS, isEntryOf, testFiles, tierOf, TIERS } from "../scripts/test-run/tiers.ts";
import { readTimings } from "../scripts/test-run/timings.ts";
import { pageText, ROOT } from "./harness/pages.ts";
import { EXCUSES, skipPolicy } from "./harness/excuses.ts";

const files = testFiles(ROOT);
const recorded = readTimings();

test("every test file is in exactly one tier of scripts/test-run/tiers.ts", () => {
  expect(files.length).toBeGreaterThan(500);
  expect(files.filter((file) => tierOf(file, recorded) === undefined)).toEqual([]);
  expect(tierOf("test/new-folder/new.test.ts", recorded)).toBeUndefined();
});

test("every test file has a recorded time; `bun run test --measure FILE` adds one", () => {
  expect(files.filter((file) => !recorded.has(file))).toEqual([]);
});

test.each(["core", "system"])("the recorded times of the %s tier are within its budget", (tier) => {
  const own = files.filter((file) => tierOf(file, recorded) === tier);
  const seconds = own.reduce((sum, file) => sum + (recorded.get(file)?.seconds ?? 0), 0);
  expect(seconds).toBeLessThanOrEqual(BUDGET_SECONDS[tier]);
});

test("a slow test of a module moves to the system tier, and a listed file stays", () => {
  const tierAt = (file, seconds) => tierOf(file, new Map([[file, { seconds }]]));
  expect([1, 9].map((seconds) => tierAt("test/ring/a.test.ts", seconds))).toEqual([
    "core",
    "system",
  ]);
  expect([tierAt("test/tidy.test.ts", 9), tierAt("test/e2e/a.test.ts", 0)]).toEqual([
    "core",
    "system",
  ]);
});

test("system tests get the compiled build, unless they are listed or a variable decides", () => {
  const [plain, listed] = ["test/e2e/rest/a.test.ts", "test/released/rolling-jit.test.ts"];
  expect([buildOf(plain, "system"), buildOf(listed, "system"), buildOf(plain, "core")]).toEqual([
    "aot",
    "jit",
    "jit",
  ]);
  expect([buildOf(plain, "system", "jit"), buildOf(listed, "system", "aot")]).toEqual([
    "jit",
    "aot",
  ]);
  expect(() => buildOf(plain, "system", "fast")).toThrow("want jit or aot");
  expect(batchesOf([plain, listed], new Map(), (file) => buildOf(file, "system"))).toMatchObject([
    { files: [plain], build: "aot" },
    { files: [listed], build: "jit" },
  ]);
});

test("every entry of a tier names a test file", () => {
  const entries = [...Object.values(TIERS).flat(), ...ON_THE_JIT, ...IN_MEMORY];
  expect(entries.filter((entry) => !files.some((file) => isEntryOf(entry, file)))).toEqual([]);
});

test(".ci/run calls the README's command, and then the system tier", () => {
  expect(pageText("README.md")).toMatch(/^npx -y bun@1\.5\.0 run test /m);
  expect(pageText(".ci/run").match(/^run_tier \S+/gm)).toEqual([
    "run_tier test",
    "run_tier test:system",
  ]);
});

test("batches hold each file once, keep waiting files apart, and begin with the longest", () => {
  const timing = (seconds, cpuSeconds = seconds) => ({ seconds, cpuSeconds });
  const timings = new Map(
    Object.entries({ a: timing(30), b: timing(20, 1), c: timing(5), d: timing(90), e: timing(2) }),
  );
  expect(batchesOf(["new", "e", "d", "c", "b", "a", "z"], timings)).toEqual([
    { files: ["d"], seconds: 90, isWaiting: false },
    { files: ["a", "c"], seconds: 35, isWaiting: false },
    { files: ["b"], seconds: 20, isWaiting: true },
    { files: ["e", "new", "z"], seconds: 4, isWaiting: false },
  ]);
});

test("simulations share long batches of their own, and need no executable", () => {
  const simulations = ["test/simulator/a", "test/simulator/b"];
  const timings = new Map(simulations.map((file) => [file, { seconds: 60, cpuSeconds: 1 }]));
  expect(batchesOf(["a", ...simulations, "z"], timings, () => "aot")).toEqual([
    { files: simulations, seconds: 120, isWaiting: false },
    { files: ["a", "z"], seconds: 2, isWaiting: false, build: "aot" },
  ]);
});

test.each([
  [15, [2, 2, 2]],
  [60, [2, 2, 2]],
  [10, [4, 2]],
  [100, [1, 1, 1, 1, 1, 1]],
])("tests in memory of %d s each share batches of their own", (seconds, lengths) => {
  const inMemory = [..."abcdef"].map((name) => `test/cluster/${name}`);
  const timings = new Map(inMemory.map((file) => [file, { seconds, cpuSeconds: seconds }]));
  const batches = batchesOf(["a", ...inMemory, "z"], timings);
  expect(batches.pop()!.files).toEqual(["a", "z"]);
  expect(batches.map((batch) => batch.files.length)).toEqual(lengths);
});

test("a file that runs alone exists, and has the last batch for itself", () => {
  expect(files).toEqual(expect.arrayContaining([...RUN_ALONE]));
  expect(batchesOf(["a", RUN_ALONE[0]!, "z"], new Map())).toMatchObject([
    { files: ["a", "z"] },
    { files: [RUN_ALONE[0]], isAlone: true },
  ]);
});

test("a process that fails although its report has no failure counts as one", () => {
  const report = '<testcase name="passes" classname="a" file="a" />';
  expect(resultsIn(report, ["a"], 0)).toEqual({ passed: 1, failed: [], skipped: [] });
  expect(resultsIn(report, ["a"], "SIGSEGV").failed).toEqual([expect.stringContaining("SIGSEGV")]);
});

test("half of the cores compute, at least two and at most eight", () => {
  expect([1, 2, 5, 6, 16, 64].map(laneCount)).toEqual([2, 2, 2, 3, 8, 8]);
});

test("the nightly run calls scripts that exist, and every drill among them", () => {
  const { scripts } = JSON.parse(pageText("package.json"));
  const called = nightlySteps(60_000, 1).map(({ words }) => words[0]);
  expect(Object.keys(scripts)).toEqual(expect.arrayContaining(called));
  expect(called).toEqual(
    expect.arrayContaining(Object.keys(scripts).filter((name) => name.startsWith("drill"))),
  );
  expect(pageText(".github/workflows/nightly.yml")).toMatch(/cron:[^]*\.ci\/nightly/);
});

test("only a drill can be skipped in the nightly run", () => {
  expect(
    [0, 1, 69].map((code) => verdictOf({ words: [], needsMachine: true }, code, "", "any")),
  ).toEqual(["passed", "failed", "skipped"]);
  expect(verdictOf({ words: [] }, 69, "", "any")).toBe("failed");
});

test.each([
  ["needs go", "failed", "failed"],
  [`${EXCUSES.mounts}: this user is not root`, "skipped", "failed"],
  [`needs ffmpeg) > plays (skipped: ${EXCUSES.screenshots}`, "failed", "failed"],
  [EXCUSES.screenshots, "skipped", "skipped"],
])("a skip that %s counts as %s in CI, and as %s in a hosted workflow", (reason, ...verdicts) => {
  const under = (policy) =>
    verdictOf({ words: [], needsMachine: true }, 69, `skipped: ${reason}`, policy);
  expect([under("listed"), under("optional")]).toEqual(verdicts);
});

test("the nightly run finds the skipped tests of a step", () => {
  expect(skippedTestsIn(["", "Skipped:", "a", "b", "", "Failed:", "c"])).toEqual(["a", "b"]);
  expect(skippedTestsIn(["", "The run took 0:01."])).toEqual([]);
});

test("CI installs the prerequisites and limits the skips, and a hosted workflow excuses no privilege", () => {
  for (const script of ["run", "nightly"])
    expect(pageText(`.ci/${script}`)).toMatch(/^export TEST_SKIPS=.*listed[^]* run prerequisites/m);
  for (const workflow of ["test", "nightly"])
    expect(pageText(`.github/workflows/${workflow}.yml`)).toMatch(
      /setup-micromamba[^]*run: sudo .*TEST_SKIPS=optional \.ci/,
    );
  expect(() => skipPolicy("none")).toThrow("want any, listed, optional");
});
