/**
 * The rates of PUTs with an `Idempotency-Key`, from the load generator and from `hutch/client`, beside plain PUTs and
 * etcd. A client in JavaScript shares the cores with the nodes, so etcd is also measured through `fetch`.
 */
import { Prng } from "../../src/base/prng.ts";
import { HutchClient, bytes } from "../../src/client/index.ts";
import { uniform } from "../../src/load/key-choice.ts";
import { KEY_TEXT, type Protocol } from "../../src/load/protocol.ts";
import type { Cluster } from "./clusters.ts";
import { perSecond, rangeText } from "./figures.ts";
import { idempotentProtocol } from "./idempotent-protocol.ts";
import { only, runLoad } from "./run-load.ts";

export interface KeyedWrites {
  readonly hutch: Cluster;
  readonly etcd: Cluster | undefined;
  readonly keys: number;
  readonly valueBytes: number;
  readonly connections: number;
  readonly seconds: number;
  readonly rounds: number;
}

/** Writes for the time of one round, and returns the rate. */
type Way = () => Promise<number>;

const PLAIN = "PUT";
const ETCD = "etcd put";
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
  const beside = (own: readonly number[], name: string): string => {
    const ratios = rates.get(name)?.map((rate, round) => own[round]! / rate);
    return ratios === undefined ? "" : rangeText(ratios, (ratio) => ratio.toFixed(2));
  };
  return [...rates].map(([what, own]) => ({
    what,
    "per second": rangeText(own, perSecond),
    "of PUT": beside(own, PLAIN),
    "of etcd": beside(own, ETCD),
  }));
}

function waysOf(options: KeyedWrites): Record<string, Way> {
  const { hutch, etcd, valueBytes } = options;
  const value = prng.bytes(valueBytes);
  const bucket = new HutchClient({ urls: urlsOf(hutch) }).bucket("bench", { codec: bytes() });
  const keyed = (...headers: string[]): Way =>
    generated(options, hutch, idempotentProtocol("bench", valueBytes, headers));
  const own = {
    [PLAIN]: generated(options, hutch, hutch.protocol(valueBytes)),
    "PUT with Idempotency-Key": keyed(),
    "the same with X-Attempt: first": keyed("X-Attempt: first"),
    "put of hutch/client": called(options, (key) => bucket.put(key, value)),
  };
  if (etcd === undefined) return own;
  const urls = urlsOf(etcd);
  return {
    ...own,
    [ETCD]: generated(options, etcd, etcd.protocol(valueBytes)),
    "etcd put through fetch": called(options, (key) => etcdPut(prng.pick(urls), key, value)),
  };
}

function generated(options: KeyedWrites, { targets }: Cluster, protocol: Protocol): Way {
  const { keys, connections, seconds } = options;
  const workload = only("write", uniform(prng, keys));
  return async () => {
    const load = { targets, protocol, workload, connections };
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

async function etcdPut(url: string, key: string, value: Uint8Array): Promise<void> {
  const body = JSON.stringify({ key: btoa(key), value: value.toBase64() });
  const response = await fetch(`${url}/v3/kv/put`, { method: "POST", body });
  const text = await response.text();
  if (!response.ok) throw new Error(`Cannot put into etcd: ${response.status} ${text}`);
}

function urlsOf({ targets }: Cluster): string[] {
  return targets.map(({ hostname, port }) => `http://${hostname}:${port}`);
}
