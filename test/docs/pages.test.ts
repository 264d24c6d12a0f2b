/** All pages: every block with commands or code is run by a test, what is not says why, and every link leads somewhere. */
// Needs real time.
import { describe, expect, test } from "bun:test";
import { existsSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { encodeValue } from "../../src/redis/values/typed-value.ts";
import { hutch } from "../harness/node-process.ts";
import { anchorsOf, blocksOf, deadLinksOf, pageText, ROOT } from "../harness/pages.ts";

/** Which tests run the blocks of which page. */
const RUN_BY: Readonly<Record<string, readonly string[]>> = {
  "README.md": ["docs/readme.test.ts"],
  "docs/backup.md": ["docs/backup.test.ts"],
  "docs/buckets.md": ["docs/buckets.test.ts"],
  "docs/clients.md": [
    "e2e/client/client-guide.test.ts",
    "docs/beside-my-app.test.ts",
    "docs/python.test.ts",
  ],
  "docs/consistency.md": ["docs/consistency.test.ts"],
  "docs/deploy.md": ["docs/deploy.test.ts"],
  "docs/from-redis.md": ["docs/from-redis.test.ts"],
  "docs/operations.md": ["docs/operations.test.ts"],
  "docs/runbooks.md": ["docs/deploy.test.ts"],
  "docs/start.md": ["docs/readme.test.ts", "docs/beside-my-app.test.ts"],
  "docs/tenants.md": ["docs/tenants.test.ts"],
  "docs/two-data-centres.md": ["docs/two-data-centres.test.ts"],
  "docs/internals/simulator.md": ["e2e/commands/sim-command.test.ts"],
  "docs/reference/adapters.md": ["docs/from-redis.test.ts"],
  "docs/reference/autoscaling.md": ["docs/autoscaling.test.ts"],
  "docs/reference/client.md": ["e2e/client/client-guide.test.ts"],
  "docs/reference/crdts.md": ["e2e/client/merging-examples.test.ts"],
  "docs/reference/import.md": ["docs/from-redis.test.ts"],
  "docs/reference/installation.md": ["ops/install-page.test.ts"],
  "docs/reference/node-snapshots.md": ["docs/snapshots.test.ts"],
  "docs/reference/openapi.md": ["contract/openapi.test.ts"],
  "docs/reference/rest.md": ["docs/rest.test.ts"],
  "docs/reference/security.md": [
    "e2e/security/security-page.test.ts",
    "e2e/security/secure-cluster.test.ts",
  ],
  "ops/kubernetes/README.md": ["ops/install-page.test.ts"],
};
/** How many blocks of each page are not run; each says why. Lower it where one is, raise it for none that could be. */
const NOT_RUN: Readonly<Record<string, number>> = {
  "README.md": 1,
  "docs/two-data-centres.md": 1,
  "docs/internals/simulator.md": 3,
  "docs/reference/backups.md": 1,
  "docs/reference/security.md": 1,
  "ops/kubernetes/README.md": 2,
};
const CODE = ["sh", "console", "ts", "json", "python"];
/** What a block without a language must not begin a line with. */
const COMMAND = /^(\$ |curl |hutch |bun |npx |npm |kill |docker |kubectl )/;

const manual = [...new Bun.Glob("docs/**/*.md").scanSync(ROOT)].sort();
const decisions = manual.filter((page) => page.startsWith("docs/internals/decisions/"));
const pages = [
  "README.md",
  "ops/kubernetes/README.md",
  ...manual.filter((page) => !decisions.includes(page)),
];
const examples = ["", "shop/", "live-page/"].map((folder) => `examples/${folder}README.md`);
const notRunOf = (page: string) =>
  blocksOf(pageText(page)).filter(({ info }) => info.startsWith("no-run:"));

describe("every page", () => {
  test.each(pages)("%s: its blocks are run by a test that names it", (page) => {
    for (const { language, info, line, lines } of blocksOf(pageText(page))) {
      const at = `${page}:${line}`;
      if (info.startsWith("no-run:")) expect(info).toMatch(/^no-run: .{10,}/);
      else if (CODE.includes(language))
        expect(`${at} ${RUN_BY[page] ?? "nobody"}`).not.toContain("nobody");
      else
        expect(`${at} ${lines.find((each) => COMMAND.test(each)) ?? "no command"}`).toBe(
          `${at} no command`,
        );
      expect(`${at} ${info}`).toMatch(/ (|stays|stops all|no-run: .{10,})$/);
    }
    for (const path of RUN_BY[page] ?? [])
      expect(readFileSync(join(ROOT, "test", path), "utf8")).toContain(basename(page));
  });

  test("blocks that are not run are as many as were agreed on", () => {
    const counts = pages.map((page) => [page, notRunOf(page).length] as const);
    expect(Object.fromEntries(counts.filter(([, count]) => count > 0))).toEqual(NOT_RUN);
  });

  test("commands that are not run have options that there are", async () => {
    const lines = pages.flatMap((page) => notRunOf(page).flatMap((block) => block.lines));
    const commands = lines.flatMap((line) => {
      const [, command] = /^hutch (\w+)/.exec(line) ?? [];
      return command === undefined ? [] : [{ line, command }];
    });
    expect(commands.length).toBeGreaterThan(5);
    const names = [...new Set(commands.map(({ command }) => command))];
    const helps = new Map<string, string>();
    for (const name of names) {
      const { stdout } = await hutch(["help", name]);
      const isBrief = stdout.includes("--help-all");
      helps.set(name, isBrief ? (await hutch([name, "--help-all"])).stdout : stdout);
    }
    for (const { line, command } of commands)
      for (const [, option] of line.matchAll(/ (--[a-z-]+)/g))
        expect(`${option} of ${command}: ${helps.get(command)!.includes(`${option}`)}`).toBe(
          `${option} of ${command}: true`,
        );
  });

  test.each([
    ...pages,
    ...decisions,
    ...examples,
    "bench/README.md",
    "src/README.md",
    "CHANGELOG.md",
  ])("%s: every link leads somewhere", (page) => expect(deadLinksOf(ROOT, page)).toEqual([]));

  test("no guide links to the source or to a test", () => {
    const guides = pages.filter((page) => /^docs\/(?!README)[^/]+$/.test(page));
    expect(guides.filter((page) => /\]\(\.\.\/(src|test)\//.test(pageText(page)))).toEqual([]);
  });

  test("the index links to every page", () => {
    const index = pageText("docs/README.md");
    const others = pages.filter((page) => !page.endsWith("README.md"));
    expect(others.filter((page) => !index.includes(`(${page.replace("docs/", "")})`))).toEqual([]);
  });

  test("the index of decisions lists each of them once", () => {
    const entries = pageText("docs/internals/decisions/README.md").matchAll(
      /^- \[.*\]\((.*)\): /gm,
    );
    const listed = [...entries].map(([, name]) => `docs/internals/decisions/${name}`);
    expect(listed.sort()).toEqual(decisions.filter((page) => !page.endsWith("README.md")).sort());
  });
});

describe("figures", () => {
  test("docs/reference/redis.md: binary data in a collection takes four times its size, and six at most", () => {
    const growthOf = (text: string): number => {
      const list = encodeValue({ kind: "list", items: [text] });
      const hash = encodeValue({ kind: "hash", items: new Map([["f", text]]) });
      return Math.max(list.bytes.length, hash.bytes.length) / text.length;
    };
    const bytes = Array.from({ length: 256 }, (_, byte) => String.fromCharCode(byte));
    expect(pageText("docs/reference/redis.md")).toContain("four times its size,** and at most six");
    expect(growthOf(bytes.join("").repeat(16))).toBeCloseTo(4.05, 1);
    expect(Math.max(...bytes.map((byte) => growthOf(byte.repeat(4096))))).toBeCloseTo(6, 1);
  });
});

describe("links from outside the manual", () => {
  test("every page and section that src and ops name exists", () => {
    const paths = [...new Bun.Glob("{src,ops}/**/*").scanSync(ROOT)];
    const links = new Set(
      paths.flatMap((path) => pageText(path).match(/\bdocs\/[\w/-]+\.md(#[\w-]+)?/g) ?? []),
    );
    expect(links.size).toBeGreaterThan(20);
    const broken = [...links].filter((link) => {
      const [page = "", anchor] = link.split("#");
      if (!existsSync(join(ROOT, page))) return true;
      return anchor !== undefined && !anchorsOf(pageText(page)).includes(anchor);
    });
    expect(broken).toEqual([]);
  });
});
