/** `bun run test` and `bun run quick`, on small projects that these tests write. */
import { describe, expect, test } from "bun:test";
import { existsSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import manifest from "../../package.json" with { type: "json" };
import { quickFiles, SLOW } from "../../scripts/quick.ts";
import { laneCount, ROOT } from "../../scripts/test.ts";
import { WAITING_FILES } from "../../scripts/waiting-files.ts";
import { withDirectory } from "./node-process.ts";

type Files = Readonly<Record<string, string>>;

function writeFiles(directory: string, files: Files): void {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), text);
  }
}

const TESTS = `import { test } from "bun:test";
test("passes", () => {});
test.skipIf(true)("is skipped", () => {});
`;

/** Runs this project's checks and one test file in a project with `files`. Returns the last lines and the exit code. */
async function endOfRun(files: Files, build = "undefined"): Promise<(string | number)[]> {
  let end: (string | number)[] = [];
  await withDirectory(async (directory) => {
    const { types, format, lint } = manifest.scripts;
    const empty = "export {};\n";
    const folders = ["src", "wasm", "bench", "scripts", "examples"];
    writeFiles(directory, {
      "package.json": JSON.stringify({ scripts: { types, format, lint } }),
      "tsconfig.json": JSON.stringify({ compilerOptions: { types: [] }, include: ["src"] }),
      "scripts/lint.json": '{ "rules": { "no-debugger": "error" } }\n',
      "test/one.test.ts": TESTS,
      ...Object.fromEntries(folders.map((folder) => [`${folder}/one.ts`, empty])),
      ...files,
    });
    symlinkSync(join(ROOT, "node_modules"), join(directory, "node_modules"));
    // A test file with "waits" in its name runs in the lane of the waiting files.
    const waitingFiles = Object.keys(files).filter((path) => path.includes("waits"));
    const program = `import { checkAndTest } from ${JSON.stringify(join(ROOT, "scripts/test.ts"))};
      const run = { directory: ".", filters: [], isParallel: true, buildProgram: ${build} };
      process.exitCode = await checkAndTest({ ...run, waitingFiles: ${JSON.stringify(waitingFiles)} });`;
    const { exitCode, stdout } = Bun.spawnSync([process.execPath, "-e", program], {
      cwd: directory,
      env: { ...process.env, BUN_BE_BUN: "1", BUN_TEST_WORKER_ID: undefined },
    });
    const lines = stdout.toString().trim().split("\n");
    end = [...lines.filter((line) => line.startsWith("The check")), ...lines.slice(-2), exitCode];
  });
  return end;
}

describe("the test command", () => {
  test("ends with the number of skipped tests and the closing line", async () => {
    expect(await endOfRun({})).toEqual(["1 skipped", "1 passed, 0 failed", 0]);
  });

  test.each([
    ["types", 'export const count: number = "one";\n'],
    ["format", "export const count   = 1;\n"],
    ["lint", "debugger;\n"],
  ])("fails, and still runs the tests, when the check %s fails", async (check, source) => {
    expect(await endOfRun({ "src/one.ts": source })).toEqual([
      expect.stringContaining(`"${check}" failed`),
      "1 skipped",
      "1 passed, 1 failed",
      1,
    ]);
  });

  test("counts a failed build as a failure", async () => {
    const build = '() => Promise.reject(new Error("no executable"))';
    expect(await endOfRun({}, build)).toEqual(["0 skipped", "0 passed, 1 failed", 1]);
  });

  test("runs each waiting file once, beside the other files and with ports of its own", async () => {
    // Each of the two files ends only after the other one has started.
    const meeting = (own: string, other: string, isLaneZero: boolean): string =>
      `import { expect, test } from "bun:test";
test("meets the other file", async () => {
  await Bun.write("${own}", "");
  while (!(await Bun.file("${other}").exists())) await Bun.sleep(10);
  const { BUN_TEST_WORKER_ID = 0, TEST_LANES } = process.env;
  expect(BUN_TEST_WORKER_ID % TEST_LANES === 0).toBe(${isLaneZero});
});
`;
    const files = {
      "test/two.test.ts": meeting("two", "waits", false),
      "test/waits.test.ts": meeting("waits", "two", true),
      "test/waits-too.test.ts": TESTS,
    };
    expect(await endOfRun(files)).toEqual(["2 skipped", "4 passed, 0 failed", 0]);
  });

  test.each([
    ["fails", 'throw new Error("broken");\n'],
    ["ends the process without a summary", "process.exit(0);\n"],
  ])("fails when a waiting file %s", async (_, source) => {
    const end = await endOfRun({ "test/waits.test.ts": source });
    expect(end).toEqual(["1 skipped", "1 passed, 1 failed", 1]);
  });

  test("lists only files that exist as waiting", () => {
    expect(WAITING_FILES.filter((path) => !existsSync(join(ROOT, path)))).toEqual([]);
  });

  test("uses half of the cores, at least two and at most eight", () => {
    expect([1, 2, 5, 6, 16, 64].map(laneCount)).toEqual([2, 2, 2, 3, 8, 8]);
  });
});

describe("the quick command", () => {
  test("takes new files of mirrored folders unless they are slow or start a process", async () => {
    await withDirectory(async (directory) => {
      writeFiles(directory, {
        "src/ring/ring.ts": "",
        "src/simulator/run.ts": "",
        "test/ring/deep/new.test.ts": "",
        "test/ring/helper.ts": "",
        "test/ring/spawns.test.ts": 'Bun.spawnSync(["true"]);',
        "test/ring/commands.test.ts": 'await hutch(["status"]);',
        "test/simulator/listed.test.ts": "",
        "test/backup/no-twin.test.ts": "",
      });
      expect(quickFiles(directory)).toEqual(["test/tidy.test.ts", "test/ring/deep/new.test.ts"]);
    });
  });

  test("lists only paths that exist as slow", () => {
    expect(SLOW.filter((path) => !existsSync(join(ROOT, path)))).toEqual([]);
  });
});
