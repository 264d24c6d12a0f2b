/** docs/beside-my-app.md as its reader follows it, in an application of its own. `npm install` of a git URL is tried by e2e/install/install.test.ts. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { YAML } from "bun";
import { loadConfig } from "../../src/config/load-config.ts";
import { freePort } from "../harness/free-port.ts";
import { NodeProcess } from "../harness/node-process.ts";
import { until } from "../harness/until.ts";
import { blocksOf, pageText, ROOT } from "../harness/pages.ts";
import { lacking, testUnless } from "../harness/skips.ts";

const blocks = blocksOf(pageText("docs/beside-my-app.md"));
const textsIn = (language) =>
  blocks.filter((block) => block.language === language).map(({ lines }) => lines.join("\n"));
const [application, withNode] = textsIn("ts");
const directory = mkdtempSync(join(tmpdir(), "hutch-beside-"));
const url = `http://127.0.0.1:${freePort()}`;
const environment = { ...process.env, BUN_BE_BUN: "1", NO_COLOR: "1" };

/** In the folder of the application, with what `more` adds to the environment; in a process group of its own, as in a terminal. */
function start(command, more = {}) {
  return Bun.spawn(["sh", "-c", `exec ${command}`], {
    cwd: directory,
    env: { ...environment, ...more },
    stdio: ["ignore", "pipe", "pipe"],
    detached: true,
  });
}

async function run(command, more) {
  const child = start(command, more);
  const [printed, noted] = await Promise.all([child.stdout.text(), child.stderr.text()]);
  expect([command, await child.exited, noted]).toEqual([command, 0, ""]);
  return printed;
}

beforeAll(() => {
  const modules = join(directory, "node_modules");
  mkdirSync(join(modules, ".bin"), { recursive: true });
  symlinkSync(ROOT, join(modules, "hutch"));
  symlinkSync("../hutch/hutch", join(modules, ".bin", "hutch"));
  writeFileSync(join(directory, "package.json"), textsIn("json")[0]);
  writeFileSync(join(directory, "app.js"), application);
});
afterAll(() => rmSync(directory, { recursive: true, force: true }));

testUnless(lacking("npm"))("a node, its address in .env, the program", async () => {
  const [install, env] = textsIn("sh");
  expect(pageText("docs/install.md")).toContain(`\n${install}\n`);
  const peer = `127.0.0.1:${freePort()}`;
  const node = start("npm run hutch", { HUTCH_LISTEN: new URL(url).host, HUTCH_PEER: peer });
  try {
    const isReady = () =>
      fetch(`${url}/readyz`).then(
        ({ ok }) => ok,
        () => false,
      );
    await until("the node is ready", isReady, Boolean);
    expect(await run(env, { HUTCH_URL: url })).toBe("");
    await run("npm start");
    expect(await (await fetch(`${url}/v1/kv/drafts/1`)).json()).toBe("hello");
  } finally {
    // Ctrl-C reaches npm and what it runs.
    process.kill(-node.pid, "SIGINT");
    await node.exited;
  }
});

test("a test with a node of its own", async () => {
  writeFileSync(join(directory, "drafts.ts"), withNode);
  expect(await run(`"${process.execPath}" drafts.ts`)).toBe("hello\n");
});

test("in Compose the node answers to the name by which the application asks", async () => {
  const { services, volumes } = YAML.parse(textsIn("yaml")[0]);
  const { app, hutch } = services;
  const { config, warnings } = loadConfig({ environment: hutch.environment, flags: {} });
  expect(warnings).toEqual([]);
  const asked = new URL(app.environment.HUTCH_URL);
  expect(services).toHaveProperty(asked.hostname);
  expect(`${config.listen.port}`).toBe(asked.port);
  expect(hutch.volumes).toEqual([`${Object.keys(volumes)[0]}:/var/lib/hutch`]);

  const names = ["--host-names", hutch.environment.HUTCH_HOST_NAMES];
  for (const [args, status] of [
    [names, 404],
    [[], 421],
  ]) {
    const node = await NodeProcess.start(join(directory, `data-${status}`), { args });
    const answer = await fetch(node.key("drafts", "1"), { headers: { Host: asked.host } });
    await node.end("SIGKILL");
    expect(answer.status).toBe(status);
  }
});
