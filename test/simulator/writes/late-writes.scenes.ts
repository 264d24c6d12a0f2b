/** A node stalls with a write in its socket. The client leaves, and writes the key at another node. */
import { deepStrictEqual as same, ok } from "node:assert";
import { WAKING_MS } from "../../../src/cluster/interface/clients/late-writes.ts";
import { IDEMPOTENCY_WINDOW_MS } from "../../../src/cluster/local/replica/idempotency.ts";
import { AFTER_STALL_MS_MAX } from "../../../src/cluster/membership/pause-guard.ts";
import { SHORT_BYTES_MAX } from "../../../src/http/keys/large-body.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { type Scenes, scenariosOf } from "../../planted/scenes.ts";
import { SimRedis } from "../../support/sim-redis.ts";

const KINDS = {
  siblings: { strong: false },
  lww: { conflicts: "lww" },
  strong: { strong: true },
  cache: { cache: { bytesMax: 2 ** 20, policy: "lru" } },
};
const KEY = "/v1/kv/redis/k";
const STALL_MS = 700;
const PATIENCE_MS = 100;
const JSON_TYPE = { "Content-Type": "application/json" };
const OLD_PUT = { method: "PUT", body: "old" };
const BATCH = JSON.stringify({ ops: [{ op: "put", bucket: "redis", key: "k", value: "old" }] });

type Call = readonly [path: string, init: RequestInit];

const CALLS: readonly Call[] = [
  [KEY, OLD_PUT],
  [KEY, { method: "DELETE" }],
  ["/v1/batch", { method: "POST", body: BATCH, headers: JSON_TYPE }],
  ["/v1/import/redis", { method: "POST", body: '{"key":"k","value":"old"}\n' }],
  ["/v1/deletions/redis?prefix=k", { method: "POST" }],
  ["/redis/redis", { method: "POST", body: '["SET","k","old"]', headers: JSON_TYPE }],
];

class Site {
  readonly cluster = new SimCluster("late", { nodes: 4, flags: { redisBuckets: "redis" } }).form();
  /** No replica of the key, so that its stall delays no other write. */
  readonly stalling: number;
  readonly other: number;

  constructor(properties: object) {
    const { cluster } = this;
    const init = { method: "PUT", body: JSON.stringify(properties) };
    same(cluster.request(0, "/v1/buckets/redis", init).status, 200);
    cluster.world.run(3000);
    const owners = cluster.ownersOf("redis", "k");
    this.stalling = cluster.present.find((index) => !owners.includes(index))!;
    this.other = owners[0]!;
  }

  stall(forMs = STALL_MS): void {
    this.cluster.machines[this.stalling]!.pause(forMs);
  }

  writeAgain(): void {
    same(this.cluster.request(this.other, KEY, { method: "PUT", body: "new" }).status, 204);
  }

  valueAtRest(): string {
    this.cluster.world.run(STALL_MS + AFTER_STALL_MS_MAX);
    return this.cluster.request(this.other, KEY).text;
  }
}

function overHttp(properties: object): void {
  const site = new Site(properties);
  const { cluster, stalling } = site;
  for (const [path, init] of "cache" in properties ? CALLS.slice(0, 3) : CALLS) {
    site.stall();
    const { heard, ended } = cluster.sendAndLeave(stalling, path, init, PATIENCE_MS);
    same(cluster.world.runUntil(heard), "lost");
    site.writeAgain();
    same([path, init.method, site.valueAtRest()], [path, init.method, "new"]);
    const answer = cluster.world.runUntil(ended);
    ok(typeof answer !== "string" && answer.text.includes("has stalled"), JSON.stringify(answer));
  }
}

function overResp(properties: object): void {
  const site = new Site(properties);
  const { cluster, stalling } = site;
  const { clock } = cluster.machines[stalling]!;
  const client = new SimRedis(cluster, stalling);
  site.stall();
  const replies = client.send("SET k old", "MULTI", "DEL k", "EXEC", "FLUSHDB", "GET k");
  clock.after(PATIENCE_MS, () => clock.after(5, () => client.connection.ended()));
  site.writeAgain();
  same(site.valueAtRest(), "new");
  const [set, ...others] = cluster.world.runUntil(replies);
  ok(set instanceof Error && set.message.includes("has stalled"));
  same(others.at(-1), "new");
}

/** The value is stored so slowly that its key is written long after the stall. */
function largeValue(): void {
  const site = new Site({ ...KINDS.siblings, valueBytesMax: 2 ** 25 });
  const { cluster, stalling } = site;
  const uploadMs = STALL_MS + 2 * AFTER_STALL_MS_MAX;
  const body = new ReadableStream({
    start(pieces) {
      pieces.enqueue(new Uint8Array(SHORT_BYTES_MAX + 1));
      cluster.after(uploadMs, () => pieces.close());
    },
  });
  site.stall();
  const { ended } = cluster.sendAndLeave(stalling, KEY, { method: "PUT", body }, PATIENCE_MS);
  site.writeAgain();
  cluster.world.runUntil(ended);
  same(site.valueAtRest().slice(0, 3), "new");
}

function patientClientIsServed(): void {
  const site = new Site(KINDS.siblings);
  const { cluster, stalling } = site;
  for (const [path, init] of CALLS) {
    site.stall();
    ok(cluster.request(stalling, path, init).status < 300, path);
  }
  site.stall();
  same(new SimRedis(cluster, stalling).ask("SET j 1", "GET j"), ["OK", "1"]);
}

function sendAndCloseWorksAgain(): void {
  const site = new Site(KINDS.siblings);
  site.stall();
  site.writeAgain();
  same(site.valueAtRest(), "new");
  site.cluster.sendAndLeave(site.stalling, KEY, OLD_PUT, 0);
  same(site.valueAtRest(), "old");
}

/** A proxy holds the connection, so the node cannot see that the client has left. */
function afterLongPause(): void {
  const site = new Site(KINDS.strong);
  const { cluster, stalling } = site;
  for (const machine of cluster.machines) machine.sleep(IDEMPOTENCY_WINDOW_MS);
  cluster.world.run(IDEMPOTENCY_WINDOW_MS + WAKING_MS / 2);
  for (const [path, init] of CALLS) {
    const { text } = cluster.request(stalling, path, init);
    ok(text.includes("paused for so long"), `${path}: ${text}`);
  }
  cluster.world.run(WAKING_MS);
  same(cluster.request(stalling, KEY, OLD_PUT).status, 204);
}

export const LATE_WRITES: readonly (readonly [string, () => void])[] = [
  ...Object.entries(KINDS).flatMap(([kind, properties]) => [
    [`a request whose client has left is not run, ${kind}`, () => overHttp(properties)] as const,
    [`a command whose client has left is not run, ${kind}`, () => overResp(properties)] as const,
  ]),
  ["a large value whose client has left is not written", largeValue],
  ["a client that waits for the end of a stall is served", patientClientIsServed],
  ["a client may send and close again a second after a stall", sendAndCloseWorksAgain],
  ["every write is refused just after a pause of ten minutes", afterLongPause],
];

export const NAMED_SCENES: Scenes = { "late writes": scenariosOf(LATE_WRITES) };
