/**
 * The sizes of buckets in the whole cluster, with each key counted once.
 *
 * Every node reports the size of its replicas and the number of partitions that these cover. The mean for a partition,
 * times the number of partitions, is the size of the bucket. That holds for any replication factor, and also without
 * the nodes that are down or run an older version. A cache has one replica of a key, so its shares are added. So are
 * those of a grouped bucket, whose partitions differ: each is counted by its first serving replica.
 */
import type { Metrics } from "../../../base/telemetry/metrics.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { BucketSize } from "../../../administration/reports.ts";
import type { Caches } from "../../keys/cache/caches.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import type { Mechanism } from "../../local/node/mechanism.ts";
import { type Topics, hear, survey } from "../../peers/topics.ts";
import { COUNT_WAIT_MS, LocalSizes, SIZE_AGE_MS } from "./local-sizes.ts";
import { SIZED_BUCKETS_MAX, SIZES_ANSWER, SIZES_QUESTION, type Share } from "./size-messages.ts";
import { LARGE_PARTITIONS, ownLargePartitions } from "../../local/node/large-partitions.ts";
import { canReach } from "../../local/node/peer-choice.ts";

const ANSWER_TIMEOUT_MS = COUNT_WAIT_MS + 250;

interface Estimate {
  size: BucketSize | undefined;
  atMs: number;
  /** The survey in flight, which concurrent requests share. */
  renewal: Promise<void> | undefined;
}

export class BucketSizes implements Mechanism {
  readonly topics: Topics = {
    sizes: async (body) =>
      SIZES_ANSWER.encode(await this.#local.sharesOf(SIZES_QUESTION.decode(body))),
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
    return names.map((name) => estimates.get(name)?.size);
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
    const estimate = { size: undefined, atMs: -Infinity, renewal: undefined };
    this.#estimates.set(name, estimate);
    return estimate;
  }

  #isDue({ atMs, renewal }: Estimate): boolean {
    return renewal === undefined && this.#node.clock.monoMs() - atMs >= SIZE_AGE_MS;
  }

  #renew(estimates: ReadonlyMap<string, Estimate>): void {
    const renewal = this.#survey(estimates);
    for (const estimate of estimates.values()) estimate.renewal = renewal;
  }

  async #survey(estimates: ReadonlyMap<string, Estimate>): Promise<void> {
    const { view, id, clock, identity } = this.#node;
    const names = [...estimates.keys()];
    const nodes = [id, ...view.others];
    const answers = await survey(nodes, async (node) => {
      const shares = (await this.#ask(node, names)) ?? [];
      return new Map(shares.map((share) => [share.bucket, share]));
    });
    for (const [name, estimate] of estimates) {
      const shares = nodes.flatMap((node) => answers.get(node)?.get(name) ?? []);
      const silent = nodes.filter((node) => answers.get(node)?.has(name) !== true);
      const uncounted = silent.map((node) => view.nameOf(node)).sort();
      estimate.size = { ...sizeOf(shares, identity.q), ...(silent.length > 0 && { uncounted }) };
      estimate.atMs = clock.monoMs();
      estimate.renewal = undefined;
    }
  }

  async #ask(node: NodeId, names: readonly string[]): Promise<readonly Share[] | undefined> {
    const { cluster, view, id } = this.#node;
    if (node === id) return this.#local.sharesOf(names);
    if (!view.isServing(node) || !canReach(this.#node, node)) return undefined;
    const question = { topic: "sizes", body: SIZES_QUESTION.encode(names) } as const;
    return hear(cluster.relay, node, question, SIZES_ANSWER, ANSWER_TIMEOUT_MS, "client");
  }
}

function sizeOf(shares: readonly Share[], partitionCount: number): BucketSize {
  const sum = (of: "keys" | "bytes" | "partitions"): number =>
    shares.reduce((total, share) => total + share[of], 0);
  const scale = sum("partitions") === 0 ? 1 : partitionCount / sum("partitions");
  return { keys: Math.round(sum("keys") * scale), bytes: Math.round(sum("bytes") * scale) };
}
