/** The test runner, on small projects that these tests write. */
// Needs real time.
import { describe, expect, test } from "bun:test";
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import manifest from "../../../package.json" with { type: "json" };
import { ROOT } from "../../harness/pages.ts";
import { withDirectory } from "../../harness/node-process.ts";
import { EXCUSES } from "../../harness/excuses.ts";

type Files = Readonly<Record<string, string>>;

const TESTS = `import { test } from "bun:test";
test("passes", () => {});
test.skipIf(true)("is <skipped>", () => {});
`;

/**
 * Runs a project with `files`, each test file as a batch. A file whose name has a kind of batch gets that kind.
 * Returns the lines after the progress, and the exit code.
 */
async function endOfRun(files: Files, options = "{}"): Promise<(string | number)[]> {
  let end: (string | number)[] = [];
  await withDirectory(async (directory) => {
    const { types, format, lint } = manifest.scripts;
    const folders = ["src", "wasm", "bench", "scripts", "examples"];
    const all = {
      "package.json": JSON.stringify({ scripts: { types, format, lint } }),
      "tsconfig.json": JSON.stringify({ compilerOptions: { types: [] }, include: ["src"] }),
      "scripts/lint.json": '{ "rules": { "no-debugger": "error" } }\n',
      "test/one.test.ts": TESTS,
      ...Object.fromEntries(folders.map((folder) => [`${folder}/one.ts`, "export {};\n"])),
      ...files,
    };
    for (const [path, text] of Object.entries(all)) {
      mkdirSync(dirname(join(directory, path)), { recursive: true });
      writeFileSync(join(directory, path), text);
    }
    symlinkSync(join(ROOT, "node_modules"), join(directory, "node_modules"));
    const batches = Object.keys(all)
      .filter((path) => path.endsWith(".test.ts"))
      .map((path) => ({
        files: [path],
        seconds: 1,
        kind: /virtual|waiting|alone/.exec(path)?.[0] ?? "computing",
      }));
    const program = `import { runTests } from ${JSON.stringify(join(ROOT, "scripts/test-run/test-run.ts"))};
      const run = { directory: ".", skips: "any", lanes: 2, batches: ${JSON.stringify(batches)}, ...${options} };
      process.exitCode = (await runTests(run)).exitCode;`;
    const { exitCode, stdout } = Bun.spawnSync([process.execPath, "-e", program], {
      cwd: directory,
      env: { ...process.env, BUN_BE_BUN: "1" },
    });
    const lines = stdout.toString().trim().split("\n");
    const closing = lines.slice(lines.findLastIndex((line) => /^ ?\d+:\d\d +\d+ %/.test(line)) + 1);
    end = [...closing.filter((line) => !/^$|^The run took/.test(line)), exitCode];
  });
  return end;
}

const SKIPPED = ["Skipped:", "  test/one.test.ts: is <skipped>"];
const failing = (failure: string) => [
  ...SKIPPED,
  "Failed:",
  `  ${failure}`,
  "1 passed, 1 failed, 1 skipped",
  1,
];

describe("the test command", () => {
  test("ends with the skipped tests and the closing line", async () => {
    const end = await endOfRun({}, "{ hasChecks: true }");
    expect(end).toEqual([...SKIPPED, "1 passed, 0 failed, 1 skipped", 0]);
  });

  test.each([
    ["types", 'export const count: number = "one";\n'],
    ["format --check", "export const count   = 1;\n"],
    ["lint", "debugger;\n"],
  ])("fails, and still runs the tests, when the check %s fails", async (check, source) => {
    const end = await endOfRun({ "src/one.ts": source }, "{ hasChecks: true }");
    expect(end).toEqual(failing(`bun run ${check}`));
  });

  test.each([
    [
      "the build fails",
      '{ prepare: () => Promise.reject(new Error("no")) }',
      "the build of",
      ["Errors:", "  error: no"],
    ],
    ["no file is selected", "{ batches: [] }", "no test file", []],
  ])("fails when %s", async (_, options, words, errors) => {
    const end = await endOfRun({}, options);
    expect(end).toEqual([
      ...errors,
      "Failed:",
      expect.stringContaining(words),
      "0 passed, 1 failed, 0 skipped",
      1,
    ]);
  });

  test("in CI, fails a skip unless its reason is listed", async () => {
    const source = `import { describeUnless, testUnless } from ${JSON.stringify(join(ROOT, "test/harness/skips.ts"))};
      ${TESTS}
      testUnless("needs caddy")("proxies", () => {});
      describeUnless("${EXCUSES.mounts}")("a disk", () => test("fills", () => {}));`;
    expect(await endOfRun({ "test/one.test.ts": source }, '{ skips: "listed" }')).toEqual([
      "Skipped:",
      expect.stringContaining("> fills"),
      "Failed:",
      expect.stringContaining("is <skipped>: TEST_SKIPS=listed forbids"),
      expect.stringContaining("needs caddy): TEST_SKIPS=listed forbids"),
      "1 passed, 2 failed, 1 skipped",
      1,
    ]);
  });

  test("fails when every test is skipped", async () => {
    const end = await endOfRun({ "test/one.test.ts": TESTS.replace(/^test\(.*\n/m, "") });
    expect(end.slice(-3)).toEqual(["  every test was skipped", "0 passed, 1 failed, 1 skipped", 1]);
  });

  test.each([
    [
      "has a failing test",
      'test("is wrong", () => expect(1).toBe(2));',
      "is wrong",
      ["Errors:", "  error: expect(received).toBe(expected)", "  Received: 1"],
    ],
    [
      "throws while it is loaded",
      'throw new Error("broken");',
      "(unhandled error)",
      ["Errors:", "  error: broken"],
    ],
    ["has no test", "", "the file ran no test", []],
    ["ends its process", "process.exit(0);", "the process ended with 0 before its report", []],
  ])("names a file that %s", async (_, source, failure, errors) => {
    const end = await endOfRun({ "test/waiting.test.ts": source });
    expect(end).toEqual([...errors, ...failing(`test/waiting.test.ts: ${failure}`)]);
  });

  test("runs a waiting batch beside the others, each with ports of its own", async () => {
    // Each of the three files ends only after all have started, and names its lane.
    const meeting = `import { readdirSync } from "node:fs";
test("meets the other files", async () => {
  await Bun.write(\`lanes/\${process.env.TEST_LANE}\`, "");
  while (readdirSync("lanes").length < 3) await Bun.sleep(10);
});
`;
    const names = ["one", "two", "waiting"];
    const files = Object.fromEntries(names.map((name) => [`test/${name}.test.ts`, meeting]));
    expect(await endOfRun(files)).toEqual(["3 passed, 0 failed, 0 skipped", 0]);
  });

  test.each([
    ["setTimeout", "setTimeout(() => {}, 1)"],
    ["sleep", "Bun.sleep(1)"],
    ["serve", "Bun.serve({ port: 0, fetch() {} })"],
    ["listen", 'require("node:net").createServer().listen(0, "127.0.0.1")'],
    ["spawn", 'Bun.spawn(["true"])'],
  ])("fails a virtual test that calls %s, even if it catches the error", async (name, call) => {
    const source = `test("waits", async () => { try { await ${call}; } catch {} });`;
    expect(await endOfRun({ "test/virtual.test.ts": source })).toEqual([
      "Errors:",
      expect.stringContaining(`Cannot call ${name} on the virtual clock`),
      ...failing("test/virtual.test.ts: waits"),
    ]);
  });

  test("starts a batch that runs alone after all others have ended", async () => {
    // The pause leaves time for a start that is too early.
    const files = {
      "test/alone.test.ts": `test("follows", async () => expect(await Bun.file("ended").exists()).toBe(true));`,
      "test/one.test.ts": `test("ends", () => Bun.sleep(1000).then(() => Bun.write("ended", "yes")));`,
    };
    expect(await endOfRun(files)).toEqual(["2 passed, 0 failed, 0 skipped", 0]);
  });
});
