/**
 * Runs real Redis applications against three nodes: bun scripts/drills/redis-applications.ts [NAME ...]
 *
 * Each program of `redis-applications/` gets the addresses of two different nodes in `REDIS_URL` and `OTHER_REDIS_URL`,
 * prints what it has checked, and fails where a check does. The table of docs/from-redis.md comes from these runs.
 *
 * The npm packages are installed here. The other programs need Python with redis-py and Django 4 or later (`PYTHON`
 * names the interpreter), and Debian's redis-tools, ruby-activesupport, ruby-redis, php-laravel-framework and php-redis.
 */
import { join } from "node:path";
import { ClusterProcess, withDirectory } from "../../test/harness/node-process.ts";
import { freePort } from "../../test/harness/free-port.ts";
import { untilAllUp } from "../../test/harness/cluster-eyes.ts";

const FOLDER = join(import.meta.dir, "redis-applications");
const PROGRAM_MS_MAX = 120_000;
const PYTHON = process.env["PYTHON"] ?? "python3";

const PROGRAMS: Readonly<Record<string, readonly string[]>> = {
  "redis-cli": ["bash", "redis-cli.sh"],
  clients: ["node", "clients.js"],
  channels: ["node", "channels.js"],
  limiters: ["node", "limiters.js"],
  bullmq: ["node", "bullmq.js"],
  "redis-py": [PYTHON, "redis-py.py"],
  django: [PYTHON, "django-cache.py"],
  rails: ["ruby", "rails-cache.rb"],
  laravel: ["php", "laravel-cache.php"],
};

const names = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(PROGRAMS);
const unknown = names.find((name) => !Object.hasOwn(PROGRAMS, name));
if (unknown !== undefined) {
  console.log(`No program "${unknown}": there are ${Object.keys(PROGRAMS).join(", ")}`);
  process.exit(64);
}

async function succeeds(command: readonly string[], variables: object = {}): Promise<boolean> {
  if (Bun.which(command[0]!) === null) {
    console.log(`Cannot run "${command[0]}": it is not installed`);
    return false;
  }
  const child = Bun.spawn([...command], {
    cwd: FOLDER,
    env: { ...process.env, BUN_BE_BUN: "1", ...variables },
    stdio: ["ignore", "inherit", "inherit"],
    timeout: PROGRAM_MS_MAX,
  });
  return (await child.exited) === 0;
}

/** Returns the names of the programs that failed. */
async function runPrograms(ports: readonly number[]): Promise<string[]> {
  const [REDIS_URL, OTHER_REDIS_URL] = ports.map((port) => `redis://127.0.0.1:${port}`);
  const failed: string[] = [];
  for (const name of names) {
    console.log(`\n=== ${name}`);
    if (!(await succeeds(PROGRAMS[name]!, { REDIS_URL, OTHER_REDIS_URL }))) failed.push(name);
  }
  return failed;
}

if (!(await succeeds([process.execPath, "install", "--frozen-lockfile", "--ignore-scripts"])))
  process.exit(1);

await withDirectory(async (directory) => {
  const ports = [freePort(), freePort(), freePort()];
  const argsOf = (at: number): string[] => ["--preset", "lan", "--redis-port", `${ports[at]}`];
  const cluster = await ClusterProcess.start(ports.length, directory, { argsOf });
  try {
    await untilAllUp(cluster);
    const failed = await runPrograms(ports);
    console.log(`\n${names.length - failed.length} passed, ${failed.length} failed`, ...failed);
    process.exitCode = failed.length === 0 ? 0 : 1;
  } finally {
    await cluster.stop();
  }
});
