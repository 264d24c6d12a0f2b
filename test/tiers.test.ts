/** The runner selects, groups and counts files as it promises. */
import { expect, test } from "bun:test";
import { nightlySteps, skippedTestsIn, verdictOf } from "../scripts/nightly.ts";
import { resultsIn } from "../scripts/test-run/batch-run.ts";
import { batchesOf, RUN_ALONE } from "../scripts/test-run/batches.ts";
import { buildOf, ON_THE_JIT } from "../scripts/test-run/builds.ts";
import { laneCount } from "../scripts/test-run/test-run.ts";
import {
  ALWAYS_QUICK,
  NEVER_QUICK,
  clockOf,
  isListed,
  isQuick,
  testFiles,
} from "../scripts/test-run/tiers.ts";
import { pageText, ROOT } from "./harness/pages.ts";
import { EXCUSES, skipPolicy } from "./harness/excuses.ts";

const files = testFiles(ROOT);

test("a file has the virtual clock unless it declares real time", () => {
  const clocks = ["test/tiers.test.ts", "test/e2e/cluster/copies.test.ts"];
  expect(clocks.map((file) => clockOf(ROOT, file))).toEqual(["virtual", "real"]);
});

test("a test of a module is quick unless its recorded time is long, and a listed file stays", () => {
  const isQuickAt = (file, seconds) => isQuick(file, new Map([[file, { seconds }]]));
  expect([1, 9].map((seconds) => isQuickAt("test/ring/a.test.ts", seconds))).toEqual([true, false]);
  expect(isQuick("test/new-folder/new.test.ts", new Map())).toBe(true);
  expect(isQuickAt("test/tidy.test.ts", 9)).toBe(true);
  expect(isQuickAt("test/e2e/a.test.ts", 0)).toBe(false);
});

test("real tests get the compiled build, unless they are quick or listed, or a variable decides", () => {
  const [plain, listed] = ["test/e2e/rest/a.test.ts", "test/released/rolling-jit.test.ts"];
  const builds = [buildOf(plain, false), buildOf(listed, false), buildOf(plain, true)];
  expect(builds).toEqual(["aot", "jit", "jit"]);
  expect([buildOf(plain, false, "jit"), buildOf(listed, false, "aot")]).toEqual(["jit", "aot"]);
  expect(() => buildOf(plain, false, "fast")).toThrow("want jit or aot");
  expect(batchesOf([plain, listed], new Map(), (file) => buildOf(file, false))).toMatchObject([
    { files: [plain], build: "aot" },
    { files: [listed], build: "jit" },
  ]);
});

test("every entry of a list names a test file", () => {
  const entries = [...ALWAYS_QUICK, ...NEVER_QUICK, ...ON_THE_JIT];
  expect(entries.filter((entry) => !files.some((file) => isListed([entry], file)))).toEqual([]);
});

test(".ci/run calls the README's command, and then both clocks without its files", () => {
  expect(pageText("README.md")).toMatch(/^npx -y bun@1\.5\.0 run test /m);
  expect(pageText(".ci/run").match(/^run_tier .*/gm)).toEqual([
    "run_tier test",
    "run_tier test:virtual --without-quick",
    "run_tier test:real --without-quick",
  ]);
});

test("batches hold each file once, keep waiting files apart, and begin with the longest", () => {
  const timing = (seconds, cpuSeconds = seconds) => ({ seconds, cpuSeconds });
  const timings = new Map(
    Object.entries({ a: timing(30), b: timing(20, 1), c: timing(5), d: timing(90), e: timing(2) }),
  );
  expect(batchesOf(["new", "e", "d", "c", "b", "a", "z"], timings, () => "aot")).toMatchObject([
    { files: ["d"], seconds: 90, kind: "computing" },
    { files: ["a", "c"], seconds: 35, kind: "computing" },
    { files: ["e", "new", "z"], seconds: 4, kind: "computing" },
    { files: ["b"], seconds: 20, kind: "waiting" },
  ]);
});

test.each([
  [10, [3, 3, 3, 3]],
  [60, [2, 2, 2, 2, 2, 2]],
])("virtual tests of %d s each come first, in batches without an executable", (seconds, sizes) => {
  const virtual = [..."bcdefghijklm"];
  const timings = new Map(virtual.map((file) => [file, { seconds, cpuSeconds: 1 }]));
  const batches = batchesOf(["a", ...virtual], timings, (file) =>
    file === "a" ? "aot" : undefined,
  );
  expect(batches.pop()!.files).toEqual(["a"]);
  expect(batches.map((batch) => [batch.kind, batch.build, batch.files.length])).toEqual(
    sizes.map((size) => ["virtual", undefined, size]),
  );
});

test("a file that runs alone exists, and has the last batch for itself", () => {
  expect(files).toEqual(expect.arrayContaining([...RUN_ALONE]));
  expect(batchesOf(["a", RUN_ALONE[0]!, "z"], new Map(), () => "aot")).toMatchObject([
    { files: ["a", "z"] },
    { files: [RUN_ALONE[0]], kind: "alone" },
  ]);
});

test("a process that fails although its report has no failure counts as one", () => {
  const report = '<testcase name="passes" classname="a" file="a" />';
  expect(resultsIn(report, ["a"], 0)).toEqual({ passed: 1, failed: [], skipped: [] });
  expect(resultsIn(report, ["a"], "SIGSEGV").failed).toEqual([expect.stringContaining("SIGSEGV")]);
});

test("each core takes a virtual batch, and half of them a real one: at least two, and at most eight", () => {
  const lanesOf = (kind) =>
    [1, 2, 5, 6, 16, 64].map((cores) => laneCount(cores, Infinity, [{ kind }]));
  expect(lanesOf("virtual")).toEqual([1, 2, 5, 6, 16, 64]);
  expect(lanesOf("computing")).toEqual([2, 2, 2, 3, 8, 8]);
});

test("a machine with many cores runs only the batches that fit into its memory, and at least two", () => {
  const lanesOf = (kind) => [2, 8, 16, 64].map((gib) => laneCount(16, gib * 1024 ** 3, [{ kind }]));
  expect(lanesOf("virtual")).toEqual([2, 2, 5, 16]);
  expect(lanesOf("computing")).toEqual([2, 2, 5, 8]);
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
