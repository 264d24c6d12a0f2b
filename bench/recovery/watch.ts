/** Observes nodes and their clients until a recovery has ended. */
import { Load } from "../../src/load/load-generator.ts";
import { type Protocol, hutchProtocol } from "../../src/load/protocol.ts";
import { Tally } from "../../src/load/tally.ts";
import type { BuiltStore } from "../depth/built-store.ts";
import { BUCKET, VALUES, type ValuesName } from "../depth/records.ts";
import { referenceLoad } from "../soak/reference-load.ts";
import type { RecoveryNode } from "./nodes.ts";

const POLL_MS = 250;

export interface Trial {
  readonly store: BuiltStore;
  readonly values: ValuesName;
  /** Requests a second of a busy cluster. */
  readonly rate: number;
  readonly warmupMs: number;
  readonly patienceMs: number;
  /** The checkout of a new node, if not that of the store. */
  readonly receiver: string | undefined;
}

/** The figures of one run, by their titles. */
export type Figures = Record<string, number>;

export function protocolOf({ values }: Trial): Protocol {
  return hutchProtocol(BUCKET, VALUES[values].bytes, [], VALUES[values].windows);
}

/** The reference workload, after its warm-up; `undefined` for an idle cluster. */
export async function startClients(
  trial: Trial,
  nodes: readonly RecoveryNode[],
): Promise<Load | undefined> {
  if (trial.rate === 0) return undefined;
  const targets = nodes.map(({ target }) => target);
  const load = new Load({
    ...referenceLoad(targets, trial.store.keyCount, trial.rate),
    protocol: protocolOf(trial),
  });
  await load.start();
  await Bun.sleep(trial.warmupMs);
  return load;
}

export interface Watched {
  readonly seconds: number;
  /** False if the patience has ended first. */
  readonly isFinished: boolean;
  readonly figures: Figures;
}

/** Stops the clients at its end. */
export async function watch(
  { patienceMs }: Trial,
  nodes: Readonly<Record<string, RecoveryNode>>,
  clients: Load | undefined,
  isDone: () => Promise<boolean>,
): Promise<Watched> {
  const tally = new Tally();
  if (clients !== undefined) clients.tally = tally;
  const gauges = Object.entries(nodes).map(([role, node]) => ({
    role,
    node,
    cpu: node.cpuSeconds(),
    mib: [0],
  }));
  let isFinished = false;
  while (!(isFinished = await isDone()) && performance.now() - tally.startedMs < patienceMs) {
    for (const { node, mib } of gauges) mib.push(node.anonymousMib());
    await Bun.sleep(POLL_MS);
  }
  const seconds = (performance.now() - tally.startedMs) / 1000;
  await clients?.stop();
  const figures: Figures = {
    seconds,
    "cut off": Number(!isFinished),
    ...(clients && clientFigures(tally)),
  };
  for (const { role, node, cpu, mib } of gauges) {
    const [loop, all] = node.cpuSeconds();
    figures[`${role}: CPU s of the event loop`] = loop - cpu[0];
    figures[`${role}: CPU s of all threads`] = all - cpu[1];
    figures[`${role}: MiB, peak of the first half`] = Math.max(0, ...mib.slice(0, mib.length / 2));
    figures[`${role}: MiB, peak of the second half`] = Math.max(...mib.slice(mib.length / 2));
  }
  return { seconds, isFinished, figures };
}

export function clientFigures(tally: Tally): Figures {
  if (tally.problems.has("wrong body"))
    throw new Error(`Cannot trust the reads${tally.problemText()}`);
  if (tally.failed > 0) console.log(`Failed requests${tally.problemText()}`);
  const { read, write } = tally.latencies;
  return {
    "GET p99 ms": read.quantileMs(0.99),
    "PUT p99 ms": write.quantileMs(0.99),
    "failed requests": tally.failed,
  };
}
