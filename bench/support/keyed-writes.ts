/**
 * The rates of PUTs with an `Idempotency-Key`, from the load generator and from `hutch/client`, beside plain PUTs. The
 * client shares the cores with the nodes.
 */
import { HutchClient, bytes } from "hutch/client";
import { Prng } from "../../src/base/prng.ts";
import { uniform } from "../../src/load/key-choice.ts";
import { KEY_TEXT, type Protocol } from "../../src/load/protocol.ts";
import type { Cluster } from "./clusters.ts";
import { asRatio, perSecond, rangeText } from "./figures.ts";
import { idempotentProtocol } from "./idempotent-protocol.ts";
import { only, runLoad } from "./run-load.ts";

export interface KeyedWrites {
  readonly hutch: Cluster;
  readonly keys: number;
  readonly valueBytes: number;
  readonly connections: number;
  readonly seconds: number;
  readonly rounds: number;
}

/** Writes for the time of one round, and returns the rate. */
type Way = () => Promise<number>;

const PLAIN = "PUT";
const prng = new Prng("bench/keyed-writes");

/** One row for each way. The first round is a warm-up, and the order changes from round to round. */
export async function keyedWriteRows(options: KeyedWrites): Promise<object[]> {
  const ways = Object.entries(waysOf(options));
  const rates = new Map(ways.map(([name]) => [name, [] as number[]]));
  for (let round = 0; round <= options.rounds; round++)
    for (const [name, way] of round % 2 === 0 ? ways : ways.toReversed()) {
      const rate = await way();
      if (round > 0) rates.get(name)!.push(rate);
    }
  const plain = rates.get(PLAIN)!;
  return [...rates].map(([what, own]) => ({
    what,
    "per second": rangeText(own, perSecond),
    "of PUT": rangeText(
      own.map((rate, round) => rate / plain[round]!),
      asRatio,
    ),
  }));
}

function waysOf(options: KeyedWrites): Record<string, Way> {
  const { hutch, valueBytes } = options;
  const value = prng.bytes(valueBytes);
  const bucket = new HutchClient({ urls: urlsOf(hutch) }).bucket("bench", { codec: bytes() });
  const keyed = (...headers: string[]): Way =>
    generated(options, idempotentProtocol("bench", valueBytes, headers));
  return {
    [PLAIN]: generated(options, hutch.protocol(valueBytes)),
    "PUT with Idempotency-Key": keyed(),
    "the same with X-Attempt: first": keyed("X-Attempt: first"),
    "put of hutch/client": called(options, (key) => bucket.put(key, value)),
  };
}

function generated(options: KeyedWrites, protocol: Protocol): Way {
  const { keys, connections, seconds } = options;
  const workload = only("write", uniform(prng, keys));
  return async () => {
    const load = { targets: options.hutch.targets, protocol, workload, connections };
    const tally = await runLoad(load, { seconds, warmupSeconds: 0 });
    if (tally.failed > 0) throw new Error(`Cannot measure the writes${tally.problemText()}`);
    return tally.rate;
  };
}

function called(options: KeyedWrites, write: (key: string) => Promise<unknown>): Way {
  const { keys, connections, seconds } = options;
  return async () => {
    const startMs = performance.now();
    let count = 0;
    const caller = async (): Promise<void> => {
      for (; performance.now() - startMs < seconds * 1000; count++)
        await write(String(prng.below(keys)).padStart(KEY_TEXT.length, KEY_TEXT));
    };
    await Promise.all(Array.from({ length: connections }, caller));
    return (count * 1000) / (performance.now() - startMs);
  };
}

function urlsOf({ targets }: Cluster): string[] {
  return targets.map(({ hostname, port }) => `http://${hostname}:${port}`);
}
