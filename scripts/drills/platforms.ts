/**
 * `bun run drill:musl` and `drill:arm64` write to a node on another build of Bun, kill it, and read everything back.
 *
 * The builds come from npm. The musl build runs with Debian's musl, and the arm64 build under qemu-user, which checks
 * the instructions and the calls into the C library, but not the weaker memory order of a real processor.
 */
import assert from "node:assert/strict";
import { existsSync, mkdirSync, readdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Prng } from "../../src/base/prng.ts";
import { RUNTIME_SETTINGS } from "../../src/cli/serve/runtime-settings.ts";
import { freePort } from "../../test/harness/free-port.ts";
import { withDirectory } from "../../test/harness/node-process.ts";
import { until } from "../../test/harness/until.ts";
import { cannotRun, needs, ROOT, run } from "./programs.ts";
import { CACHE, type PrerequisiteName, required } from "../../test/harness/prerequisites.ts";

const WRITERS = 8;
const WRITES = 100;
/** The small memtable makes the worker threads flush, and the long timeout is for the emulator. */
const SETTINGS = ["--memtable-bytes", "32KiB", "--request-timeout", "30s"];
const START_MS_MAX = 300_000;
const START_POLL_MS = 500;
const ARM_ROOT = "/usr/aarch64-linux-gnu";

interface Platform {
  readonly needs: readonly PrerequisiteName[];
  /** Returns the command that starts `hutch`. */
  prepare(folder: string): Promise<string[]>;
}

const PLATFORMS: Readonly<Record<string, Platform>> = {
  musl: {
    needs: ["musl", "g++", "busybox", "npm"],
    async prepare(folder) {
      const bun = await fetchBun("linux-x64-musl", folder);
      await linkCppLibrary(bun, folder);
      // As on Alpine, the launcher has only the programs of BusyBox.
      await run([required("busybox"), "--install", "-s", folder]);
      const path = `PATH=${join(bun, "..")}:${folder}`;
      return [
        "env",
        path,
        `LD_LIBRARY_PATH=${folder}`,
        `XDG_CACHE_HOME=${folder}`,
        "sh",
        join(ROOT, "hutch"),
      ];
    },
  },
  arm64: {
    needs: ["qemu-aarch64", "libc6-arm64-cross", "npm"],
    async prepare(folder) {
      const bun = await fetchBun("linux-aarch64", folder);
      // Without these the node would execute itself again, which leaves the emulator.
      const settings = Object.entries(RUNTIME_SETTINGS).map(([name, value]) => `${name}=${value}`);
      return [
        "env",
        ...settings,
        "qemu-aarch64",
        "-L",
        ARM_ROOT,
        bun,
        join(ROOT, "src/cli/main.ts"),
      ];
    },
  },
};

/** Returns the path of this Bun's version in another build, which stays in the user's cache. */
async function fetchBun(build: string, folder: string): Promise<string> {
  const home = join(CACHE, `${build}-bun-${Bun.version}`);
  if (!existsSync(home)) {
    const name = `@oven/bun-${build}@${Bun.version}`;
    const archive = (await run(["npm", "pack", name], { cwd: folder })).trim();
    mkdirSync(`${home}.tmp`, { recursive: true });
    await run(["tar", "-xf", join(folder, archive), "-C", `${home}.tmp`]);
    renameSync(`${home}.tmp`, home);
  }
  return join(home, "package", "bin", "bun");
}

/** Debian has no libstdc++ for musl, so the parts that Bun uses are linked from its static one, against musl. */
async function linkCppLibrary(bun: string, folder: string): Promise<void> {
  const undefinedSymbols = await run(["nm", "--dynamic", "--undefined-only", bun]);
  const symbols = undefinedSymbols.match(/(?<= U )(_Z|__cxa_|__once_|__dynamic_cast)\w*/g) ?? [];
  const exported = join(folder, "exported");
  writeFileSync(exported, `{ global: ${symbols.join("; ")}; local: *; };`);
  await run([
    ...["gcc", "-shared", "-fPIC", "-nodefaultlibs", "-o", join(folder, "libstdc++.so.6")],
    `-Wl,--gc-sections,--version-script=${exported}`,
    ...symbols.map((symbol) => `-Wl,-u,${symbol}`),
    ...[
      join(import.meta.dir, "platforms", "glibc-symbols.c"),
      "-l:libstdc++.a",
      "-lgcc_eh",
      "-lgcc",
    ],
  ]);
}

/** Kills the node while writes are in flight, and returns those that it has acknowledged. */
async function writeAndKill(node: Bun.Subprocess, prefix: string): Promise<Map<string, string>> {
  const prng = new Prng("platforms");
  const acknowledged = new Map<string, string>();
  let next = 0;
  const write = async (): Promise<void> => {
    while (acknowledged.size < WRITES) {
      const url = `${prefix}${next++}`;
      const body = prng
        .bytes(1 + (prng.u32() % 1000))
        .toHex()
        .repeat(2);
      const [sent] = await Promise.allSettled([fetch(url, { method: "PUT", body })]);
      if (sent.status === "rejected") return assert(acknowledged.size >= WRITES, sent.reason);
      assert.equal(sent.value.status, 204);
      acknowledged.set(url, body);
    }
    node.kill("SIGKILL");
  };
  await Promise.all(Array.from({ length: WRITERS }, write));
  return acknowledged;
}

function untilReady(node: Bun.Subprocess, url: string): Promise<boolean> {
  const isReady = async (): Promise<boolean> => {
    assert.equal(node.exitCode ?? node.signalCode, null, "the node has ended");
    return fetch(`${url}/readyz`).then(
      ({ ok }) => ok,
      () => false,
    );
  };
  return until("the node is ready", isReady, Boolean, START_MS_MAX, START_POLL_MS);
}

async function drill(hutch: readonly string[], dataDir: string): Promise<void> {
  const listen = `127.0.0.1:${freePort()}`;
  const place = ["--listen", listen, "--peer", `127.0.0.1:${freePort()}`, "--data-dir", dataDir];
  const start = (): Bun.Subprocess =>
    Bun.spawn([...hutch, "serve", ...place, ...SETTINGS], { stdout: "ignore" });
  await using first = start();
  await untilReady(first, `http://${listen}`);
  const acknowledged = await writeAndKill(first, `http://${listen}/v1/kv/drill/`);
  await first.exited;
  assert(
    readdirSync(dataDir).some((name) => name.endsWith(".sst")),
    "no table was flushed",
  );
  await using second = start();
  await untilReady(second, `http://${listen}`);
  for (const [url, body] of acknowledged) assert.equal(await (await fetch(url)).text(), body, url);
  second.kill("SIGTERM");
  assert.equal(await second.exited, 0);
  console.log(`${acknowledged.size} acknowledged writes were read back after SIGKILL`);
}

const platform = PLATFORMS[process.argv[2] ?? ""];
assert(platform !== undefined, `want one of ${Object.keys(PLATFORMS).join(", ")}`);
if (process.platform !== "linux" || process.arch !== "x64") cannotRun("it needs Linux on x86-64");
needs(...platform.needs);
await withDirectory(async (folder) => drill(await platform.prepare(folder), join(folder, "node")));
