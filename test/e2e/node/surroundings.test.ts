/** What happens around a node's process is no reason to stop serving. */
// Needs real time.

import { describe, expect, test } from "bun:test";
import { join } from "node:path";
import { hutchProgram } from "../../harness/program.ts";
import { freePort } from "../../harness/free-port.ts";
import { hutch, NodeProcess, withDirectory } from "../../harness/node-process.ts";

const main = join(import.meta.dir, "..", "..", "..", "src", "cli", "main.ts");
const program = hutchProgram();

/** Runs `hutch serve` with its output as the shell words `output` say, and `body` with its address and process. */
async function served(output, body, environment: Record<string, string> = {}) {
  await withDirectory(async (directory) => {
    const port = freePort();
    const node = [...program.words, "serve", "--listen", `127.0.0.1:${port}`];
    const rest = ["--peer", `127.0.0.1:${freePort()}`, "--data-dir", `${directory}/n1`];
    // The shell becomes the node, so that a signal reaches it.
    const child = Bun.spawn(["bash", "-c", `exec "$@" ${output}`, "bash", ...node, ...rest], {
      env: { ...process.env, ...program.environment, HUTCH_LOG_LEVEL: "debug", ...environment },
      stdio: ["ignore", "pipe", "pipe"],
      cwd: directory,
    });
    try {
      await body({ url: `http://127.0.0.1:${port}/v1/kv/demo/key`, child });
    } finally {
      child.kill("SIGKILL");
      await child.exited;
    }
  });
}

async function put({ url, child }) {
  for (;;) {
    const answer = await fetch(url, { method: "PUT", body: "value" }).catch(() => undefined);
    if (answer?.status === 204) return;
    if (child.exitCode !== null) throw new Error(`the node ended with ${child.exitCode}`);
    await Bun.sleep(20);
  }
}

describe("a node goes on serving", () => {
  test.each([
    ["when nobody reads its log any more", "2> >(head -1 >/dev/null)"],
    ["when the disk of its log is full", "2>/dev/full"],
    ["when nobody reads what it prints", "> >(exit 0)"],
    ["when what it prints has no room", ">/dev/full"],
    ["when nobody empties the pipe of its log", "2> >(sleep 20)"],
  ])("%s", async (_, output) => {
    await served(output, async (node) => {
      for (let i = 0; i < 20; i++) await put(node);
      expect(node.child.exitCode).toBeNull();
    });
  });

  test.each([
    ["a closed pipe", `2> >(exit 0)`],
    ["a full disk", "2>/dev/full"],
  ])("when a warning before the first log line meets %s", async (_, output) => {
    const unknownVariable = { HUTCH_COLOUR: "1" };
    await served(
      output,
      async (node) => {
        await put(node);
        node.child.kill("SIGTERM");
        expect(await node.child.exited).toBe(0);
      },
      unknownVariable,
    );
  });

  test("when it is told to read its files again and has none", async () => {
    await served("2>log", async (node) => {
      await put(node);
      node.child.kill("SIGHUP");
      for (let i = 0; i < 20; i++) await put(node);
      expect(node.child.exitCode).toBeNull();
    });
  });
});

test("an error that a timer throws during the start ends the process with exit code 74", async () => {
  await withDirectory(async (directory) => {
    const [listen, peer, absent] = [0, 1, 2].map(() => `127.0.0.1:${freePort()}`);
    const preload = ["--preload", join(import.meta.dir, "throwing-timer.fixture.ts")];
    // The second seed never responds, so the node stays in its start.
    const addresses = ["--listen", listen, "--peer", peer, "--seeds", `${peer},${absent}`];
    const serve = ["serve", ...addresses, "--data-dir", join(directory, "n1")];
    const child = Bun.spawn([process.execPath, ...preload, main, ...serve], {
      env: { ...process.env, BUN_BE_BUN: "1" },
      stdio: ["ignore", "ignore", "pipe"],
      timeout: 100_000,
      killSignal: "SIGKILL",
    });
    expect(await child.stderr.text()).toContain("hutch: Cannot go on: Error: thrown in a timer");
    expect(await child.exited).toBe(74);
  });
});

test("a command keeps its exit code when its error message cannot be written", () => {
  const command = [...program.words, "status", "--url", `127.0.0.1:${freePort()}`];
  const { exitCode } = Bun.spawnSync(["bash", "-c", 'exec "$@" 2>/dev/full', "bash", ...command], {
    env: { ...process.env, ...program.environment },
  });
  expect(exitCode).toBe(69);
});

test("the health check of the container reaches its node past the proxy of the environment", async () => {
  await withDirectory(async (directory) => {
    let asked = 0;
    const proxy = Bun.serve({
      port: 0,
      hostname: "127.0.0.1",
      fetch: () => (asked++, new Response("", { status: 502 })),
    });
    const tokens = join(directory, "tokens.json");
    await hutch(["token", "create", "--id", "ops", "--role", "admin", "--file", tokens]);
    const port = freePort();
    const environment = {
      HUTCH_LISTEN: `0.0.0.0:${port}`,
      HUTCH_AUTH_TOKENS: tokens,
      HTTP_PROXY: `http://127.0.0.1:${proxy.port}`,
      http_proxy: `http://127.0.0.1:${proxy.port}`,
    };
    const args = ["--listen", environment.HUTCH_LISTEN];
    const node = await NodeProcess.start(join(directory, "n1"), { port, args, environment });
    try {
      const { exitCode, stderr } = await hutch(["health"], { environment });
      expect([exitCode, stderr, asked]).toEqual([0, "", 0]);
    } finally {
      await node.end("SIGKILL");
      await proxy.stop(true);
    }
  });
});
