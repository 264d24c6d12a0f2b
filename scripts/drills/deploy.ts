/**
 * `bun run drill:deploy [life] [upgrade]`: runs docs/deploy.md on containers with a real systemd and
 * `sshd`, beside an application that writes throughout (`deploy/lives.ts`).
 *
 * It exits with 0 if every step holds, with 1 at the first that does not, and with 69 if this machine
 * cannot run it. The operator's transcript and the machines' journals are kept in `build/drill-deploy`.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { messageOf } from "../../src/base/errors.ts";
import { EXIT } from "../../src/cli/console/exit-codes.ts";
import { note } from "../../src/cli/console/terminal.ts";
import { buildExecutable } from "../builds/build-executable.ts";
import { debianRoot } from "./debian-root.ts";
import { type Executables, type Step, upgrade, wholeLife } from "./deploy/lives.ts";
import { Site, whyNoSite } from "./deploy/site.ts";
import { cannotRun, ROOT, run } from "./programs.ts";

const RELEASE = "04587a6";
const PACKAGES = ["systemd", "systemd-sysv", "dbus", "openssh-server", "sudo"];
const LOGS = join(ROOT, "build", "drill-deploy");
const LIVES = { life: wholeLife, upgrade } as const;
type LifeName = keyof typeof LIVES;

const interrupted = new Promise<never>((_, reject) => {
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const)
    process.on(signal, () => reject(new Error(`The drill was interrupted by ${signal}`)));
});

const step: Step = async (name, action) => {
  process.stdout.write(`  ${name} ... `);
  const startMs = performance.now();
  const result = await Promise.race([action(), interrupted]);
  const seconds = ((performance.now() - startMs) / 1000).toFixed(0);
  console.log(`ok, ${seconds} s${result ? `: ${result}` : ""}`);
};

/** Builds the release with its own build script and its own locked dependencies. */
async function buildRelease(folder: string, outfile: string): Promise<void> {
  const script = `mkdir "$1"; git -C "$2" archive ${RELEASE} | tar -x -C "$1"; cd "$1"
    "$3" scripts/setup.ts; "$3" run build:executable --outfile "$4"`;
  await run(["sh", "-e", "-c", script, "sh", folder, ROOT, process.execPath, outfile]);
}

async function drill(names: readonly LifeName[], folder: string): Promise<void> {
  const executables: Executables = { current: join(folder, "new"), released: join(folder, "old") };
  const root = await debianRoot("systemd-sudo-root", PACKAGES);
  console.log("preparation");
  await step("build the executables", async () => {
    await buildExecutable({ outfile: executables.current });
    if (names.includes("upgrade")) await buildRelease(join(folder, RELEASE), executables.released);
  });
  for (const name of names) {
    console.log(name === "life" ? "the life of a cluster" : `an upgrade from ${RELEASE}`);
    await using site = new Site(`hutch-deploy-${process.pid}`, root);
    try {
      await site.open();
      await LIVES[name](site, executables, step);
    } finally {
      await site.saveLogs(join(LOGS, name));
    }
  }
}

async function main(words: readonly string[]): Promise<number> {
  const all = Object.keys(LIVES) as LifeName[];
  if (!words.every((word) => word in LIVES)) {
    note(`usage: bun run drill:deploy ${all.map((name) => `[${name}]`).join(" ")}`);
    return EXIT.usage;
  }
  const why = await whyNoSite();
  if (why !== undefined) cannotRun(why);
  rmSync(LOGS, { recursive: true, force: true });
  const folder = mkdtempSync(join(tmpdir(), "hutch-drill-"));
  try {
    await drill(words.length === 0 ? all : all.filter((name) => words.includes(name)), folder);
    console.log("The drill has passed.");
    return EXIT.ok;
  } catch (thrown) {
    console.log(`FAILED\n${messageOf(thrown)}\nThe transcript and the journals are in ${LOGS}.`);
    return EXIT.broken;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

process.exit(await main(process.argv.slice(2)));
