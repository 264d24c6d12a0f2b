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

// src/base/text/spellings.ts
var SECOND_MS = 1000;
var MINUTE_MS = 60 * SECOND_MS;
var HOUR_MS = 60 * MINUTE_MS;
var DAY_MS = 24 * HOUR_MS;
var TIME_UNITS = [
  { ms: 7 * DAY_MS, names: /^(?:w|weeks?)$/i },
  { ms: DAY_MS, names: /^(?:d|days?)$/i },
  { ms: HOUR_MS, names: /^(?:h|hrs?|hours?)$/i },
  { ms: MINUTE_MS, names: /^(?:m|[Mm][Ii][Nn]s?|[Mm]inutes?|MINUTES?)$/ },
  { ms: SECOND_MS, names: /^(?:s|secs?|seconds?)$/i },
  { ms: 1, names: /^(?:ms|msecs?|milliseconds?)$/i }
];
var TEXT_LENGTH_MAX = 64;
var TIME_PART = /\s*(\d{1,15}(?:\.\d{1,9})?)\s*([A-Za-z]+)\s*/y;
function parseDurationMs(text, bareMs) {
  const trimmed = text.trim();
  if (trimmed === "0")
    return 0;
  if (trimmed.length > TEXT_LENGTH_MAX)
    return;
  if (bareMs !== undefined && /^\d{1,15}(?:\.0{1,9})?$/.test(trimmed))
    return Number(trimmed) * bareMs;
  let totalMs = 0;
  let unitBefore = -1;
  TIME_PART.lastIndex = 0;
  while (TIME_PART.lastIndex < trimmed.length) {
    const part = TIME_PART.exec(trimmed);
    if (part === null)
      return;
    const unit = TIME_UNITS.findIndex(({ names }) => names.test(part[2]));
    if (unit <= unitBefore)
      return;
    totalMs += Number(part[1]) * TIME_UNITS[unit].ms;
    unitBefore = unit;
  }
  return unitBefore < 0 ? undefined : Math.round(totalMs);
}

// src/cli/dev/dev-node.ts
import { HutchClient } from "./client.js";

// src/cli/dev/real-timer.ts
function areTimersFake() {
  return "clock" in setTimeout;
}
var LEG_MS_MAX = 2 ** 31 - 1;
function realTimer(delayMs, ring) {
  const legMs = Math.min(Math.max(1, Math.ceil(delayMs)), LEG_MS_MAX);
  if (!areTimersFake()) {
    const [handle, clear] = [setTimeout(ring, legMs), clearTimeout];
    return { cancel: () => clear(handle) };
  }
  const cell = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  let isCancelled = false;
  Promise.resolve(Atomics.waitAsync(cell, 0, 0, legMs).value).then(() => {
    if (!isCancelled)
      ring();
  });
  return {
    cancel() {
      isCancelled = true;
      Atomics.notify(cell, 0);
    }
  };
}

// src/cli/dev/dev-node.ts
var PORT_MAX = 65535;
var ADVANCED_YEARS_MAX = 50;
var YEAR_MS = 365.25 * 24 * 3600 * 1000;
var shared = globalThis;
var starts = 0;
async function runningOr(options, begin) {
  const { dataDir, buckets = {} } = options;
  checkPort("port", options.port);
  checkPort("redisPort", options.redisPort);
  shared.hutchPaused = endInRealTime;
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
  const node = begin(folder).then(async (started) => devNode(await withBuckets(started, buckets), forget, folder !== undefined));
  if (name !== undefined)
    nodes.set(name, node);
  node.catch(forget);
  return node;
}
function endInRealTime(ms, end) {
  if (areTimersFake())
    realTimer(ms, end);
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
function devNode(started, forget, keepsData) {
  const { url, redisUrl, stop } = started;
  let advancedMs = 0;
  let stopped;
  const stopOnce = () => {
    forget();
    return stopped ??= stop();
  };
  const advanceClock = async (duration) => {
    if (keepsData)
      throw new HutchError("bad-config", "Cannot advance the clock of a node with a dataDir: its next start would find data from the future; " + "start a node without one");
    if (stopped !== undefined)
      throw new HutchError("unavailable", "Cannot advance the clock: the node has stopped");
    const ms = advanceMsOf(duration, advancedMs);
    advancedMs += ms;
    await started.advanceClock(ms);
  };
  return { url, redisUrl, advanceClock, stop: stopOnce, [Symbol.asyncDispose]: stopOnce };
}
function advanceMsOf(duration, advancedMs) {
  const ms = typeof duration === "number" ? 1000 * duration : parseDurationMs(String(duration), 1000);
  const refusal = (want) => new HutchError("bad-request", `Cannot advance the clock by "${String(duration)}": ${want}`);
  if (ms === undefined || !(ms >= 0))
    throw refusal("want a time of 0 or more, such as 90s, 31m or 7d, or a number of seconds");
  if (advancedMs + ms > ADVANCED_YEARS_MAX * YEAR_MS)
    throw refusal(`a node advances by at most ${ADVANCED_YEARS_MAX} years in all`);
  return Math.round(ms);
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
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  const nextLine = async () => (await lines.next()).value;
  child.stdin.on("error", () => {
    return;
  });
  const line = await Promise.race([nextLine(), ended.then(() => {
    return;
  })]);
  if (line === undefined)
    throw new HutchError("unavailable", "Cannot start a node: the lines above say why");
  const [url = "", redisUrl] = line.split(" ");
  return {
    url,
    redisUrl,
    async advanceClock(ms) {
      child.stdin.write(`${ms}ms
`);
      if (await nextLine() === undefined)
        throw new HutchError("unavailable", "Cannot advance the clock: the node has ended");
    },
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
