/**
 * The image without an engine: the build's commands run on a copy of the filtered context, and the
 * result starts as the image would start it. `bun run drill:image` builds the real one.
 */
// Needs real time.
import { expect, test } from "bun:test";
import { cpSync, existsSync, mkdirSync, readdirSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { inContext, instructions } from "../../scripts/drills/image/dockerfile.ts";
import { freePort } from "../harness/free-port.ts";
import { withDirectory } from "../harness/node-process.ts";
import { until } from "../harness/until.ts";
import { pageText, ROOT } from "../harness/pages.ts";

const all = instructions();
const stageStart = all.findLastIndex(([name]) => name === "FROM");
const valueOf = (name: string): string => all.findLast(([each]) => each === name)![1];

async function run(words: string[], cwd: string, env): Promise<string> {
  const child = Bun.spawn(words, { cwd, env, stdout: "pipe", stderr: "pipe" });
  const [stdout, stderr] = await Promise.all([child.stdout.text(), child.stderr.text()]);
  return `${await child.exited} ${stdout}${stderr}`;
}

function copyContext(context: string): void {
  const tops = readdirSync(ROOT, { withFileTypes: true }).filter(
    ({ name }) => !/^(\.git|node_modules)$/.test(name),
  );
  const paths = tops.flatMap((top) =>
    top.isDirectory()
      ? [...new Bun.Glob(`${top.name}/**`).scanSync({ cwd: ROOT, dot: true })]
      : top.name,
  );
  for (const path of inContext(paths)) cpSync(join(ROOT, path), join(context, path));
}

/** The tests have no network, so the checkout's packages stand in for `bun install`. */
function linkPackages(stage: string): void {
  mkdirSync(join(stage, "node_modules"));
  for (const name of readdirSync(join(ROOT, "node_modules"))) {
    const place = name === ".hutch-ready" ? cpSync : symlinkSync;
    place(join(ROOT, "node_modules", name), join(stage, "node_modules", name));
  }
}

/** Runs the first stage, and the copies of the second, with `image` as the root. */
async function build(context: string, stage: string, image: string): Promise<void> {
  // The program that npm installs is not called `bun`.
  const programs = `${stage}-programs`;
  mkdirSync(programs);
  symlinkSync(process.execPath, join(programs, "bun"));
  const env = { PATH: `${programs}:/usr/bin:/bin`, HOME: stage };
  for (const [name, rest] of all.slice(0, stageStart)) {
    if (name === "COPY")
      for (const source of rest.split(" ").slice(0, -1))
        cpSync(join(context, source), join(stage, source), { recursive: true });
    else if (rest === "bun install --frozen-lockfile") linkPackages(stage);
    else if (name === "RUN") expect(await run(["sh", "-c", rest], stage, env)).toStartWith("0 ");
  }
  const workDirectory = all.find(([name]) => name === "WORKDIR")![1];
  for (const [, rest] of all.slice(stageStart).filter(([name]) => name === "COPY")) {
    const [source, target] = rest.split(" ").slice(-2);
    const isBuilt = rest.startsWith("--from=");
    cpSync(isBuilt ? source.replace(workDirectory, stage) : join(context, source), image + target);
  }
}

test("the filtered context builds, and the result serves, is healthy and stops", async () => {
  await withDirectory(async (directory) => {
    const [context, stage, image] = ["context", "stage", "image"].map((name) =>
      join(directory, name),
    );
    copyContext(context);
    expect(["src", "test", "ops"].map((name) => existsSync(join(context, name)))).toEqual([
      true,
      false,
      false,
    ]);
    await build(context, stage, image);
    for (const folder of [context, stage]) rmSync(folder, { recursive: true });

    const wordsOf = (name: string): string[] =>
      JSON.parse(/\[.*/.exec(valueOf(name))![0]).map((word) => word.replace(/^\//, `${image}/`));
    const cwd = image + valueOf("WORKDIR");
    mkdirSync(cwd, { recursive: true });
    const variables = /^docker run .*/m
      .exec(pageText("docs/reference/installation.md"))![0]
      .matchAll(/-e (\w+)=(\S+)/g);
    const port = freePort();
    const env = {
      ...Object.fromEntries(
        [...variables].map(([, name, value]) => [
          name,
          value.replace("0.0.0.0:7001", `127.0.0.1:${port}`),
        ]),
      ),
      HUTCH_PEER: `127.0.0.1:${freePort()}`,
      HOME: "/nonexistent",
    };
    const health = () => run(wordsOf("HEALTHCHECK"), cwd, env);
    expect(await health()).not.toStartWith("0 ");
    const node = Bun.spawn([...wordsOf("ENTRYPOINT"), ...wordsOf("CMD")], {
      cwd,
      env,
      stdio: ["ignore", "ignore", "ignore"],
    });
    try {
      await until("the health check passes", health, (said) => said === "0 up\n");
      const put = async () =>
        (await fetch(`http://127.0.0.1:${port}/v1/kv/demo/k`, { method: "PUT", body: "v" })).status;
      await until("a write succeeds", put, (status) => status === 204);
      expect((await fetch(`http://127.0.0.1:${port}/ui/`)).status).toBe(200);
      node.kill(valueOf("STOPSIGNAL"));
      expect(await node.exited).toBe(0);
    } finally {
      node.kill("SIGKILL");
    }
  });
}, 180_000);
