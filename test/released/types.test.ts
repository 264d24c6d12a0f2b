/**
 * Programs that import hutch pass their own type check. Several exports are TypeScript source, so they are checked with the settings of the importing
 * program. Only programs with the same imports share a run, because the types that one file loads can hide an error in another.
 */
// Needs real time.
import { describe, expect, test } from "bun:test";
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import manifest from "../../package.json" with { type: "json" };
import { withDirectory } from "../harness/node-process.ts";
import { sliced } from "../support/long-run.ts";
import { ROOT } from "../harness/pages.ts";
import { COMMITS, PREVIOUS_RELEASE, releaseOf } from "./releases.ts";

const BASE_OPTIONS = {
  strict: true,
  target: "ESNext",
  module: "Preserve",
  moduleResolution: "bundler",
  types: ["bun-types"],
  allowImportingTsExtensions: true,
  skipLibCheck: true,
  noEmit: true,
};

/** Without `lib`, TypeScript loads the DOM types. With the condition `bun`, every export resolves to its source. */
const SETTINGS: readonly (readonly [name: string, options: object])[] = [
  ["Bun's types alone", { lib: ["ESNext"] }],
  ["Bun's types and the condition bun", { lib: ["ESNext"], customConditions: ["bun"] }],
  ["the DOM types and the condition bun", { lib: ["ESNext", "DOM"], customConditions: ["bun"] }],
];

const SPECIFIERS: readonly string[] = Object.keys(manifest.exports)
  .filter((path) => !path.endsWith(".json"))
  .map((path) => join("hutch", path));

/** Checks `program` as the only file of an application that has installed this checkout. Returns the errors. */
const typeErrorsOf = (program: string, options: object): Promise<string> =>
  typeErrorsIn([{ name: "program", program }], options);

interface NamedProgram {
  readonly name: string;
  readonly program: string;
}

async function typeErrorsIn(programs: readonly NamedProgram[], options: object): Promise<string> {
  let errors = "";
  await withDirectory(async (directory) => {
    const modules = join(directory, "node_modules");
    mkdirSync(modules);
    symlinkSync(ROOT, join(modules, "hutch"));
    symlinkSync(join(ROOT, "node_modules", "bun-types"), join(modules, "bun-types"));
    const files = programs.map(({ name }) => `${name}.ts`);
    const project = { compilerOptions: { ...BASE_OPTIONS, ...options }, files };
    writeFileSync(join(directory, "tsconfig.json"), JSON.stringify(project));
    for (const { name, program } of programs) writeFileSync(join(directory, `${name}.ts`), program);
    const { exitCode, stdout, stderr } = Bun.spawnSync([process.execPath, "check"], {
      cwd: directory,
      env: { ...process.env, BUN_BE_BUN: "1" },
    });
    if (exitCode !== 0) errors = `exit code ${exitCode}\n${stdout}${stderr}`;
  });
  return errors;
}

/** `bun run types` checks the programs of all releases too, with the settings of this project. */
const RELEASED_PROGRAMS = sliced(COMMITS, [PREVIOUS_RELEASE]).map((name) => ({
  name,
  program: readFileSync(join(releaseOf(name), "program.ts"), "utf8"),
}));

/** A transpiler would leave out the imports of types. */
function importsOf({ program }: NamedProgram): string {
  const specifiers = program.match(/(?<=\b(?:from |import |import\())"[^"]+"/g);
  return [...new Set(specifiers)].sort().join();
}

describe.each(SETTINGS)("the type check with %s", (_, options) => {
  for (const programs of Map.groupBy(RELEASED_PROGRAMS, importsOf).values())
    test(`accepts the program of release ${programs.map(({ name }) => name).join(", ")}`, async () => {
      expect(await typeErrorsIn(programs, options)).toBe("");
    });
});

/** The normal run checks each export once with the condition `bun` and once without it. */
const EXPORT_SETTINGS = sliced(SETTINGS, [SETTINGS[0]!, SETTINGS[2]!]);

describe.each(EXPORT_SETTINGS)("the type check with %s", (_, options) => {
  test.each([...SPECIFIERS])("accepts a program that imports only %s", async (specifier) => {
    const program = `import * as all from "${specifier}";\nconsole.log(all);\n`;
    expect(await typeErrorsOf(program, options)).toBe("");
  });
});

test("the type check rejects a program that misuses an export", async () => {
  const program = 'import { silentLogger } from "hutch";\nsilentLogger.info(1);\n';
  expect(await typeErrorsOf(program, { lib: ["ESNext"] })).toContain("TS2345");
});

test("every patch that a release took compiles, and PatchOf checks one against a type", async () => {
  const program = `
    import { type Bucket, HutchClient, type Patch, type PatchOf, text } from "hutch/client";
    const client = new HutchClient({ urls: [] });
    interface User { name?: string; theme: "dark" | "light"; visits: number; tags: string[] }
    const users = client.bucket<User>("users");
    declare const untyped: Patch;
    declare const field: string;
    users.patch("k", { set: { theme: "dark", tags: ["a"] }, increment: { visits: 1 } });
    users.patch("k", { add: { tags: ["a"] }, remove: { tags: [field] }, delete: ["name"] });
    users.patch("k", untyped);
    users.patch("k", { set: { [field]: 1 }, delete: [field] });
    client.bucket<Record<string, number>>("b").patch("k", { increment: { tea: 1, 7: 1 }, delete: ["milk"] });
    client.bucket("b").patch("k", { set: { any: 1 }, delete: ["other"] });
    client.bucket<any>("b").patch("k", { set: { any: 1 }, delete: ["other"] });
    client.bucket("b", { codec: text() }).patch("k", { increment: { any: 1 } });
    export const count = <T>(bucket: Bucket<T>) => bucket.patch("k", { increment: 1 });
    export const pass = <T>(bucket: Bucket<T>) => bucket.patch("k", untyped);
    export const visit = <V extends { visits: number }>(b: Bucket<V>) => b.patch("k", { increment: { visits: 1 } });
    export const forward = <P extends Patch>(change: P) => users.patch("k", change);
    const held = { set: { theme: "dark" }, delete: ["name"] };
    users.patch("k", held);
    users.patch("k", { delete: ["legacyField"], set: { addedLater: 1 } });
    users.patch<{ increment: { visits: 1 } }>("k", { increment: { visits: 1 } });
    // @ts-expect-error
    users.patch("k", { set: { name: "Ann" }, incremnt: 1 });
    const checked = <const P extends Patch>(change: P & NoInfer<PatchOf<User, P>>): Patch => change;
    users.patch("k", checked({ set: { theme: "dark", tags: ["a"] }, increment: { visits: 1 } }));
    const buckets = { a: { conflicts: "lww", ttl: "2h" }, b: { cache: { bytesMax: "1MiB" } } };
    client.ensure(buckets);
    ${[
      '{ set: { nmae: "Ann" } }',
      '{ set: { name: "Ann", vists: 1 } }',
      '{ set: { theme: "blue" } }',
      "{ increment: { name: 1 } }",
      "{ add: { tags: [1] } }",
      '{ delete: ["nmae"] }',
      '{ set: { name: "Ann" }, incremnt: 1 }',
    ]
      .map((wrong) => `// @ts-expect-error\nchecked(${wrong});`)
      .join("\n")}`;
  expect(await typeErrorsOf(program, { lib: ["ESNext"], customConditions: ["bun"] })).toBe("");
});

test("a DevNode needs no redisUrl, and a node that was started with a Redis port has one", async () => {
  const program = `
    import { type DevNode, start } from "hutch/dev";
    const stop = async () => {};
    const external: DevNode = { url: "", stop, advanceClock: stop, [Symbol.asyncDispose]: stop };
    export const explicit: DevNode = { ...external, redisUrl: undefined };
    export const inferred: Awaited<ReturnType<typeof start>> = external;
    export const url: string = (await start({ redisPort: 0 })).redisUrl;
    // @ts-expect-error
    export const none: string = (await start()).redisUrl;`;
  expect(await typeErrorsOf(program, { lib: ["ESNext"], customConditions: ["bun"] })).toBe("");
});

test("wrappers of getOrSet and onReady compile, as in 0.4.0 and in 0.5.0", async () => {
  const program = `
    import { Bucket, type WatchOptions } from "hutch/client";
    declare const pages: Bucket<string>;
    type GetOrSet = Bucket<string>["getOrSet"];
    export const named: GetOrSet = (key, compute, options) => pages.getOrSet(key, compute, options);
    export const spread: GetOrSet = async (...args) => await pages.getOrSet(...args);
    export const uncached: GetOrSet = async (_key, compute) => compute();
    export const timed: GetOrSet = (key, compute) => pages.getOrSet(key, async () => await compute());
    export const typed: GetOrSet = async (_key: string, compute: () => string | Promise<string>) => compute();
    export const passed = (...args: Parameters<GetOrSet>): Promise<string> => pages.getOrSet(...args);
    export const result = (value: ReturnType<GetOrSet>): Promise<string> => value;
    export const bound: Promise<string> = pages.getOrSet.bind(pages)("k", () => "v");
    export const called: Promise<string> = pages.getOrSet.call(pages, "k", () => "v");
    export const generic = <T>(b: Bucket<T>, load: () => Promise<T>): Promise<T> => b.getOrSet("k", load);
    export const maybe = <T>(b: Bucket<T>, load: () => Promise<T | undefined>): Promise<T | undefined> => b.getOrSet("k", load);
    export const wrap = <T>(b: Bucket<T>): Bucket<T>["getOrSet"] => (key, load, options) => b.getOrSet(key, load, options);
    export class Logged<T> extends Bucket<T> {
      override getOrSet(key: string, load: () => T | Promise<T>): Promise<T> { return super.getOrSet(key, load); }
    }
    declare const find: () => Promise<string | undefined>;
    declare const themes: Bucket<{ theme: "dark" }>;
    (await themes.getOrSet("k", async () => ({ theme: "dark" }))).theme;
    (await pages.getOrSet("k", () => JSON.parse(""))).length;
    (await pages.getOrSet("k", async () => JSON.parse(""))).length;
    // @ts-expect-error
    (await pages.getOrSet("k", () => JSON.parse(""))).misspelled;
    // @ts-expect-error
    (await pages.getOrSet("k", async () => JSON.parse(""))).misspelled;
    (await pages.getOrSet("k", find))?.length;
    (await pages.getOrSet("k", () => undefined))?.length;
    (await pages.getOrSet("k", () => Math.random() ? find() : undefined))?.length;
    // @ts-expect-error
    (await pages.getOrSet("k", find)).length;
    // @ts-expect-error
    pages.getOrSet("k", () => 1);
    pages.watch({ onReady: (...args) => args[0].length });
    pages.watch({ onReady: (marker) => marker.length });
    pages.watch({ onReady: (marker = "") => marker.length });
    new Promise<void>((onReady) => pages.watch({ onReady }));
    new Promise<string>((onReady) => pages.watch({ onReady }));
    export const relay = (given: WatchOptions) => pages.watch({ onReady: (...args) => given.onReady?.(...args) });
    // @ts-expect-error
    pages.watch({ onReady: (marker: number) => marker });
  `;
  expect(await typeErrorsOf(program, { lib: ["ESNext"] })).toBe("");
});

test("each write can be repeated with the idempotency key of its error", async () => {
  const program = `
    import type { Bucket, RequestError } from "hutch/client";
    declare const counts: Bucket<number>;
    declare const error: RequestError | undefined;
    counts.put("k", 1, { idempotencyKey: error?.idempotencyKey });
    counts.add(1, { idempotencyKey: error?.idempotencyKey });
    counts.delete("k", { idempotencyKey: error?.idempotencyKey });
    counts.patch("k", { increment: 1 }, { idempotencyKey: error?.idempotencyKey });
    counts.update("k", (now = 0) => now + 1, { idempotencyKey: error?.idempotencyKey });
    counts.upload("k", new Blob([]), { idempotencyKey: error?.idempotencyKey });
    counts.batch([], { idempotencyKey: error?.idempotencyKey });`;
  expect(await typeErrorsOf(program, { lib: ["ESNext"], exactOptionalPropertyTypes: true })).toBe(
    "",
  );
});
