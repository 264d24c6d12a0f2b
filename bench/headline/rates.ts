/** The headline's closed loops. One function loads both systems, so that their data and warm-up are equal. */
import { messageOf } from "../../src/base/errors.ts";
import { Tally } from "../../src/load/tally.ts";
import { ROWS as SHAPES } from "../shapes/rows.ts";
import type { Driver } from "../support/driver.ts";
import { runLoad } from "../support/run-load.ts";
import { type Measured, PROTOCOLS, type RowResult } from "./results.ts";
import type { SecureCluster } from "./secure-clusters.ts";
import { type Kind, loadsOn } from "./stored-data.ts";

const CALLERS = 16;
/** Before each round, for its new connections. */
const LEAD_SECONDS = 0.2;
/** Not counting refusals, which are the right response of a saturated store. The README states both. */
const FAILED_SHARE_MAX = 0.01;
const REFUSAL = /overloaded|\b503\b|gRPC status 8\b/;
const WRONG_RESPONSE = /wrong|not found|404|partial/;

export type Slice = (seconds: number) => Promise<Tally>;
/** Writes the row's data. */
export type Prepare = (cluster: SecureCluster) => Promise<Slice>;

export interface RateRow {
  readonly name: string;
  readonly what: string;
  readonly prepare: Prepare;
  /** The same load over HTTP/2, which gives hutch a second figure. */
  readonly overHttp2?: Prepare;
  /** The row gets another cluster of hutch, which has the same data in a strong bucket. */
  readonly isStrong?: true;
  /** Short rounds would leave flushes and compactions to the pauses, so the row has one round of `--hold` seconds. */
  readonly isWrite?: true;
}

/** The large writes come last, because their compaction would slow the next row. */
export const RATE_ROWS: readonly RateRow[] = [
  {
    name: "get",
    what: "quorum reads of 1 KB",
    prepare: storedKeys("read"),
    overHttp2: storedKeys("read", true),
  },
  {
    name: "put",
    what: "durable writes of 1 KB",
    prepare: storedKeys("write"),
    overHttp2: storedKeys("write", true),
    isWrite: true,
  },
  {
    name: "strong-put",
    what: "linearizable writes of 1 KB",
    prepare: storedKeys("write"),
    isStrong: true,
    isWrite: true,
  },
  { name: "list", what: "listings of ten values, ungrouped", prepare: shape("user-ten") },
  {
    name: "put-100kb",
    what: "durable writes of 100 KB",
    prepare: shape("put-100kb"),
    isWrite: true,
  },
];

function storedKeys(kind: Kind, isHttp2 = false): Prepare {
  return async (cluster) => {
    const nextLoad = loadsOn(cluster, kind, isHttp2);
    return (seconds) => runLoad(nextLoad(), { seconds, warmupSeconds: LEAD_SECONDS });
  };
}

export function shape(name: string): Prepare {
  const row = SHAPES.find((each) => each.name === name)!;
  const call = row.call ?? (row.hutchCall as NonNullable<typeof row.call>); // only hutch gets such a row
  return async (cluster) => {
    const data = await cluster.load(row.data);
    // The connections last as long as the cluster, so that no round has handshakes.
    const callers = Array.from({ length: CALLERS }, (_, index) => cluster.caller(index));
    return async (seconds) => {
      const tally = new Tally();
      const loops = callers.map(async (caller) => {
        while (performance.now() < tally.startedMs + 1000 * seconds) {
          const startMs = performance.now();
          await call(caller, data).then(
            () => tally.latencies.read.record(performance.now() - startMs),
            (thrown) => tally.problem(messageOf(thrown)),
          );
        }
      });
      await Promise.all(loops);
      return tally.end();
    };
  };
}

interface Contestant {
  readonly cluster: SecureCluster;
  readonly slice: Slice;
}

/** Returns one result for each protocol of hutch. They share the rounds of etcd, and the counts of calls. */
export async function measureRate(
  driver: Driver,
  { name, what, prepare, overHttp2, isWrite }: RateRow,
  hutch: SecureCluster,
  etcd: SecureCluster,
): Promise<RowResult[]> {
  const own: Contestant[] = [{ cluster: hutch, slice: await prepare(hutch) }];
  if (overHttp2 !== undefined) own.push({ cluster: hutch, slice: await overHttp2(hutch) });
  const peer: Contestant = { cluster: etcd, slice: await prepare(etcd) };
  // etcd stands between the protocols, so that each of them begins after a rest.
  const contestants = own.toSpliced(1, 0, peer);
  await driver.warmUp(contestants, ({ slice }, seconds) => slice(seconds));
  const round = async ({ cluster, slice }: Contestant, seconds: number): Promise<Tally> => {
    // What the other system has left to do must not take this one's cores.
    await (cluster === hutch ? etcd : hutch).settle(false);
    return slice(isWrite ? driver.number("hold") : seconds);
  };
  const rounds = await driver.inRounds(contestants, round, isWrite ? 1 : driver.roundCount);
  const counts = callsOf(
    "hutch",
    own.flatMap((each) => rounds.get(each)!),
  );
  return own.map((each, index) => ({
    name,
    what,
    ...(overHttp2 && { part: PROTOCOLS[index]! }),
    unit: "a second",
    hutch: { ...ratesOf("hutch", rounds.get(each)!), ...counts },
    etcd: ratesOf("etcd", rounds.get(peer)!),
  }));
}

/** Throws if the rounds give no honest rate. */
export function ratesOf(system: string, tallies: readonly Tally[]): Measured {
  const counts = callsOf(system, tallies);
  if (tallies.some(({ succeeded }) => succeeded === 0))
    throw new Error(`${system} completed no call in a round`);
  return { figures: tallies.map(({ rate }) => Number(rate.toFixed(1))), ...counts };
}

/** Throws for one wrong response, or for many errors. */
export function callsOf(system: string, tallies: readonly Tally[]): Omit<Measured, "figures"> {
  const failed = tallies.reduce((sum, tally) => sum + tally.failed, 0);
  const calls = tallies.reduce((sum, tally) => sum + tally.succeeded, failed);
  const errors = tallies
    .flatMap(({ problems }) => [...problems])
    .filter(([name]) => !REFUSAL.test(name));
  const errorCount = errors.reduce((sum, [, count]) => sum + count, 0);
  if (errors.some(([name]) => WRONG_RESPONSE.test(name)) || errorCount > FAILED_SHARE_MAX * calls)
    throw new Error(`${system} failed ${failed} of ${calls} calls: ${JSON.stringify(errors)}`);
  return { calls, failed };
}
