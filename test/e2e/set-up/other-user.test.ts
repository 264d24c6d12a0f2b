/** The rows of the table of mistakes (`mistake.ts`) that need a second user. */
// Needs real time.
import { expect } from "bun:test";
import { chmodSync, chownSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { excused } from "../../harness/excuses.ts";
import { withDirectory } from "../../harness/node-process.ts";
import { required } from "../../harness/prerequisites.ts";
import { hutchProgram } from "../../harness/program.ts";
import { lacking, testUnless } from "../../harness/skips.ts";
import { eventually } from "../../harness/until.ts";
import type { Machine } from "./machine.ts";
import { quotedIn } from "./mistake.ts";
import { Site } from "./site.ts";

const USER = 61_234;

function spawnAsUser(args: readonly string[], cwd: string) {
  const prefix = [required("setpriv"), `--reuid=${USER}`, `--regid=${USER}`, "--clear-groups"];
  const env = { ...hutchProgram().environment, HOME: cwd, NO_COLOR: "1" };
  return Bun.spawn([...prefix, ...hutchProgram().words, ...args], { cwd, env, stderr: "pipe" });
}

async function whyNoOtherUser() {
  const trial = spawnAsUser(["--version"], "/");
  return excused("owners", (await trial.exited) === 0 ? undefined : await trial.stderr.text());
}

const test = testUnless(lacking("setpriv") ?? (await whyNoOtherUser()));

function serveAsUser({ settings }: Machine, directory: string) {
  const given = Object.entries(settings).filter(([, value]) => value !== undefined);
  return spawnAsUser(["serve", ...given.map(([name, value]) => `--${name}=${value}`)], directory);
}

/** @param prepare runs before root starts the node */
function row(title: string, prepare: (machine: Machine) => void): void {
  test(title, () =>
    withDirectory(async (directory) => {
      chownSync(directory, USER, USER);
      const site = new Site(directory);
      const machine = site.machine("n1");
      let node: ReturnType<typeof serveAsUser> | undefined;
      try {
        prepare(machine);
        await site.write(await machine.start());
        await machine.stop();
        node = serveAsUser(machine, directory);
        const refusal = await node.stderr.text();
        expect([await node.exited, refusal]).toEqual([
          77,
          expect.stringContaining("the user root"),
        ]);
        expect(refusal).not.toContain("--data-dir");
        const [sudo, ...command] = quotedIn(refusal.slice(refusal.indexOf("try: ")))[0]!;
        expect([sudo, command.at(-1)]).toEqual(["sudo", expect.stringContaining(`${directory}/`)]);
        expect(Bun.spawnSync(command).exitCode).toBe(0);
        node = serveAsUser(machine, directory);
        await eventually(() => fetch(machine.url));
        await site.expectOneCluster([machine]);
      } finally {
        node?.kill("SIGKILL");
        await Promise.all([node?.exited, site.close()]);
      }
    }),
  );
}

row("root has started a node in its user's directory", ({ dataDir }) => {
  mkdirSync(dataDir);
  chownSync(dataDir, USER, USER);
});

row("root has created the data directory", () => undefined);

row("root has created the default data directory", (machine) => {
  machine.settings["data-dir"] = undefined;
});

test("the advice never hands over a folder above the data directory", () =>
  withDirectory(async (directory) => {
    const machine = new Site(directory).machine("n1", { "data-dir": join(directory, "lib/n1") });
    chmodSync(directory, 0o755);
    mkdirSync(join(directory, "lib"));
    for (const [mode, advice] of [
      [0o755, `install -d -m 700 -o ${USER} ${machine.dataDir}`],
      [0o700, `let ${USER} enter that folder`],
    ] as const) {
      chmodSync(join(directory, "lib"), mode);
      const refusal = await serveAsUser(machine, directory).stderr.text();
      expect(refusal).toContain(advice);
      expect(refusal).not.toContain("chown");
    }
  }));
