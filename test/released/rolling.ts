/** A rolling upgrade with the released program itself, of a cluster that is linked with another. */
import { expect } from "bun:test";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { ClusterProcess, type NodeProcess, hutch, withDirectory } from "../harness/node-process.ts";
import { untilAllUp } from "../harness/cluster-eyes.ts";
import { ROOT } from "../harness/pages.ts";
import { until } from "../harness/until.ts";
import { checkOut, lackingHistory } from "./program.ts";
import { StrongWrites } from "./strong-writes.ts";
import { testUnless } from "../harness/skips.ts";

const NODES = [0, 1, 2];
const KEYS = 40;
/**
 * The preset `local` marks a node down after half a second, for which the JIT compiler can stall a new process on busy
 * cores. A request at ALL would then be refused, so the nodes gossip at the default interval.
 */
const ARGS = ["--partitions", "16", "--memtable-bytes", "16KiB", "--gossip-interval", "1s"];

/** Each round writes some keys anew and deletes one; the others stay in the tables of earlier rounds. */
class Keys {
  #values = new Map();
  #round = 0;

  constructor(cluster) {
    this.cluster = cluster;
  }

  async write(index) {
    const round = this.#round++;
    for (let at = round * 5; at < round * 5 + KEYS; at++) {
      // Two values in a row are long enough for a blob, so that the second travels compressed.
      const bytes = [3, 4].includes(at % 10) ? 20_000 : 1000;
      const body = at % KEYS === round ? undefined : `${round}-${at}-`.padEnd(bytes, "v");
      const method = body === undefined ? "DELETE" : "PUT";
      const response = await this.#ask(index, at, { method, body });
      expect([response.status, await response.text()]).toEqual([204, ""]);
      this.#values.set(at, body);
    }
  }

  async expectAll(index) {
    for (const [at, value] of this.#values) {
      const response = await this.#ask(index, at, {});
      const text = await response.text();
      expect([at, response.status === 404 ? undefined : text]).toEqual([at, value]);
    }
  }

  #ask(index, at, init) {
    // The tests beside this one can stall the disk for seconds.
    const headers = { "X-Consistency": "ALL", "X-Timeout": "20s" };
    return fetch(this.cluster.key(index, "b", `k${at}`), { ...init, headers });
  }
}

async function compact(cluster, index) {
  const url = cluster.url(index);
  const { id } = await (await fetch(`${url}/v1/admin/compact`, { method: "POST" })).json();
  const stateOf = async () => (await (await fetch(`${url}/v1/admin/jobs/${id}`)).json()).state;
  while ((await stateOf()) === "running") await Bun.sleep(20);
  expect(await stateOf()).toBe("done");
}

/** The flags of each node for the peer certificates and the cluster key of `hutch init`. */
async function securityIn(directory: string) {
  const machines = "n1=127.0.0.1,n2=127.0.0.2,n3=127.0.0.3";
  expect((await hutch(["init", directory, "--machines", machines])).exitCode).toBe(0);
  const files = {
    "peer-cert": "cert.pem",
    "peer-key": "key.pem",
    "peer-ca": "ca.pem",
    "cluster-key-file": "cluster.keys",
  };
  return (index: number) =>
    Object.entries(files).flatMap(([flag, file]) => [
      `--${flag}`,
      join(directory, `n${index + 1}`, file),
    ]);
}

async function run(checkout: string, url: string, command: string, exitCodes = [0]) {
  // `hutch status` waits only three seconds, for which a node may get no core.
  const { exitCode, stdout, stderr } = await until(
    `${url} responds to ${command} in time`,
    () => hutch([...command.split(" "), "--url", url], { checkout }),
    (finished) => !finished.stderr.includes("The operation timed out"),
  );
  expect(exitCodes, `${command}: ${stdout}${stderr}`).toContain(exitCode);
  return stdout;
}

async function ask(url: string, method = "GET", body?: unknown, headers = {}) {
  const init = { method, body: JSON.stringify(body), headers: { "X-Timeout": "20s", ...headers } };
  const response = await fetch(url, init);
  const text = await response.text();
  expect(response.ok, `${method} ${url}: ${text}`).toBe(true);
  return text === "" ? undefined : JSON.parse(text);
}

const BUCKETS = {
  plain: { strong: false },
  strong: { strong: true },
  cache: { cache: { bytesMax: "16MiB" } },
  "orders:grouped": { strong: false },
};
const QUERIES = ["", "values=1", "reverse=1&values=1", "delimiter=/", "prefix=1/&limit=3"];
const LISTED_KEYS = Array.from({ length: 30 }, (_, at) => `${at % 6}/${at}`).sort();

/** Every kind of bucket, used through all nodes. */
class Features {
  readonly #cluster: ClusterProcess;
  #count = 0;

  constructor(cluster: ClusterProcess) {
    this.#cluster = cluster;
  }

  async create(): Promise<void> {
    for (const [name, properties] of Object.entries(BUCKETS))
      await ask(`${this.#cluster.url(0)}/v1/buckets/${name}`, "PUT", properties);
  }

  async check(): Promise<void> {
    for (const bucket of Object.keys(BUCKETS).filter((name) => name !== "cache")) {
      await Promise.all(
        LISTED_KEYS.map((key, at) => this.#redis(at, bucket, "SET", key, "v".repeat(1 + 700 * at))),
      );
      await this.#checkListings(bucket);
      await this.#checkScan(bucket);
    }
    for (const index of NODES) {
      const count = ++this.#count;
      for (const bucket of ["plain", "strong"])
        expect(await this.#redis(index, bucket, "RPUSH", "list", "x")).toBe(count);
      const counter = this.#cluster.key(index, "hits", "home");
      expect(await ask(counter, "PATCH", { increment: 1 })).toBe(count);
      // A cache may miss while the nodes learn of a restart.
      const cached = async () => {
        await this.#redis(index, "cache", "SET", `k${count}`, "v");
        return this.#redis(index + 1, "cache", "GET", `k${count}`);
      };
      await until("the cache has the value", cached, (value) => value === "v");
    }
  }

  async #checkListings(bucket: string): Promise<void> {
    // A page is partial if a replica has waited two seconds for a core.
    const wholePage = (url: string) =>
      until(
        `${url} is whole`,
        () => ask(url),
        ({ partial }) => partial === false,
      );
    const pagesAt = (index: number) =>
      Promise.all(
        QUERIES.map((query) => wholePage(`${this.#cluster.url(index)}/v1/kv/${bucket}?${query}`)),
      );
    const [first, ...others] = await Promise.all(NODES.map(pagesAt));
    expect(first[0].keys.map(({ key }) => key)).toEqual(expect.arrayContaining(LISTED_KEYS));
    const essence = (pages) => pages.map(({ keys }) => keys.map(({ key, value }) => [key, value]));
    for (const pages of others) expect(essence(pages)).toEqual(essence(first));
  }

  /** Each page comes from the next node. */
  async #checkScan(bucket: string): Promise<void> {
    const found = new Set<string>();
    for (let [cursor, page] = ["0", 0]; page === 0 || cursor !== "0"; page++) {
      const [next, keys] = await this.#redis(
        page,
        bucket,
        "SCAN",
        cursor,
        "MATCH",
        "*/*",
        "COUNT",
        "4",
      );
      cursor = next;
      for (const key of keys) found.add(key);
    }
    expect([...found].sort()).toEqual(LISTED_KEYS);
  }

  async #redis(turn: number, bucket: string, ...words: string[]) {
    const url = `${this.#cluster.url(turn % NODES.length)}/redis/${bucket}`;
    return (await ask(url, "POST", words)).result;
  }
}

/** A write and a touch go each way. */
async function checkLink(urls: readonly string[], key: string): Promise<void> {
  for (const [at, url] of urls.entries()) {
    const [here, there] = [url, urls[1 - at]].map((each) => `${each}/v1/kv/linked/${key}-${at}`);
    await ask(here, "PUT", key, { "X-TTL": "600" });
    await until("the write has crossed the link", async () => (await fetch(there)).ok, Boolean);
    const touch = { method: "POST", body: JSON.stringify(["EXPIRE", `${key}-${at}`, "9000"]) };
    await until(
      "the touch is taken",
      async () => (await fetch(`${url}/redis/linked`, touch)).ok,
      Boolean,
    );
    const ttl = () => ask(`${urls[1 - at]}/redis/linked`, "POST", ["TTL", `${key}-${at}`]);
    await until("the touch has crossed the link", ttl, ({ result }) => result > 600);
  }
}

/** The commands of both versions, through nodes of both versions. */
async function checkCommands(programs: readonly string[], urls: readonly string[]): Promise<void> {
  for (const program of programs)
    for (const url of urls) {
      const buckets = await run(program, url, "buckets");
      const status = await run(program, url, "status");
      const doctor = await run(program, url, "doctor --json", [0, 1]);
      for (const name of Object.keys(BUCKETS)) expect(buckets).toContain(name);
      expect(status).toContain("3 up, 0 suspect, 0 down");
      expect(doctor).not.toMatch(/node-down|node-not-checked/);
    }
}

const findingsAt = (url: string) => ask(`${url}/v1/cluster/findings`);
const isLinkOlder = async (url: string): Promise<boolean> =>
  (await findingsAt(url)).notes.some(({ code }) => code === "link-older");

/** A replacement keeps its duplicates only at the cluster version 0.14.0 or later. */
async function expectFeaturesOfRelease(urls: readonly string[]): Promise<void> {
  const list = [52, 13, 52];
  for (const url of urls)
    expect(await ask(`${url}/v1/kv/linked/list`, "PATCH", { replace: list })).toEqual(list);
}

/** Only n1 is upgraded. */
async function expectHeldBack(cluster: ClusterProcess, farUrl: string): Promise<void> {
  for (const command of ["status", "doctor"]) {
    const text = (await run(ROOT, cluster.url(0), command, [0, 1])).replace(/\s+/g, " ");
    expect(text).toContain("cluster version 0.14.0");
    expect(text).toMatch(/stays at 0\.14\.0 until n[23] and n[23] are seen running 0\.15\.0/);
  }
  expect(await isLinkOlder(cluster.url(0))).toBe(false);
  await expectFeaturesOfRelease([cluster.url(0), cluster.url(1), farUrl]);
}

/** The linked cluster still runs the release. */
async function expectRisen(cluster: ClusterProcess, farUrl: string): Promise<void> {
  for (const url of cluster.urls) {
    const version = async () => (await findingsAt(url)).clusterVersion;
    await until("the cluster version has risen", version, (found) => found === "0.15.0");
  }
  const url = cluster.url(0);
  await until("the link is known to be older", () => isLinkOlder(url));
  await expectFeaturesOfRelease([url, farUrl]);
  const linked = await hutch(["link", "b", "--with", farUrl, "--yes", "--url", url]);
  expect(linked.stderr.replace(/\s+/g, " ")).toContain("has an older cluster version");
  // The addresses of the existing link may still change.
  const links = [`${farUrl},${farUrl.replace("127.0.0.1", "localhost")}`];
  await ask(`${url}/v1/buckets/linked`, "PATCH", { links });
  await checkLink([url, farUrl], "moved");
}

async function upgradeFar(cluster: ClusterProcess, far: ClusterProcess, replace: () => void) {
  await far.kill(0, "SIGTERM");
  replace();
  await far.restart(0);
  expect((await findingsAt(far.url(0))).clusterVersion).toBe("0.15.0");
  await until("the link has the new version", async () => !(await isLinkOlder(cluster.url(0))));
  await checkLink([cluster.url(0), far.url(0)], "both");
  await run(ROOT, cluster.url(0), `link b --with ${far.url(0)} --yes`);
}

async function printWarnings(processes: readonly NodeProcess[]): Promise<void> {
  for (const node of processes)
    console.log(node.url, (await node.log("")).match(/.*"level":"(warn|error)".*/g)?.slice(-10));
}

export function testRollingUpgrade(release: string, { hasTls = false } = {}): void {
  testUnless(lackingHistory(release))(
    `a linked cluster of ${release} is upgraded under strong writes, and can go back until its version rises`,
    () =>
      withDirectory(async (directory) => {
        const released = await checkOut(release, join(directory, "released"));
        const programs = NODES.map(() => released);
        const argsOf = hasTls ? await securityIn(join(directory, "machines")) : undefined;
        const processes: NodeProcess[] = [];
        const options = {
          args: ARGS,
          argsOf,
          checkoutOf: (index) => programs[index],
          onSpawn: (node) => processes.push(node),
        };
        const cluster = await ClusterProcess.start(NODES.length, directory, options);
        const [keys, features] = [new Keys(cluster), new Features(cluster)];
        const strong = new StrongWrites(cluster);
        let far: ClusterProcess | undefined;
        let [round, farProgram] = [0, released];
        const runAs = async (index: number, program: string): Promise<void> => {
          await cluster.kill(index, "SIGTERM");
          await strong.expectProgress();
          programs[index] = program;
          await cluster.restart(index);
          await untilAllUp(cluster);
          await keys.write(index);
          await keys.expectAll(index);
          await features.check();
          await checkLink([cluster.url(index), far!.url(0)], `round${round++}`);
          await strong.expectProgress();
        };
        try {
          mkdirSync(join(directory, "far"));
          far = await ClusterProcess.start(1, join(directory, "far"), {
            args: ["--cluster", "far"],
            checkoutOf: () => farProgram,
          });
          await untilAllUp(cluster);
          await run(released, cluster.url(0), `link linked --with ${far.url(0)} --yes`);
          await keys.write(0);
          await features.create();
          await features.check();
          await strong.start();

          await runAs(0, ROOT);
          await checkCommands([ROOT, released], [cluster.url(0), cluster.url(1)]);
          await expectHeldBack(cluster, far.url(0));
          await compact(cluster, 0);
          await runAs(0, released);

          for (const index of NODES) await runAs(index, ROOT);
          await compact(cluster, 2);
          await keys.expectAll(2);
          await expectRisen(cluster, far.url(0));
          await upgradeFar(cluster, far, () => (farProgram = ROOT));
          await expect(runAs(2, released)).rejects.toThrow(
            /its format 5 is newer than this program's 4; nothing was changed/,
          );
          programs[2] = ROOT;
          await cluster.restart(2);
          await untilAllUp(cluster);
          await strong.expectProgress();
          await strong.expectLinearizable();
        } catch (error) {
          await printWarnings(processes);
          throw error;
        } finally {
          await Promise.all([strong.stop(), cluster.stop(), far?.stop()]);
        }
      }),
  );
}
