/** docs/start.md in an application of its own, and the sidecar of docs/clients.md and of ops/. `npm install` of a git URL is tried by e2e/install/install.test.ts. */
// Needs real time.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { YAML } from "bun";
import { loadConfig } from "../../src/config/load-config.ts";
import { freePort } from "../harness/free-port.ts";
import { NodeProcess, hutch, startCommand } from "../harness/node-process.ts";
import { until } from "../harness/until.ts";
import { blocksOf, pageText, ROOT } from "../harness/pages.ts";
import { lacking, testUnless } from "../harness/skips.ts";
import { hutchInShell } from "../harness/program.ts";
import { blockWith } from "../support/guide.ts";
import { typeErrors } from "../support/manifest-types.ts";
import { makeCredentials } from "../support/node-credentials.ts";

const blocks = ["docs/start.md", "docs/clients.md"].flatMap((page) => blocksOf(pageText(page)));
const textWith = (words) => blockWith(blocks, words).lines.join("\n");
const yamlOf = (path) => YAML.parse(pageText(path));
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

const isOk = (target) =>
  fetch(target).then(
    ({ ok }) => ok,
    () => false,
  );

beforeAll(() => {
  const modules = join(directory, "node_modules");
  mkdirSync(join(modules, ".bin"), { recursive: true });
  symlinkSync(ROOT, join(modules, "hutch"));
  symlinkSync("../hutch/hutch", join(modules, ".bin", "hutch"));
  writeFileSync(join(directory, "package.json"), "{}");
  writeFileSync(join(directory, "app.mjs"), textWith("process.env.HUTCH_URL"));
});
afterAll(() => rmSync(directory, { recursive: true, force: true }));

testUnless(lacking("npm"))("a node, its address in .env, the program", async () => {
  const serve = textWith("npm install").split("\n").at(-1);
  const [, application] = /`(node --env-file[^`]+)`/.exec(pageText("docs/start.md"));
  const peer = `127.0.0.1:${freePort()}`;
  const node = start(serve, { HUTCH_LISTEN: new URL(url).host, HUTCH_PEER: peer });
  try {
    await until("the node is ready", () => isOk(`${url}/readyz`));
    expect(await run(textWith("hutch env"), { HUTCH_URL: url })).toBe("");
    await run(application);
    expect(await (await fetch(`${url}/v1/kv/drafts/1`)).json()).toBe("hello");
  } finally {
    // Ctrl-C reaches npm and what it runs.
    process.kill(-node.pid, "SIGINT");
    await node.exited;
  }
});

test("a test with a node of its own", async () => {
  writeFileSync(join(directory, "drafts.ts"), textWith("hutch/dev"));
  expect(await run(`"${process.execPath}" drafts.ts`)).toBe("hello\nundefined\n");
});

test("in Compose the node answers to the name by which the application asks", async () => {
  const { services, volumes } = yamlOf("ops/docker/beside-an-app.yaml");
  const { app, hutch: own } = services;
  const { config, warnings } = loadConfig({ environment: own.environment, flags: {} });
  expect(warnings).toEqual([]);
  const asked = new URL(app.environment.HUTCH_URL);
  expect(services).toHaveProperty(asked.hostname);
  expect(`${config.listen.port}`).toBe(asked.port);
  expect(own.volumes).toEqual([`${Object.keys(volumes)[0]}:/var/lib/hutch`]);

  const names = ["--host-names", own.environment.HUTCH_HOST_NAMES];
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

testUnless(lacking("curl"))("a sidecar, and a plain call to it", async () => {
  const [sidecar, call] = ["hutch sidecar", "/visits/home -d"].map(textWith);
  const node = await NodeProcess.start(join(directory, "behind-a-sidecar"));
  const address = `127.0.0.1:${freePort()}`;
  const command = sidecar
    .replace("hutch", hutchInShell())
    .replace("10.0.0.1:7001", `127.0.0.1:${freePort()}`)
    .replace("http://10.0.0.2:7001", node.url);
  const child = start(`${command} --listen ${address}`);
  try {
    await until("it is ready", () => isOk(`http://${address}/readyz`));
    expect(await run(`${call.replace("localhost:7001", address)} -sS --noproxy "*"`)).toBe("1");
  } finally {
    child.kill("SIGKILL");
    await node.end("SIGKILL");
  }
});

/** Runs a container's arguments and health check before a node that needs a token, and calls as its application. */
async function expectServing({ args, variables, check, appUrl }) {
  expect(appUrl).toBe("http://localhost:7001");
  const home = mkdtempSync(join(directory, "sidecar-"));
  const { args: secured, caPath, callerToken, sidecarToken } = await makeCredentials(home);
  const tls = args.at(-1).includes("https:");
  const nodeArgs = tls ? secured : secured.slice(secured.indexOf("--auth-tokens"));
  const node = await NodeProcess.start(join(home, "n1"), { args: nodeArgs, tls });
  const values = { HUTCH_CA: caPath, HUTCH_TOKEN: sidecarToken };
  const address = `127.0.0.1:${freePort()}`;
  const environment = {
    ...Object.fromEntries(variables.map((name) => [name, values[name]])),
    HUTCH_LISTEN: address,
  };
  const here = args.map((word) => word.replace(/^--url=.*/, `--url=${node.url}`));
  const sidecar = startCommand(here, { environment });
  try {
    await until("it is ready", () => isOk(`http://${address}/readyz`));
    expect(await hutch(check, { environment })).toMatchObject({ exitCode: 0, stderr: "" });
    const put = (headers) => fetch(`http://${address}/v1/kv/a/b`, { method: "PUT", headers });
    expect((await put({})).status).toBe(401);
    expect((await put({ Authorization: `Bearer ${callerToken}` })).status).toBe(204);
  } finally {
    await Promise.all([sidecar.end("SIGKILL"), node.end("SIGKILL")]);
  }
}

test("the sidecar of Compose passes the image's health check, and serves the application", async () => {
  const { app, hutch: own } = yamlOf("ops/sidecar/compose.yaml").services;
  expect([app.network_mode, app.depends_on.hutch.restart]).toEqual(["service:hutch", true]);
  expect(own.volumes[0].split(":")[1]).toBe(own.environment.HUTCH_CA);
  const [, check] = /^HEALTHCHECK .* CMD (.*)$/m.exec(pageText("ops/docker/Dockerfile"));
  await expectServing({
    args: own.command,
    variables: Object.keys(own.environment),
    check: JSON.parse(check).slice(1),
    appUrl: app.environment.HUTCH_URL,
  });
});

test("the pod has the fields of the API, and its sidecar passes its probe and serves", async () => {
  const pod = yamlOf("ops/sidecar/pod.yaml");
  expect(typeErrors([pod])).toBe("");
  const [{ args, env, startupProbe }] = pod.spec.initContainers;
  expect(pageText("ops/kubernetes/README.md")).toContain(`\`${args[1].replace("--url=", "")}\``);
  await expectServing({
    args,
    variables: env.map(({ name }) => name),
    check: startupProbe.exec.command.slice(1),
    appUrl: pod.spec.containers[0].env[0].value,
  });
});
