/** A rolling upgrade from a release, with the released program itself and SSTables that it wrote. */
import { expect } from "bun:test";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { FOOTER_BYTES } from "../../src/storage/table/footer.ts";
import { ClusterProcess, hutch, withDirectory } from "../harness/node-process.ts";
import { untilAllUp } from "../harness/cluster-eyes.ts";
import { ROOT } from "../harness/pages.ts";
import { checkOut, lackingHistory } from "./program.ts";
import { BEFORE_FORMAT_5 } from "./releases.ts";
import { testUnless } from "../harness/skips.ts";

/** Its upgrade has a file of its own, which gets the default build (`scripts/test-run/builds.ts`). */
export const RELEASE_ON_THE_JIT = "61f98ba";

const KEYS = 40;
const VERSION_AT = 8;
/**
 * The preset `local` marks a node down after half a second, for which the JIT compiler can stall a new process on busy
 * cores. A request at ALL would then be refused, so the nodes gossip at the default interval.
 */
const ARGS = ["--partitions", "16", "--memtable-bytes", "16KiB", "--gossip-interval", "1s"];

function tableVersionsIn(directory) {
  const names = readdirSync(directory).filter((name) => name.endsWith(".sst"));
  const footers = names.map((name) => readFileSync(join(directory, name)).subarray(-FOOTER_BYTES));
  return [...new Set(footers.map((footer) => footer.readUInt16LE(VERSION_AT)))];
}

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

export function testRollingUpgrade(release: string, { hasTls = false } = {}): void {
  testUnless(lackingHistory(release))(
    `a cluster of ${release} is upgraded node by node, and compaction upgrades its tables`,
    () =>
      withDirectory(async (directory) => {
        const released = await checkOut(release, join(directory, "released"));
        const isEarly = BEFORE_FORMAT_5.includes(release);
        const programs = [released, released, released];
        const argsOf = hasTls ? await securityIn(join(directory, "machines")) : undefined;
        const options = { args: ARGS, argsOf, checkoutOf: (index) => programs[index] };
        const cluster = await ClusterProcess.start(3, directory, options);
        const keys = new Keys(cluster);
        const runAs = async (index, program, args = []) => {
          await cluster.kill(index, "SIGTERM");
          if (isEarly && programs[index] === released)
            expect(tableVersionsIn(cluster.dataDir(index))).toEqual([1]);
          programs[index] = program;
          await cluster.restart(index, args);
          await untilAllUp(cluster);
          await keys.write(index);
          await keys.expectAll(index);
        };
        try {
          await untilAllUp(cluster);
          await keys.write(0);

          // With the release's table version the way back stays open.
          await runAs(0, ROOT, isEarly ? ["--table-version", "1"] : []);
          await compact(cluster, 0);
          const files = readdirSync(cluster.dataDir(0));
          expect(files.some((name) => name.endsWith(".blob"))).toBe(!isEarly);
          await runAs(0, released);

          for (const index of [0, 1, 2]) await runAs(index, ROOT);
          await compact(cluster, 2);
          await keys.expectAll(2);
          await cluster.kill(2, "SIGTERM");
          expect(tableVersionsIn(cluster.dataDir(2))).toEqual([2]);
          programs[2] = released;
          if (isEarly) await expect(cluster.restart(2)).rejects.toThrow("ended with");
          programs[2] = ROOT;
          await cluster.restart(2);
          await untilAllUp(cluster);
          await keys.expectAll(2);
        } finally {
          await cluster.stop();
        }
      }),
  );
}
