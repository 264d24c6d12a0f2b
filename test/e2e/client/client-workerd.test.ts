/** The built client and `hutch/workers` on workerd, which drops the timers and fetches of a request that has ended. */
// Needs real time.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { copyFileSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Samples } from "../../samples/application.ts";
import { until } from "../../harness/until.ts";
import { sharedNode } from "./client-runner.ts";
import { freePort } from "../../harness/free-port.ts";
import { describeUnless } from "../../harness/skips.ts";

const CONFIG = `using Workerd = import "/workerd/workerd.capnp";
const config :Workerd.Config = (
  sockets = [(name = "http", http = (), service = "app")],
  services = [
    (name = "app", worker = (
      modules = [
        (name = "worker", esModule = embed "worker.js"),
        (name = "workers.js", esModule = embed "../../scripts/built-client/workers.js"),
        (name = "client.js", esModule = embed "../../scripts/built-client/client.js"),
      ],
      bindings = [(name = "NODE", fromEnvironment = "NODE"), (name = "FLAKY", fromEnvironment = "FLAKY")],
      compatibilityDate = "2026-12-01",
      globalOutbound = "nodes",
    )),
    (name = "nodes", network = (allow = ["local"])),
  ],
);`;

const samples = new Samples([]);
afterAll(() => samples.close());
const missing = await samples.install("worker");

describeUnless(missing)("on workerd", () => {
  const node = sharedNode();
  const address = `127.0.0.1:${freePort()}`;
  const ask = async (scene: string): Promise<string> =>
    (await fetch(`http://${address}/${scene}`)).text();
  const recovery = Promise.withResolvers<void>();
  let flakyReadCount = 0;
  let flaky: Bun.Server<undefined>;
  let workerd: Bun.Subprocess;

  beforeAll(async () => {
    flaky = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      idleTimeout: 0,
      async fetch({ url }) {
        if (url.includes("/v1/kv/")) flakyReadCount++;
        await recovery.promise;
        return new Response("1", { headers: { "X-Node": "flaky" } });
      },
    });
    writeFileSync(samples.path("worker/config.capnp"), CONFIG);
    copyFileSync(join(import.meta.dir, "client-apps/worker.mjs"), samples.path("worker/worker.js"));
    const packages = samples.path("worker/node_modules/@cloudflare");
    const program = join(packages, readdirSync(packages)[0]!, "bin/workerd");
    workerd = Bun.spawn([program, "serve", "config.capnp", `--socket-addr=http=${address}`], {
      cwd: samples.path("worker"),
      env: { NODE: node.url, FLAKY: flaky.url.origin },
    });
    await until(
      "workerd is ready",
      () => ask("put").catch(String),
      (text) => text === "1",
    );
  });
  afterAll(async () => {
    workerd?.kill("SIGKILL");
    await workerd?.exited;
    recovery.resolve();
    await flaky?.stop(true);
  });

  test("a request's writes to a key take effect in the order of the calls", async () => {
    expect(await ask("order")).toBe(Array(20).fill("9 null").join());
  });

  test("100 concurrent updates of one key succeed", async () => {
    expect(await ask("updates")).toBe("100");
  });

  test("a value that workerd leaves compressed is refused, and stays as it is", async () => {
    const refused = "ValueError ValueError hello";
    expect(await ask("encodings")).toBe(`hello hello hello ${refused} ${refused}`);
  });

  test("concurrent requests write one key", async () => {
    const answers = await Promise.all(Array.from({ length: 20 }, () => ask("put")));
    expect(answers).toEqual(Array(20).fill("1"));
  });

  test("the writes that an ended request has left do not block their key", async () => {
    expect([await ask("abandon"), await ask("put")]).toEqual(["left", "1"]);
  });

  test("a single call tries a node that hangs, and the node is used again when it responds", async () => {
    const readsAtFlaky = async (): Promise<number> => {
      flakyReadCount = 0;
      expect(await ask("reads")).toBe("1".repeat(10));
      return flakyReadCount;
    };
    expect(await readsAtFlaky()).toBeGreaterThan(1);
    await until("the node is left out", readsAtFlaky, (count) => count === 0);
    expect(await until("the node is tried", readsAtFlaky, (count) => count > 0)).toBe(1);
    recovery.resolve();
    await until("the node is used", readsAtFlaky, (count) => count > 1);
  });
});
