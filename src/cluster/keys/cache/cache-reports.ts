/**
 * The messages between nodes about their caches.
 *
 * One message collects the statistics of all nodes, for operators and for a bucket that is to stop being a cache.
 * Another tells a returning node that a fallback node has replaced it. The returning node may have been serving all the
 * time behind a network partition, or may have been considered down for longer than it knows, while other nodes wrote
 * its keys.
 */
import { EMPTY_BYTES, concatBytes, utf8, utf8Text } from "../../../base/bytes.ts";
import { HutchError } from "../../../base/errors.ts";
import type { MemberChange } from "../../../gossip/effects.ts";
import type { Member, NodeId } from "../../../gossip/member.ts";
import type { CacheReport, CacheSummary } from "../../../administration/reports.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { isInMinority } from "../../local/view/minority.ts";
import { PeerError } from "../../peers/peer-messages.ts";
import { hear, survey } from "../../peers/topics.ts";
import { type CacheCounts, CACHE_COUNTS } from "./cache-counts.ts";
import type { Caches } from "./caches.ts";

/** Tells the receiver to invalidate its entries. An empty body asks for its statistics instead. */
const BEGIN_ANEW = new Uint8Array([1]);
/** Followed by the name of a bucket. */
const FLUSH = new Uint8Array([2]);
/** Statistics wait this long for expired entries to be freed, well within the timeout of the asking node. */
const SWEEP_WAIT_MS = 50;
const TELLS_MAX = 10;
const PAUSE_MS = 500;

export class CacheReports {
  private readonly node: LocalNode;
  private readonly caches: Caches;

  constructor(node: LocalNode, caches: Caches) {
    this.node = node;
    this.caches = caches;
    node.events.viewChanged.on((changes) => this.follow(changes));
  }

  /** Handles a request for this node's statistics, a flush, or the notice that a fallback node has replaced it. */
  async answer(body: Uint8Array): Promise<Uint8Array> {
    if (body[0] === FLUSH[0]) this.caches.flush(utf8Text(body.subarray(1)) ?? "");
    else if (body.length > 0) this.caches.line.begin();
    else await this.sweep();
    return CACHE_COUNTS.encode(this.caches.counts());
  }

  private async sweep(): Promise<void> {
    const late = Promise.withResolvers<void>();
    const timer = this.node.clock.after(SWEEP_WAIT_MS, late.resolve);
    await Promise.race([this.sweepEach(), late.promise]).finally(() => timer.cancel());
  }

  private async sweepEach(): Promise<void> {
    for (const { bucket } of this.caches.counts()) await this.caches.sweep(bucket);
  }

  async all(): Promise<CacheReport> {
    const { view, buckets } = this.node;
    const { others } = view;
    const known = buckets.all().filter(({ isDeleted, explicit }) => !isDeleted && explicit.cache);
    if (known.length === 0) return { caches: [], silent: [] };
    const [heard] = await Promise.all([this.askAll(others, EMPTY_BYTES), this.sweep()]);
    const counts = [this.caches.counts(), ...heard.values()].flat();
    const caches = known.map(({ name, explicit }): CacheSummary => {
      const { bytesMax, policy } = explicit.cache!; // `known` has no others
      const own = counts.filter(({ bucket }) => bucket === name);
      const sum = sumOf(own);
      // This is exact if all nodes have the same memory limit.
      const roomBytes = Math.max(
        sum.bytes,
        this.caches.roomBytesOf(name, bytesMax) * (1 + heard.size),
      );
      return { bucket: name, policy, ...sum, roomBytes };
    });
    const silent = others.filter((node) => !heard.has(node)).map((node) => view.nameOf(node));
    return { caches, silent };
  }

  /**
   * Empties a cache. Every member that is up has to respond, or it would keep serving its keys. One that is marked down
   * drops its entries when it hears of that (`cache-primary.ts`). A minority may itself be cut off, so it skips none.
   */
  async flush(bucket: string): Promise<void> {
    const down = await this.firstSilent(EMPTY_BYTES);
    if (down !== undefined)
      throw new HutchError(
        "unavailable",
        `Cannot flush the cache "${bucket}": node "${down}" does not respond; ` +
          "start it, or remove it if it is lost for good",
      );
    this.caches.flush(bucket);
    const silent = await this.firstSilent(concatBytes(FLUSH, utf8(bucket)));
    if (silent !== undefined)
      throw new HutchError(
        "write-indeterminate",
        `Cannot tell whether the cache "${bucket}" is empty: node "${silent}" did not respond; retry the request`,
      );
  }

  /** Sends `body` to the nodes that a flush needs, and returns the name of one that has not responded. */
  private async firstSilent(body: Uint8Array): Promise<string | undefined> {
    const { view } = this.node;
    const others = isInMinority(view) ? view.others : view.others.filter((id) => view.isUp(id));
    const heard = await this.askAll(others, body);
    const silent = others.find((node) => !heard.has(node));
    return silent && view.nameOf(silent);
  }

  private askAll(
    nodes: readonly NodeId[],
    body: Uint8Array,
  ): Promise<ReadonlyMap<NodeId, readonly CacheCounts[]>> {
    const { cluster, config } = this.node;
    const question = { topic: "caches", body } as const;
    return survey(nodes, (node) =>
      hear(cluster.relay, node, question, CACHE_COUNTS, config.replicaTimeoutMs, "client"),
    );
  }

  private follow(changes: readonly MemberChange[]): void {
    // Nothing was written here.
    if (this.caches.counts().length === 0) return;
    for (const { id, before, after } of changes)
      if (id !== this.node.id && isServing(after) && !isServing(before)) void this.tell(id);
  }

  private async tell(id: NodeId): Promise<void> {
    const { cluster, clock, config, logger } = this.node;
    const message = { kind: "exchange", topic: "caches", body: BEGIN_ANEW } as const;
    for (let tries = 0; tries < TELLS_MAX && this.node.view.isServing(id); tries++)
      try {
        await cluster.relay.call(id, message, config.replicaTimeoutMs, "client");
        return;
      } catch (thrown) {
        if (!(thrown instanceof PeerError)) throw thrown;
        logger.debug("cache_tell_failed", { node: id, reason: thrown.message });
        await clock.sleep(PAUSE_MS);
      }
  }
}

function isServing(member: Member | undefined): boolean {
  return member?.liveness !== "down" && member?.record.phase === "serving";
}

function sumOf(counts: readonly CacheCounts[]): Omit<CacheCounts, "bucket"> {
  const sum = { keys: 0, bytes: 0, hits: 0, misses: 0, evictions: 0 };
  for (const one of counts)
    for (const name of ["keys", "bytes", "hits", "misses", "evictions"] as const)
      sum[name] += one[name];
  return sum;
}
