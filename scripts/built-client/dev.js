// src/cli/dev/start-on-node.ts
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";

// src/base/errors.ts
var SAFE_CODES = [
  "body-timeout",
  "rate-limited",
  "unavailable",
  "absence-unproven",
  "session-unsatisfied",
  "overloaded",
  "shutting-down",
  "clock-skew",
  "read-timeout",
  "disk-full",
  "cache-full"
];
function retryOf(code) {
  if (code === "write-indeterminate")
    return "safe-with-idempotency-key";
  return SAFE_CODES.includes(code) ? "safe" : "no";
}

class HutchError extends Error {
  name = "HutchError";
  constructor(code, message, options = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.code = code;
    this.retry = options.retry ?? retryOf(code);
    this.data = options.data ?? {};
  }
}

// src/cli/dev/dev-node.ts
import { resolve } from "node:path";
import { HutchClient } from "./client.js";
var PORT_MAX = 65535;
var shared = globalThis;
var starts = 0;
async function runningOr(options, begin) {
  const { dataDir, buckets = {} } = options;
  checkPort("port", options.port);
  checkPort("redisPort", options.redisPort);
  const folder = dataDir === undefined ? undefined : resolve(dataDir);
  const isHot = process.execArgv.includes("--hot");
  const name = folder ?? (isHot ? `start ${starts++}` : undefined);
  const nodes = shared.hutchDevNodes ??= new Map;
  const known = name === undefined ? undefined : nodes.get(name);
  if (known !== undefined)
    return known.then(async (node) => {
      requirePort("port", options.port, node.url);
      requirePort("redisPort", options.redisPort, node.redisUrl);
      await new HutchClient({ urls: [node.url] }).ensure(buckets);
      return node;
    });
  const forget = () => name !== undefined && nodes.delete(name);
  const node = begin(folder).then(async (started) => devNode(await withBuckets(started, buckets), forget));
  if (name !== undefined)
    nodes.set(name, node);
  node.catch(forget);
  return node;
}
function checkPort(name, port) {
  if (port === undefined || Number.isInteger(port) && port >= 0 && port <= PORT_MAX)
    return;
  const shown = typeof port === "string" ? `"${port}"` : port;
  throw new HutchError("bad-config", `Cannot use ${name} ${shown}: want a number from 0 to ${PORT_MAX}`);
}
function requirePort(name, wanted, url) {
  if (wanted === undefined || (wanted === 0 ? url !== undefined : url?.endsWith(`:${wanted}`)))
    return;
  throw new HutchError("bad-config", `Cannot use ${name} ${wanted}: the node is already running ${url ? `at ${url}` : "without it"}; stop it first`);
}
async function withBuckets(started, buckets) {
  try {
    await new HutchClient({ urls: [started.url] }).ensure(buckets, { resizeCaches: true });
    return started;
  } catch (error) {
    await started.stop();
    throw error;
  }
}
function devNode({ url, redisUrl, stop }, forget) {
  let stopped;
  const stopOnce = () => {
    forget();
    return stopped ??= stop();
  };
  return { url, redisUrl, stop: stopOnce, [Symbol.asyncDispose]: stopOnce };
}

// src/cli/dev/start-on-node.ts
function start(options = {}) {
  return runningOr(options, (dataDir) => startChild(dataDir, options));
}
async function startChild(dataDir, { port, redisPort }) {
  const flags = Object.entries({
    "--data-dir": dataDir,
    "--port": port,
    "--redis-port": redisPort
  });
  const args = flags.flatMap(([flag, value]) => value === undefined ? [] : [flag, `${value}`]);
  const child = spawn(launcherPath(), ["dev", ...args], {
    stdio: ["pipe", "pipe", "inherit"],
    detached: true
  });
  const ended = once(child, "exit");
  const lines = createInterface(child.stdout);
  const line = await Promise.race([once(lines, "line"), ended.then(() => {
    return;
  })]);
  if (line === undefined)
    throw new HutchError("unavailable", "Cannot start a node: the lines above say why");
  const [url = "", redisUrl] = String(line[0]).split(" ");
  return {
    url,
    redisUrl,
    async stop() {
      child.stdin.end();
      await ended;
    }
  };
}
function launcherPath() {
  try {
    return join(dirname(createRequire(import.meta.url).resolve("hutch/package.json")), "hutch");
  } catch (cause) {
    throw new HutchError("bad-config", "Cannot start a node: on Node it runs from the package hutch, which this program cannot find; " + "install the package beside the bundle, or bundle with --target bun and run on Bun", { cause });
  }
}
export {
  start
};
