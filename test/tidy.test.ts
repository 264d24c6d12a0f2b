/** What the source promises about itself: who may import whom, which globals are named where, how long things are. */
import { describe, expect, test } from "bun:test";
import * as fs from "node:fs";
import { basename, dirname, join } from "node:path";
import manifest from "../package.json" with { type: "json" };
import { isPlainCurrent } from "../scripts/builds/build-plain.ts";
import { isUiCurrent } from "../scripts/builds/build-ui.ts";
import { isWasmCurrent } from "../scripts/builds/build-wasm.ts";
import { BUGS } from "./planted/bugs.ts";
import { editsByFile, planted } from "./planted/planted-source.ts";
import { functionsOf, importsOf, readSource, type SourceText } from "./support/source-text.ts";
import {
  circles,
  FILE_LINES_MAX,
  fileLengthComplaints,
  folderOrder,
  FUNCTION_LINES_MAX,
  globalComplaints,
  harnessComplaints,
  importComplaints,
  importTable,
  importTableIn,
  LINE_COLUMNS_MAX,
  longFunctions,
  orderComplaints,
  skipComplaints,
  strayNotes,
  subjectComplaints,
  SUBJECTS,
  unfinishedComplaints,
  wideLines,
} from "./support/tidy-rules.ts";

const root = new URL("..", import.meta.url).pathname;

function sourcesOf(...folders: string[]): SourceText[] {
  const paths = folders.flatMap((folder) =>
    fs.existsSync(root + folder) ? [...new Bun.Glob(`${folder}/**/*.{ts,tsx}`).scanSync(root)] : [],
  );
  const own = paths.filter((path) => !path.includes("node_modules")).sort();
  return own.map((path) => readSource(path, fs.readFileSync(root + path, "utf8")));
}

const source = sourcesOf("src");
const everything = [...source, ...sourcesOf("wasm", "test", "bench")];
const files = new Set(
  ["*.md", "{bench,docs,examples,scripts,src,test,wasm}/**/*.{md,ts,tsx}"].flatMap((pattern) =>
    [...new Bun.Glob(pattern).scanSync(root)].map((path) => basename(path)),
  ),
);
/** The words that the rules look for stand in the rules and in the planted sources. */
const ABOUT_TIDINESS = new Set(["test/tidy.test.ts", "test/support/tidy-rules.ts"]);

const expectNone = (complaints: string[]): void => expect(complaints.join("\n")).toBe("");
const plant = (path: string, ...lines: string[]): SourceText =>
  readSource(path, `${lines.join("\n")}\n`);

describe("tidy", () => {
  test("there is source to look at", () => {
    expect(source.length).toBeGreaterThan(50);
    expect(source.flatMap(importsOf).length).toBeGreaterThan(200);
    expect(source.flatMap(functionsOf).length).toBeGreaterThan(500);
  });

  test("every import is one that its folder may make", () => {
    expectNone(source.flatMap(importComplaints));
  });

  test("src/README.md says of each folder what it may import", () => {
    expect(importTableIn(fs.readFileSync(`${root}src/README.md`, "utf8"))).toEqual(importTable());
  });

  test("inside cluster, http, client, backup and cli a folder imports only those below it", () => {
    const order = folderOrder(fs.readFileSync(`${root}src/README.md`, "utf8"));
    expect(order.length).toBeGreaterThan(30);
    expectNone(source.flatMap((file) => orderComplaints(file, order)));
  });

  test("cluster has the eight subjects of src/README.md, and each imports only those before it", () => {
    const readme = fs.readFileSync(`${root}src/README.md`, "utf8");
    const explained = [...readme.matchAll(/^\d\. \*\*`([\w-]+)\/`/gm)].map(([, name]) => name);
    const entries = fs.readdirSync(`${root}src/cluster`, { withFileTypes: true });
    const folders = entries.filter((entry) => entry.isDirectory()).map(({ name }) => name);
    expect(explained).toEqual(SUBJECTS);
    expect(folders.sort()).toEqual(SUBJECTS.toSorted());
    expectNone(source.flatMap(subjectComplaints));
  });

  test("the harness imports only the source, and benches and scripts import no other test code", () => {
    expectNone([...everything, ...sourcesOf("scripts")].flatMap(harnessComplaints));
  });

  test("no file reaches itself through its imports", () => {
    expectNone(circles(source));
  });

  test("the schemas that only the OpenAPI document needs are loaded with it, and not at a start", () => {
    const lazy =
      /\/(openapi(-operations)?|(admin|key)-schemas|live-api|reports|scaling|findings|recovery-points|restore-report)\.ts$/;
    const isLazy = (path: string): boolean =>
      /^src\/(administration|http|http\/api)$/.test(dirname(path)) && lazy.test(path);
    const loadedBy = ({ path, uncommented }: SourceText): string[] =>
      [...uncommented.matchAll(/^(?:import|export) (?!type )[^;]*? from "(\.[^"]+)"/gm)]
        .map(([, specifier]) => join(dirname(path), specifier!))
        .filter(isLazy)
        .map((target) => `${path}: import only types from ${target}`);
    expect(source.flatMap(loadedBy)).not.toEqual([]);
    expectNone(source.filter(({ path }) => !isLazy(path)).flatMap(loadedBy));
  });

  test("simulated code does not name the real world, nor the backup engine the terminal", () => {
    expectNone(source.flatMap(globalComplaints));
  });

  test(`no function is longer than ${FUNCTION_LINES_MAX} lines`, () => {
    expectNone(source.flatMap((file) => longFunctions(file, FUNCTION_LINES_MAX)));
  });

  test(`no file is longer than ${FILE_LINES_MAX} lines`, () => {
    expectNone(source.flatMap(fileLengthComplaints));
  });

  test(`no line of the source is longer than ${LINE_COLUMNS_MAX} columns`, () => {
    expectNone(source.filter(({ path }) => !path.includes(".generated.")).flatMap(wideLines));
  });

  test("comments and texts name no number and no file that a reader cannot look up", () => {
    const names = [...new Bun.Glob("{bench,docs,src,test}/**/*.md").scanSync(root)];
    const texts = names.map((path) => readSource(path, fs.readFileSync(root + path, "utf8")));
    const written = [...everything, ...sourcesOf("scripts"), ...texts].filter(
      ({ path }) =>
        !ABOUT_TIDINESS.has(path) && !/\.generated\.|^wasm|^scripts\/built-client/.test(path),
    );
    expectNone(written.flatMap((file) => strayNotes(file, files)));
  });

  test("nothing is left unfinished, and no test is narrowed or skipped", () => {
    const files = everything.filter(({ path }) => !ABOUT_TIDINESS.has(path));
    expectNone(files.flatMap(unfinishedComplaints));
  });

  test("only the harness skips tests and looks for programs", () => {
    expectNone(everything.flatMap(skipComplaints));
  });
});

describe("bugs that are planted to see that they are found (test/planted/bugs.ts)", () => {
  const transpiler = new Bun.Transpiler({ loader: "ts" });

  test.each(BUGS.map((bug) => [bug.name, bug] as const))(
    "%s fits the source, and changes the program",
    (_, bug) => {
      for (const [path, edits] of editsByFile(bug)) {
        const before = fs.readFileSync(path, "utf8");
        const after = planted(before, edits);
        expect(transpiler.transformSync(after)).not.toBe(transpiler.transformSync(before));
      }
    },
  );
});

describe("what is built and committed, for those who install from git", () => {
  test("is what the sources give now: `bun run build:plain`, `bun run setup`", () => {
    const current = { wasm: isWasmCurrent(), ui: isUiCurrent(), plain: isPlainCurrent() };
    expect(current).toEqual({ wasm: true, ui: true, plain: true });
  });

  test("leaves npm nothing to prepare, for which it would install all that is for development", () => {
    const names = Object.keys(manifest.scripts);
    const prepared = /^(pre|post)?(install|prepare|pack)$|^build$/;
    expect(names.filter((name) => prepared.test(name))).toEqual([]);
  });

  test("needs no package that npm warns of on Node 20, which docs/reference/installation.md asks for", () => {
    const isWarnedOf = (name: string): boolean => {
      const file = join(root, "node_modules", name, "package.json");
      const wanted = JSON.parse(fs.readFileSync(file, "utf8")).engines?.node;
      return wanted !== undefined && !Bun.semver.satisfies("20.9.0", wanted);
    };
    expect(Object.keys(manifest.dependencies).filter(isWarnedOf)).toEqual([]);
  });
});

describe("tidy bites", () => {
  const complaintsOn = (path: string, line: string): string[] =>
    importComplaints(plant(path, "", line));

  test.each([
    ["src/base/a.ts", 'import { x } from "../ports/disk.ts";'],
    ["src/ports/a.ts", 'import type { X } from "../kernels/kernels.ts";'],
    ["src/causality/a.ts", 'export { x } from "../storage/store.ts";'],
    ["src/quorum/a.ts", 'export * from "../http/app.ts";'],
    ["src/storage/deep/a.ts", 'const x = await import("../../bun/disk.ts");'],
    ["src/storage/a.ts", 'import "node:fs";'],
    ["src/cluster/a.ts", 'import { x } from "../storage/log/log-writer.ts";'],
    ["src/http/a.ts", 'import { x } from "../cluster/interface/clients/client-requests.ts";'],
    ["src/client/a.ts", 'import { x } from "../http/app.ts";'],
    ["src/bun/a.ts", 'import { x } from "../simulated-world/disk.ts";'],
    ["src/simulated-world/a.ts", 'import { x } from "../bun/disk.ts";'],
    ["src/simulated-world/a.ts", 'import { spawn } from "node:child_process";'],
    ["src/node.ts", 'import { BunDisk } from "./bun/disk.ts";'],
    ["src/cluster/a.ts", 'import { Hono } from "hono";'],
    ["src/backup/save/a.ts", 'import { note } from "../../cli/console/terminal.ts";'],
    ["src/backup/save/a.ts", 'import { Option } from "commander";'],
    ["src/cli/a.ts", 'import { z } from "zod";'],
    ["src/storage/a.ts", 'import { xxhash3 } from "hash-wasm";'],
    ["src/base/a.ts", 'import { x } from "../../test/support/x.ts";'],
    ["src/somewhere/a.ts", ""],
  ])("on an import: %s %s", (path, line) => {
    expect(complaintsOn(path, line)).toEqual([
      expect.stringContaining(`${path}:${line === "" ? 1 : 2}: `),
    ]);
  });

  test("on an import over several lines, and not on what only looks like one", () => {
    const spread = plant("src/base/a.ts", "import {", "  x,", '} from "../ports/disk.ts";');
    expect(importComplaints(spread)).toHaveLength(1);
    const quiet = plant(
      "src/base/a.ts",
      '// import { x } from "../ports/disk.ts";',
      "/* export * from '../ports/disk.ts' */",
      "const text = 'import \"node:fs\"';",
      'import { y } from "./b.ts";',
    );
    expect(importComplaints(quiet)).toEqual([]);
  });

  test.each([
    ["src/http/text/a.ts", 'import { x } from "../keys/b.ts";'],
    ["src/http/text/a.ts", 'import type { X } from "../app.ts";'],
    ["src/http/attic/a.ts", ""],
  ])("on an import against the order of the folders: %s %s", (path, line) => {
    const order = folderOrder("http/text/   formats\nhttp/keys/   routes\n");
    expect(orderComplaints(plant(path, line), order)).toEqual([
      expect.stringContaining(`${path}:1: `),
    ]);
    const downwards = plant("src/http/keys/a.ts", 'import { x } from "../text/b.ts";');
    expect(orderComplaints(downwards, order)).toEqual([]);
  });

  test.each([
    ["src/cluster/repair/healing/a.ts", 'import type { X } from "../../membership/layout/b.ts";'],
    ["src/cluster/peers/a.ts", 'import { x } from "../local/node/b.ts";'],
    ["src/cluster/attic/a.ts", ""],
  ])("on an import against the order of the subjects: %s %s", (path, line) => {
    expect(subjectComplaints(plant(path, line))).toEqual([expect.stringContaining(`${path}:1: `)]);
    const downwards = plant("src/cluster/links/a.ts", 'import { x } from "../keys/strong/b.ts";');
    expect(subjectComplaints(downwards)).toEqual([]);
  });

  test.each([
    ["test/harness/a.ts", "../support/b.ts"],
    ["test/harness/drills/a.ts", "../../../bench/b.ts"],
    ["test/harness/a.ts", "../../scripts/b.ts"],
    ["bench/a.ts", "../test/e2e/b.ts"],
    ["scripts/drills/a.ts", "../../test/fuzz/b.ts"],
    ["scripts/searches/a.ts", "../../test/support/b.ts"],
  ])("on an import around the harness: %s %s", (path, specifier) => {
    expect(harnessComplaints(plant(path, `import { x } from "${specifier}";`))).toHaveLength(1);
  });

  test("on a circle, however long and by types alone", () => {
    const from = (name: string, to: string): SourceText =>
      plant(`src/base/${name}.ts`, `import type { X } from "./${to}.ts";`);
    const rest = [from("b", "c"), from("c", "d")];
    expect(circles([from("a", "b"), ...rest, from("d", "b")])).toEqual([
      "src/base/b.ts -> src/base/c.ts -> src/base/d.ts -> src/base/b.ts",
    ]);
    expect(circles([from("a", "b"), ...rest])).toEqual([]);
  });

  test.each([
    "const x = Bun.hash(y);",
    "const x = Date.now();",
    "const x = new Date(0);",
    "let startMs = performance.now();",
    "setTimeout(go, 1);",
    "globalThis.setTimeout(go, 1);",
    "const x = Math.random();",
    "const id = crypto.randomUUID();",
    "await fetch(url);",
    "const text = `${process.pid}`;",
    "console.log(x);",
    "names.sort((a, b) => a.localeCompare(b));",
    "const w = new WeakRef(x);",
    "const w = new Worker(url);",
    "const s = AbortSignal.timeout(5);",
    "const slow = a / b / Date.now();",
    'const after = /[/"]/.test(x) && Date.now();',
  ])("on a global: %s", (line) => {
    expect(globalComplaints(plant("src/storage/a.ts", "", line))).toEqual([
      expect.stringContaining("src/storage/a.ts:2: names "),
    ]);
    expect(globalComplaints(plant("src/bun/a.ts", line))).toEqual([]);
  });

  test.each(["console.log(x);", "process.stderr.write(x);", "process.exit(1);", "f(Bun.argv);"])(
    "on the terminal in the backup engine: %s",
    (line) => {
      expect(globalComplaints(plant("src/backup/save/a.ts", line))).toHaveLength(1);
    },
  );

  test.each([
    "// Date.now() is banned",
    "/** setTimeout(x) and Bun.sleep */",
    'const text = "Date.now() and process.exit";',
    "const text = `performance.now() ${x} Math.random()`;",
    "const pattern = /new Date\\(/;",
    "app.fetch(request);",
    "this.process = owner;",
    "const httpDate = toDate(x);",
    "const updateDate = { isDated: true };",
  ])("not on: %s", (line) => {
    expect(globalComplaints(plant("src/storage/a.ts", line))).toEqual([]);
  });

  const body = (count: number): string[] => Array.from({ length: count }, () => "  step();");
  test.each([
    ["function long(): void {", "}"],
    ["export async function long<T extends object>(x: T, y = { z: 1 }): Promise<{ x: T }> {", "}"],
    ["function long(x: unknown): x is { y: 1 } {", "}"],
    ["function long(): { readonly a: number } | undefined {", "}"],
    ["function long(f: (x: { y: 1 }) => void): (a: number) => { b: 1 } {", "}"],
    ["const long = async (x: number): Promise<void> => {", "};"],
    ["class A {\n  private async long<T>(x: T): Promise<Map<string, T[]>> {", "  }\n}"],
    ["class A {\n  constructor(x: number) {", "  }\n}"],
    ["class A {\n  override get long(): number {", "  }\n}"],
    ["class A {\n  async *[Symbol.asyncIterator](): AsyncIterator<number> {", "  }\n}"],
    ["const a = {\n  long(x: string) {", "  },\n};"],
  ])("on a long function: %s", (head, tail) => {
    const file = (lines: number): SourceText => plant("src/a.ts", head, ...body(lines - 2), tail);
    expect(longFunctions(file(60), 60)).toEqual([]);
    expect(longFunctions(file(61), 60)).toEqual([expect.stringContaining("has 61 lines")]);
  });

  test("not on long classes, calls, blocks and types, nor on braces in text", () => {
    const quiet = [
      plant("src/a.ts", "class A {", ...body(99), "}"),
      plant("src/a.ts", "const a = {", ...body(99), "};"),
      plant("src/a.ts", "if (x) {", ...body(99), "}"),
      plant("src/a.ts", "for (const x of y) {", ...body(99), "}"),
      plant("src/a.ts", "interface A {", "  call(x: number): void;", ...body(99), "}"),
      plant("src/a.ts", "declare function f(): void;", "type A = {", ...body(99), "};"),
      plant(
        "src/a.ts",
        "function f(): void {",
        '  g("}{", `{${x}{`, /[{]/, `${`${a}`}`); // {',
        "}",
        ...body(99),
      ),
    ];
    expect(quiet.flatMap((file) => longFunctions(file, 60))).toEqual([]);
  });

  test("on a long file", () => {
    expect(fileLengthComplaints(plant("src/a.ts", ...body(700)))).toEqual([]);
    expect(fileLengthComplaints(plant("src/a.ts", ...body(701)))).toHaveLength(1);
  });

  test("on a long line, also of a comment", () => {
    const wide = (columns: number): SourceText =>
      plant("src/a.ts", "", `// ${"x".repeat(columns - 3)}`);
    expect(wideLines(wide(120))).toEqual([]);
    expect(wideLines(wide(121))).toEqual(["src/a.ts:2: has 121 columns, at most 120"]);
  });

  test.each([
    "// (R42)",
    "/** D4: so */",
    "// row 107",
    "// S99: so",
    'const text = "see C12g";',
    "// NOWHERE.md",
    "// `gone/away.ts`",
  ])("on a note that leads nowhere: %s", (line) => {
    expect(strayNotes(plant("src/a.ts", "", line), new Set(["rules.md"]))).toEqual([
      expect.stringContaining("src/a.ts:2: "),
    ]);
  });

  test("not on a page that is there, nor on what only looks like such a number", () => {
    const quiet = plant(
      "src/a.ts",
      "// (proven absence) docs/internals/rules.md, S1, L2, n1, SHA256, 3 rows",
    );
    expect(strayNotes(quiet, new Set(["rules.md"]))).toEqual([]);
  });

  test.each([
    "// TODO: later",
    "/* FIXME */",
    "const XXX = 1;",
    "test.only(x);",
    "describe.skip(x);",
    "it . todo(x);",
  ])("on what is unfinished: %s", (line) => {
    expect(unfinishedComplaints(plant("test/a.test.ts", line))).toHaveLength(1);
  });

  test.each([
    "describe.skipIf(a)(x);",
    "test.concurrent.skip(x);",
    "test.if(isLinux)(x);",
    'if (!Bun.which("zsh")) return;',
  ])("on a skip that bypasses the harness: %s", (line) => {
    expect(skipComplaints(plant("test/a.test.ts", line))).toHaveLength(1);
  });

  test("not on honest code that sounds alike", () => {
    const quiet = plant(
      "test/a.test.ts",
      "iterator.skip(3);",
      "testUnless(lackingProc())(x);",
      "const method = 1; // methodology",
    );
    expect(unfinishedComplaints(quiet)).toEqual([]);
  });
});
