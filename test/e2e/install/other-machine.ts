/** A machine that has only the programs that a test names, with an empty folder outside of the checkout: what users have who try hutch. */
import { expect } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, unlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ROOT } from "../../harness/pages.ts";
import { freePort } from "../../harness/free-port.ts";
import type { WhyNot } from "../../harness/skips.ts";
import { EXCUSES } from "../../harness/excuses.ts";

/** What every system brings. */
const SYSTEM = ["sh", "env", "readlink", "mkdir", "ln", "find", "uname", "sed", "basename", "rm"];

const BUN_CACHE = Bun.spawnSync([process.execPath, "pm", "cache"]).stdout.toString().trim();

export interface Finished {
  readonly exitCode: number;
  readonly stdout: string;
  readonly stderr: string;
  readonly cpuMs: number;
}

const UNREACHABLE =
  /ENOTCACHED|ENOTFOUND|EAI_AGAIN|ECONN|ETIMEDOUT|DNSResolveFailed|ConnectionRefused|FailedToOpenSocket/;

/** Of an installation: what was downloaded before is enough, else the registry was asked. Returns why it cannot be had, or nothing. */
export function whyMissing({ exitCode, stderr }: Pick<Finished, "exitCode" | "stderr">): WhyNot {
  if (exitCode === 0) return undefined;
  if (!UNREACHABLE.test(stderr)) throw new Error(stderr);
  return EXCUSES.registry;
}

export class OtherMachine {
  readonly #root = mkdtempSync(join(tmpdir(), "hutch-machine-"));
  /** Where its user works. */
  readonly home = join(this.#root, "user");
  readonly #path = join(this.#root, "tools");

  /** What npm and Bun have downloaded on the real machine is used here; what hutch remembers is not. */
  constructor(...programs) {
    for (const folder of [this.home, this.#path]) mkdirSync(folder);
    for (const name of [...SYSTEM, ...programs]) this.add(name, Bun.which(name));
    writeFileSync(join(this.home, "package.json"), '{"private":true,"type":"module"}');
  }

  add(name: string, program: string): void {
    symlinkSync(program, join(this.#path, name));
  }

  remove(name: string): void {
    unlinkSync(join(this.#path, name));
  }

  close(): void {
    rmSync(this.#root, { recursive: true, force: true });
  }

  start(command: readonly string[], environment = {}) {
    const own = Object.entries(process.env).filter(([name]) => !/^(HUTCH_|BUN_|npm_)/.test(name));
    return Bun.spawn(["env", ...command], {
      cwd: this.home,
      env: {
        ...Object.fromEntries(own),
        PATH: this.#path,
        XDG_CACHE_HOME: join(this.#root, "cache"),
        BUN_INSTALL_CACHE_DIR: BUN_CACHE,
        NO_COLOR: "1",
        DENO_NO_UPDATE_CHECK: "1",
        npm_config_update_notifier: "false",
        // Where there is no network a test must not wait for one.
        npm_config_fetch_retries: "0",
        ...environment,
      },
      stdin: "ignore",
      stdout: "pipe",
      stderr: "pipe",
      detached: true,
    });
  }

  async run(command: readonly string[], environment = {}): Promise<Finished> {
    const child = this.start(command, environment);
    const [stdout, stderr] = await Promise.all([child.stdout.text(), child.stderr.text()]);
    const exitCode = await child.exited;
    return { exitCode, stdout, stderr, cpuMs: Number(child.resourceUsage()!.cpuTime.total) / 1000 };
  }

  /**
   * Starts a node by `command`, has `use` work with it, and ends it by Ctrl-C: to all that was started, as a terminal does.
   * Returns what was said on standard error.
   */
  async serve(command: readonly string[], use: (url: string) => Promise<void>): Promise<string> {
    const listen = `127.0.0.1:${freePort()}`;
    const peer = `127.0.0.1:${freePort()}`;
    const child = this.start([...command, "serve", "--listen", listen, "--peer", peer]);
    const url = `http://${listen}`;
    const isReady = () =>
      fetch(`${url}/readyz`).then(
        ({ ok }) => ok,
        () => false,
      );
    try {
      while (!(await isReady())) {
        if (child.exitCode !== null) throw new Error(await child.stderr.text());
        await Bun.sleep(20);
      }
      await use(url);
      process.kill(-child.pid, "SIGINT");
      const said = await child.stderr.text();
      expect(said).toContain("node_stopped");
      expect(said).not.toContain("jobs_on_main_thread");
      return said;
    } finally {
      endGroup(child.pid);
      rmSync(join(this.home, ".hutch"), { recursive: true, force: true });
    }
  }
}

/** Kills what is left of a process group. */
function endGroup(pid: number): void {
  try {
    process.kill(-pid, "SIGKILL");
  } catch {
    // All have ended.
  }
}

/** Put, flush, get, and the dashboard: the files that a program finds by their addresses are there. */
export async function useAll(url: string): Promise<void> {
  await fetch(`${url}/v1/kv/demo/hello`, { method: "PUT", body: "world" });
  expect(await (await fetch(`${url}/ui`)).text()).toContain("<title>");
  // The worker threads are found.
  const { id } = await (await fetch(`${url}/v1/admin/flush`, { method: "POST" })).json();
  const jobState = async () => (await (await fetch(`${url}/v1/admin/jobs/${id}`)).json()).state;
  while ((await jobState()) === "running") await Bun.sleep(5);
  expect(await jobState()).toBe("done");
  expect(await (await fetch(`${url}/v1/kv/demo/hello`)).text()).toBe("world");
}

/**
 * A repository whose only commit has all that would be committed here now. It has no history, because a package manager packs and indexes all of
 * that for each of its clones.
 */
export function cloneAsItStands(): string {
  const clone = mkdtempSync(join(tmpdir(), "hutch-clone-"));
  const git = (...args: readonly string[]): string => {
    const { exitCode, stdout, stderr } = Bun.spawnSync(["git", ...args]);
    if (exitCode !== 0) throw new Error(`git ${args.join(" ")}: ${stderr}`);
    return stdout.toString();
  };
  git("init", "--quiet", clone);
  // The objects of unchanged files are borrowed, which saves compressing them again.
  const objects = git("-C", ROOT, "rev-parse", "--path-format=absolute", "--git-path", "objects");
  writeFileSync(join(clone, ".git", "objects", "info", "alternates"), objects);
  const inside = [`--git-dir=${clone}/.git`, `--work-tree=${ROOT}`];
  git(...inside, "add", "--all");
  const who = ["-c", "user.name=test", "-c", "user.email=test@example.org"];
  git(...inside, ...who, "commit", "--quiet", "--message=as it stands");
  git("-C", clone, "reset", "--quiet", "--hard");
  return clone;
}
