/**
 * Lets a released program write everything that it can store, a little of each.
 *
 *   n1 n2 n3   a cluster with TLS, tokens and a key. n1 was killed, n2 was stopped, n3 was away before both: they hold hints for it
 *   far        a cluster of one node that shares the bucket `linked` with them; each side has writes that the other lacks
 *   alone      a node that was started as it is
 *   embedded   a node of `startNode`, without peer ports
 */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type * as Hutch from "../../src/index.ts";
import { freePort } from "../harness/free-port.ts";
import { hutch, NodeProcess } from "../harness/node-process.ts";
import {
  type Ask,
  askWith,
  jsonBody,
  NODES,
  type NodeName,
  PEER_PORTS,
  ReleasedCluster,
} from "./cluster.ts";
import { type BucketContents, contentsOf, showContents } from "./contents.ts";
import { createLateBuckets, type FencingTokens, writeKinds, writeLateKinds } from "./kinds.ts";
import { type KeyRead, keysIn, readsOf, type Send, sendTo } from "./reads.ts";

/** Small, so that a few hundred keys make several tables in several levels; quick, so that the tests are. */
const SETTINGS = {
  "gossip-interval": "200ms",
  "hint-replay-delay": "500ms",
  "request-timeout": "10s",
  "replica-timeout": "5s",
  partitions: "16",
  "memtable-bytes": "16KiB",
  "table-bytes": "16KiB",
  "level-base-bytes": "64KiB",
  "level0-trigger": "2",
  "disk-reserve": "1MiB",
  "log-format": "json",
  "log-level": "warn",
  "auth-tokens": "tokens.json",
  "cluster-key-file": "cluster.keys",
  "peer-ca": "ca.pem",
} as const;

/** With a larger reserve, a node keeps an incompressible spare file of 1 MiB. */
const SMALL_RESERVE = ["--disk-reserve", SETTINGS["disk-reserve"]];

const MANY = 360;
const LATE = 10;
const POLL_MS = 50;
/** A hint may be stored after its write was acknowledged, so the count waits for longer than `replica-timeout`. */
const LAST_HINTS_MS = 6000;
const LINK_WAIT_MS = 60_000;
/** 2900-01-01, which no header may ask for, and an import may. */
const FAR_MS = Date.UTC(2900, 0);
const ODD_KEYS = [
  ...[
    "..",
    ".",
    "a//b",
    " ",
    "%41",
    "\0",
    "\t\r\n",
    "é",
    "e\u0301",
    "🐇",
    "\u202e",
    "x".repeat(256),
  ],
].map((key) => new TextEncoder().encode(key));
const NOT_UTF8 = Uint8Array.of(0xff, 0xfe, 0);

/** Outside the range of `freePort`, so that an opened copy cannot reach the node of another test. */
const FAR_PORT = 11_704;
/** These buckets have too few replicas for a quorum once a node is down. */
const NARROW_BUCKETS = ["narrow", "single"];

/** What `data.test.ts` has to know. */
export interface Made {
  /** Unix ms, when the cluster was written last. */
  readonly atMs: number;
  /** Buckets that the snapshots have. */
  readonly early: readonly string[];
  readonly hints: readonly { readonly node: string; readonly count: number }[];
  readonly cartContext: string;
  readonly session: string;
  readonly config: Hutch.Config;
  /** Absent in a release without strong buckets. */
  readonly fencingTokens?: FencingTokens;
  /** The addresses under which the linked clusters know each other. Absent in a release without links. */
  readonly origins?: { readonly near: string; readonly far: string };
}

/** `embedded.json` */
export interface Embedded extends Required<Pick<Made, "atMs" | "cartContext" | "fencingTokens">> {
  readonly contents: readonly BucketContents[];
  readonly reads: readonly KeyRead[];
}

const randomBytes = (length: number): Uint8Array<ArrayBuffer> =>
  crypto.getRandomValues(new Uint8Array(length));

const getWith =
  (ask: Ask) =>
  async (path: string): Promise<string> =>
    (await ask(`GET ${path}`)).text();

export async function makeData(checkout: string, directory: string): Promise<void> {
  await makeFiles(checkout, directory);
  const made: Made = {
    ...(await makeCluster(checkout, directory)),
    config: await configurationOf(checkout, directory),
  };
  writeFileSync(join(directory, "made.json"), `${JSON.stringify(made, null, 1)}\n`);
  await makeAlone(checkout, directory);
  await makeEmbedded(checkout, directory);
}

/** Keys, tokens, certificates, and a configuration for each node that names them. */
async function makeFiles(checkout: string, directory: string): Promise<void> {
  const run = async (...args: readonly string[]): Promise<string> => {
    const { exitCode, stdout, stderr } = await hutch(args, { checkout, directory });
    if (exitCode !== 0) throw new Error(`hutch ${args.join(" ")}: ${stderr}`);
    return stdout;
  };
  await run("keys", "new", "--file", "cluster.keys");
  const token = ["token", "create", "--file", "tokens.json"];
  await run(...token, "--id", "admin", "--role", "admin", "--out", "admin.token");
  const limited = ["--bucket", "users", "--prefix", "eu/", "--rate", "100"];
  await run(...token, "--id", "app", "--role", "read,write", ...limited, "--out", "app.token");
  await run(...token, "--id", "far", "--role", "link", "--out", "link.token");
  certify(directory, "ca", []);
  for (const name of NODES) {
    const names = `subjectAltName=DNS:${name},DNS:localhost,IP:127.0.0.1`;
    certify(directory, name, ["-CA", "ca.pem", "-CAkey", "ca-key.pem", "-addext", names]);
    const flags = Object.entries(knobsOf(name)).flatMap(([knob, value]) => [`--${knob}`, value]);
    writeFileSync(join(directory, `${name}.toml`), await run("config", "print", ...flags));
  }
}

function certify(directory: string, name: string, signer: readonly string[]): void {
  const key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes"];
  const files = ["-keyout", `${name}-key.pem`, "-out", `${name}.pem`];
  const subject = ["-days", "36500", "-subj", `/CN=${name}`];
  const command = ["openssl", "req", "-x509", ...key, ...subject, ...signer, ...files];
  const { exitCode, stderr } = Bun.spawnSync(command, { cwd: directory });
  if (exitCode !== 0) throw new Error(`${command.join(" ")}: ${stderr.toString()}`);
}

function knobsOf(name: NodeName): Readonly<Record<string, string>> {
  const index = NODES.indexOf(name);
  return {
    ...SETTINGS,
    "node-id": name,
    listen: `127.0.0.1:${7001 + index}`,
    peer: `127.0.0.1:${PEER_PORTS[index]}`,
    seeds: PEER_PORTS.map((port) => `127.0.0.1:${port}`).join(),
    rack: `rack${index + 1}`,
    host: `host${index + 1}`,
    "data-dir": name,
    "tls-cert": `${name}.pem`,
    "tls-key": `${name}-key.pem`,
    "peer-cert": `${name}.pem`,
    "peer-key": `${name}-key.pem`,
  };
}

/** What the release makes of the file of the first node. */
async function configurationOf(checkout: string, directory: string): Promise<Hutch.Config> {
  const release = (await import(join(checkout, "src", "index.ts"))) as typeof Hutch;
  const path = join(directory, "n1.toml");
  const content = Bun.TOML.parse(readFileSync(path, "utf8")) as Record<string, unknown>;
  const file = { path, content, isReadableByOthers: false };
  return release.loadConfig({ environment: {}, flags: {}, file }).config;
}

async function makeCluster(checkout: string, directory: string): Promise<Omit<Made, "config">> {
  const cluster = new ReleasedCluster(checkout, directory);
  const send = cluster.sendTo("n1");
  const ask = askWith(send);
  const get = getWith(ask);
  const read = async (isWanted: (bucket: string) => boolean) => {
    const contents = await contentsOf(get, isWanted);
    // The export of `many` has the digests of its plain values already.
    const keys = keysIn(contents.filter(({ bucket }) => bucket !== "many"));
    return { contents, reads: await readsOf(send, keys) };
  };
  try {
    await cluster.start(...NODES);
    const held = await writeEarly(ask);
    const fencingTokens = await writeKinds(ask);
    const origins = await writeLinked(cluster);
    const early = (await contentsOf(get)).map(({ bucket }) => bucket);
    await cluster.run("snapshot", "take", "early");
    await cluster.run("snapshot", "save", "backup");
    await cluster.run("export", "values", "backup/values.csv");
    await createLateBuckets(ask);
    await writeMany(ask);
    const narrow = await read((bucket) => NARROW_BUCKETS.includes(bucket));
    await cluster.end("n3", "SIGKILL");
    await writeLateKinds(ask);
    await writeLate(ask);
    const rest = await read((bucket) => !NARROW_BUCKETS.includes(bucket));
    noteContents(directory, "contents.json", [...narrow.contents, ...rest.contents]);
    const reads = [...narrow.reads, ...rest.reads].map((each) => JSON.stringify(each));
    writeFileSync(join(directory, "reads.json"), `[\n${reads.join(",\n")}\n]\n`);
    await Bun.sleep(LAST_HINTS_MS);
    const { targets: hints } = JSON.parse(await get("/v1/admin/hints")) as {
      targets: Made["hints"];
    };
    return { atMs: Date.now(), early, hints, ...held, fencingTokens, origins };
  } finally {
    await cluster.end("n2", "SIGTERM");
    await cluster.stop();
  }
}

/** Links a bucket to the node `far`, and then lets each side write while it cannot reach the other. */
async function writeLinked(cluster: ReleasedCluster): Promise<NonNullable<Made["origins"]>> {
  const { checkout, directory } = cluster;
  const origins = { near: cluster.urlOf("n1"), far: `http://127.0.0.1:${FAR_PORT}` };
  const [near, far] = [askWith(cluster.sendTo("n1")), askWith(sendTo(origins.far))];
  const withFar = async (port: number, args: readonly string[], write: () => Promise<void>) => {
    const environment = { NODE_EXTRA_CA_CERTS: join(directory, "ca.pem") };
    const node = await NodeProcess.start("far", {
      checkout,
      directory,
      port,
      args: [...SMALL_RESERVE, ...args],
      environment,
    });
    await write().finally(() => node.end("SIGTERM"));
  };
  const tokens = join(directory, "link-tokens");
  const token = readFileSync(join(directory, "link.token"), "utf8");
  writeFileSync(tokens, `${new URL(origins.near).host} ${token}`, { mode: 0o600 });

  await withFar(FAR_PORT, ["--link-tokens", tokens], async () => {
    await near("PUT /v1/buckets/linked", jsonBody({ links: [origins.far] }));
    await far("PUT /v1/buckets/linked", jsonBody({ links: [origins.near] }));
    for (const ask of [near, far]) await untilLinkIsUp(ask);
    const headers = { "X-Consistency": "EACH_QUORUM" };
    await near("PUT /v1/kv/linked/shared", { headers, body: "shared" });
    await near("PUT /v1/kv/linked/deleted", { headers, body: "x" });
    await far("PATCH /v1/kv/linked/counter", { headers, body: '{"increment":1}' });
  });
  rmSync(tokens);
  // On another port and without its token, the node is cut off in both directions.
  const port = freePort();
  await withFar(port, [], async () => {
    const cutOff = askWith(sendTo(`http://127.0.0.1:${port}`));
    await cutOff("PUT /v1/kv/linked/from-far", { body: "far" });
    await cutOff("PATCH /v1/kv/linked/counter", { body: '{"increment":10}' });
  });
  await near("PUT /v1/kv/linked/from-near", { body: "near" });
  await near("PATCH /v1/kv/linked/counter", { body: '{"increment":100}' });
  await near("DELETE /v1/kv/linked/deleted");
  return origins;
}

async function untilLinkIsUp(ask: Ask): Promise<void> {
  for (const endMs = Date.now() + LINK_WAIT_MS; ; await Bun.sleep(POLL_MS)) {
    const { links } = (await (await ask("GET /v1/links")).json()) as { links: { state: string }[] };
    if (links[0]?.state === "up") return;
    if (Date.now() > endMs) throw new Error(`The link is not up: ${JSON.stringify(links)}`);
  }
}

/** Buckets with properties, values of all sizes with all that belongs to them, siblings, deletions, keys with odd bytes; and what a client keeps. */
async function writeEarly(ask: Ask): Promise<Pick<Made, "cartContext" | "session">> {
  await ask("PUT /v1/buckets/siblings", jsonBody({ blindPut: "sibling", siblingsMax: 10 }));
  await ask("PUT /v1/buckets/lww", jsonBody({ conflicts: "lww", consistency: "ONE" }));
  const narrow = { n: 2, ttl: 315_360_000, strict: true, valueBytesMax: 2_097_152 };
  await ask("PUT /v1/buckets/narrow", jsonBody(narrow));

  for (const length of [0, 1, 10, 100, 1000, 10_000])
    await ask(`PUT /v1/kv/values/${length}`, { body: randomBytes(length) });
  const described = {
    "Content-Type": "application/json",
    "Content-Encoding": "gzip",
    "X-Meta-Author": "Ann",
    "X-TTL": "3650d",
  };
  await ask("PUT /v1/kv/values/described", { headers: described, body: Bun.gzipSync('{"a":1}') });
  for (const body of ["first", "second"]) await ask("PUT /v1/kv/values/replaced", { body });
  for (const key of [...ODD_KEYS, NOT_UTF8]) {
    const name = key.toBase64({ alphabet: "base64url", omitPadding: true });
    await ask(`PUT /v1/kv64/odd/${name}`, { body: "odd" });
  }
  for (const body of ["tea", "honey", "sugar"]) await ask("PUT /v1/kv/siblings/cart", { body });
  await deleteOneSibling(ask);
  for (const body of ["old", "new"]) await ask("PUT /v1/kv/lww/a", { body });
  for (const key of ["gone", "back"]) await ask(`PUT /v1/kv/deleted/${key}`, { body: "x" });
  for (const key of ["gone", "back", "never"]) await ask(`DELETE /v1/kv/deleted/${key}`);
  await ask("PUT /v1/kv/deleted/back", { body: "again" });
  await ask("PUT /v1/kv/narrow/a", { body: "with the time to live of its bucket" });
  await writeExpiring(ask);

  const cart = await ask("GET /v1/kv/siblings/cart");
  const mine = await ask("PUT /v1/kv/values/mine", {
    headers: { "X-Session": "new" },
    body: "mine",
  });
  return {
    cartContext: cart.headers.get("X-Causal-Context")!,
    session: mine.headers.get("X-Session")!,
  };
}

async function deleteOneSibling(ask: Ask): Promise<void> {
  const first = await ask("PUT /v1/kv/siblings/half", { body: "first" });
  await ask("PUT /v1/kv/siblings/half", { body: "second" });
  const headers = { "X-Causal-Context": first.headers.get("X-Causal-Context")! };
  await ask("DELETE /v1/kv/siblings/half", { headers });
}

/** A value that ends in centuries. */
async function writeExpiring(ask: Ask): Promise<void> {
  await ask("PUT /v1/kv/expiring/late", { body: "late" });
  const line = await (await ask("GET /v1/export/expiring")).text();
  const { record } = JSON.parse(line) as { record: { entries: [{ values: [object] }] } };
  Object.assign(record.entries[0].values[0], { expiresAtMs: FAR_MS });
  const headers = { "Content-Type": "application/x-ndjson" };
  const body = `${JSON.stringify({ key: "later", record })}\n`;
  await ask("POST /v1/import/expiring", { headers, body });
}

/** Enough for several tables in several levels, and a comparison of all copies, which leaves marks in the stores. */
async function writeMany(ask: Ask): Promise<void> {
  // A long text costs nothing in a table, where it is compressed.
  const text = { headers: { "Content-Type": "text/plain" }, body: "a long text ".repeat(80_000) };
  await ask("PUT /v1/kv/large/text", text);
  for (let i = 0; i < MANY; i++) {
    const body = randomBytes(i % 10 === 0 ? 800 : 200);
    await ask(`PUT /v1/kv/many/${String(i).padStart(3, "0")}`, { body });
  }
  const { id } = (await (await ask("POST /v1/admin/repair")).json()) as { id: string };
  for (let state = "running"; state !== "done"; await Bun.sleep(POLL_MS)) {
    ({ state } = (await (await ask(`GET /v1/admin/jobs/${id}`)).json()) as { state: string });
    if (state === "failed") throw new Error(`${id} has failed`);
  }
}

/** Into the open log, and as hints. */
async function writeLate(ask: Ask): Promise<void> {
  for (let i = 0; i < LATE; i++) await ask(`PUT /v1/kv/late/${i}`, { body: `late ${i}` });
  await ask("DELETE /v1/kv/many/007");
}

function noteContents(directory: string, name: string, contents: readonly BucketContents[]): void {
  writeFileSync(join(directory, name), showContents(contents));
}

export async function makeEmbedded(checkout: string, directory: string): Promise<void> {
  const release = (await import(join(checkout, "src", "index.ts"))) as typeof Hutch;
  const flags = { diskReserveBytes: SETTINGS["disk-reserve"] };
  const { config } = release.loadConfig({ environment: {}, flags });
  const options = { dataDir: join(directory, "embedded"), logger: release.silentLogger };
  const node = await release.startNode(config, () => release.createBunPorts(options));
  const send: Send = async (path, init) =>
    node.app.fetch(new Request(`http://localhost${path}`, init));
  const ask = askWith(send);
  try {
    const { cartContext } = await writeEarly(ask);
    const fencingTokens = await writeKinds(ask);
    const contents = await contentsOf(getWith(ask));
    const reads = await readsOf(send, keysIn(contents));
    const made: Embedded = { atMs: Date.now(), cartContext, fencingTokens, contents, reads };
    writeFileSync(join(directory, "embedded.json"), JSON.stringify(made));
  } finally {
    await node.drain();
    await node.close();
  }
}

async function makeAlone(checkout: string, directory: string): Promise<void> {
  const node = await NodeProcess.start("alone", { checkout, directory, args: SMALL_RESERVE });
  const ask = askWith(sendTo(node.url));
  try {
    await writeEarly(ask);
    noteContents(directory, "alone.json", await contentsOf(getWith(ask)));
  } finally {
    await node.end("SIGKILL");
  }
}
