/** hutch, installed from git as it stands here: by npm on a machine that has Node only, and by Bun. */
// Needs real time.
import { afterAll, expect, test } from "bun:test";
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { adaptersWorkIn, clientWorksIn, nodeWorksIn, typesAreWhole } from "./applications.ts";
import { cloneAsItStands, OtherMachine, useAll, whyMissing } from "./other-machine.ts";
import { describeUnless, testUnless } from "../../harness/skips.ts";
import { pageText } from "../../harness/pages.ts";
import { required } from "../../harness/prerequisites.ts";

/** Whole programs start and stop here, on a machine that may be busy. */

const repository = cloneAsItStands();
const withNode = new OtherMachine("node", "npm", "npx", "git", "cut");
const withBun = new OtherMachine("bun", "git");
afterAll(() => {
  rmSync(repository, { recursive: true, force: true });
  withNode.close();
  withBun.close();
});

const cannot = async (machine, ...command) => whyMissing(await machine.run(command));

const url = `git+file://${repository}`;
const [allowGit] = /^.*>> \.npmrc$/m.exec(pageText("docs/start.md"))!;
expect(await withNode.run(["sh", "-c", allowGit])).toMatchObject({ exitCode: 0, stderr: "" });
const noNpm = await cannot(withNode, "npm", "install", "--prefer-offline", url);
const noBun = await cannot(withBun, "bun", "add", "--prefer-offline", url);
const deno = ["npm", "exec", "--yes", "--prefer-offline", "--package=deno@2.9.6", "--", "deno"];
const noDeno = await cannot(withNode, ...deno, "--version");

describeUnless(noNpm)("npm install git+file:...", () => {
  test("brings what runs, without tests", () => {
    const names = readdirSync(join(withNode.home, "node_modules", "hutch"));
    expect(names.sort()).toEqual([
      "CHANGELOG.md",
      "LICENSE",
      "README.md",
      "bench",
      "docs",
      "examples",
      "hutch",
      "package.json",
      "scripts",
      "src",
    ]);
    expect(readdirSync(join(withNode.home, "node_modules", "hutch", "bench"))).toEqual([
      "README.md",
    ]);
  });

  test("npx hutch on Node alone: it fetches Bun, once, and says so", async () => {
    const said = await withNode.serve(["npx", "--no-install", "hutch"], useAll);
    expect(said.split("\n")[0]).toBe(
      `hutch: fetching Bun ${Bun.version}, which it runs on (150 MB, once)`,
    );
    const { stderr } = await withNode.run(["npx", "--no-install", "hutch", "version"]);
    expect(stderr).toBe("");
  });

  test("hutch/client works in Node and in a browser's bundle, and its types are whole", async () => {
    await clientWorksIn(withNode, ["node"]);
    await typesAreWhole(withNode);
  });

  test("hutch/workers, hutch/next and hutch/unstorage work", async () => {
    await adaptersWorkIn(withNode, "node");
  });

  test("hutch/dev gives programs a node of their own", async () => {
    await nodeWorksIn(withNode, "node");
  });

  testUnless(noDeno)("hutch/client works in Deno", async () => {
    await clientWorksIn(withNode, [...deno, "run", "--allow-net", "--allow-env"]);
  });
});

describeUnless(noBun)("bun add git+file:...", () => {
  test("bun x hutch, without Node", async () => {
    await withBun.serve(["bun", "x", "hutch"], useAll);
  });

  test("hutch/client works in Bun, and its types are whole", async () => {
    withBun.add("node", required("node"));
    await clientWorksIn(withBun, ["bun"]);
    await typesAreWhole(withBun);
  });

  test("hutch/dev gives programs a node of their own", async () => {
    await nodeWorksIn(withBun, "bun");
  });
});
