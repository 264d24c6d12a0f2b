/** The reference pages are what `bun run docs` writes, and they cover what the code has. */
import { expect, test } from "bun:test";
import { GENERATED_PAGES } from "../../scripts/manual/docs.ts";
import { PROPERTIES } from "../../scripts/manual/reference/bucket-properties.ts";
import { buildProgram } from "../../src/cli/program.ts";
import { BUCKET_BODY, N_MAX } from "../../src/http/admin/bucket-routes.ts";
import { LIST_LIMIT_MAX, LIST_QUERY } from "../../src/http/keys/list-routes.ts";
import { openApiDocument } from "../../src/http/openapi.ts";
import { ROUTES } from "../../src/http/routes.ts";
import { pageText, ROOT } from "../harness/pages.ts";

test.each(Object.entries(GENERATED_PAGES))("%s is what `bun run docs` writes", (path, generate) => {
  expect(pageText(path)).toBe(generate());
});

test("docs/reference/commands.md has every option that is not a setting, and every command", () => {
  const text =
    pageText("docs/reference/commands.md") +
    pageText("docs/reference/settings.md").replaceAll("| `", "`--");
  const commands = [...buildProgram().commands].filter((command) => command.name() !== "dev");
  for (const command of commands) {
    commands.push(...command.commands);
    expect(text).toMatch(new RegExp(`^### hutch (\\w+ )?${command.name()}$`, "m"));
    for (const { long, hidden } of command.options)
      if (!hidden) expect(text).toMatch(new RegExp(`\`${long}[ \`]`));
  }
  expect(commands.length).toBeGreaterThan(60);
});

test("docs/reference/bucket-properties.md names the options of `hutch buckets set`", () => {
  const buckets = buildProgram().commands.find((command) => command.name() === "buckets")!;
  const { options } = buckets.commands.find((command) => command.name() === "set")!;
  const named = Object.values(PROPERTIES).flatMap(([text]) => text.match(/--[a-z-]+/g) ?? []);
  expect(options.map(({ long }) => long)).toEqual(expect.arrayContaining(named));
});

test("docs/reference/rest.md has every header of hutch's own that src/http names", () => {
  const forBrowsersAndProxies = ["x-accel-buffering", "x-content-type-options", "x-frame-options"];
  const openApiExtensions = ["x-role"];
  const source = [...new Bun.Glob("src/http/**/*.ts").scanSync(ROOT)]
    .filter((path) => !path.endsWith(".generated.ts"))
    .map((path) => pageText(path).toLowerCase())
    .join("");
  const names = new Set(source.match(/(?<=")x-[a-z-]+(?=")/g));
  const text = pageText("docs/reference/rest.md").toLowerCase();
  const missing = [...names].filter((name) => !text.includes(`| \`${name}`));
  expect(missing.toSorted()).toEqual([...forBrowsersAndProxies, ...openApiExtensions].toSorted());
});

test("the OpenAPI document has the fencing token of a write", () => {
  const document = openApiDocument(ROUTES);
  const response = ["paths", "/v1/kv/{bucket}/{key}", "put", "responses", "204"];
  expect(document).toHaveProperty([...response, "headers", "X-Fencing-Token", "$ref"]);
  expect(document).toHaveProperty(["components", "headers", "X-Fencing-Token", "description"]);
});

test("the schemas accept the documented page size and replication factor, and no more", () => {
  const takesLimit = (limit: number) => LIST_QUERY.safeParse({ limit: String(limit) }).success;
  const takesN = (n: number) => BUCKET_BODY.safeParse({ n }).success;
  expect([LIST_LIMIT_MAX, LIST_LIMIT_MAX + 1].map(takesLimit)).toEqual([true, false]);
  expect([N_MAX, N_MAX + 1].map(takesN)).toEqual([true, false]);
});
