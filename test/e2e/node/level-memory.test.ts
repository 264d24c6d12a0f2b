/**
 * A real node with a terabyte mapped keeps its anonymous memory bounded (docs/internals/decisions/load.md). Each test does a
 * fixed amount of work, whose garbage is well above the bound.
 */
// Needs real time.
import { expect } from "bun:test";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { Prng } from "../../../src/base/prng.ts";
import { uniform } from "../../../src/load/key-choice.ts";
import { Load } from "../../../src/load/load-generator.ts";
import { KEY_BYTES, hutchProtocol, noiseWindows } from "../../../src/load/protocol.ts";
import { KeySpace, type Workload, eachKeyOnce, mixed } from "../../../src/load/workload.ts";
import { NodeProcess, hutch, withDirectory } from "../../harness/node-process.ts";
import { lackingProc, testUnless } from "../../harness/skips.ts";
import { SPARSE_PRELOAD, expectSparseMaps, makeSparseFile } from "../../harness/sparse-maps.ts";
import { until } from "../../harness/until.ts";

const TERABYTES = 1;
const PEAK_MIB_MAX = 512;
const KEY_COUNT = 12_000;
const VALUE_BYTES = 8000;
/** Hexadecimal digits compress by half. */
const VALUES = noiseWindows(VALUE_BYTES).map((noise) =>
  Buffer.from(noise.toString("hex").slice(0, VALUE_BYTES - KEY_BYTES)),
);
const REQUEST_COUNT = 30_000;
/** The data is three times the block cache, and each miss decompresses a large block. */
const ARGS = ["--block-bytes", "64KiB", "--memtable-bytes", "16MiB"];

async function withMappedNode(
  preloads: readonly string[],
  body: (node: NodeProcess, doneFile: string) => Promise<void>,
): Promise<void> {
  await withDirectory(async (directory) => {
    const doneFile = join(directory, "done");
    const node = await NodeProcess.start(join(directory, "n1"), {
      args: ARGS,
      preloads: [SPARSE_PRELOAD, ...preloads],
      environment: { ...makeSparseFile(directory, TERABYTES), DONE_FILE: doneFile },
    });
    try {
      expectSparseMaps(node.child.pid, TERABYTES);
      await body(node, doneFile);
    } finally {
      await node.end("SIGKILL");
    }
  });
}

/** Sends requests without a break until `count` have succeeded. */
async function send(node: NodeProcess, workload: Workload, count: number): Promise<void> {
  const { hostname, port } = new URL(node.url);
  const protocol = hutchProtocol("b", VALUE_BYTES, [], VALUES);
  const targets = [{ hostname, port: Number(port) }];
  const load = new Load({ targets, protocol, workload, connections: 64 });
  await load.start();
  try {
    const isDone = (): boolean => load.tally.succeeded >= count || load.tally.failed > 0;
    await until(`${count} requests have succeeded`, isDone);
  } finally {
    await load.stop();
  }
  expect([...load.tally.problems]).toEqual([]);
}

async function metricOf(node: NodeProcess, series: string): Promise<number> {
  const lines = (await (await fetch(`${node.url}/metrics`)).text()).split("\n");
  return Number(lines.find((line) => line.startsWith(`${series} `))?.slice(series.length));
}

testUnless(lackingProc())("requests on compressed SSTables leave the memory bounded", () =>
  withMappedNode([], async (node) => {
    await send(node, eachKeyOnce("write", KEY_COUNT), KEY_COUNT);
    expect(await hutch(["maintain", "compact", "--url", node.url])).toMatchObject({ exitCode: 0 });
    const { tableBytes } = (await (await fetch(`${node.url}/v1/admin/storage`)).json()) as {
      tableBytes: number;
    };
    expect(tableBytes / (KEY_COUNT * VALUE_BYTES)).toBeWithin(0.1, 0.95);
    const prng = new Prng("level memory");
    const keys = new KeySpace(KEY_COUNT);
    const workload = mixed(prng, { read: 0.98, write: 0.02 }, uniform(prng, KEY_COUNT), keys);
    await send(node, workload, REQUEST_COUNT);
    expect(node.peakMiB()).toBeLessThan(PEAK_MIB_MAX);
  }),
);

testUnless(lackingProc())("old garbage is collected, and the pauses are counted", () =>
  withMappedNode([join(import.meta.dir, "make-old-garbage.ts")], async (node, doneFile) => {
    await until("the garbage has been made", () => existsSync(doneFile));
    expect(node.peakMiB()).toBeLessThan(PEAK_MIB_MAX);
    expect(await metricOf(node, 'hutch_gc_pause_seconds_count{kind="full"}')).toBeGreaterThan(1);
  }),
);
