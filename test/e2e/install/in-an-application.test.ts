/** The installed command and `hutch/dev` in the folder of an application, which has a preload, an `.env` and a bundler. */
// Needs real time.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { start } from "../../../src/cli/dev/start.ts";
import { RUNTIME_SETTINGS } from "../../../src/cli/serve/runtime-settings.ts";
import { ROOT } from "../../harness/pages.ts";
import { lacking, testUnless } from "../../harness/skips.ts";
import { freePort } from "../../harness/free-port.ts";
import { withDirectory } from "../../harness/node-process.ts";

const home = mkdtempSync(join(tmpdir(), "hutch-application-"));
const HUTCH = join(home, "node_modules", "hutch", "hutch");
const isPassedOn = ([name]) => !name.startsWith("HUTCH_") && !(name in RUNTIME_SETTINGS);
const env = {
  ...Object.fromEntries(Object.entries(process.env).filter(isPassedOn)),
  BUN_BE_BUN: "1",
};

beforeAll(() => {
  mkdirSync(join(home, "node_modules"));
  symlinkSync(ROOT, join(home, "node_modules", "hutch"));
  writeFileSync(join(home, "bunfig.toml"), 'preload = ["./preload.js"]\n');
  writeFileSync(
    join(home, "preload.js"),
    'console.log("preloaded"); require("fs").writeFileSync("preloaded", "");',
  );
});
afterAll(() => rmSync(home, { recursive: true, force: true }));

async function run(command: string[], cwd = home) {
  const child = Bun.spawn(command, { cwd, env, stdio: ["ignore", "pipe", "pipe"] });
  const [stdout, stderr] = await Promise.all([child.stdout.text(), child.stderr.text()]);
  return { stdout, stderr, exitCode: await child.exited };
}

async function bundle(source: string, option: string, folder: string): Promise<string> {
  writeFileSync(join(home, "app.mjs"), source);
  const outfile = join(folder, option === "--compile" ? "app" : "app.mjs");
  const built = await run([process.execPath, "build", "app.mjs", option, "--outfile", outfile]);
  expect(built).toMatchObject({ exitCode: 0 });
  return outfile;
}

test("neither the command nor the nodes that it starts run the preload", async () => {
  const ports = ["--base-port", `${freePort()}`, "--peer-base-port", `${freePort()}`];
  const child = Bun.spawn([HUTCH, "cluster", "--nodes", "1", ...ports], {
    cwd: home,
    env,
    stderr: "ignore",
  });
  let printed = "";
  for await (const text of child.stdout.pipeThrough(new TextDecoderStream())) {
    if (!printed.includes("try") && (printed += text).includes("try")) child.kill("SIGINT");
  }
  expect(await child.exited).toBe(0);
  expect(readdirSync(home)).not.toContain("preloaded");
});

test("a question names the address that .env has chosen", async () => {
  await using node = await start({ buckets: { carts: {} } });
  writeFileSync(join(home, ".env"), `HUTCH_URL=${node.url}\n`);
  for (const words of ["delete carts --all", "buckets delete carts"]) {
    const { stderr } = await run([HUTCH, ...words.split(" ")]);
    expect(stderr).toContain(`Cannot ask "At ${node.url}: Delete `);
  }
});

test.each([
  ["env = false", false],
  ["[env]\nfile = false # in production", false],
  ["env = { file = false }", false],
  ["env = true", true],
  ["# env = false\n[serve.static]\nenv = false", true],
  ["env = [", true],
])("with %j in bunfig.toml, the reading of .env is %p", (setting, isRead) =>
  withDirectory(async (folder) => {
    writeFileSync(join(folder, "bunfig.toml"), `preload = ["${home}/preload.js"]\n${setting}\n`);
    writeFileSync(join(folder, ".env"), "AWS_MAX_ATTEMPTS=from-the-file\n");
    using storage = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      fetch: () => new Response(null, { status: 403 }),
    });
    const variables = [
      "AWS_ACCESS_KEY_ID=a",
      "AWS_SECRET_ACCESS_KEY=s",
      `AWS_ENDPOINT_URL_S3=${storage.url}`,
    ];
    const command = ["env", "-u", "AWS_MAX_ATTEMPTS", ...variables, HUTCH];
    const { stderr } = await run([...command, "snapshot", "verify", "s3://backups"], folder);
    expect(stderr).toContain(isRead ? "from-the-file" : "HTTP 403");
    expect(readdirSync(folder)).not.toContain("preloaded");
  }),
);

const WITH_PORTS = `
import { start } from "hutch/dev";
const node = await start({ port: Number(process.argv[2]), redisPort: 0 });
const { connect } = await import("node:net");
const redis = connect(new URL(node.redisUrl).port, "127.0.0.1").end("PING\\r\\n");
console.log(node.url, (await redis.toArray()).join("").trim());
await node.stop();
`;

testUnless(lacking("node"))("on Node, start() takes ports", async () => {
  writeFileSync(join(home, "ports.mjs"), WITH_PORTS);
  const port = freePort();
  expect((await run(["node", "ports.mjs", `${port}`])).stdout).toBe(
    `http://127.0.0.1:${port} +PONG\n`,
  );
});

testUnless(lacking("node"))("a bundle for Node without the package names the remedy", () =>
  withDirectory(async (folder) => {
    const { stderr } = await run(
      ["node", await bundle(WITH_PORTS, "--target=node", folder), "0"],
      folder,
    );
    expect(stderr).toContain("install the package beside the bundle");
  }),
);

const WITH_JOBS = `
import { HutchClient } from "hutch/client";
import { start } from "hutch/dev";
await using node = await start({ dataDir: "data" });
const client = new HutchClient({ urls: [node.url] });
console.log(await client.bucket("runs").patch("count", { increment: 1 }));
const admin = async (path, method) => (await fetch(node.url + "/v1/admin/" + path, { method })).json();
for (const work of ["flush", "compact"]) {
  const { id } = await admin(work, "POST");
  let job;
  do job = await admin("jobs/" + id, "GET");
  while (job.state === "running");
  console.log(job.state);
}`;

test.each([
  ["--target=bun", [process.execPath]],
  ["--compile", ["env", "-u", "BUN_BE_BUN"]],
])("a bundle of %s flushes, compacts and starts again, far from any package", (option, runner) =>
  withDirectory(async (folder) => {
    const app = await bundle(WITH_JOBS, option, folder);
    for (const count of [1, 2])
      expect(await run([...runner, app], folder)).toEqual({
        stdout: `${count}\ndone\ndone\n`,
        stderr: "",
        exitCode: 0,
      });
    expect(readdirSync(join(folder, "data"), { recursive: true }).join()).toContain(".sst");
  }),
);
