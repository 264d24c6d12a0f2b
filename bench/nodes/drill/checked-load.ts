/**
 * Plain calls in an open loop, without retries, through the given nodes in turn. Every second call writes a new key,
 * and the others read an acknowledged one and check its value. A latency counts from when its call was due.
 */
import type { CompactRing } from "../../../src/administration/reports.ts";
import { Prng } from "../../../src/base/prng.ts";
import { partitionOfKey } from "../../../src/client/transport/key-partition.ts";
import { forEachConcurrently } from "../../../src/cluster/peers/pacing/for-each-concurrently.ts";
import { Tally } from "../../../src/load/tally.ts";
import type { RealNode } from "../real-process.ts";

const BUCKET = "bench";
/** Above a node's own time limit. It also bounds the calls in flight. */
const CALL_MS_MAX = 5000;
const READERS = 16;
const READ_ATTEMPTS_MAX = 3;

const pathOf = (key: number): string => `/v1/kv/${BUCKET}/key${key}`;
const valueOf = (key: number): string => `value of ${key}`.padEnd(100, ".");

/** The calls that began in one phase. */
export class Calls {
  /** Its problems are those of keys of which a majority of the replicas was running, and among the targets. */
  readonly tally = new Tally();
  readonly inFlight = new Set<Promise<void>>();
  failedWithoutMajority = 0;
}

export class CheckedLoad {
  /** A node that returns is added once it serves. */
  targets: readonly RealNode[];
  calls = new Calls();
  readonly acknowledged: number[] = [];
  readonly #ring: CompactRing;
  /** In the order of the ring's members. */
  readonly #members: readonly RealNode[];
  readonly #prng = new Prng("bench/drill");
  readonly #loop: Promise<void>;
  #isStopped = false;

  constructor(nodes: readonly RealNode[], ring: CompactRing, rate: number) {
    this.targets = nodes;
    this.#ring = ring;
    this.#members = ring.nodes.map(({ id }) => nodes.find(({ name }) => name === id)!);
    this.#loop = this.#run(1000 / rate);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#loop;
    await Promise.all(this.calls.inFlight);
  }

  /**
   * One line for each acknowledged write that is not returned. Only a read without a definite response is repeated.
   * @param look is called before each key, and ends the reading by throwing
   */
  async readBack(look: () => void): Promise<string[]> {
    const complaints: string[] = [];
    await forEachConcurrently(READERS, this.acknowledged, async (key) => {
      look();
      for (let attempt = 1; ; attempt++) {
        const problem = await send(this.#targetOf((key >> 1) + attempt), "read", key);
        if (problem === undefined) return;
        if (attempt === READ_ATTEMPTS_MAX || !/^(5|no response)/.test(problem))
          return void complaints.push(`${pathOf(key)}: ${problem}`);
      }
    });
    return complaints;
  }

  async #run(intervalMs: number): Promise<void> {
    const startMs = performance.now();
    for (let index = 0; !this.#isStopped; index++) {
      const dueMs = startMs + index * intervalMs;
      const { inFlight } = this.calls;
      const call = this.#call(index, dueMs).finally(() => inFlight.delete(call));
      inFlight.add(call);
      const waitMs = dueMs + intervalMs - performance.now();
      if (waitMs > 0) await Bun.sleep(waitMs);
    }
  }

  async #call(index: number, dueMs: number): Promise<void> {
    const { calls } = this;
    const kind = index % 2 === 0 || this.acknowledged.length === 0 ? "write" : "read";
    const key = kind === "write" ? index : this.#prng.pick(this.acknowledged);
    const hasMajority = this.#hasMajority(key);
    const problem = await send(this.#targetOf(index >> 1), kind, key);
    if (problem === undefined) {
      calls.tally.latencies[kind].record(performance.now() - dueMs);
      if (kind === "write") this.acknowledged.push(key);
    } else if (hasMajority) calls.tally.problem(`${kind} ${problem}`);
    else calls.failedWithoutMajority++;
  }

  #targetOf(turn: number): RealNode {
    return this.targets[turn % this.targets.length]!;
  }

  #hasMajority(key: number): boolean {
    const { q, n, replicas } = this.#ring;
    const first = n * partitionOfKey(BUCKET, `key${key}`, Math.log2(q));
    const own = replicas.slice(first, first + n).map((at) => this.#members[at]!);
    return 2 * own.filter((node) => node.isRunning && this.targets.includes(node)).length > n;
  }
}

/** Returns what went wrong, if anything. */
async function send(
  { url }: RealNode,
  kind: "read" | "write",
  key: number,
): Promise<string | undefined> {
  const init = kind === "write" ? { method: "PUT", body: valueOf(key) } : {};
  let status: number, text: string;
  try {
    const signal = AbortSignal.timeout(CALL_MS_MAX);
    const response = await fetch(url + pathOf(key), { ...init, signal });
    [status, text] = [response.status, await response.text()];
  } catch {
    return "no response";
  }
  if (status >= 300) return `${status} ${/"code":"(\w+)"/.exec(text)?.[1] ?? ""}`.trim();
  return kind === "write" || text === valueOf(key) ? undefined : "wrong value";
}
