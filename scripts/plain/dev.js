// src/cli/dev/start-on-node.ts
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";

// src/base/errors.ts
var PROBLEM_KINDS = {
  "bad-key": { status: 400, title: "Key not allowed" },
  "bad-key-encoding": { status: 400, title: "Key not decodable" },
  "bad-bucket": { status: 400, title: "Bucket name not allowed" },
  "bad-consistency": { status: 400, title: "Consistency not possible" },
  "bad-ttl": { status: 400, title: "Time to live not possible" },
  "bad-timeout": { status: 400, title: "Timeout not possible" },
  "bad-context": { status: 400, title: "Causal context not readable" },
  "context-mismatch": { status: 400, title: "Causal context of another key or cluster" },
  "bad-json": { status: 400, title: "JSON not acceptable" },
  "unknown-field": { status: 400, title: "Unknown field" },
  "bad-cursor": { status: 400, title: "Cursor not readable" },
  "bad-session": { status: 400, title: "Session not readable" },
  "bad-property": { status: 400, title: "Bucket property not possible" },
  "bad-request": { status: 400, title: "Request not possible" },
  unauthenticated: { status: 401, title: "Not authenticated" },
  forbidden: { status: 403, title: "Not allowed" },
  "key-not-found": { status: 404, title: "Key not found" },
  "no-such-route": { status: 404, title: "No such route" },
  "no-such-job": { status: 404, title: "No such job" },
  "no-such-snapshot": { status: 404, title: "No such snapshot" },
  "method-not-allowed": { status: 405, title: "Method not allowed" },
  "not-acceptable": { status: 406, title: "Not available in an acceptable form" },
  "body-timeout": { status: 408, title: "Request body too slow", retry: "safe" },
  "too-many-siblings": { status: 409, title: "Too many siblings" },
  "wrong-type": { status: 409, title: "Value of another type" },
  "too-old": { status: 410, title: "Too long ago" },
  "layout-conflict": { status: 409, title: "Layout changed meanwhile" },
  "would-underreplicate": { status: 409, title: "Too few replicas would remain" },
  "duplicate-node-id": { status: 409, title: "Node id in use" },
  "node-alive": { status: 409, title: "Node is alive" },
  "bucket-not-empty": { status: 409, title: "Bucket not empty" },
  "too-many-buckets": { status: 409, title: "Too many buckets" },
  "link-conflict": { status: 409, title: "Link not possible" },
  "read-only": { status: 409, title: "Bucket is read-only here" },
  "snapshot-conflict": { status: 409, title: "Snapshot not possible now" },
  "precondition-failed": { status: 412, title: "Precondition failed" },
  "value-too-large": { status: 413, title: "Body too large" },
  "key-too-long": { status: 414, title: "Key too long" },
  "unsupported-encoding": { status: 415, title: "Content encoding not supported" },
  "unsupported-media-type": { status: 415, title: "Content type not supported" },
  "range-not-satisfiable": { status: 416, title: "Range outside of the value" },
  "wrong-cluster": { status: 421, title: "Request misdirected" },
  "idempotency-mismatch": { status: 422, title: "Idempotency key used for another request" },
  "rate-limited": { status: 429, title: "Too many requests", retry: "safe" },
  "metadata-too-large": { status: 431, title: "Metadata too large" },
  internal: { status: 500, title: "Internal error" },
  "data-corrupt": { status: 500, title: "Stored data damaged" },
  "not-implemented": { status: 501, title: "Not implemented" },
  unavailable: { status: 503, title: "Not available", retry: "safe" },
  "absence-unproven": { status: 503, title: "Absence not proven", retry: "safe" },
  "session-unsatisfied": { status: 503, title: "Session not satisfied", retry: "safe" },
  overloaded: { status: 503, title: "Overloaded", retry: "safe" },
  "shutting-down": { status: 503, title: "Shutting down", retry: "safe" },
  "clock-skew": { status: 503, title: "Clock skew", retry: "safe" },
  "write-indeterminate": {
    status: 504,
    title: "Write outcome unknown",
    retry: "safe-with-idempotency-key"
  },
  "read-timeout": { status: 504, title: "Read timed out", retry: "safe" },
  "disk-full": { status: 507, title: "Disk full", retry: "safe" },
  "cache-full": { status: 507, title: "Cache full", retry: "safe" },
  "quota-exceeded": { status: 507, title: "Bucket quota exceeded" }
};
var REST_CODES = Object.keys(PROBLEM_KINDS);
function retryOf(code) {
  const kinds = PROBLEM_KINDS;
  return kinds[code]?.retry ?? "no";
}

class HutchError extends Error {
  name = "HutchError";
  code;
  retry;
  data;
  constructor(code, message, options = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.code = code;
    this.retry = options.retry ?? retryOf(code);
    this.data = options.data ?? {};
  }
}

// src/cli/dev/dev-node.ts
import { resolve } from "node:path";
var shared = globalThis;
var starts = 0;
function runningOr({ dataDir }, begin) {
  const folder = dataDir === undefined ? undefined : resolve(dataDir);
  const isHot = process.execArgv.includes("--hot");
  const name = folder ?? (isHot ? `start ${starts++}` : undefined);
  const nodes = shared.hutchDevNodes ??= new Map;
  const known = name === undefined ? undefined : nodes.get(name);
  if (known !== undefined)
    return known;
  const forget = () => name !== undefined && nodes.delete(name);
  const node = begin(folder).then((started) => devNode(started, forget));
  if (name !== undefined)
    nodes.set(name, node);
  node.catch(forget);
  return node;
}
function devNode({ url, stop }, forget) {
  let stopped;
  const stopOnce = () => {
    forget();
    return stopped ??= stop();
  };
  return { url, stop: stopOnce, [Symbol.asyncDispose]: stopOnce };
}

// src/cli/dev/start-on-node.ts
function start(options = {}) {
  return runningOr(options, startChild);
}
async function startChild(dataDir) {
  const manifest = createRequire(import.meta.url).resolve("hutch/package.json");
  const args = dataDir === undefined ? [] : ["--data-dir", dataDir];
  const child = spawn(join(dirname(manifest), "hutch"), ["dev", ...args], {
    stdio: ["pipe", "pipe", "inherit"],
    detached: true
  });
  const ended = once(child, "exit");
  const lines = createInterface(child.stdout);
  const url = await Promise.race([once(lines, "line"), ended.then(() => {
    return;
  })]);
  if (url === undefined)
    throw new HutchError("unavailable", "Cannot start a node: the lines above say why");
  return {
    url: String(url[0]),
    async stop() {
      child.stdin.end();
      await ended;
    }
  };
}
export {
  start
};
