/** Servers to measure, as child processes: pinned to core 0 where one core is measured (the load generator has core 1), else free. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePort } from "../../test/harness/free-port.ts";
import { required } from "../../test/harness/prerequisites.ts";
import { killAtExit } from "./cleanup.ts";

export interface Server {
  readonly url: string;
  readonly port: number;
  readonly pid: number;
  stop(): Promise<void>;
}

/** `taskset` where the machine has it; the figures say which. */
export const PINNED = Bun.which("taskset") !== null;

export function pinned(core: number, command: readonly string[]): string[] {
  return PINNED ? ["taskset", "-c", String(core), ...command] : [...command];
}

async function start(
  command: readonly string[],
  port: number,
  isUp: () => Promise<boolean>,
  clean: () => void,
  isPinned: boolean,
): Promise<Server> {
  const child = Bun.spawn(isPinned ? pinned(0, command) : [...command], {
    stdout: "ignore",
    stderr: "inherit",
    env: { ...process.env, BUN_BE_BUN: "1" },
  });
  killAtExit(child);
  while (!(await isUp())) {
    if (child.exitCode !== null)
      throw new Error(`"${command.join(" ")}" ended with ${child.exitCode}`);
    await Bun.sleep(20);
  }
  return {
    url: `http://127.0.0.1:${port}`,
    port,
    pid: child.pid,
    async stop() {
      child.kill("SIGTERM");
      await child.exited;
      clean();
    },
  };
}

const answers = (url: string) => (): Promise<boolean> =>
  fetch(url).then(
    () => true,
    () => false,
  );

export function startHutch(args: readonly string[] = [], isPinned = false): Promise<Server> {
  const directory = mkdtempSync(join(tmpdir(), "hutch-bench-"));
  const port = freePort();
  const main = join(import.meta.dir, "..", "..", "src", "cli", "main.ts");
  return start(
    [
      process.execPath,
      main,
      "serve",
      "--listen",
      `127.0.0.1:${port}`,
      "--data-dir",
      join(directory, "data"),
      ...(args.includes("--log-level") ? [] : ["--log-level", "warn"]),
      ...args,
    ],
    port,
    () =>
      fetch(`http://127.0.0.1:${port}/readyz`).then(
        (answer) => answer.ok,
        () => false,
      ),
    () => rmSync(directory, { recursive: true, force: true }),
    isPinned,
  );
}

/** The bare Hono handler: `headers` and `body` are what hutch answers a GET with. */
export function startBareHono(
  headers: Readonly<Record<string, string>>,
  body: string,
  isPinned: boolean,
): Promise<Server> {
  const directory = mkdtempSync(join(tmpdir(), "hutch-bench-bare-"));
  const port = freePort();
  const script = join(import.meta.dir, "bare-hono.ts");
  return start(
    [process.execPath, script, String(port), join(directory, "log"), JSON.stringify(headers), body],
    port,
    answers(`http://127.0.0.1:${port}/v1/kv/b/k`),
    () => rmSync(directory, { recursive: true, force: true }),
    isPinned,
  );
}

const SYNCED = ["--appendonly", "yes", "--appendfsync", "always"];

/** @param how it keeps what it is given; left out: on disk before it answers */
export function startRedis(isPinned: boolean, how: readonly string[] = SYNCED): Promise<Server> {
  return startRespServer("redis-server", ["--save", "", ...how], isPinned);
}

/** A program with the options of redis-server, in a directory of its own. */
export function startRespServer(
  program: string,
  options: readonly string[],
  isPinned = false,
): Promise<Server> {
  const directory = mkdtempSync(join(tmpdir(), "hutch-bench-redis-"));
  const port = freePort();
  return start(
    [program, "--port", String(port), "--bind", "127.0.0.1", "--dir", directory, ...options],
    port,
    () => isListening(port),
    () => rmSync(directory, { recursive: true, force: true }),
    isPinned,
  );
}

/** WebDAV on the same disk. */
export function startNginx(): Promise<Server> {
  const directory = mkdtempSync(join(tmpdir(), "hutch-bench-nginx-"));
  const port = freePort();
  const server = `listen 127.0.0.1:${port}; root ${directory}/data; client_max_body_size 0; dav_methods PUT DELETE;`;
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(
    (name) => `${name}_temp_path ${directory}/${name};`,
  );
  const http = `access_log off; ${paths.join(" ")} server { ${server} create_full_put_path on; }`;
  writeFileSync(
    join(directory, "nginx.conf"),
    `user root; daemon off; pid ${directory}/pid; worker_processes 1; events {} http { ${http} }`,
  );
  return start(
    [required("nginx"), "-e", join(directory, "error.log"), "-c", join(directory, "nginx.conf")],
    port,
    answers(`http://127.0.0.1:${port}/`),
    () => rmSync(directory, { recursive: true, force: true }),
    false,
  );
}

export function startMemcached(mebibytes: number): Promise<Server> {
  const port = freePort();
  const options = ["-l", "127.0.0.1", "-m", String(mebibytes), "-u", "nobody"];
  return start(
    ["memcached", "-p", String(port), ...options],
    port,
    () => isListening(port),
    () => undefined,
    false,
  );
}

async function isListening(port: number): Promise<boolean> {
  try {
    const socket = await Bun.connect({
      hostname: "127.0.0.1",
      port,
      socket: { data: () => undefined },
    });
    socket.end();
    return true;
  } catch {
    return false;
  }
}
