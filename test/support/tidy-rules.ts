/**
 * The rules that `test/tidy.test.ts` holds the source to, as functions from sources to complaints ("file:line: what").
 * What each folder may know is the table of `src/README.md`.
 */
import { INVARIANTS } from "../../src/cli/sim/sim-words.ts";
import { functionsOf, importsOf, lineAt, type SourceText } from "./source-text.ts";

export const FUNCTION_LINES_MAX = 70;
export const FILE_LINES_MAX = 700;
export const LINE_COLUMNS_MAX = 120;

interface FolderRule {
  /** Folders of `src`; a path with `.ts` allows that one file of a folder; "*" allows all. */
  readonly folders: readonly string[];
  readonly packages?: readonly string[];
}

const CORE = ["base", "kernels", "ports", "causality", "ring", "merkle", "gossip", "quorum"];
const RUNTIME = ["bun:*", "node:*"];

const FOLDERS: Readonly<Record<string, FolderRule>> = {
  base: { folders: [] },
  kernels: { folders: ["base"], packages: ["hash-wasm"] },
  ports: { folders: ["base"] },
  causality: { folders: ["base", "kernels"] },
  ring: { folders: ["base", "kernels"] },
  merkle: { folders: ["base", "kernels"] },
  gossip: { folders: ["base", "kernels"] },
  quorum: { folders: ["base", "causality"] },
  administration: { folders: ["base", "causality", "quorum"], packages: ["zod"] },
  storage: { folders: ["base", "kernels", "ports"] },
  redis: {
    folders: ["base", "ports", "quorum", "administration"],
    packages: ["hash-wasm", "luaparse"],
  },
  cluster: { folders: [...CORE, "administration", "redis", "storage/store.ts"] },
  records: { folders: ["base", "redis"], packages: ["csv-parse/sync", "hash-wasm"] },
  http: {
    folders: ["base", "ports", "causality", "quorum", "administration", "records", "redis"],
    packages: ["hono", "hono/*", "zod", "@hono/zod-validator"],
  },
  client: {
    folders: ["base", "causality"],
    // Their types only: `test/client/build.test.ts` holds that the bundle imports nothing.
    packages: ["node:http", "node:https", "node:net", "node:stream"],
  },
  // Of the client only what applications import of it: it stays a file of its own.
  adapters: { folders: ["base", "client/index.ts"] },
  // Of `http` only what loads no route: it has to start without the modules of a node.
  sidecar: {
    folders: [
      ...["base", "ports", "client", "http/gate/guard.ts", "http/gate/cors.ts"],
      ...["http/request/request-context.ts", "http/text/problem.ts", "http/text/query.ts"],
      ...["http/observe/slow-requests.ts", "http/request/http-counters.ts"],
      ...["http/request/body-reader.ts", "http/request/large-answers.ts", "http/request/limits.ts"],
      ...["http/exchange/late-body.ts", "http/text/accept.ts", "http/text/event-stream.ts"],
      ...["http/gate/held-refusals.ts", "http/request/growing-body.ts"],
    ],
  },
  config: { folders: ["base"], packages: ["zod"] },
  bun: {
    folders: ["base", "ports", "kernels", "storage"],
    packages: ["@logtape/logtape", ...RUNTIME],
  },
  // The one thing that makes a synchronous loop possible is `drainMicrotasks` of `bun:jsc`.
  "simulated-world": { folders: ["base", "ports"], packages: ["bun:jsc"] },
  checkers: { folders: ["base", "causality"] },
  simulator: { folders: ["*"], packages: ["zod"] },
  // Raw sockets and the clock: real load on a real server.
  load: { folders: ["base"] },
  // Neither `cli` nor commander: it reads no options.
  backup: {
    folders: [
      ...["base", "causality", "quorum", "administration", "client", "storage", "bun"],
      ...["http/text/problem.ts", "cluster/keys/large/large-values.ts"],
      "cluster/peers/pacing/for-each-concurrently.ts",
    ],
    packages: ["aws4fetch", ...RUNTIME],
  },
  cli: { folders: ["*"], packages: ["commander", ...RUNTIME] },
  // Of the rest only what the answers of a node look like.
  ui: {
    folders: [
      "base",
      "client",
      "http/api/live-api.ts",
      "administration/reports.ts",
      "administration/scaling.ts",
    ],
    packages: ["diff", "preact", "preact/*", "uplot"],
  },
  // The composition root takes ports: it knows neither world.
  node: {
    folders: [
      ...["base", "kernels", "ports", "ring", "gossip", "quorum", "administration"],
      ...["causality", "redis", "storage", "cluster", "http", "config"],
    ],
  },
  index: { folders: ["*"] },
};

/** Names of the real world, outside of the folders that are allowed to speak of it. */
const BANNED: readonly (readonly [name: string, pattern: RegExp])[] = [
  ["Bun", /(?<![.\w$])Bun\b/g],
  ["Date", /(?<![.\w$])Date\b/g],
  ["performance", /(?<![.\w$])performance\b/g],
  ["a timer", /(?<![\w$])(?:setTimeout|setInterval|setImmediate)\b/g],
  ["Math.random", /\bMath\s*\.\s*random\b/g],
  ["crypto", /(?<![.\w$])crypto\b/g],
  ["fetch", /(?<![.\w$])fetch\s*\(/g],
  ["process", /(?<![.\w$])process\b/g],
  ["console", /(?<![.\w$])console\b/g],
  ["Worker", /\bnew\s+Worker\b/g],
  ["localeCompare", /\blocaleCompare\b|\btoLocale\w+|(?<![.\w$])Intl\b/g],
  ["WeakRef", /\b(?:WeakRef|FinalizationRegistry)\b/g],
  ["AbortSignal.timeout", /\bAbortSignal\s*\.\s*timeout\b/g],
];
const REAL_WORLD = new Set(["bun", "cli", "load", "ui"]);
/** They hand the world to what runs in browsers and edge workers, and to what runs inside of Next.js. */
const REAL_WORLD_FILES = new Set([
  "src/client/platform/web-platform.ts",
  "src/client/platform/trust.ts",
  "src/client/platform/runtime.ts",
  "src/adapters/next/world.ts",
]);
/** The backup engine leaves these to the commands. */
const TERMINAL =
  /(?<![.\w$])console\b|\b(?:process|Bun)\s*\.\s*(?:std(?:in|out|err)|argv|exit\w*)\b/g;
/** It writes and reads instants, and never asks what time it is. */
const FILE_OF_DATES = "src/base/text/dates.ts";
/** The same names inside a browser or a test would be fine; these two are fine nowhere in `src`. */
const UNFINISHED = /\b(?:TODO|FIXME|XXX)\b/g;
const NARROWED = /\b(?:test|describe|it)\s*\.\s*(?:only|skip|todo)\b/g;
const CONDITIONAL =
  /\b(?:skipIf|todoIf|failingIf|xtest|xit|xdescribe)\b|\.\s*(?:if\s*\(|(?:concurrent|serial)\s*\.\s*(?:skip|todo)\b)/g;
const PROGRAM_SEARCH = /\bwhich\s*\(/g;
/** The second one links the shell's tools into an empty `PATH`, and fails if one is missing. */
const PROGRAM_SEARCHERS = ["test/harness/prerequisites.ts", "test/e2e/install/other-machine.ts"];

/** `x` of `src/x/...`; files right in `src` have a rule of their own name or belong to the composition root. */
export function folderOf(path: string): string {
  const part = path.split("/")[1] ?? "";
  if (!part.endsWith(".ts")) return part;
  const name = part.slice(0, -".ts".length);
  return name in FOLDERS ? name : "node";
}

/** By folder, the others of which it may import something; those that may import anything are left out. */
export function importTable(): Readonly<Record<string, readonly string[]>> {
  const ruled = Object.entries(FOLDERS).filter(([, { folders }]) => !folders.includes("*"));
  const names = (folders: readonly string[]) => folders.map((path) => path.split("/")[0]!);
  return Object.fromEntries(ruled.map(([folder, rule]) => [folder, sorted(names(rule.folders))]));
}

/** The same as the table of `src/README.md` has it. */
export function importTableIn(readme: string): Readonly<Record<string, readonly string[]>> {
  const named = (cell: string): string[] =>
    [...cell.matchAll(/`([\w-]+)`/g)].map(([, name]) => name!);
  const rows = [...readme.matchAll(/^\| (`.+?) +\| (.+?) +\|$/gm)].filter(
    ([, , cell]) => cell !== "anything",
  );
  return Object.fromEntries(
    rows.flatMap(([, folders, cell]) => named(folders!).map((one) => [one, sorted(named(cell!))])),
  );
}

const sorted = (names: readonly string[]): string[] => [...new Set(names)].sort();

export function importComplaints(source: SourceText): string[] {
  const folder = folderOf(source.path);
  const rule = FOLDERS[folder];
  if (rule === undefined)
    return [`${source.path}:1: the folder "${folder}" is not in the import table`];
  const complaints: string[] = [];
  for (const { specifier, line } of importsOf(source)) {
    const target = resolveImport(source.path, specifier);
    const isAllowed =
      target === undefined ? allowsPackage(rule, specifier) : allowsPath(rule, folder, target);
    if (!isAllowed)
      complaints.push(`${source.path}:${line}: ${folder} may not import "${specifier}"`);
  }
  return complaints;
}

/** The suites that `scripts/searches` runs with further seeds. */
const SEARCHED_SUITES = /^test\/(?:fuzz|planted|ring\/model|simulator\/metamorphic)\//;

/** Imports of tests, benches or scripts by the harness, and imports of other test code by benches and scripts. */
export function harnessComplaints(source: SourceText): string[] {
  const { path } = source;
  if (!/^(?:test\/harness|bench|scripts)\//.test(path)) return [];
  const closed = path.startsWith("test/") ? /^(?:test|bench|scripts)\// : /^test\//;
  return importsOf(source).flatMap(({ specifier, line }) => {
    const target = resolveImport(path, specifier) ?? "";
    if (!closed.test(target) || target.startsWith("test/harness/")) return [];
    if (path.startsWith("scripts/searches/") && SEARCHED_SUITES.test(target)) return [];
    return [`${path}:${line}: may not import "${specifier}"; shared code belongs in test/harness`];
  });
}

/** The path of a relative import from the root of the repository, or `undefined` for a package. */
function resolveImport(path: string, specifier: string): string | undefined {
  if (!specifier.startsWith(".")) return undefined;
  const parts = path.split("/").slice(0, -1);
  for (const part of specifier.split("/")) {
    if (part === "..") parts.pop();
    else if (part !== ".") parts.push(part);
  }
  return parts.join("/");
}

function allowsPackage(rule: FolderRule, specifier: string): boolean {
  return (rule.packages ?? []).some((allowed) =>
    allowed.endsWith("*") ? specifier.startsWith(allowed.slice(0, -1)) : specifier === allowed,
  );
}

function allowsPath(rule: FolderRule, folder: string, target: string): boolean {
  if (!target.startsWith("src/"))
    return folder === "kernels" ? target.startsWith("wasm/") : target === "package.json";
  const targetFolder = folderOf(target);
  if (targetFolder === folder || rule.folders.includes("*")) return true;
  return rule.folders.includes(targetFolder) || rule.folders.includes(target.slice("src/".length));
}

/** The subjects of `src/cluster`. Each imports only those before it. */
export const SUBJECTS = [
  "peers",
  "local",
  "keys",
  "repair",
  "membership",
  "whole-buckets",
  "interface",
  "links",
];

/** Files of `src/cluster` in a ninth subject, and imports of a later subject. */
export function subjectComplaints(source: SourceText): string[] {
  const subjectOf = (path = ""): string | undefined => /^src\/cluster\/([^/]+)\//.exec(path)?.[1];
  const own = subjectOf(source.path);
  if (own === undefined) return [];
  if (!SUBJECTS.includes(own)) return [`${source.path}:1: ${own}/ is none of the eight subjects`];
  const later = SUBJECTS.slice(SUBJECTS.indexOf(own) + 1);
  return importsOf(source)
    .filter(({ specifier }) =>
      later.includes(subjectOf(resolveImport(source.path, specifier)) ?? ""),
    )
    .map(
      ({ specifier, line }) =>
        `${source.path}:${line}: "${specifier}" is of a subject after ${own}/`,
    );
}

/** The folders inside `cluster`, `http`, `client`, `backup` and `cli` from the ground up, as `src/README.md` lists them. */
export function folderOrder(readme: string): readonly string[] {
  return [...readme.matchAll(/^((?:cluster|http|client|backup|cli)\/[\w/-]+)\/ /gm)].map(
    ([, folder]) => folder!,
  );
}

/** Imports of a folder that stands above the file's own, and folders that the list has not got. */
export function orderComplaints(source: SourceText, order: readonly string[]): string[] {
  const own = innerFolderOf(source.path);
  if (own === undefined) return [];
  if (!order.includes(own)) return [`${source.path}:1: src/README.md does not list ${own}/`];
  return importsOf(source).flatMap(({ specifier, line }) => {
    const target = resolveImport(source.path, specifier);
    if (target === undefined || folderOf(target) !== folderOf(source.path)) return [];
    // Files beside the folders put them together: nobody below knows them.
    const folder = innerFolderOf(target);
    const isBelow = folder !== undefined && order.indexOf(folder) <= order.indexOf(own);
    return isBelow ? [] : [`${source.path}:${line}: "${specifier}" stands above ${own}/`];
  });
}

/** `cluster/peers/sealed` for a file there; `undefined` for files beside such folders, and elsewhere. */
function innerFolderOf(path: string): string | undefined {
  return /^src\/((?:cluster|http|client|backup|cli)\/.+)\/[^/]+$/.exec(path)?.[1];
}

/** Each way on which a file reaches itself through its imports. */
export function circles(sources: readonly SourceText[]): string[] {
  const targets = new Map(
    sources.map((source) => [
      source.path,
      importsOf(source).map(({ specifier }) => resolveImport(source.path, specifier)),
    ]),
  );
  const found: string[] = [];
  const done = new Set<string>();
  const way: string[] = [];
  const visit = (path: string): void => {
    const start = way.indexOf(path);
    if (start >= 0) found.push([...way.slice(start), path].join(" -> "));
    if (start >= 0 || done.has(path)) return;
    way.push(path);
    for (const target of targets.get(path) ?? []) if (target !== undefined) visit(target);
    way.pop();
    done.add(path);
  };
  for (const path of targets.keys()) visit(path);
  return found;
}

export function globalComplaints(source: SourceText): string[] {
  if (folderOf(source.path) === "backup")
    return hits(
      source.path,
      source.code,
      TERMINAL,
      "names the terminal; tell the observer instead",
    );
  if (REAL_WORLD.has(folderOf(source.path)) || REAL_WORLD_FILES.has(source.path)) return [];
  const isOfDates = source.path === FILE_OF_DATES;
  return BANNED.filter(([name]) => !isOfDates || name !== "Date").flatMap(([name, pattern]) =>
    hits(source.path, source.code, pattern, `names ${name}; take a port or an argument instead`),
  );
}

export function unfinishedComplaints(source: SourceText): string[] {
  const words = hits(source.path, source.raw, UNFINISHED, "is marked as unfinished");
  return [...words, ...hits(source.path, source.code, NARROWED, "runs only a part of the tests")];
}

/** A test that skips or looks for a program by itself could pass unseen without that program. */
export function skipComplaints({ path, code }: SourceText): string[] {
  if (!path.startsWith("test/") || path === "test/harness/skips.ts") return [];
  const skips = hits(path, code, CONDITIONAL, "skips by itself; use test/harness/skips.ts");
  if (PROGRAM_SEARCHERS.includes(path)) return skips;
  return [
    ...skips,
    ...hits(path, code, PROGRAM_SEARCH, "looks for a program; use test/harness/prerequisites.ts"),
  ];
}

function hits(path: string, text: string, pattern: RegExp, what: string): string[] {
  return [...text.matchAll(pattern)].map(
    (match) => `${path}:${lineAt(text, match.index)}: ${what}`,
  );
}

export function fileLengthComplaints({ path, raw }: SourceText): string[] {
  const lines = raw.split("\n").length - 1;
  if (lines <= FILE_LINES_MAX) return [];
  return [`${path}:1: has ${lines} lines, at most ${FILE_LINES_MAX}: it is more than one idea`];
}

/** Lines that are too long: comments and texts too, which the formatter leaves alone. */
export function wideLines({ path, raw }: SourceText): string[] {
  return raw
    .split("\n")
    .flatMap(({ length }, index) =>
      length <= LINE_COLUMNS_MAX
        ? []
        : [`${path}:${index + 1}: has ${length} columns, at most ${LINE_COLUMNS_MAX}`],
    );
}

/** Such as S1, which `hutch sim` explains. */
const EXPLAINED = Object.keys(INVARIANTS).join("|");
/** Numbers from lists that the repository does not hold: R42, D4, C15, S99, row 107. */
const LISTED = new RegExp(
  String.raw`(?<!%)\b(?:[RDNCQI]\d{1,2}[a-z]?|(?!(?:${EXPLAINED})\b)[SL]\d{1,2}|[Rr]ows? \d+)\b`,
  "g",
);
const FILE = /[\w-]+\.md\b|(?<=`[\w./-]*)(?<![\w.-])[\w.-]+\.tsx?(?=`)/g;

/**
 * Notes that lead nowhere: numbers of such lists, and names of pages and sources that are not among `files`. A promise has
 * a name in docs/internals/rules.md.
 */
export function strayNotes({ path, raw }: SourceText, files: ReadonlySet<string>): string[] {
  const numbers = hits(path, raw, LISTED, "has a number of a list that nobody can look up");
  const names = [...raw.matchAll(FILE)]
    .filter(([name]) => !files.has(name))
    .map(({ 0: name, index }) => `${path}:${lineAt(raw, index)}: there is no ${name}`);
  return [...numbers, ...names];
}

/** Functions with more than `linesMax` lines. */
export function longFunctions(source: SourceText, linesMax: number): string[] {
  return functionsOf(source)
    .filter(({ lines }) => lines > linesMax)
    .map(({ name, line, lines }) => `${source.path}:${line}: ${name} has ${lines} lines`);
}
