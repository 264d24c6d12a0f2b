/** Sample applications as other programs: on a machine where one name, `hutch`, stands for all nodes (docs/from-redis.md). */
import { cpSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePort } from "../harness/free-port.ts";
import { whyMissing } from "../e2e/install/other-machine.ts";
import { ROOT } from "../harness/pages.ts";
import type { WhyNot } from "../harness/skips.ts";
import { lacking } from "../harness/prerequisites.ts";
import { EXCUSES } from "../harness/excuses.ts";

const READY_MS_MAX = 20_000;
/** A process can have names of its own where it may mount files. */
const OWN_MOUNTS = ["unshare", ...(process.getuid?.() === 0 ? [] : ["--map-root-user"]), "--mount"];

function canMount(): boolean {
  const probe = [...OWN_MOUNTS, "mount", "--bind", "/etc/hosts", "/etc/hosts"];
  return Bun.spawnSync(probe).exitCode === 0;
}

/** Why this machine cannot have the name, or nothing. */
export const noNames: WhyNot =
  lacking("unshare", "mount") ?? (canMount() ? undefined : EXCUSES.mounts);

/** A checkout of samples only, whose applications are installed as their lock files say. */
export class Samples {
  readonly folder = mkdtempSync(join(tmpdir(), "hutch-samples-"));
  readonly #hosts = join(this.folder, "hosts");
  readonly #running: Bun.Subprocess[] = [];

  constructor(addresses: readonly string[]) {
    const lines = ["127.0.0.1 localhost", ...addresses.map((address) => `${address} hutch`)];
    writeFileSync(this.#hosts, `${lines.join("\n")}\n`);
    cpSync(join(ROOT, "examples"), join(this.folder, "examples"), {
      recursive: true,
      filter: (path) => !path.endsWith("node_modules"),
    });
    for (const name of ["node_modules", "scripts", "src", "package.json"])
      symlinkSync(join(ROOT, name), join(this.folder, name));
  }

  path(name: string): string {
    return join(this.folder, "examples", name);
  }

  /** Installs what the lock files of these folders name. Returns why that cannot be had, or nothing. */
  async install(...folders: readonly string[]): Promise<WhyNot> {
    const install = [process.execPath, "install", "--frozen-lockfile", "--ignore-scripts"];
    const installed = folders.map(async (folder) => whyMissing(await this.run(folder, install)));
    return (await Promise.all(installed)).find((why) => why !== undefined);
  }

  /** Runs a command to its end. */
  async run(
    folder: string,
    command: readonly string[],
    environment: Readonly<Record<string, string>> = {},
  ): Promise<{ readonly exitCode: number; readonly stderr: string }> {
    const child = Bun.spawn([...command], {
      cwd: this.path(folder),
      env: { ...process.env, BUN_BE_BUN: "1", ...environment },
      stdio: ["ignore", "ignore", "pipe"],
    });
    return { stderr: await child.stderr.text(), exitCode: await child.exited };
  }

  /** Starts an application, and returns its address once it answers. */
  async start(
    folder: string,
    commandOf: (port: number) => readonly string[],
    environment: Readonly<Record<string, string>>,
  ): Promise<string> {
    const port = freePort();
    const named = `mount --bind '${this.#hosts}' /etc/hosts && exec "$@"`;
    const child = Bun.spawn([...OWN_MOUNTS, "sh", "-c", named, "sh", ...commandOf(port)], {
      cwd: this.path(folder),
      env: { ...process.env, BUN_BE_BUN: "1", PORT: `${port}`, ...environment },
      stdio: ["ignore", "ignore", Bun.file(join(this.folder, `${port}.log`))],
    });
    this.#running.push(child);
    const url = `http://127.0.0.1:${port}`;
    const deadlineMs = performance.now() + READY_MS_MAX;
    const answers = () =>
      fetch(url).then(
        () => true,
        () => false,
      );
    while (!(await answers())) {
      if (child.exitCode !== null || performance.now() > deadlineMs)
        throw new Error(await Bun.file(join(this.folder, `${port}.log`)).text());
      await Bun.sleep(20);
    }
    return url;
  }

  async close(): Promise<void> {
    for (const child of this.#running) child.kill("SIGKILL");
    await Promise.all(this.#running.map(({ exited }) => exited));
    rmSync(this.folder, { recursive: true, force: true });
  }
}
