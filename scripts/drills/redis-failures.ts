/**
 * One table of failures for the transactions of all libraries, as a part of `redis-applications.ts`.
 *
 * A program of `redis-applications/push/` connects, prints `ready`, and waits for a line. It then pushes one item onto
 * a list in a transaction, and prints `ok` or `error` with the library's message. The length of the list shows how
 * often the transaction has run.
 */
import { join } from "node:path";
import { untilAllUp } from "../../test/harness/cluster-eyes.ts";
import type { ClusterProcess } from "../../test/harness/node-process.ts";
import { until } from "../../test/harness/until.ts";

const FOLDER = join(import.meta.dir, "redis-applications", "push");
/** It includes the wait for the start of the other programs. */
const PROGRAM_MS_MAX = 180_000;
/** A little more than the default `request-timeout`, so that a transaction that is resent succeeds. */
const PAUSE_MS = 2600;
/** Two such items are above the limit of a value. */
const HALF_BYTES = 600_000;
const OTHER_NODES = [1, 2];
/** It may run twice. */
const FIRST_ITEM = "redis.call('DEL', KEYS[1]) return redis.call('RPUSH', KEYS[1], ARGV[1])";

export const PYTHON: string = process.env["PYTHON"] ?? "python3";
export const GO_RUN: readonly string[] = [
  "env",
  "GO111MODULE=off",
  "GOPATH=/usr/share/gocode",
  "go",
  "run",
];
const PYTHON_4 = process.env["PYTHON_WITH_REDIS_4"] ?? "/usr/bin/python3";
const RUBY_5 = ["env", `RUBYLIB=${process.env["REDIS_RB_5"] ?? ""}`, "ruby"];
const PHP_5 = process.env["PHP_WITH_REDIS_5"] ?? "php";
const PHP_6 = process.env["PHP_WITH_REDIS_6"] ?? "php";

const CLIENTS: Readonly<Record<string, readonly string[]>> = {
  ioredis: ["node", "push.js", "ioredis"],
  "node-redis": ["node", "push.js", "redis"],
  "node-redis 4": ["node", "push.js", "redis-4"],
  redigo: [...GO_RUN, "push.go", "pipeline"],
  "redigo that awaits each reply": [...GO_RUN, "push.go", "await"],
  "redis-py": [PYTHON, "push.py", "multi"],
  "redis-py with WATCH": [PYTHON, "push.py", "watch"],
  "redis-py 4": [PYTHON_4, "push.py", "multi"],
  "redis-py 4 with WATCH": [PYTHON_4, "push.py", "watch"],
  "redis-py 4 with WATCH, split before EXEC": [PYTHON_4, "push.py", "split"],
  "redis-rb 4": ["ruby", "push.rb", "4", "multi"],
  "redis-rb 4 in a pipeline": ["ruby", "push.rb", "4", "pipeline"],
  "redis-rb 5": [...RUBY_5, "push.rb", "5", "multi"],
  "redis-rb 5 in a pipeline": [...RUBY_5, "push.rb", "5", "pipeline"],
  "phpredis 5": [PHP_5, "push.php", "5", "multi"],
  "phpredis 5 with WATCH": [PHP_5, "push.php", "5", "watch"],
  "phpredis 5 in a pipeline": [PHP_5, "push.php", "5", "pipeline"],
  "phpredis 6": [PHP_6, "push.php", "6", "multi"],
  "phpredis 6 with WATCH": [PHP_6, "push.php", "6", "watch"],
  "phpredis 6 in a pipeline": [PHP_6, "push.php", "6", "pipeline"],
};

interface Failure {
  readonly name: string;
  /** The size of the item that the list has, and of the one that is pushed. */
  readonly itemBytes?: number;
  /** Each outcome that is right: the program's first word, and how often its transaction has run. */
  readonly allowed: readonly string[];
  /** Calls `run`, which ends with the programs, during the failure. */
  during(cluster: ClusterProcess, run: () => Promise<void>): Promise<void>;
}

const FAILURES: readonly Failure[] = [
  { name: "no failure", allowed: ["ok 1"], during: (_, run) => run() },
  {
    name: "a value above the limit",
    itemBytes: HALF_BYTES,
    allowed: ["error 0"],
    during: (_, run) => run(),
  },
  {
    name: "two of three nodes pause",
    allowed: ["error 0", "error 1", "ok 1"],
    async during(cluster, run) {
      for (const at of OTHER_NODES) cluster.node(at).child.kill("SIGSTOP");
      const running = run();
      await Bun.sleep(PAUSE_MS);
      for (const at of OTHER_NODES) cluster.node(at).child.kill("SIGCONT");
      await running;
    },
  },
  {
    name: "two of three nodes are down",
    allowed: ["error 0", "error 1"],
    async during(cluster, run) {
      await Promise.all(OTHER_NODES.map((at) => cluster.kill(at)));
      await run();
      await Promise.all(OTHER_NODES.map((at) => cluster.restart(at)));
    },
  },
];

/** Repeats an idempotent command until it succeeds, because a key is unavailable for a moment after a failure. */
async function ask(cluster: ClusterProcess, words: readonly string[]): Promise<unknown> {
  let result: unknown;
  await until(`${words[0]} succeeds`, async () => {
    const response = await fetch(`${cluster.url(0)}/redis/app`, {
      method: "POST",
      body: JSON.stringify(words),
    });
    ({ result } = (await response.json()) as { result?: unknown });
    return response.ok;
  });
  return result;
}

/** Returns, once the program is connected, a function that runs its transaction and gives its last line. */
async function connected(command: readonly string[], url: string): Promise<() => Promise<string>> {
  const child = Bun.spawn([...command], {
    cwd: FOLDER,
    env: { ...process.env, REDIS_URL: url },
    stdio: ["pipe", "pipe", "inherit"],
    timeout: PROGRAM_MS_MAX,
  });
  const reader = child.stdout.getReader();
  const first = Buffer.from((await reader.read()).value ?? [])
    .toString()
    .trim();
  reader.releaseLock();
  return async () => {
    if (first !== "ready") return `not ready: ${first}`;
    void child.stdin.write("go\n");
    await child.stdin.end();
    const output = Buffer.concat(await Array.fromAsync(child.stdout));
    return output.toString().trim() || "no result";
  };
}

async function passes(cluster: ClusterProcess, url: string, failure: Failure): Promise<boolean> {
  const { itemBytes = 1, allowed } = failure;
  const clients: { name: string; key: string; run: () => Promise<string> }[] = [];
  // One at a time, so that their start does not make a `WATCH` time out on a slow machine.
  for (const [name, command] of Object.entries(CLIENTS)) {
    const key = `${failure.name}/${name}`;
    await ask(cluster, ["EVAL", FIRST_ITEM, "1", key, "x".repeat(itemBytes)]);
    clients.push({ name, key, run: await connected([...command, key, `${itemBytes}`], url) });
  }
  let lines: string[] = [];
  await failure.during(cluster, async () => {
    lines = await Promise.all(clients.map(({ run }) => run()));
  });
  await untilAllUp(cluster);
  let hasPassed = true;
  for (const [at, { name, key }] of clients.entries()) {
    const runCount = Number(await ask(cluster, ["LLEN", key])) - 1;
    const isRight = allowed.includes(`${lines[at]!.split(" ")[0]} ${runCount}`);
    const seen = `ran ${runCount} times, ${lines[at]!.slice(0, 60)}`;
    console.log(`${isRight ? "ok     " : "FAILED "} ${failure.name}, ${name}: ${seen}`);
    hasPassed &&= isRight;
  }
  return hasPassed;
}

/** @param url the Redis port of the first node, which no failure stops */
export async function passesFailures(cluster: ClusterProcess, url: string): Promise<boolean> {
  let hasPassed = true;
  for (const failure of FAILURES) hasPassed = (await passes(cluster, url, failure)) && hasPassed;
  return hasPassed;
}
