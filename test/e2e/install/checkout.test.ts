/** `./hutch` in a clone, on a machine that has Node and no Bun: from any folder, ready by itself, and nobody on the network is asked twice. */
// Needs real time.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import {
  chmodSync,
  existsSync,
  readFileSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import manifest from "../../../package.json" with { type: "json" };
import { NodeProcess } from "../../harness/node-process.ts";
import { cloneAsItStands, OtherMachine } from "./other-machine.ts";

/** Dependencies are installed here, on a machine that may be busy. */

const VERSION = `hutch ${manifest.version} (bun ${Bun.version}, ${process.platform} ${process.arch})\n`;
/** Of a processor; a quiet machine takes no longer by the clock. */
const COMMAND_MS_MAX = 400;

const clone = cloneAsItStands();
const machine = new OtherMachine("node", "npm");
const hutch = join(machine.home, "linked");

/** A registry that knows nothing, and counts who asks. */
let asked = 0;
const registry = Bun.serve({
  port: 0,
  hostname: "127.0.0.1",
  fetch() {
    asked++;
    return new Response(null, { status: 404 });
  },
});
const ours = { npm_config_registry: registry.url.href, BUN_CONFIG_REGISTRY: registry.url.href };

beforeAll(() => symlinkSync(join(clone, "hutch"), hutch));
afterAll(() => {
  void registry.stop(true);
  machine.close();
  rmSync(clone, { recursive: true, force: true });
});

describe("./hutch", () => {
  test("the first time fetches Bun and makes the checkout ready, and says so", async () => {
    const { stdout, stderr } = await machine.run([hutch, "--version"]);
    expect(stderr.trim().split("\n")).toEqual([
      `hutch: fetching Bun ${Bun.version}, which it runs on (150 MB, once)`,
      "setup: installing dependencies (20 MB)",
    ]);
    const isInstalled = (name: string) => existsSync(join(clone, "node_modules", name));
    expect(Object.keys(manifest.devDependencies).filter(isInstalled)).toEqual([]);
    expect(stdout).toBe(VERSION);
  });

  test("after that each command is quick, says nothing else, and asks nobody", async () => {
    const node = await NodeProcess.start(join(machine.home, "data"));
    await fetch(node.key("demo", "hello"), { method: "PUT", body: "world" });
    for (const [args, answer] of [
      [["--version"], VERSION],
      [["get", "demo/hello"], "world"],
      [["status"], "cluster "],
    ] as const) {
      const run = await machine.run([hutch, ...args], { ...ours, HUTCH_URL: node.url });
      expect([args, run.stderr, run.stdout]).toEqual([args, "", expect.stringContaining(answer)]);
      expect(run.cpuMs).toBeLessThan(COMMAND_MS_MAX);
    }
    await node.end("SIGTERM");
    expect(asked).toBe(0);
  });

  test("what it says to type is how it was called", async () => {
    for (const [called, advice] of [
      ["./linked", "./linked status"],
      [hutch, "hutch status"],
    ]) {
      const { stderr } = await machine.run([called!, "statsu"], ours);
      expect(stderr).toEndWith(`\ntry: ${advice}\n`);
    }
  });

  test("builds again what has changed", async () => {
    const page = join(clone, "src", "ui", "style.css");
    writeFileSync(page, `${readFileSync(page, "utf8")}\n.changed { color: red }\n`);
    const later = new Date(Date.now() + 1000);
    utimesSync(page, later, later);
    expect((await machine.run([hutch, "--version"])).stderr).toBe(
      "setup: installing development dependencies (300 MB)\nsetup: building the dashboard\n",
    );
    writeFileSync(page, `${readFileSync(page, "utf8")}\n.again { color: red }\n`);
    const { stderr } = await machine.run([hutch, "--version"], ours);
    expect(stderr).toBe("setup: building the dashboard\n");
    expect(asked).toBe(0);
  });

  test("passes by a Bun that is too old, or none at all", async () => {
    for (const says of ["echo 1.3.9", "echo 0.99.100", "echo no version", "exit 1"]) {
      const old = join(machine.home, "old");
      writeFileSync(old, `#!/bin/sh\n${says}\n`);
      chmodSync(old, 0o755);
      machine.add("bun", old);
      expect((await machine.run([hutch, "--version"], ours)).stdout).toBe(VERSION);
      machine.remove("bun");
    }
  });

  test("without npm says what it needs", async () => {
    const bare = new OtherMachine();
    const { exitCode, stderr } = await bare.run([hutch, "--version"]);
    expect([exitCode, stderr]).toEqual([
      69,
      `hutch: this needs Bun 1.4.5 or newer, and there is no npm to fetch it with; https://bun.sh has it\n`,
    ]);
    bare.close();
  });
});

test("a script of the checkout that is run by an older Bun says in one line which one it needs, and how to have it", async () => {
  const path = join(clone, "package.json");
  writeFileSync(
    path,
    readFileSync(path, "utf8")
      .replace(manifest.packageManager, "bun@99.2.0")
      .replace(`"${manifest.engines.bun}"`, '">=99.1.0"'),
  );
  const { exitCode, stderr } = Bun.spawnSync([process.execPath, "run", "--silent", "cluster"], {
    cwd: clone,
  });
  expect([exitCode, stderr.toString().split("\n")[0]]).toEqual([
    69,
    `hutch needs Bun 99.1.0 or newer, and this is ${Bun.version}; for this time: npx -y bun@99.2.0 run cluster`,
  ]);
});
