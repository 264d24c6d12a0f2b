/**
 * Redis GETs of a strong bucket beside those of an ordinary one, and both beside another version:
 * bun run bench strong-reads [--base COMMIT]
 *
 * Each version has three nodes with both buckets, and redis-benchmark loads the first node.
 */
import { freePort } from "../../test/harness/free-port.ts";
import type { ClusterProcess } from "../../test/harness/node-process.ts";
import { temporaryDirectory } from "../support/cleanup.ts";
import { CHECKOUT, startNodes } from "../support/clusters.ts";
import type { Driver, Suite } from "../support/driver.ts";
import { asRatio, median, perSecond, rangeText } from "../support/figures.ts";
import { redisBenchmark } from "../support/load.ts";

const CONNECTIONS = 48;
const KEYS = 10_000;
const GOAL = 0.85;

interface Row {
  readonly keyCount: number;
  readonly pipeline: number;
}

const ROWS: Readonly<Record<string, Row>> = {
  GET: { keyCount: KEYS, pipeline: 1 },
  absent: { keyCount: 1_000_000_000, pipeline: 1 },
  pipelines: { keyCount: KEYS, pipeline: 16 },
  "hot key": { keyCount: 1, pipeline: 1 },
};

interface Bucket {
  readonly port: number;
  readonly database: number;
  /** redis-benchmark counts requests and not time, so each run is sized by the one before. */
  lastRate: number;
}

/** The strong bucket comes first. */
async function start(checkout: string): Promise<{ nodes: ClusterProcess; buckets: Bucket[] }> {
  const port = freePort();
  const nodes = await startNodes(3, temporaryDirectory("hutch"), {
    args: ["--redis-buckets", "strong,ordinary"],
    argsOf: (index) => (index === 0 ? ["--redis-port", `${port}`] : []),
    checkoutOf: () => checkout,
  });
  const sent = { method: "PUT", body: '{"strong":true}' };
  const made = await fetch(`${nodes.url(0)}/v1/buckets/strong`, sent);
  if (!made.ok) throw new Error(`the bucket was not made: ${await made.text()}`);
  const buckets = [0, 1].map((database) => ({ port, database, lastRate: 20_000 }));
  for (const bucket of buckets) {
    // Random writes leave about one key in 150 absent, which must not be the hot one.
    await redisBenchmark(bucket, "set", 1, 100, false, 1, 1);
    await redisBenchmark(bucket, "set", 4, 5 * KEYS, false, 16, KEYS);
  }
  return { nodes, buckets };
}

async function rowOf(driver: Driver, buckets: readonly Bucket[], what: string): Promise<object> {
  const { keyCount, pipeline } = ROWS[what]!;
  const rateOf = async (bucket: Bucket, seconds: number): Promise<number> => {
    const count = Math.ceil((bucket.lastRate * seconds) / pipeline) * pipeline;
    const rate = await redisBenchmark(bucket, "get", CONNECTIONS, count, false, pipeline, keyCount);
    return (bucket.lastRate = rate);
  };
  await driver.warmUp(buckets, rateOf);
  const rates = [...(await driver.inRounds(buckets, rateOf)).values()];
  const ratios = (own: number, other: number): number[] =>
    rates[own]!.map((rate, round) => rate / rates[other]![round]!);
  return {
    what,
    strong: rangeText(rates[0]!, perSecond),
    "beside ordinary": rangeText(ratios(0, 1), asRatio),
    [`${GOAL}x reached`]: median(ratios(0, 1)) >= GOAL ? "yes" : "MISSED",
    "the same in the base": rangeText(ratios(2, 3), asRatio),
    "strong beside base": rangeText(ratios(0, 2), asRatio),
    "ordinary beside base": rangeText(ratios(1, 3), asRatio),
  };
}

export const suite: Suite = {
  rows: Object.keys(ROWS),
  defaults: { base: "b97b9b14", seconds: 1.5, warmup: 3 },
  async measure(driver) {
    const base = await driver.base();
    const versions = [await start(CHECKOUT), await start(base)];
    const buckets = versions.flatMap((version) => version.buckets);
    const rows: object[] = [];
    for (const what of driver.rows) rows.push(await rowOf(driver, buckets, what));
    driver.print(`Redis GETs on three nodes, ${CONNECTIONS} connections`, rows);
    await Promise.all(versions.map(({ nodes }) => nodes.stop()));
  },
};
