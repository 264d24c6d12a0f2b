/**
 * Active-active replication of buckets between clusters (docs/internals/decisions/buckets.md). Each cluster works
 * independently, and the clusters exchange their states.
 *
 *   link-table.ts     the running links
 *   far-cluster.ts    whether the other cluster is reachable, and its bucket is compatible
 *   link-group.ts     whether all clusters of a bucket are linked to each other
 *   link-versions.ts  the lowest cluster version among them
 *   link-stream.ts    sends every write at once, and may lose some
 *   link-check.ts     finds and sends everything that the other cluster lacks
 *   link-answers.ts   handles the requests of the other cluster
 *   owners-word.ts    asks the local replicas on behalf of the other cluster's check
 *
 * States are sent whole and merged, and never get a new version. Merging a known state writes nothing, so loops end.
 *
 * - A state from a link is never quarantined, because collected tombstones of other buckets would hide valid writes
 *   after a long network partition. It gets no hints, which would outlive the limit for messages.
 * - If a link fails during a write at `EACH_QUORUM`, the outcome is unknown, because the write is replicated later.
 */
import { DecodeError } from "../../base/encoding/byte-reader.ts";
import { hex } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import type { Metrics, Sample } from "../../base/telemetry/metrics.ts";
import type { LinkSummary } from "../../administration/reports.ts";
import { internalPrefixBytes } from "../../ring/partition.ts";
import type { Bucket } from "../local/buckets/bucket-properties.ts";
import type { ClientRequests } from "../interface/clients/client-requests.ts";
import type { LinkedClusters } from "../keys/replicated/linked-clusters.ts";
import type { CoordinatedWrite, PendingWrite } from "../keys/request/pending-write.ts";
import type { LocalNode } from "../local/node/local-node.ts";
import type { Mechanism } from "../local/node/mechanism.ts";
import type { Topics } from "../peers/topics.ts";
import type { DeadRecord } from "../repair/tombstones/collection-scan.ts";
import type { OtherClusters } from "../repair/tombstones/collection-round.ts";
import type { Tombstones } from "../repair/tombstones/tombstones.ts";
import { FarCluster, FarFailure } from "./far-cluster.ts";
import type { Link } from "./link.ts";
import { LinkAnswers } from "./link-answers.ts";
import { isInGroup } from "./link-group.ts";
import type { ReadState } from "./link-stream.ts";
import { LinkTable, WHY_FORKED } from "./link-table.ts";
import { LinkVersions } from "./link-versions.ts";
import { OwnersWord } from "./owners-word.ts";
import { Restored } from "./restored.ts";

export class Links implements Mechanism, LinkedClusters, OtherClusters {
  readonly topics: Topics;
  readonly #node: LocalNode;
  readonly #clients: ClientRequests;
  readonly #restored: Restored;
  readonly #table: LinkTable;
  readonly #answers: LinkAnswers;

  constructor(node: LocalNode, clients: ClientRequests, { facts, collector }: Tombstones) {
    const owners = new OwnersWord(node, facts);
    this.#node = node;
    this.#clients = clients;
    this.#restored = new Restored(node, owners);
    this.#table = new LinkTable(node, clients, this.#restored);
    const versions = new LinkVersions(node, this.#table);
    this.#answers = new LinkAnswers(node, clients, collector, owners, this.#table, versions);
    this.topics = { link: (body) => owners.answer(body) };
    collector.others = this;
    clients.replicated.link(this);
  }

  start(): void {
    const failed = (thrown: unknown): void => this.#node.store.reportDamage(thrown);
    this.#table.start().catch(failed);
    this.#restored.start().catch(failed);
  }

  stop(): void {
    this.#restored.stop();
    this.#table.stop();
  }

  // For clients of this cluster.

  expectAll({ name }: Bucket): void {
    const away = this.#table.of(name).filter(({ far }) => !far.isUp);
    if (away.length === 0 && this.#table.of(name).length > 0) return;
    const clusters = away.map(({ far }) => far.name);
    const why =
      away.length === 0
        ? "this node has no running link for the bucket"
        : `${clusters.join(", ")} cannot be reached now`;
    throw new HutchError("unavailable", `Cannot ask each cluster: ${why}`, { data: { clusters } });
  }

  tell(
    { place, key, request, deadlineMonoMs }: PendingWrite,
    { record, nowMs }: CoordinatedWrite,
  ): Promise<void> | undefined {
    if (record.length === 0) return undefined;
    const state = { key: key.slice(), record: record.slice(), readAtMs: nowMs };
    const links = this.#table.of(place.bucket.name);
    if (request.consistency.level === "EACH_QUORUM")
      return this.#deliver(links, state, deadlineMonoMs);
    for (const { stream } of links) void stream.deliver(state);
    return undefined;
  }

  async #deliver(links: readonly Link[], state: ReadState, deadlineMonoMs: number): Promise<void> {
    const { clock } = this.#node;
    const missing = new Set(links);
    const deliveries = links.map(async (link) => {
      if ((await link.stream.deliver(state)) === "stored") missing.delete(link);
    });
    const leftMs = Math.max(0, deadlineMonoMs - clock.monoMs());
    await Promise.race([Promise.all(deliveries), clock.sleep(leftMs)]);
    if (missing.size === 0) return;
    const clusters = [...missing].map(({ far }) => far.name);
    throw new HutchError(
      "write-indeterminate",
      `The write is acknowledged here, and not yet by a quorum in ${clusters.join(", ")}; it follows there`,
      { data: { clusters } },
    );
  }

  async bring(bucket: Bucket, key: Uint8Array, timeoutMs: number): Promise<void> {
    this.expectAll(bucket);
    const { clock, config } = this.#node;
    const untilMs = clock.monoMs() + 2 * config.linkTimeoutMs;
    const fetches = this.#table.of(bucket.name).map(async ({ far }) => {
      const record = await far.read(key, Math.min(timeoutMs, config.linkTimeoutMs));
      if (record !== undefined)
        await this.#clients.keys.mergeLinked(bucket.name, key, record, untilMs);
    });
    try {
      await Promise.all(fetches);
    } catch (thrown) {
      if (!(thrown instanceof FarFailure || thrown instanceof DecodeError)) throw thrown;
      throw new HutchError("read-timeout", `Cannot ask each cluster: ${thrown.message}`, {
        cause: thrown,
      });
    }
  }

  // For the garbage collection of tombstones.

  async doneWith(name: string, records: readonly DeadRecord[]): Promise<readonly DeadRecord[]> {
    const links = this.#table.of(name);
    if (links.length === 0 || !this.#areAllNamed(links)) return [];
    const { prefix } = this.#node.buckets.get(name);
    const keys = records.map(({ internalKey, newest, digest }) => ({
      key: internalKey.subarray(internalPrefixBytes(prefix)),
      newest,
      digest,
    }));
    try {
      const { linkTimeoutMs } = this.#node.config;
      const words = await Promise.all(links.map(({ far }) => far.forget(keys, linkTimeoutMs)));
      return records.filter((_, at) => words.every((word) => word[at] === true));
    } catch (thrown) {
      if (!(thrown instanceof FarFailure || thrown instanceof DecodeError)) throw thrown;
      return [];
    }
  }

  /**
   * True if each cluster names all others. A cluster that only some know could resurrect the keys that these collect.
   */
  #areAllNamed(links: readonly Link[]): boolean {
    const met = links.flatMap(({ far }) => (far.isUp ? (far.greeting ?? []) : []));
    const all = new Set(
      [this.#node.identity.clusterId, ...met.map(({ cluster }) => cluster)].map(hex),
    );
    return (
      met.length === links.length &&
      met.every((greeting) => {
        const named = new Set([greeting.cluster, ...greeting.links].map(hex));
        return named.size === all.size && [...named].every((id) => all.has(id));
      })
    );
  }

  // For other clusters, and for operators who link them.

  /** Handles `POST /v1/links/{bucket}`. Throws `bad-request` and `link-conflict`. */
  answer(bucket: string, question: Uint8Array): Promise<Uint8Array> {
    return this.#answers.answer(bucket, question);
  }

  /**
   * Checks that the bucket may be linked to these clusters. Throws `unavailable` if a new one does not respond, and
   * `link-conflict` if both sides hold data, because each would receive keys that the other has deleted. Clusters
   * that share the bucket already are exempt.
   */
  async expectFree(
    bucketName: string,
    links: readonly string[],
    isMerging: boolean,
  ): Promise<void> {
    const known = this.#node.buckets.served(bucketName).properties.links;
    const added = links.filter((link) => !known.includes(link));
    if (added.length === 0) return;
    if (this.#node.identity.fork !== undefined)
      throw new HutchError("link-conflict", `Cannot link bucket "${bucketName}": ${WHY_FORKED}`);
    if (this.#node.ports.outbound === undefined)
      throw new HutchError("not-implemented", "Cannot link: this node has no way to others");
    if (!(await this.#clients.buckets.isUntouched(bucketName)))
      await Promise.all(added.map((link) => this.#expectReady(bucketName, link, isMerging)));
    // The clusters that are linked already rely on the version that this one has reported.
    else if (known.length > 0)
      await Promise.all(added.map((link) => this.#greetNew(bucketName, link, false)));
  }

  /** Throws `link-conflict` for a new cluster that may be unable to read the records of the bucket. */
  async #greetNew(bucketName: string, link: string, looks: boolean) {
    const far = new FarCluster(this.#node, this.#node.ports.outbound!, bucketName, link, undefined);
    far.greetings.stop();
    const greeting = await far.greet(looks);
    const linked = this.#table.of(bucketName).map((each) => each.far);
    // A bucket that is held back already has no newer records, so its links may change.
    const isHeldBack = linked.some((each) => each.isOlder);
    if (greeting !== undefined && far.isOlder && !isHeldBack && !isInGroup(greeting, linked))
      throw new HutchError(
        "link-conflict",
        `Cannot link bucket "${bucketName}" to ${link}: that cluster, or one that it is linked to, has an older ` +
          "cluster version, and may be unable to read the keys of this one; finish its upgrade first",
      );
    return { far, greeting };
  }

  async #expectReady(bucketName: string, link: string, isMerging: boolean): Promise<void> {
    const { far, greeting } = await this.#greetNew(bucketName, link, !isMerging);
    if (isMerging) return;
    if (greeting === undefined)
      throw new HutchError("unavailable", `Cannot link bucket "${bucketName}": ${far.why}`);
    if (far.state !== "refused") {
      if (greeting.holds === "nothing") return;
      const linked = this.#table.of(bucketName).map((each) => each.far);
      // The last greetings may be older than the last change of the group.
      await Promise.all(linked.filter(({ state }) => state !== "down").map((each) => each.greet()));
      if (isInGroup(greeting, linked)) return;
    }
    const why =
      far.why ||
      "both sides hold keys, or tombstones that are not garbage-collected yet; with `hutch link --merge`, " +
        `or "merge": true in a request, each gets the other side's keys and tombstones`;
    throw new HutchError("link-conflict", `Cannot link bucket "${bucketName}" to ${link}: ${why}`);
  }

  // For operators.

  summaries(): readonly LinkSummary[] {
    return this.#table.summaries();
  }

  defineMetrics(metrics: Metrics): void {
    type Read = (link: Link) => number;
    const define = (kind: "gauges" | "counts", name: string, help: string, read: Read): void => {
      const each = (): Sample[] =>
        this.#table.all.map((link) => [[link.far.bucket, link.far.link], read(link)]);
      metrics[kind](`hutch_link_${name}`, help, ["bucket", "link"], each);
    };
    const up = "1 while a linked cluster responds and has the bucket with matching properties";
    const lag = "Age of the oldest write on this node that the linked cluster may lack";
    const dropped = "Writes that did not go there at once and are left to the check";
    const refused = "States that a linked cluster can never take";
    define("gauges", "up", up, ({ far }) => (far.isUp ? 1 : 0));
    define("gauges", "lag_seconds", lag, ({ summary }) => summary.lagSeconds);
    const lacking = "Keys of this node that a linked cluster refuses now, up to 100";
    define("gauges", "refused_keys", lacking, ({ check }) => check.refusedKeys.length);
    define("counts", "sent_bytes", "Sent to linked clusters", ({ far }) => far.sentBytes);
    define("counts", "dropped", dropped, ({ stream }) => stream.counters.dropped);
    define("counts", "refused", refused, ({ check }) => check.counters.refused);
  }
}
