/**
 * The examples that merge, of docs/reference/crdts.md, docs/clients.md and examples/, each run by three writers at once that have one node each: nothing that was
 * acknowledged is lost. One node alone would show nothing, for there one writer comes after the other.
 */
// Needs real time.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import worker from "../../../examples/edge-worker.ts";
import { cartsApp } from "../../../examples/hono-carts.ts";
import { HutchClient } from "../../../src/client/index.ts";
import { untilAllUp } from "../../harness/cluster-eyes.ts";
import { blocksOf, pageText, ROOT } from "../../harness/pages.ts";
import { ClusterProcess, hutch } from "../../harness/node-process.ts";

/** Whole programs start and stop here, on a machine that may be busy. */

const TURNS = 40;

/** Where many change one key at once `update` may give up, and has changed nothing then. Also part of the programs below. */
function surely<Result>(work: () => Promise<Result>): Promise<Result> {
  return work().catch((error) => {
    if (error.code !== "precondition-failed") throw error;
    return surely(work);
  });
}

function blocksIn(page: string, language: string): string[] {
  const blocks = blocksOf(pageText(page)).filter((block) => block.language === language);
  return blocks.map(({ lines }) => lines.join("\n"));
}

/** The first block of the page makes the client of all others. */
const [client, ...merging] = blocksIn("docs/reference/crdts.md", "ts");
const withClient = (code: string): string => `${client}\n${code}`;
const examples = merging.map(withClient);
const CLIENT_PAGES = ["docs/clients.md", "docs/reference/client.md"];

/** The example that has `words`, up to where it begins to do something at once. */
function exampleWith(words: string): string {
  const found = [
    ...examples,
    ...CLIENT_PAGES.flatMap((page) => blocksIn(page, "ts")).map(withClient),
  ].filter((code) => code.includes(words));
  expect(found).toHaveLength(1);
  return found[0]!.split(/^(?:await |console\.log|const \w+ = (?:await |Object))/m)[0]!;
}

describe("by three writers with one node each", () => {
  const directory = mkdtempSync(join(tmpdir(), "hutch-merging-"));
  let cluster: ClusterProcess;
  beforeAll(async () => {
    mkdirSync(join(directory, "node_modules"));
    symlinkSync(ROOT, join(directory, "node_modules", "hutch"));
    cluster = await ClusterProcess.start(3, directory, { args: ["--partitions", "16"] });
    await untilAllUp(cluster);
  });
  afterAll(async () => {
    await cluster?.stop();
    rmSync(directory, { recursive: true, force: true });
  });

  /** Runs `code` as a program that knows one node, and gives what it prints. */
  async function run(code: string, index: number): Promise<string> {
    const path = join(directory, `${Bun.hash(code)}-${index}.ts`);
    writeFileSync(path, code.replaceAll(/http:\/\/127\.0\.0\.1:700\d/g, cluster.url(index)));
    const child = Bun.spawn([process.execPath, path], {
      env: { ...process.env, BUN_BE_BUN: "1", NO_COLOR: "1", HOSTNAME: `web-${index}` },
      stdin: "ignore",
      stdout: "pipe",
      stderr: "pipe",
    });
    const [output, errors] = await Promise.all([child.stdout.text(), child.stderr.text()]);
    expect([await child.exited, errors]).toEqual([0, ""]);
    return output.trim();
  }

  const valueOf = async (example: string, value: string, index = 0): Promise<unknown> =>
    JSON.parse(await run(`${example}\nconsole.log(JSON.stringify(${value}));`, index));

  /** All three do `work` many times, at once; then one of them tells `result`. */
  async function together(
    example: string,
    work: string,
    result: string,
    turns = TURNS,
  ): Promise<unknown> {
    const code = `${example}\n${surely}\nfor (let turn = 0; turn < ${turns}; turn++) { ${work} }`;
    await Promise.all([0, 1, 2].map((index) => run(code, index)));
    return valueOf(example, result);
  }

  test.each(examples)("on the page, %#", async (example) => {
    const [, said] = /\/\/ (.+)$/.exec(example)!;
    expect(await run(example, 0)).toBe(said!);
  });

  test("a counter has counted every hit", async () => {
    const found = await together(
      exampleWith("increment: 1 })); // 1"),
      'await hits.patch("all", { increment: 1 });',
      'await hits.get("all")',
    );
    expect(found).toBe(3 * TURNS);
  });

  test("a set has what each has added, and nothing that was taken out", async () => {
    const work = `const mine = \`\${process.env["HOSTNAME"]}/\${turn}\`;
      await tags.patch("all", { add: [mine, "passing " + mine] });
      await tags.patch("all", { remove: ["passing " + mine] });`;
    const found = await together(exampleWith('"sale"'), work, 'await tags.get("all")');
    const added = [0, 1, 2].flatMap((index) =>
      Array.from({ length: TURNS }, (_, turn) => `web-${index}/${turn}`),
    );
    expect(found).toEqual(added.toSorted());
  });

  test("a cart has every amount, also of changes that one process makes at once, and nothing that was removed", async () => {
    const turns = 10;
    const work = `const mine = process.env["HOSTNAME"]!;
      const add = (item: string, amount: number) => carts.patch("all", { increment: { [item]: amount } });
      await Promise.all([add("tea", 2), add("tea", -1), add(mine, 1)]);
      await carts.patch("all", { delete: [mine] });`;
    const found = await together(exampleWith("milk: 2"), work, 'await carts.get("all")', turns);
    expect(found).toEqual({ tea: 3 * turns });
  });

  test("a profile has the last value of each field, the same on every node", async () => {
    const example = exampleWith("Anna");
    const work = `const mine = process.env["HOSTNAME"]!;
      await profiles.patch("all", { set: { [mine]: turn, name: mine } });`;
    const first = (await together(example, work, 'await profiles.get("all")')) as any;
    const last = TURNS - 1;
    expect(first).toMatchObject({ "web-0": last, "web-1": last, "web-2": last });
    expect(first.name).toStartWith("web-");
    for (const index of [1, 2])
      expect(await valueOf(example, 'await profiles.get("all")', index)).toEqual(first);
  });

  test("the command of the page counts, too", async () => {
    const [command, ...others] = blocksIn("docs/reference/crdts.md", "sh");
    const [, key, change] = /^hutch patch (\S+) '(.+)'$/.exec(command!)!;
    expect(others).toEqual([]);
    const environment = { HUTCH_URL: cluster.url(0) };
    const counted = async () =>
      Number((await hutch(["patch", key!, change!], { environment })).stdout);
    expect(1 + (await counted())).toBe(await counted());
  });

  test("of a form that three have open, all that they save stays, also under a new key", async () => {
    const example = exampleWith("openForm");
    const save = (key: string, form: unknown, text: string, index: number) =>
      run(
        `${example}\nawait saveForm("${key}", ${JSON.stringify({ ...(form as object), text })});`,
        index,
      );
    const open = (key: string, index: number) =>
      valueOf(example, `await openForm("${key}")`, index);
    await save("all", await open("all", 0), "before", 0);

    const forms = await Promise.all([0, 1, 2].map((index) => open("all", index)));
    expect(forms).toMatchObject(Array(3).fill({ text: "before" }));
    for (const [index, form] of forms.entries()) await save("all", form, `of ${index}`, index);
    const answer = await fetch(cluster.key(0, "notes", "all"));
    const { siblings } = (await answer.json()) as { siblings: { value: string }[] };
    expect(siblings.map(({ value }) => value).toSorted()).toEqual(['"of 0"', '"of 1"', '"of 2"']);

    const next = (await open("all", 1)) as { text: string };
    expect(next.text.split("\n").toSorted()).toEqual(["of 0", "of 1", "of 2"]);
    await save("all", next, "settled", 2);
    expect(await (await fetch(cluster.key(0, "notes", "all"))).text()).toBe('"settled"');

    const fresh = await open("fresh", 1);
    await save("fresh", fresh, "first", 1);
    await save("fresh", fresh, "second", 2);
    const { text } = (await open("fresh", 0)) as { text: string };
    expect(text.split("\n").toSorted()).toEqual(["first", "second"]);
  });

  /** Three writers, each of which does `work` many times. */
  const byThree = (work: (index: number, turn: number) => Promise<Response>) =>
    Promise.all(
      [0, 1, 2].map(async (index) => {
        for (let turn = 0; turn < TURNS; turn++)
          expect((await surely(() => work(index, turn))).ok).toBe(true);
      }),
    );

  test("examples/hono-carts.ts: a cart has what each has added", async () => {
    const apps = cluster.urls.map((url) => cartsApp(new HutchClient({ urls: [url] })));
    const add = (index: number, turn: number) =>
      apps[index]!.request("/carts/all/items", { method: "POST", body: `${index}/${turn}` });
    await byThree(async (index, turn) => {
      const response = await add(index, turn);
      if (response.ok) return response;
      // The application answers with the code of the error, which `surely` wants to see.
      const { error } = await response.json();
      throw Object.assign(new Error(`${response.status} ${error}`), { code: error });
    });
    const { items } = await (await apps[0]!.request("/carts/all")).json();
    expect(new Set(items).size).toBe(3 * TURNS);
  });

  test("examples/edge-worker.ts: every visit is counted", async () => {
    const visit = (index: number) =>
      worker.fetch(new Request("https://example.org/all"), { HUTCH_URL: cluster.url(index) });
    await byThree(visit);
    expect(await (await visit(0)).text()).toBe(`/all was visited ${3 * TURNS + 1} times\n`);
  });
});
