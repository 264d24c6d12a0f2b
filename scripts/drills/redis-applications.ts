/**
 * Runs real Redis applications against three nodes: bun scripts/drills/redis-applications.ts [NAME ...]
 *
 * All programs run on a new cluster for each of `SET_UPS`, and get its `redis-multi-key` in `MULTI_KEY`.
 * Each program of `redis-applications/` gets the addresses of two different nodes in `REDIS_URL` and `OTHER_REDIS_URL`,
 * prints what it has checked, and fails where a check does. The list of docs/reference/redis.md comes from these runs.
 *
 * The npm packages are installed here. The other programs need Python with redis-py and Django 4 or later (`PYTHON`
 * names the interpreter), and Debian's redis-tools, ruby-activesupport, ruby-redis, php-laravel-framework, php-redis,
 * golang-go and golang-github-gomodule-redigo-dev.
 *
 * The name `failures` stands for the table of `redis-failures.ts`. It also needs redis-py 4 (Debian 12's python3-redis,
 * or the interpreter in `PYTHON_WITH_REDIS_4`), and redis-rb 5 with its dependencies in the load path `REDIS_RB_5`.
 * `PHP_WITH_REDIS_5` and `PHP_WITH_REDIS_6` name a PHP with each phpredis. Debian 12 has the first, and Debian 13 has
 * the second and redis-rb 5.
 */
import { join } from "node:path";
import { type ClusterProcess, withCluster } from "../../test/harness/node-process.ts";
import { freePort } from "../../test/harness/free-port.ts";
import { untilAllUp } from "../../test/harness/cluster-eyes.ts";
import { GO_RUN, PYTHON, passesFailures } from "./redis-failures.ts";

const FOLDER = join(import.meta.dir, "redis-applications");
const PROGRAM_MS_MAX = 120_000;
/** Buckets without `properties` have no chosen kind. */
const SET_UPS: readonly SetUp[] = [
  { name: "default settings", multiKey: "refuse" },
  { name: "ordinary buckets", multiKey: "refuse", properties: { strong: false } },
  { name: "strong buckets and split", multiKey: "split", properties: { strong: true } },
];
/** Databases 0 to 2. The nodes get no others, so no program can reach a bucket of the wrong kind. */
const BUCKETS = ["app", "app.db1", "app.db2"];

interface SetUp {
  readonly name: string;
  readonly multiKey: "refuse" | "split";
  readonly properties?: object;
}

const PROGRAMS: Readonly<Record<string, readonly string[]>> = {
  "redis-cli": ["bash", "redis-cli.sh"],
  clients: ["node", "clients.js"],
  "node-redis-4": ["node", "node-redis-4.js"],
  redigo: [...GO_RUN, "redigo.go"],
  channels: ["node", "channels.js"],
  limiters: ["node", "limiters.js"],
  bullmq: ["node", "bullmq.js"],
  "redis-py": [PYTHON, "redis-py.py"],
  django: [PYTHON, "django-cache.py"],
  rails: ["ruby", "rails-cache.rb"],
  laravel: ["php", "laravel-cache.php"],
};

const NAMES = [...Object.keys(PROGRAMS), "failures"];
const names = process.argv.length > 2 ? process.argv.slice(2) : NAMES;
const unknown = names.find((name) => !NAMES.includes(name));
if (unknown !== undefined) {
  console.log(`No program "${unknown}": there are ${NAMES.join(", ")}`);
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
async function runPrograms(
  cluster: ClusterProcess,
  setUp: SetUp,
  ports: readonly number[],
): Promise<string[]> {
  const [REDIS_URL, OTHER_REDIS_URL] = ports.map((port) => `redis://127.0.0.1:${port}`);
  const failed: string[] = [];
  for (const name of names) {
    console.log(`\n=== ${name}, with ${setUp.name}`);
    const hasPassed = await (name === "failures"
      ? passesFailures(cluster, REDIS_URL!)
      : succeeds(PROGRAMS[name]!, { REDIS_URL, OTHER_REDIS_URL, MULTI_KEY: setUp.multiKey }));
    if (!hasPassed) failed.push(`${name} (${setUp.name})`);
  }
  return failed;
}

async function chooseKind(
  cluster: ClusterProcess,
  bucket: string,
  properties: object,
): Promise<void> {
  const response = await fetch(`${cluster.url(0)}/v1/buckets/${bucket}`, {
    method: "PUT",
    headers: { "Content-Type": "application/json" },
    body: JSON.stringify(properties),
  });
  if (!response.ok) throw new Error(`Cannot set up "${bucket}": ${await response.text()}`);
}

if (!(await succeeds([process.execPath, "install", "--frozen-lockfile", "--ignore-scripts"])))
  process.exit(1);

const failures: string[] = [];
for (const setUp of SET_UPS) {
  const { multiKey, properties } = setUp;
  const ports = [freePort(), freePort(), freePort()];
  const args = [
    "--preset",
    "lan",
    "--redis-buckets",
    BUCKETS.join(","),
    "--redis-multi-key",
    multiKey,
  ];
  const argsOf = (at: number): string[] => ["--redis-port", `${ports[at]}`];
  const run = async (cluster: ClusterProcess): Promise<void> => {
    await untilAllUp(cluster);
    if (properties !== undefined)
      for (const bucket of BUCKETS) await chooseKind(cluster, bucket, properties);
    failures.push(...(await runPrograms(cluster, setUp, ports)));
  };
  await withCluster(ports.length, run, { args, argsOf });
}
const passedCount = SET_UPS.length * names.length - failures.length;
console.log(`\n${passedCount} passed, ${failures.length} failed`, ...failures);
process.exitCode = failures.length === 0 ? 0 : 1;
