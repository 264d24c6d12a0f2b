/** What people write who have installed hutch, in the folder where they did, in each runtime that they may have. */
import { expect } from "bun:test";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  rmSync,
  symlinkSync,
  unlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { ROOT } from "../../harness/pages.ts";
import { NodeProcess } from "../../harness/node-process.ts";
import type { OtherMachine } from "./other-machine.ts";

const APPLICATION = `
import { HutchClient } from "hutch/client";
const greetings = new HutchClient({ urls: [URL_OF_NODE] }).bucket("demo");
await greetings.put("hello", { to: "world" });
console.log(JSON.stringify(await greetings.get("hello")));
`;

/** Says what it has read, and ends as it is told. */
const WITH_NODE = `
import { HutchClient } from "hutch/client";
import { start } from "hutch/dev";
const node = await start();
const greetings = new HutchClient({ urls: [node.url] }).bucket("demo");
await greetings.put("hello", { to: "world" });
console.log(JSON.stringify(await greetings.get("hello")));
`;

/** Code that was written for other stores; Next.js is told where a file lies, and imports its default. */
const ADAPTED = `
import { createRequire } from "node:module";
import { HutchClient, HutchError } from "hutch/client";
import hutchDriver from "hutch/unstorage";
import { KvNamespace } from "hutch/workers";
const kv = new KvNamespace(new HutchClient({ urls: [process.env.HUTCH_URL] }), "kv");
await kv.put("a/b", new Blob(["world"]).stream(), { metadata: { by: "me" } });
const driver = hutchDriver({ urls: [process.env.HUTCH_URL], bucket: "kv" });
const { default: Cache } = await import(createRequire(import.meta.url).resolve("hutch/next"));
const page = { kind: "PAGES", html: "<p>" + "long".repeat(99), pageData: {} };
await new Cache().set("/" + page.html, page);
console.log(JSON.stringify([
  (await kv.getWithMetadata("a/b")).metadata.by,
  await driver.getItem("a:b"),
  (await new Cache().get("/" + page.html)).value.html === page.html,
  await kv.get("x".repeat(999)).catch((error) => error instanceof HutchError),
]));
`;

const TYPED = `
import { HutchClient } from "hutch/client";
const carts = new HutchClient({ urls: ["http://127.0.0.1:7001"] }).bucket<{ amount: number }>("cart");
export const put = () => carts.put("7", { amount: 1 });
export const ready = new Promise<void>((onReady) => carts.watch({ onReady }));
export const marked = carts.watch({ onReady: (marker) => marker.length });
`;

const TYPED_WITH_NODE = `
import { start } from "hutch/dev";
await using node = await start({ dataDir: "data" });
export const url: string = node.url;
`;

/** The type of a namespace is that of Cloudflare, beside the types of a browser and in their place. */
const TYPED_ADAPTERS = `
import type { KVNamespace } from "@cloudflare/workers-types";
import { HutchClient } from "hutch/client";
import { nextCache } from "hutch/next";
import hutchDriver from "hutch/unstorage";
import { KvNamespace } from "hutch/workers";
const client = new HutchClient({ urls: ["http://127.0.0.1:7001"] });
export const kv: KVNamespace = new KvNamespace(client, "kv");
export const get = async (): Promise<string | null> => kv.get("a");
export const driver = hutchDriver({ client });
export default nextCache({ bucket: "shop" });
`;

const TYPESCRIPT = {
  compilerOptions: {
    strict: true,
    noEmit: true,
    module: "nodenext",
    target: "es2022",
    lib: ["es2024", "esnext.disposable", "dom"],
    types: [],
  },
  files: ["typed.ts"],
};

/** The client puts and gets in each of these runtimes, and in Node once more as a browser would have it: bundled, with nothing around it. */
export async function clientWorksIn(
  machine: OtherMachine,
  ...runtimes: readonly (readonly string[])[]
): Promise<void> {
  const data = join(machine.home, "data");
  const node = await NodeProcess.start(data, { args: ["--partitions", "16"] });
  try {
    const application = join(machine.home, "application.mjs");
    writeFileSync(application, APPLICATION.replace("URL_OF_NODE", JSON.stringify(node.url)));
    const bundle = join(machine.home, "bundle", "application.js");
    await Bun.build({ entrypoints: [application], target: "browser", outdir: join(bundle, "..") });
    expect(new Bun.Transpiler().scanImports(await Bun.file(bundle).text())).toEqual([]);
    for (const command of [
      ...runtimes.map((runtime) => [...runtime, application]),
      ["node", bundle],
    ]) {
      const { exitCode, stdout, stderr } = await machine.run(command);
      expect([command, exitCode, stderr, stdout]).toEqual([command, 0, "", '{"to":"world"}\n']);
    }
  } finally {
    await node.end("SIGKILL");
    rmSync(data, { recursive: true });
  }
}

/** `hutch/workers`, `hutch/next` and `hutch/unstorage`, with the client's own classes. */
export async function adaptersWorkIn(machine: OtherMachine, runtime: string): Promise<void> {
  // Configurations of workerd embed these files (docs/reference/adapters.md).
  const folder = join(machine.home, "node_modules/hutch");
  const built = existsSync(join(folder, "src")) ? "scripts/built-client" : "scripts/plain";
  for (const name of ["client.js", "workers.js"])
    expect(existsSync(join(folder, built, name))).toBe(true);
  const data = join(machine.home, "data");
  const node = await NodeProcess.start(data, { args: ["--partitions", "16"] });
  try {
    const application = join(machine.home, "adapted.mjs");
    writeFileSync(application, ADAPTED);
    const { stdout, stderr } = await machine.run([runtime, application], { HUTCH_URL: node.url });
    expect([stderr, stdout]).toEqual(["", '["me","world",true,true]\n']);
  } finally {
    await node.end("SIGKILL");
    rmSync(data, { recursive: true });
  }
}

/** An application gets a node of its own, and nothing is left of it, also where the application is killed. */
export async function nodeWorksIn(machine: OtherMachine, runtime: string): Promise<void> {
  const temporary = join(machine.home, "temporary");
  mkdirSync(temporary);
  for (const end of ["await node.stop();", 'process.kill(process.pid, "SIGKILL");']) {
    const application = join(machine.home, "application.mjs");
    writeFileSync(application, `${WITH_NODE}${end}`);
    const { stdout } = await machine.run([runtime, application], { TMPDIR: temporary });
    expect(stdout).toBe('{"to":"world"}\n');
    while (readdirSync(temporary).some((name) => name.startsWith("hutch-dev-")))
      await Bun.sleep(10);
  }
}

/** TypeScript knows what these take, and what they do not. */
export async function typesAreWhole({ home }: OtherMachine): Promise<void> {
  const check = async (source: string, options = {}): Promise<string> => {
    const { compilerOptions } = TYPESCRIPT;
    const project = { ...TYPESCRIPT, compilerOptions: { ...compilerOptions, ...options } };
    writeFileSync(join(home, "typed.ts"), source);
    writeFileSync(join(home, "tsconfig.json"), JSON.stringify(project));
    const command = [process.execPath, "check", "-p", join(home, "tsconfig.json")];
    const { stdout, stderr } = Bun.spawnSync(command, { cwd: home });
    return `${stdout}${stderr}`;
  };
  for (const source of [TYPED, TYPED_WITH_NODE])
    expect(await check(source)).toContain("No type errors");
  const cloudflare = join(home, "node_modules", "@cloudflare");
  symlinkSync(join(ROOT, "node_modules", "@cloudflare"), cloudflare);
  const inWorkers = { lib: ["es2024"], types: ["@cloudflare/workers-types"] };
  expect(await check(TYPED_ADAPTERS)).toContain("No type errors");
  expect(await check(TYPED_ADAPTERS, inWorkers)).toContain("No type errors");
  unlinkSync(cloudflare);
  expect(await check(TYPED.replace("amount: 1", 'amount: "one"'))).toContain("TS2322");
  expect(await check(TYPED_WITH_NODE.replace('"data"', "1"))).toContain(
    "Type 'number' is not assignable to type 'string'",
  );
}
