/**
 * The sizes of buckets in the whole cluster, with each key counted once.
 *
 * Every node reports the size of its replicas and the number of partitions that these cover. The mean for a partition,
 * times the number of partitions, is the size of the bucket. That holds for any replication factor, and also without
 * the nodes that are down. A cache has one replica of a key, so its shares are added. So are
 * those of a grouped bucket, whose partitions differ: each is counted by its first serving replica.
 *
 * A node may report an old count, so each size has an age: that of the oldest count in it.
 */
import type { Metrics } from "../../../base/telemetry/metrics.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { BucketSize } from "../../../administration/reports.ts";
import type { Caches } from "../../keys/cache/caches.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import type { Mechanism } from "../../local/node/mechanism.ts";
import { type Topics, hear, survey } from "../../peers/topics.ts";
import { COUNT_WAIT_MS, LocalSizes, SIZE_AGE_MS } from "./local-sizes.ts";
import {
  SIZED_BUCKETS_MAX,
  SIZES_ANSWER,
  SIZES_QUESTION,
  type Amounts,
  type Share,
  failedNames,
} from "./size-messages.ts";
import { LARGE_PARTITIONS, ownLargePartitions } from "../../local/node/large-partitions.ts";
import { canReach } from "../../local/node/peer-choice.ts";

const ANSWER_TIMEOUT_MS = COUNT_WAIT_MS + 250;

/** `countedAtMs` is on this node's monotonic clock. */
type HeardShare = Amounts & { readonly countedAtMs: number };

export interface Estimate {
  size: BucketSize | undefined;
  /** The end of the last survey. */
  atMs: number;
  /** The start of the oldest count in `size`, if it is known. */
  countedAtMs: number | undefined;
  /** The survey in flight, which concurrent requests share. */
  renewal: Promise<void> | undefined;
}

export class BucketSizes implements Mechanism {
  readonly topics: Topics = {
    sizes: async (body) =>
      SIZES_ANSWER.encode(await this.#local.sharesOf(SIZES_QUESTION.decode(body).names)),
    partitions: async () => LARGE_PARTITIONS.encode(await ownLargePartitions(this.#node)),
  };
  readonly #node: LocalNode;
  readonly #local: LocalSizes;
  readonly #estimates = new Map<string, Estimate>();

  constructor(node: LocalNode, caches: Caches) {
    this.#node = node;
    this.#local = new LocalSizes(node, caches);
  }

  /** The sizes in the order of `names`. */
  async of(names: readonly string[]): Promise<readonly (BucketSize | undefined)[]> {
    const estimates = new Map(names.map((name) => [name, this.#estimateOf(name)]));
    const due = [...estimates].filter(([, one]) => this.#isDue(one));
    if (due.length > 0) this.#renew(new Map(due.slice(0, SIZED_BUCKETS_MAX)));
    await Promise.all(
      new Set(estimates.values().flatMap(({ renewal }) => (renewal ? [renewal] : []))),
    );
    const nowMs = this.#node.clock.monoMs();
    return names.map((name) => {
      const { size, countedAtMs } = estimates.get(name) ?? {};
      if (size === undefined || countedAtMs === undefined) return size;
      return { ...size, ageMs: Math.ceil(nowMs - countedAtMs) };
    });
  }

  /** The last estimate, however old. It starts no count. */
  known(name: string): Readonly<Estimate> {
    return this.#estimateOf(name);
  }

  /** The last estimate, however old. If it is too old, `renewal` settles when there is a new one. */
  latest(name: string): Readonly<Estimate> {
    const estimate = this.#estimateOf(name);
    if (this.#isDue(estimate)) this.#renew(new Map([[name, estimate]]));
    return estimate;
  }

  defineMetrics(metrics: Metrics): void {
    this.#local.defineMetrics(metrics, (name) => this.latest(name).size?.bytes);
  }

  stop(): Promise<void> {
    return this.#local.stop();
  }

  #estimateOf(name: string): Estimate {
    const known = this.#estimates.get(name);
    if (known !== undefined) return known;
    if (this.#estimates.size >= SIZED_BUCKETS_MAX) this.#estimates.clear();
    const estimate = {
      size: undefined,
      atMs: -Infinity,
      countedAtMs: undefined,
      renewal: undefined,
    };
    this.#estimates.set(name, estimate);
    return estimate;
  }

  #isDue({ atMs, renewal }: Estimate): boolean {
    return renewal === undefined && this.#node.clock.monoMs() - atMs >= SIZE_AGE_MS;
  }

  #renew(estimates: ReadonlyMap<string, Estimate>): void {
    const { readingJobs } = this.#node.store;
    if (readingJobs.isPaused("size-survey")) return;
    const renewal = this.#survey(estimates).catch((thrown: unknown) => {
      for (const estimate of estimates.values()) estimate.renewal = undefined;
      readingJobs.report("size-survey", thrown);
    });
    for (const estimate of estimates.values()) estimate.renewal = renewal;
  }

  async #survey(estimates: ReadonlyMap<string, Estimate>): Promise<void> {
    const { view, id, clock, identity } = this.#node;
    const names = [...estimates.keys()];
    const nodes = [id, ...view.others];
    const answers = await survey(nodes, async (node) => {
      const shares = await this.#ask(node, names);
      return (
        shares && { shares: byBucket(shares, clock.monoMs()), failed: failedNames(names, shares) }
      );
    });
    for (const [name, estimate] of estimates) {
      const shares = nodes.flatMap((node) => answers.get(node)?.shares.get(name) ?? []);
      const silent = nodes.filter((node) => answers.get(node)?.shares.has(name) !== true);
      const uncounted = silent.map((node) => view.nameOf(node)).sort();
      const isCounting = silent.some((node) => answers.get(node)?.failed.has(name) === false);
      estimate.size = {
        ...sizeOf(shares, identity.q),
        ...(silent.length > 0 && { uncounted }),
        ...(isCounting && { counting: true }),
      };
      estimate.countedAtMs = oldestCountOf(shares);
      estimate.atMs = clock.monoMs();
      estimate.renewal = undefined;
    }
  }

  async #ask(node: NodeId, names: readonly string[]): Promise<readonly Share[] | undefined> {
    const { cluster, view, id } = this.#node;
    if (!view.isServing(node)) return undefined;
    if (node === id) return this.#local.sharesOf(names);
    if (!canReach(this.#node, node)) return undefined;
    const body = SIZES_QUESTION.encode({ names });
    return hear(
      cluster.relay,
      node,
      { topic: "sizes", body },
      SIZES_ANSWER,
      ANSWER_TIMEOUT_MS,
      "client",
    );
  }
}

function byBucket(shares: readonly Share[], nowMs: number): Map<string, HeardShare> {
  return new Map(
    shares.map(({ ageMs, ...share }) => [share.bucket, { ...share, countedAtMs: nowMs - ageMs }]),
  );
}

function oldestCountOf(shares: readonly HeardShare[]): number | undefined {
  return shares.length === 0
    ? undefined
    : Math.min(...shares.map(({ countedAtMs }) => countedAtMs));
}

function sizeOf(shares: readonly HeardShare[], partitionCount: number): BucketSize {
  const sum = (of: "keys" | "bytes" | "partitions"): number =>
    shares.reduce((total, share) => total + share[of], 0);
  const scale = sum("partitions") === 0 ? 1 : partitionCount / sum("partitions");
  return { keys: Math.round(sum("keys") * scale), bytes: Math.round(sum("bytes") * scale) };
}
