/** What the end-to-end tests of `hutch snapshot save`, `verify` and `restore` share. */
import { expect } from "bun:test";
import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import {
  ClusterProcess,
  type Finished,
  hutch,
  NodeProcess,
  startCommand,
} from "../harness/node-process.ts";
import { freePort } from "../harness/free-port.ts";
import { type Ask, askWith, jsonBody } from "../released/cluster.ts";
import { CHUNKED_BYTES, compressible } from "../released/kinds.ts";
import { S3Server } from "../harness/s3-server.ts";
import { Gate } from "./gate.ts";
import { until } from "../harness/until.ts";

export const MANIFEST = "snapshot.json";
/** The properties of a bucket that splits large values into chunks. */
export const LARGE = { valueBytesMax: "64MiB" };

/** An export costs far more than other polls, and collection takes ten seconds. */
export const EXPORT_POLL_MS = 1000;
/** Every listing, export and restore does work for each partition. */
const FEW_PARTITIONS = ["--partitions", "16"];
/** The longest timeout that `COLLECTING` allows. A new cluster on a busy machine misses the default one. */
const PATIENT = { "X-Timeout": "8s" };
const IMPORTED_LINES_MAX = 1000;
const READS_AT_ONCE = 16;
const SHOWN_BYTES_MAX = 80;

const NO_COUNTS = {
  restored: 0,
  siblings: 0,
  overwritten: 0,
  removed: 0,
  unchanged: 0,
  newer: 0,
  deleted: 0,
  maybeDeleted: 0,
  expired: 0,
};
export type Counts = typeof NO_COUNTS;

/** All counts of a restore; those that are not given are 0. */
export const counts = (given: Partial<Counts>): Counts => ({ ...NO_COUNTS, ...given });

export interface Restored extends Finished {
  readonly counts: Counts;
  readonly buckets: readonly { readonly name: string; readonly counts: Counts }[];
}

/** A value as a client sees it. */
export interface Value {
  /** The text of a short value, or the length and the digest of any other. */
  readonly body: string;
  readonly headers: Readonly<Record<string, string>>;
}

/** The live values of each key. A key that is not UTF-8 is named by `base64:` and its encoding. */
export type Contents = Record<string, readonly Value[]>;

interface KeyName {
  readonly key?: string;
  readonly keyB64?: string;
}

type Environment = Readonly<Record<string, string>>;

/** A value that is stored in chunks. */
export const large = (label: string): string => compressible(label, CHUNKED_BYTES);

export function shown(value: string | Uint8Array): string {
  const bytes = Buffer.from(value);
  if (bytes.length <= SHOWN_BYTES_MAX) return bytes.toString("latin1");
  return `${bytes.length} bytes, ${Bun.SHA256.hash(bytes, "hex")}`;
}

/** The arguments of a node that collects tombstones after the shortest delay that strong buckets allow. */
export const COLLECTING: readonly string[] = [
  ...["--request-timeout-max", "8s", "--hint-ttl", "1s", "--drift-max", "500ms"],
  ...["--gc-delay", "10s", "--replica-timeout", "4s"],
];

/** Fails with the output of the command where its exit code is another one. */
export function expectExit<Run extends Finished>(run: Run, exitCode: number): Run {
  expect(run.exitCode, `${run.stdout}${run.stderr}`).toBe(exitCode);
  return run;
}

/** A failure has a non-zero exit code, and a message that matches and holds no stack trace. */
export function expectFailure(run: Finished, message: RegExp | string): void {
  expect(run.exitCode, `${run.stdout}${run.stderr}`).not.toBe(0);
  expect(run.stderr).toMatch(message);
  expect(run.stderr).not.toMatch(/^\s+at .*:\d+/m);
}

/** The digest of every file below a directory, by relative path. */
export function filesIn(directory: string): Record<string, string> {
  if (!existsSync(directory)) return {};
  const paths = readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .sort();
  return Object.fromEntries(
    paths.map((path) => [relative(directory, path), Bun.SHA256.hash(readFileSync(path), "hex")]),
  );
}

/** The folders directly below a directory that hold a manifest, oldest first. */
export function backupsIn(directory: string): string[] {
  return readdirSync(directory)
    .filter((name) => existsSync(join(directory, name, MANIFEST)))
    .sort();
}

/** One address of a cluster, for requests and for commands. */
export class Store {
  readonly url: string;
  readonly ask: Ask;
  readonly #environment: Environment;

  constructor(url: string, environment: Environment) {
    this.url = url;
    this.ask = askWith((path, init) =>
      fetch(url + path, { ...init, headers: { ...PATIENT, ...init.headers } }),
    );
    this.#environment = environment;
  }

  /** The same cluster, with more variables for the commands. */
  with(environment: Environment): Store {
    return new Store(this.url, { ...this.#environment, ...environment });
  }

  run(...args: readonly string[]): Promise<Finished> {
    return hutch([...args, "--url", this.url], { environment: this.#environment });
  }

  start(...args: readonly string[]): ReturnType<typeof startCommand> {
    return startCommand([...args, "--url", this.url], { environment: this.#environment });
  }

  /** Fails unless the backup succeeds. */
  async save(place: string, ...args: readonly string[]): Promise<void> {
    expectExit(await this.run("snapshot", "save", place, ...args), 0);
  }

  /** Fails unless the restore exits with `exitCode`. */
  async restore(place: string, args: readonly string[] = [], exitCode = 0): Promise<Restored> {
    const run = await this.run("snapshot", "restore", place, "--json", "--yes", ...args);
    return { ...expectExit(run, exitCode), ...JSON.parse(run.stdout) };
  }

  async setBucket(bucket: string, properties: object): Promise<void> {
    await this.ask(`PATCH /v1/buckets/${bucket}`, jsonBody(properties));
  }

  async properties(bucket: string): Promise<Record<string, unknown>> {
    const answer = await this.ask(`GET /v1/buckets/${bucket}`);
    const { size: _, ...properties } = (await answer.json()) as Record<string, unknown>;
    return properties;
  }

  async bucketNames(): Promise<string[]> {
    const { buckets } = (await (await this.ask("GET /v1/buckets")).json()) as {
      buckets: { name: string }[];
    };
    return buckets.map(({ name }) => name).sort();
  }

  /** @param path the bucket, a slash and the key */
  async put(path: string, body: string, headers: Environment = {}): Promise<void> {
    await this.ask(`PUT /v1/kv/${path}`, { body, headers });
  }

  /** Returns the value after the change. */
  async patch(path: string, change: object): Promise<unknown> {
    return (await this.ask(`PATCH /v1/kv/${path}`, jsonBody(change))).json();
  }

  async delete(path: string): Promise<void> {
    await this.ask(`DELETE /v1/kv/${path}`);
  }

  async redis(bucket: string, command: string): Promise<unknown> {
    const answer = await this.ask(`POST /redis/${bucket}`, jsonBody(command.split(" ")));
    return ((await answer.json()) as { result: unknown }).result;
  }

  /** Writes `count` keys whose values are random, so that they compress badly. */
  async fill(
    bucket: string,
    count: number,
    { prefix = "k", bytes = 24, ttl }: { prefix?: string; bytes?: number; ttl?: number } = {},
  ): Promise<void> {
    for (let first = 0; first < count; first += IMPORTED_LINES_MAX) {
      const lines = Array.from({ length: Math.min(IMPORTED_LINES_MAX, count - first) }, (_, at) => {
        const key = prefix + String(first + at).padStart(6, "0");
        const value = randomBytes(bytes).toString("base64url").slice(0, bytes);
        return JSON.stringify({ key, value, ttl });
      });
      const answer = await this.ask(`POST /v1/import/${bucket}`, { body: lines.join("\n") });
      expect(await answer.json()).toMatchObject({ imported: lines.length, failed: 0 });
    }
  }

  /** The exported lines, which include tombstones. */
  async exported(bucket: string): Promise<string[]> {
    const text = await (await this.ask(`GET /v1/export/${bucket}`)).text();
    return text.split("\n").filter((line) => line !== "");
  }

  /** Waits until garbage collection has left only `remaining` records in the bucket. */
  async untilCollected(bucket: string, remaining = 0): Promise<void> {
    const isCollected = async () => (await this.exported(bucket)).length === remaining;
    await until(
      `the tombstones of ${bucket} are collected`,
      isCollected,
      Boolean,
      undefined,
      EXPORT_POLL_MS,
    );
  }

  /** The value of each key from a listing, which is much faster than `contents` for many small keys. */
  async listed(bucket: string): Promise<Record<string, string | undefined>> {
    const keys = await this.#list(bucket, "values=1");
    return Object.fromEntries(keys.map(({ key, value }) => [key, value]));
  }

  /** Reads every key of the bucket by itself. */
  async contents(bucket: string): Promise<Contents> {
    const keys = await this.#list(bucket, "");
    const contents: Contents = {};
    for (let first = 0; first < keys.length; first += READS_AT_ONCE) {
      const reads = keys.slice(first, first + READS_AT_ONCE).map(async ({ key, keyB64 }) => {
        const encoded = Buffer.from(key ?? keyB64!, key === undefined ? "base64" : "utf8");
        const values = await this.#read(`/v1/kv64/${bucket}/${encoded.toString("base64url")}`);
        if (values.length > 0) contents[key ?? `base64:${keyB64}`] = values;
      });
      await Promise.all(reads);
    }
    return contents;
  }

  /** The bodies of `contents`; those of siblings are sorted and joined by " | ". */
  async bodies(bucket: string): Promise<Record<string, string>> {
    const entries = Object.entries(await this.contents(bucket));
    return Object.fromEntries(
      entries.map(([key, values]) => [key, values.map(({ body }) => body).join(" | ")]),
    );
  }

  async #list(bucket: string, query: string): Promise<(KeyName & { value?: string })[]> {
    const keys: KeyName[] = [];
    for (let cursor = ""; ;) {
      const after = cursor === "" ? "" : `&cursor=${encodeURIComponent(cursor)}`;
      const answer = await this.ask(`GET /v1/kv/${bucket}?${query}${after}`);
      const page = (await answer.json()) as { keys: KeyName[]; cursor: string; partial: boolean };
      expect(page.partial).toBe(false);
      keys.push(...page.keys);
      if ((cursor = page.cursor) === "") return keys;
    }
  }

  async #read(path: string): Promise<Value[]> {
    const answer = await fetch(this.url + path, { decompress: false, headers: PATIENT });
    if (answer.status === 404) return [];
    if (answer.status === 300) {
      const { siblings } = (await answer.json()) as { siblings: { dot: string; deleted?: true }[] };
      const live = siblings.filter(({ deleted }) => deleted !== true);
      const values = await Promise.all(live.map(({ dot }) => this.#read(`${path}?dot=${dot}`)));
      return values.flat().sort((a, b) => (a.body < b.body ? -1 : 1));
    }
    if (!answer.ok) throw new Error(`GET ${path}: ${await answer.text()}`);
    const headers = [...answer.headers].filter(([name]) =>
      /^(content-type|content-encoding|x-expires-at|x-meta-.*)$/.test(name),
    );
    return [{ body: shown(await answer.bytes()), headers: Object.fromEntries(headers) }];
  }
}

/** A temporary directory with the servers that were started in it. Disposal ends them and removes it. */
export class Site {
  readonly #directory = mkdtempSync(join(tmpdir(), "hutch-backup-"));
  readonly #cleanup = new AsyncDisposableStack();
  /** Where the commands keep their bookmarks. */
  readonly stateHome = this.path("state");
  #nodeCount = 0;

  path(...names: readonly string[]): string {
    return join(this.#directory, ...names);
  }

  storeAt(url: string): Store {
    return new Store(url, { XDG_STATE_HOME: this.stateHome });
  }

  /** Starts a lone node, which is a new cluster. */
  async node(args: readonly string[] = []): Promise<Store> {
    const node = await NodeProcess.start(this.path(`node-${++this.#nodeCount}`), {
      args: [...FEW_PARTITIONS, ...args],
      onSpawn: (spawned) => this.defer(() => spawned.end("SIGKILL")),
    });
    return this.storeAt(node.url);
  }

  /** Starts three nodes with their data in the folder `name`. */
  async cluster(
    name: string,
    args: readonly string[] = [],
    environment: Readonly<Record<string, string>> = {},
  ): Promise<ClusterProcess> {
    mkdirSync(this.path(name));
    const cluster = await ClusterProcess.start(3, this.path(name), {
      args: [...FEW_PARTITIONS, ...args],
      environmentOf: () => environment,
    });
    this.defer(() => cluster.stop());
    return cluster;
  }

  async s3(): Promise<S3Server> {
    const server = await S3Server.start(this.#directory);
    this.defer(() => server.stop());
    return server;
  }

  /** Puts a gate in front of a node, and returns the store behind it. */
  async gated(store: Store): Promise<[Store, Gate]> {
    const gate = await Gate.start(store.url);
    this.defer(() => gate.stop());
    return [this.storeAt(gate.url), gate];
  }

  /** Runs `action` at disposal, in reverse order. */
  defer(action: () => unknown): void {
    this.#cleanup.defer(async () => void (await action()));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#cleanup.disposeAsync();
    rmSync(this.#directory, { recursive: true, force: true });
  }
}

/** `hutch snapshot verify`, with an address at which no node listens. */
export function verify(place: string, environment: Environment = {}): Promise<Finished> {
  const nowhere = { HUTCH_URL: `http://127.0.0.1:${freePort()}` };
  return hutch(["snapshot", "verify", place], { environment: { ...nowhere, ...environment } });
}
