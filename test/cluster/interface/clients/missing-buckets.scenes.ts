/** An application's token meets buckets that do not exist, or that its node has not heard of. */
import { expect, spyOn } from "bun:test";
import {
  ROUND_PAUSE_MS_A_MEMBER,
  ROUND_PAUSE_MS_MIN,
} from "../../../../src/cluster/interface/clients/missing-buckets.ts";
import { LISTED_BUCKETS_MAX } from "../../../../src/cluster/local/buckets/bucket-limits.ts";
import { BucketExchange } from "../../../../src/cluster/local/node/bucket-exchange.ts";
import type { Answer } from "../../../../src/simulator/clients.ts";
import { SimCluster } from "../../../../src/simulator/cluster.ts";
import { type Scenes, scenariosOf } from "../../../planted/scenes.ts";
import { codeOf, countAt } from "../../../support/sim-requests.ts";
import { AS_APP, TwoTokens } from "../../../support/two-tokens.ts";
import { entriesNamed } from "../../local/buckets/many-buckets.scenes.ts";

const MISSING = "409 no-such-bucket";
const DELETE = { method: "DELETE" };

/** Its requests are those of an admin, except the ones of `app`. */
class Secured extends SimCluster {
  constructor(seed: number, nodes = 3) {
    const tokens = new TwoTokens();
    super(`missing/${seed}`, { nodes, ports: ({ clock }) => ({ access: tokens.accessOf(clock) }) });
    this.form();
  }

  app(node: number, method: string, path: string, body = "1", headers = {}): Answer {
    const init = { method, headers: { ...AS_APP, ...headers }, ...(method !== "GET" && { body }) };
    return this.request(node, `/v1/kv/${path}`, init);
  }

  set(name: string, properties: object = {}, node = 0): void {
    const init = { method: "PATCH", body: JSON.stringify(properties) };
    expect(this.request(node, `/v1/buckets/${name}`, init)).toMatchObject({ status: 200 });
  }

  /** As `hutch buckets delete --with-keys`, until the bucket is gone. */
  drop(name: string, keys: readonly string[]): void {
    for (const key of keys)
      expect(this.request(0, `/v1/kv/${name}/${key}`, DELETE).status).toBe(204);
    expect(this.request(0, `/v1/buckets/${name}`, DELETE).status).toBe(204);
  }

  lists(node: number, name: string): boolean {
    return this.clusterOf(node).local.buckets.names().includes(name);
  }

  untilDown(node: number, seenBy: number): void {
    const { view } = this.clusterOf(node).local;
    const isDown = (): boolean => !this.clusterOf(seenBy).local.view.isUp(view.self);
    this.waitFor("the node counts as down", isDown, 30_000);
  }
}

/** Meanwhile nodes compare their tables only when a request makes them. */
function withoutGossipOfBuckets(): Disposable {
  return spyOn(BucketExchange.prototype, "differs").mockReturnValue();
}

function restore(
  cluster: Secured,
  name: string,
  properties: object,
  body: string,
  savedMs: number,
) {
  const path = `/v1/restore/${name}?until=${savedMs}`;
  const patch = { method: "PATCH", body: JSON.stringify(properties) };
  expect(JSON.parse(cluster.request(0, path, patch).text)).toMatchObject(properties);
  const init = { method: "POST", body, headers: { "Content-Type": "application/x-ndjson" } };
  const { text } = cluster.request(0, `${path}&from=${savedMs}&mode=undelete&last=1`, init);
  expect(JSON.parse(text).errors).toEqual([]);
}

function undeclaredBuckets(seed: number): void {
  const cluster = new Secured(seed);
  cluster.set("names", { strong: true });
  const claim = (node: number, bucket: string): Answer =>
    cluster.app(node, "PUT", `${bucket}/ann`, `${node}`, { "If-None-Match": "*" });
  const increment = (bucket: string): Answer =>
    cluster.app(2, "PATCH", `${bucket}/next`, '{"increment":1}');
  const refused = [claim(0, "name"), claim(1, "name"), increment("limits"), increment("orders")];
  expect(refused.map(codeOf)).toEqual(refused.map(() => MISSING));
  expect(JSON.parse(refused[0]!.text).detail).toMatch(/buckets set name`.*snapshot restore/);
  expect([claim(0, "names").status, claim(1, "names").status]).toEqual([204, 412]);

  expect(cluster.app(1, "DELETE", "orders/next", "").status).toBe(204);
  cluster.set("orders", { strong: true });
  expect([increment("orders").text, increment("orders").text]).toEqual(["1", "2"]);
  expect(cluster.request(0, "/v1/kv/by-admin/k", { method: "PUT", body: "1" }).status).toBe(204);
  expect(cluster.app(1, "PUT", "by-admin/k").status).toBe(204);
}

function writeBeforeRestore(seed: number): void {
  for (const properties of [{ strong: true, ttl: 3600 }, { quotaBytes: 1 << 20 }]) {
    const [cluster, next] = [new Secured(seed), new Secured(seed + 1)];
    cluster.set("links", properties);
    expect(cluster.app(0, "PUT", "links/a", "saved").status).toBe(204);
    const lines = cluster.request(0, "/v1/export/links").text;
    const savedMs = Math.floor(cluster.machines[0]!.clock.wallMs());
    cluster.world.run(1000);
    cluster.drop("links", ["a"]);
    expect(JSON.parse(cluster.app(1, "PUT", "links/b").text).detail).toMatch(
      /was deleted.*snapshot restore PLACE --bucket links --undelete.*buckets set links/,
    );
    next.world.run(cluster.nowMs);
    for (const target of [cluster, next]) {
      for (const node of target.present)
        expect(codeOf(target.app(node, "PUT", "links/b"))).toBe(MISSING);
      // Somebody follows the other advice of the error first.
      if (seed % 2 === 0) target.set("links");
      restore(target, "links", properties, lines, savedMs);
      expect(target.app(2, "GET", "links/a").text).toBe("saved");
      expect(target.app(2, "PUT", "links/b").status).toBe(204);
    }
  }
}

function creationChangesNothing(seed: number): void {
  const cluster = new Secured(seed);
  const entries = () =>
    cluster.present.map((at) => cluster.clusterOf(at).local.buckets.entryOf("b"));
  using _ = withoutGossipOfBuckets();
  const { buckets } = cluster.clusterOf(0).local;
  const entry = cluster.world.runUntil(buckets.set("b", "put", { ttl: 60 }));
  cluster.set("b", {}, 2);
  expect(entries()).toEqual([entry, entry, entry]);
  // Node 2 misses the deletion.
  cluster.world.runUntil(buckets.delete("b"));
  cluster.set("b", {}, 2);
  expect(cluster.present.map((at) => cluster.lists(at, "b"))).toEqual([true, true, true]);
  expect(cluster.clusterOf(0).local.buckets.takesSaved("b", 1)).toBe(true);
}

/** A node that cannot know the bucket sends the client on, and never says that it is missing. */
function writeUntilTaken(cluster: Secured, node: number): void {
  for (let attempt = 0; attempt < 500; attempt++) {
    const answer = cluster.app(node, "PUT", "b/k");
    if (answer.status === 204) return;
    expect(answer).toMatchObject({ status: 503 });
    cluster.world.run(20);
  }
  throw cluster.broken("the node takes the write");
}

function downAtCreation(seed: number): void {
  const cluster = new Secured(seed);
  cluster.crash(2);
  cluster.set("b");
  using _ = withoutGossipOfBuckets();
  cluster.restart(2);
  cluster.waitFor("the node has started", () => cluster.isStarted(2), 30_000);
  writeUntilTaken(cluster, 2);
}

function cutOffAtCreation(seed: number): void {
  const cluster = new Secured(seed);
  cluster.set("known");
  using _ = withoutGossipOfBuckets();
  const heal = cluster.cutOff([2]);
  cluster.set("b");
  expect(cluster.app(0, "PUT", "b/k").status).toBe(204);
  for (const isNoticed of [false, true]) {
    if (isNoticed) cluster.untilDown(0, 2);
    expect(codeOf(cluster.app(2, "PUT", "b/k"))).toBe("503 unavailable");
    expect(cluster.app(2, "DELETE", "b/k", "").status).toBeGreaterThanOrEqual(503);
    expect(codeOf(cluster.app(0, "PUT", "other/k"))).toBe(MISSING);
  }
  expect(cluster.app(2, "PUT", "known/k", "1", { "X-Consistency": "ONE" }).status).toBe(204);
  heal();
  writeUntilTaken(cluster, 2);
}

function newAfterCreation(seed: number): void {
  const cluster = new Secured(seed);
  cluster.set("b");
  const node = cluster.add();
  cluster.waitFor("the node has started", () => cluster.isStarted(node), 30_000);
  writeUntilTaken(cluster, node);
}

/** Only the replicas of the admin's first key list the bucket, and the last round of another node is older. */
function createdByWrite(seed: number): void {
  const cluster = new Secured(seed, 5);
  using _ = withoutGossipOfBuckets();
  const owners = cluster.ownersOf("b", "k");
  const [writer, deleter] = cluster.present.filter((node) => !owners.includes(node)) as [
    number,
    number,
  ];
  expect(codeOf(cluster.app(deleter, "PUT", "b/k"))).toBe(MISSING);
  expect(cluster.request(owners[0]!, "/v1/kv/b/k", { method: "PUT", body: "1" }).status).toBe(204);
  expect(cluster.app(deleter, "DELETE", "b/k", "").status).toBe(204);
  expect(cluster.app(owners[0]!, "GET", "b/k").status).toBe(404);
  expect(cluster.lists(writer, "b")).toBe(false);
  expect(cluster.app(writer, "PUT", "b/k").status).toBe(204);
}

function boundedRounds(seed: number): void {
  const cluster = new Secured(seed, 12);
  cluster.set("known", {}, 1);
  using rounds = spyOn(BucketExchange.prototype, "learnFromAll");
  const startMs = cluster.nowMs;
  for (let count = 0; count < 1000; count++) {
    expect(codeOf(cluster.app(0, "PUT", `b${count}/k`))).toBe(MISSING);
    cluster.world.run(1);
  }
  const pauseMs = Math.max(ROUND_PAUSE_MS_MIN, 11 * ROUND_PAUSE_MS_A_MEMBER);
  expect(rounds.mock.calls.length).toBeWithin(2, 2 + (cluster.nowMs - startMs) / pauseMs);
  rounds.mockClear();
  cluster.world.run(pauseMs);
  expect([cluster.app(0, "PUT", "known/k").status, rounds.mock.calls.length]).toEqual([204, 0]);
}

function lateTombstones(seed: number): void {
  const cluster = new Secured(seed);
  const keys = Array.from({ length: 40 }, (_, at) => `k${at}`);
  cluster.set("b");
  for (const key of keys) cluster.app(0, "PUT", `b/${key}`, "1", { "X-Consistency": "ALL" });
  cluster.crash(2);
  cluster.drop("b", keys);
  cluster.restart(2);
  cluster.quiesce();
  expect(cluster.present.filter((node) => cluster.lists(node, "b"))).toEqual([]);
  const node = cluster.add();
  cluster.quiesce();
  expect(countAt(cluster, node)).toBeGreaterThan(0);
  for (const each of cluster.present) expect(codeOf(cluster.app(each, "PUT", "b/k"))).toBe(MISSING);
}

/** A node that has missed the deletion takes a write, and its key must not lie in a bucket that no list has. */
function lateValue(seed: number): void {
  const cluster = new Secured(seed);
  cluster.set("b");
  const heal = cluster.cutOff([2]);
  cluster.untilDown(2, 0);
  cluster.drop("b", []);
  cluster.untilDown(0, 2);
  expect(cluster.app(2, "PUT", "b/k", "1", { "X-Consistency": "ONE" }).status).toBe(204);
  heal();
  cluster.quiesce();
  cluster.waitFor(
    "all list it",
    () => cluster.present.every((at) => cluster.lists(at, "b")),
    30_000,
  );
}

function fullTable(seed: number): void {
  const cluster = new Secured(seed, 1);
  const { buckets } = cluster.clusterOf(0).local;
  cluster.world.runUntil(buckets.merge(entriesNamed("b", LISTED_BUCKETS_MAX - 1, {})));
  expect(codeOf(cluster.app(0, "PUT", "unlisted/k"))).toBe(MISSING);
  cluster.set("last");
  expect(cluster.app(0, "PUT", "unlisted/k").status).toBe(204);
}

export const SCENARIOS = [
  ["claims and counters in undeclared buckets are refused", undeclaredBuckets],
  ["a write before a restore leaves the saved properties to it", writeBeforeRestore],
  ["a creation changes no bucket, and follows a missed deletion", creationChangesNothing],
  ["a node that was down at the creation", downAtCreation],
  ["a node that was cut off at the creation", cutOffAtCreation],
  ["a node that is newer than the bucket", newAfterCreation],
  ["a node that is no replica of the first write", createdByWrite],
  ["refusals ask the members at a bounded rate", boundedRounds],
  ["replicated and shipped tombstones list no deleted bucket", lateTombstones],
  ["a value lists a deleted bucket again", lateValue],
  ["a full table turns the rule off", fullTable],
] as const;

export const NAMED_SCENES: Scenes = { "missing buckets": scenariosOf(SCENARIOS) };
