/**
 * The stored state of operations, which exists since `27fe801`. A released program writes it, and
 * `operations.test.ts` resumes it with the current one.
 *
 *   absent      four nodes that were killed during a deletion by prefix, after a layout change had passed over n3
 *   collected   a node that has collected a tombstone, with a quota and the time of a backup
 *   recovered   three nodes with a horizon that were all restored from copies, since `f7d7dc4`
 *   trimmed     a node with a trimmed value, and with a live one in the index of expiries, since `63d81f5`
 *   touched     a node with a touched value in a bucket with expiry events, since `7176083`
 *   removed     three nodes that have removed a dead fourth by themselves, since `7176083`
 *   points      a chain with two recovery points, a backup of one bucket, and their node, since `94cccec`; the
 *               chain has a grouped bucket since `9848517`
 *   scrubbed    a node that has scrubbed a value in a blob, since `b83a838`
 *   deploy      the folders of `hutch init`
 */
import { cpSync, mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { freePort } from "../harness/free-port.ts";
import { hutch, NodeProcess } from "../harness/node-process.ts";
import { type Ask, askWith, jsonBody, NODES } from "./cluster.ts";
import { sendTo } from "./reads.ts";
import { until } from "../harness/until.ts";

export const MEMBERS = ["n1", "n2", "n3", "n4"] as const;
export const KEPT_KEYS = 20;
export const EXPIRING_VALUE: string = "x".repeat(4096);
export const EXPIRING_TTL_MS = 60_000;
const DOOMED_KEYS = 300;
const BLOB_VALUE_BYTES = 128 * 1024;
const FIRST_PEER_PORT = 11_711;
const WAIT_MS_MAX = 120_000;
const SMALL_FILES = { "memtable-bytes": "16KiB", "disk-reserve": "1MiB" };
const EARLY_COLLECTION = {
  "gc-delay": "4s",
  "request-timeout-max": "2s",
  "hint-ttl": "1s",
  "hint-window": "1s",
  "drift-max": "500ms",
};

/** The contents of `operations.json`. Times are Unix ms. */
export interface Operations {
  readonly absent: { readonly atMs: number; readonly deletion: string };
  readonly collected: {
    readonly atMs: number;
    /** The backup of the key whose tombstone was collected, and its time. */
    readonly saved: string;
    readonly savedMs: number;
  };
  readonly recovered?: {
    readonly atMs: number;
    /** The fencing token of a write that the restore has lost. */
    readonly lostToken: number;
  };
  readonly trimmed?: { readonly atMs: number };
  readonly removed?: { readonly atMs: number };
  /** `betweenMs` lies between the two points. */
  readonly points?: {
    readonly atMs: number;
    readonly betweenMs: number;
    readonly groupedKey?: string;
  };
  readonly touched?: { readonly atMs: number };
  /** `askedMs` lies between the flush of the value and the start of the scrub. */
  readonly scrubbed?: { readonly atMs: number; readonly askedMs: number };
}

export async function makeOperations(checkout: string, directory: string): Promise<void> {
  const machines = "a=192.0.2.1,b=192.0.2.2,c=192.0.2.3";
  await run(checkout, directory, ["init", "deploy", "--machines", machines]);
  const operations: Operations = {
    points: await makePoints(checkout, join(directory, "points")),
    collected: await makeCollected(checkout, directory),
    absent: await makeAbsent(checkout, join(directory, "absent")),
    recovered: await makeRecovered(checkout, join(directory, "recovered")),
    trimmed: await makeTrimmed(checkout, directory),
    touched: await makeTouched(checkout, directory),
    removed: await makeRemoved(checkout, join(directory, "removed")),
    scrubbed: await makeScrubbed(checkout, directory),
  };
  writeFileSync(join(directory, "operations.json"), `${JSON.stringify(operations, null, 1)}\n`);
}

async function run(checkout: string, directory: string, args: readonly string[]): Promise<void> {
  const { exitCode, stderr } = await hutch(args, { checkout, directory });
  if (exitCode !== 0) throw new Error(`hutch ${args.join(" ")}: ${stderr}`);
}

async function untilAnswer(ask: Ask, path: string, isSo: (text: string) => boolean): Promise<void> {
  await until(path, async () => (await ask(`GET ${path}`)).text(), isSo, WAIT_MS_MAX);
}

async function makeCollected(
  checkout: string,
  directory: string,
): Promise<Operations["collected"]> {
  const settings = Object.entries({ ...SMALL_FILES, ...EARLY_COLLECTION });
  const args = settings.flatMap(([name, value]) => [`--${name}`, value]);
  const node = await NodeProcess.start("collected", { checkout, directory, args });
  const ask = askWith(sendTo(node.url));
  try {
    await ask("PUT /v1/kv/names/gone", { body: "x" });
    const saved = await (await ask("GET /v1/backup/names?key=gone")).text();
    const savedMs = Date.now();
    await ask("DELETE /v1/kv/names/gone");
    await untilAnswer(ask, "/v1/export/names", (text) => text === "");
    await ask("PUT /v1/kv/full/a", { body: "x".repeat(4096) });
    await ask("PUT /v1/buckets/full", jsonBody({ quotaBytes: 1 }));
    await ask("POST /v1/admin/backups/export");
    return { atMs: Date.now(), saved, savedMs };
  } finally {
    await node.end("SIGKILL");
  }
}

async function makeTrimmed(
  checkout: string,
  directory: string,
): Promise<Required<Operations>["trimmed"]> {
  const args = ["--disk-reserve", SMALL_FILES["disk-reserve"], "--drift-max", "500ms"];
  const node = await NodeProcess.start("trimmed", { checkout, directory, args });
  const ask = askWith(sendTo(node.url));
  const put = (key: string, ttl: string): Promise<Response> =>
    ask(`PUT /v1/kv/pages/${key}`, { headers: { "X-TTL": ttl }, body: EXPIRING_VALUE });
  try {
    await put("expired", "1");
    await untilAnswer(ask, "/metrics", (text) => /^hutch_trim_records_total 1$/m.test(text));
    await put("live", `${EXPIRING_TTL_MS / 1000}`);
    return { atMs: Date.now() };
  } finally {
    await node.end("SIGKILL");
  }
}

async function makeTouched(
  checkout: string,
  directory: string,
): Promise<Required<Operations>["touched"]> {
  const args = ["--disk-reserve", SMALL_FILES["disk-reserve"]];
  const node = await NodeProcess.start("touched", { checkout, directory, args });
  const ask = askWith(sendTo(node.url));
  const ttl = (factor: number) => ({ "X-TTL": `${(factor * EXPIRING_TTL_MS) / 1000}` });
  try {
    await ask("PUT /v1/buckets/sessions", jsonBody({ expiryEvents: true }));
    await ask("PUT /v1/kv/sessions/a", { headers: ttl(1), body: "x" });
    await ask("POST /v1/touch/sessions/a", { headers: ttl(3) });
    return { atMs: Date.now() };
  } finally {
    await node.end("SIGKILL");
  }
}

async function makeScrubbed(
  checkout: string,
  directory: string,
): Promise<Required<Operations>["scrubbed"]> {
  const args = ["--disk-reserve", SMALL_FILES["disk-reserve"]];
  const node = await NodeProcess.start("scrubbed", { checkout, directory, args });
  const maintain = (work: string): Promise<void> =>
    run(checkout, directory, ["maintain", work, "--url", node.url]);
  try {
    await askWith(sendTo(node.url))("PUT /v1/kv/media/a", { body: "x".repeat(BLOB_VALUE_BYTES) });
    await maintain("flush");
    const askedMs = Date.now();
    await maintain("scrub");
    return { atMs: Date.now(), askedMs };
  } finally {
    await node.end("SIGKILL");
  }
}

async function makePoints(
  checkout: string,
  directory: string,
): Promise<Required<Operations>["points"]> {
  mkdirSync(directory);
  const args = ["--disk-reserve", SMALL_FILES["disk-reserve"]];
  const node = await NodeProcess.start("node", { checkout, directory, args });
  const ask = askWith(sendTo(node.url));
  const save = (...words: string[]): Promise<void> =>
    run(checkout, directory, ["snapshot", "save", ...words, "--url", node.url]);
  const groupedKey = "carts:grouped/ann/1";
  try {
    for (const key of ["users/ann", "users/bob", "orders/1", groupedKey])
      await ask(`PUT /v1/kv/${key}`, { body: "full" });
    await save("part", "--bucket", "users");
    await save("chain", "--incremental");
    await ask("PUT /v1/kv/users/ann", { body: "first" });
    await save("chain", "--incremental");
    // The two points get seconds of their own.
    const betweenMs = Date.now() + 1500;
    await Bun.sleep(3000);
    await ask("PUT /v1/kv/users/ann", { body: "second" });
    await ask("DELETE /v1/kv/users/bob");
    await ask(`PUT /v1/kv/${groupedKey}`, { body: "second" });
    await save("chain", "--incremental");
    return { atMs: Date.now(), betweenMs, groupedKey };
  } finally {
    await node.end("SIGKILL");
  }
}

function configurationOf(name: string, index: number, others: object): string {
  const addressOf = (at: number): string => `127.0.0.1:${FIRST_PEER_PORT + at}`;
  const settings = {
    ...SMALL_FILES,
    preset: "local",
    partitions: "16",
    "node-id": name,
    rack: `rack${index + 1}`,
    peer: addressOf(index),
    seeds: [0, 1, 2].map(addressOf).join(),
    "cluster-key-file": "cluster.keys",
    "pass-over-after": "1s",
    ...others,
  };
  return Object.entries(settings)
    .map(([setting, value]) => `${setting} = "${value}"\n`)
    .join("");
}

/** Prepares the folder of a cluster. `nodes` holds the members that `start` has spawned. */
async function prepareCluster(checkout: string, directory: string, settings: object = {}) {
  mkdirSync(directory);
  await run(checkout, directory, ["keys", "new", "--file", "cluster.keys"]);
  const nodes: NodeProcess[] = [];
  const start = (index: number): Promise<NodeProcess> => {
    const name = MEMBERS[index]!;
    writeFileSync(join(directory, `${name}.toml`), configurationOf(name, index, settings));
    const args = ["--config", `${name}.toml`, "--peer", `127.0.0.1:${FIRST_PEER_PORT + index}`];
    const onSpawn = (node: NodeProcess): void => void (nodes[index] = node);
    return NodeProcess.start(name, { checkout, directory, port: freePort(), args, onSpawn });
  };
  return { nodes, start };
}

async function makeAbsent(checkout: string, directory: string): Promise<Operations["absent"]> {
  const { nodes, start } = await prepareCluster(checkout, directory);
  try {
    await Promise.all([0, 1, 2].map(start));
    const ask = askWith(sendTo(nodes[0]!.url));
    const write = { headers: { "X-Consistency": "ALL" }, body: "x" };
    for (let at = 0; at < KEPT_KEYS; at++) await ask(`PUT /v1/kv/names/kept/${at}`, write);
    for (let at = 0; at < DOOMED_KEYS; at++) await ask(`PUT /v1/kv/names/old/${at}`, write);
    await nodes[2]!.end("SIGKILL");
    await start(3);
    await untilAnswer(ask, "/v1/cluster/layout", (text) => {
      const { passedOver, change } = JSON.parse(text) as { passedOver?: string[]; change: unknown };
      return passedOver !== undefined && change === null;
    });
    const begun = await ask("POST /v1/deletions/names?prefix=old/");
    const { id } = (await begun.json()) as { id: string };
    return { atMs: Date.now(), deletion: id };
  } finally {
    await Promise.all(nodes.map((node) => node.end("SIGKILL")));
  }
}

async function makeRecovered(
  checkout: string,
  directory: string,
): Promise<Required<Operations>["recovered"]> {
  // A strong bucket needs this delay at least.
  const settings = { ...EARLY_COLLECTION, "gc-delay": "10s" };
  const { nodes, start } = await prepareCluster(checkout, directory, settings);
  const folders = NODES.map((name) => join(directory, name));
  const running = async <Result>(work: (ask: Ask) => Promise<Result>): Promise<Result> => {
    try {
      await Promise.all([0, 1, 2].map(start));
      return await work(askWith(sendTo(nodes[0]!.url)));
    } finally {
      await Promise.all(nodes.map((node) => node.end("SIGTERM")));
    }
  };
  await running(async (ask) => {
    await ask("PUT /v1/buckets/locks", jsonBody({ strong: true }));
    await ask("PUT /v1/kv/locks/a", { body: "kept" });
  });
  for (const folder of folders) cpSync(folder, `${folder}.copy`, { recursive: true });
  const lostToken = await running(async (ask) => {
    const { headers } = await ask("PUT /v1/kv/locks/a", { body: "lost" });
    return Number(headers.get("X-Fencing-Token"));
  });
  for (const folder of folders) {
    rmSync(folder, { recursive: true });
    renameSync(`${folder}.copy`, folder);
  }
  await running(async (ask) => {
    await ask("PUT /v1/kv/names/gone", { body: "x" });
    await ask("DELETE /v1/kv/names/gone");
    await untilAnswer(ask, "/v1/export/names", (text) => text === "");
  });
  return { atMs: Date.now(), lostToken };
}

async function makeRemoved(
  checkout: string,
  directory: string,
): Promise<Required<Operations>["removed"]> {
  const { nodes, start } = await prepareCluster(checkout, directory, { "remove-dead-after": "8s" });
  try {
    await Promise.all([0, 1, 2].map(start));
    await start(3);
    const { url } = nodes[0]!;
    await untilAnswer(
      askWith(sendTo(url)),
      "/v1/cluster/layout",
      (text) => text.includes('"n4"') && JSON.parse(text).change === null,
    );
    await nodes[3]!.end("SIGKILL");
    rmSync(join(directory, "n4"), { recursive: true });
    rmSync(join(directory, "n4.toml"));
    const status = async () => (await hutch(["status", "--url", url], { checkout })).stdout;
    await until("n4 is removed", status, (text) => text.includes("n4 was removed"), WAIT_MS_MAX);
  } finally {
    await Promise.all(nodes.map((node) => node.end("SIGTERM")));
  }
  return { atMs: Date.now() };
}
