/**
 * A simulated cluster for outages that last longer than `gc-delay`. It has a bucket of each durable kind, remembers
 * every write that it has acknowledged, and checks them all at the end. A failed expectation throws.
 */
import { Prng } from "../../src/base/prng.ts";
import type { NodeParameters } from "../../src/cluster/local/node/node-parameters.ts";
import type { Answer } from "../../src/simulator/clients.ts";
import type { Flags } from "../../src/simulator/cluster-config.ts";
import { SimCluster } from "../../src/simulator/cluster.ts";
import { hasAnythingDead } from "../../src/simulator/contents.ts";
import { SimOperator } from "../../src/simulator/operator.ts";
import { LinkedClusters, SHOP } from "./linked-clusters.ts";

/** The least that strong buckets allow. */
export const GC_DELAY_MS = 10_000;
/** Within this time all nodes notice a network partition or a crash. */
export const NOTICE_MS = 3000;
export const REST_MS_MAX = 60_000;
export const MIB = 1024 * 1024;

const FLAGS: Flags = {
  requestTimeoutMaxMs: "2s",
  hintTtlMs: "6s",
  hintWindowMs: "6s",
  driftMaxMs: "1s",
  gcDelayMs: `${GC_DELAY_MS}ms`,
  passOverAfterMs: "1s",
  repairIntervalMs: "4s",
  // The tombstones of a linked bucket wait for three times this.
  linkTimeoutMs: "2s",
};
const BUCKETS = {
  plain: {},
  latest: { conflicts: "lww" },
  strong: { strong: true },
  large: { valueBytesMax: "1GiB" },
};
/** The names of nodes that join later are cut off in advance. */
const JOINING = ["n4", "n5", "n6", "n7"];
const KEY_TRIES_MAX = 2000;
const CHURN_COUNT = 32;

export interface Variant {
  readonly seed: number;
  /** The layout changes after the writes, so that replicas have other ranks and cannot vouch for old values. */
  readonly isReranked?: boolean;
  /** Replicas keep no hints, instead of hints that expire. Fallback nodes then acknowledge nothing. */
  readonly areHintsRefused?: boolean;
  /** The bucket `shop` is linked to a second cluster. */
  readonly isLinked?: boolean;
  readonly flags?: Flags;
  readonly parameters?: Partial<NodeParameters>;
}

export type Headers = Readonly<Record<string, string>>;

export class OutageCluster {
  readonly cluster: SimCluster;
  readonly variant: Variant;
  readonly prng: Prng;
  readonly linked: LinkedClusters | undefined;
  /** The buckets that take a write on either side of a network partition. */
  readonly available: readonly string[];
  /** The value of each `bucket/key`; `undefined` for a deleted key. */
  readonly #expected = new Map<string, string | undefined>();
  #keyCount = 0;

  constructor(name: string, nodes: number, variant: Variant) {
    const { seed, areHintsRefused = false, isLinked = false } = variant;
    const flags = { ...FLAGS, ...(areHintsRefused && { hintWindowMs: "0" }), ...variant.flags };
    const ports = () => ({ parameters: variant.parameters });
    this.variant = variant;
    this.prng = new Prng(`long outages/${name}/${seed}`);
    this.linked = isLinked
      ? new LinkedClusters(`${name}/${seed}`, ["eu", "us"], flags, nodes).link()
      : undefined;
    this.cluster =
      this.linked?.sides[0] ?? new SimCluster(`${name}/${seed}`, { nodes, flags, ports }).form();
    this.available = ["plain", "latest", ...(isLinked ? [SHOP] : [])];
    for (const [bucket, properties] of Object.entries(BUCKETS)) this.makeBucket(bucket, properties);
  }

  makeBucket(name: string, properties: object): void {
    const init = { method: "PUT", body: JSON.stringify(properties) };
    expectStatus(this.cluster.request(0, `/v1/buckets/${name}`, init), 200, `the bucket ${name}`);
    this.cluster.world.run(500);
  }

  /** An unused `bucket/key` whose replicas satisfy `isWanted`. */
  place(bucket: string, isWanted: (owners: readonly number[]) => boolean = () => true): string {
    const asked = this.cluster.present.find((node) => this.cluster.isStarted(node));
    for (let tries = 0; tries < KEY_TRIES_MAX; tries++) {
      const key = `k${this.#keyCount++}`;
      if (isWanted(this.cluster.ownersOf(bucket, key, asked))) return `${bucket}/${key}`;
    }
    throw new Error(`no key of ${bucket} has the wanted replicas`);
  }

  // Requests that must succeed.

  put(node: number, place: string, value: string, headers: Headers = {}): Answer {
    const answer = this.request(node, "PUT", place, headers, value);
    expectStatus(answer, 204, `PUT ${place}`);
    this.expect(place, value);
    return answer;
  }

  /** @param result the value after all sides have merged */
  patch(
    node: number,
    place: string,
    change: object,
    result: unknown,
    headers: Headers = {},
  ): Answer {
    const answer = this.request(node, "PATCH", place, headers, JSON.stringify(change));
    // A value that has become empty has no body.
    if (answer.status !== 204) expectStatus(answer, 200, `PATCH ${place}`);
    this.expect(place, JSON.stringify(result));
    return answer;
  }

  delete(node: number, place: string, headers: Headers = {}): void {
    expectStatus(this.request(node, "DELETE", place, headers), 204, `DELETE ${place}`);
    this.expect(place, undefined);
  }

  request(node: number, method: string, place: string, headers: Headers, body?: string): Answer {
    return this.cluster.request(node, `/v1/kv/${place}`, { method, headers, body: body ?? null });
  }

  expect(place: string, value: string | undefined): void {
    this.#expected.set(place, value);
  }

  // Outages.

  /** Cuts `nodes` off from all other machines, and returns before any node has noticed. */
  cut(nodes: readonly number[]): void {
    const { cluster, linked } = this;
    const names = nodes.map((node) => cluster.names[node]!);
    const all = [...cluster.names, ...JOINING, ...(linked?.sides[1]!.names ?? [])];
    const others = [...new Set(all)].filter((name) => !names.includes(name));
    cluster.world.network.partition(names, others);
  }

  /** Writes and deletes keys that have no replica on `away`, so that their tombstones could be collected. */
  churn(node: number, bucket: string, away: readonly number[] = []): void {
    for (let count = 0; count < CHURN_COUNT; count++) {
      const place = this.place(bucket, (owners) => !owners.some((owner) => away.includes(owner)));
      this.put(node, place, "short-lived");
      this.delete(node, place);
    }
  }

  /** Lets two to three times `gc-delay` pass. */
  passLongTime(): void {
    this.cluster.world.run(this.prng.between(2 * GC_DELAY_MS, 3 * GC_DELAY_MS));
  }

  /** Begins a layout change if the variant has one. It completes as soon as the outage allows. */
  rerank(via: number): void {
    const { cluster, variant } = this;
    if (variant.isReranked !== true) return;
    const changes = [{ id: cluster.names[via]!, weight: 3 }];
    const post = (step: string, body: object): Answer =>
      cluster.request(via, `/v1/cluster/layout/${step}`, {
        method: "POST",
        body: JSON.stringify(body),
      });
    const staged = post("stage", { changes });
    expectStatus(staged, 200, "staging a weight");
    const { version } = JSON.parse(staged.text) as { version: number };
    expectStatus(post("apply", { version: version + 1 }), 202, "applying a weight");
  }

  remove(node: number): void {
    this.cluster.destroy(node);
    if (!this.cluster.world.runUntil(new SimOperator(this.cluster).remove(node)))
      throw new Error("the removal is refused");
  }

  // Checks.

  /**
   * Heals the network. All nodes then serve, every key has its value, and no operator has to act. The same holds after
   * the tombstones of the outage have been collected.
   */
  expectRecovery(pacedHintsMs = 0): void {
    const { cluster, linked } = this;
    const sides = linked?.sides ?? [cluster];
    cluster.heal();
    if (pacedHintsMs > 0)
      cluster.waitFor("all nodes serve", () => cluster.isSettled(), REST_MS_MAX);
    for (const side of sides) side.quiesce(Math.max(REST_MS_MAX, pacedHintsMs));
    this.expectValues(cluster.present[0]!, "ALL");
    const isCollected = (): boolean => sides.every((side) => !hasAnythingDead(side, 0));
    cluster.waitFor("collection resumes", isCollected, REST_MS_MAX);
    this.expectValues(cluster.present.at(-1)!, "ALL");
    if (linked !== undefined) this.expectLinked();
    for (const side of sides) expectNoOperator(side);
  }

  expectValues(node: number, level: string): void {
    const wrong = wrongValues(this.cluster, node, level, [...this.#expected]);
    if (wrong !== "") throw new Error(wrong);
  }

  expectLinked(): void {
    const far = this.linked!.sides[1]!;
    const shared = [...this.#expected].filter(([place]) => place.startsWith(`${SHOP}/`));
    const look = (): string => wrongValues(far, 0, "ALL", shared);
    for (let ms = 0; ms < REST_MS_MAX && look() !== ""; ms += 1000) far.world.run(1000);
    if (look() !== "") throw new Error(`in the linked cluster, ${look()}`);
  }
}

function wrongValues(
  cluster: SimCluster,
  node: number,
  level: string,
  expected: readonly (readonly [place: string, value: string | undefined])[],
): string {
  const wrong = expected.flatMap(([place, value]) => {
    const headers = place.startsWith("strong/") ? {} : { "X-Consistency": level };
    const { status, text } = read(cluster, node, place, headers);
    if (value === undefined ? status === 404 : status === 200 && text === value) return [];
    const found = status === 404 ? "404" : `${status} ${text.slice(0, 60)}`;
    return [`${place} is ${found}, want ${value?.slice(0, 30) ?? 404}`];
  });
  if (wrong.length === 0) return "";
  return `${wrong.length} of ${expected.length} keys are wrong: ${wrong.slice(0, 8).join("; ")}`;
}

/** Retries a read that a circuit breaker still refuses. */
function read(cluster: SimCluster, node: number, place: string, headers: Headers): Answer {
  for (let tries = 1; ; tries++) {
    const answer = cluster.request(node, `/v1/kv/${place}`, { headers });
    if (answer.status < 503 || tries === 10) return answer;
    cluster.world.run(500);
  }
}

/** No node has exited, and no value waits in a quarantine. */
export function expectNoOperator(cluster: SimCluster): void {
  for (const [node, thrown] of cluster.endings)
    throw new Error(`${cluster.names[node]} has exited: ${String(thrown)}`);
  for (const node of cluster.present.filter((one) => cluster.isStarted(one))) {
    const { length } = cluster.clusterOf(node).tombstones.suspects.quarantine.list(Infinity);
    if (length > 0) throw new Error(`${cluster.names[node]} has quarantined ${length} keys`);
  }
}

export function expectStatus({ status, text }: Answer, wanted: number, what: string): void {
  if (status !== wanted) throw new Error(`${what}: HTTP ${status} ${text}, want ${wanted}`);
}
