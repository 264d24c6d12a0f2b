/** A node stalls with a write in its socket. The client leaves, and writes the key at another node. */
import { deepStrictEqual as same, ok } from "node:assert";
import { WAKING_MS } from "../../../src/cluster/interface/clients/late-writes.ts";
import { IDEMPOTENCY_WINDOW_MS } from "../../../src/cluster/local/replica/idempotency.ts";
import { AFTER_STALL_MS_MAX } from "../../../src/cluster/membership/pause-guard.ts";
import { SHORT_BYTES_MAX } from "../../../src/http/keys/large-body.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { type Scenes, scenariosOf } from "../../planted/scenes.ts";
import type { Command } from "../../support/resp-text.ts";
import { SimRedis } from "../../support/sim-redis.ts";

const KINDS = {
  siblings: { strong: false },
  lww: { conflicts: "lww" },
  strong: { strong: true },
  cache: { cache: { bytesMax: 2 ** 20, policy: "lru" } },
};
const FLAGS = { redisBuckets: "redis", redisMultiKey: "split" };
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
  readonly cluster = new SimCluster("late", { nodes: 4, flags: FLAGS }).form();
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
  const replies = client.send(
    "SET k old",
    "MULTI",
    "DEL k",
    "EXEC",
    "FLUSHDB",
    "PUBLISH news old",
    "GET k",
  );
  clock.after(PATIENCE_MS, () => clock.after(5, () => client.connection.ended()));
  site.writeAgain();
  same(site.valueAtRest(), "new");
  const [set, ...others] = cluster.world.runUntil(replies);
  ok(set instanceof Error && set.message.includes("has stalled"));
  ok(String(others.at(-2)).includes("has stalled"), "the message is not published");
  same(others.at(-1), "new");
}

/** Holds the reply to the next write of the stalling node, as slow replicas would. Returns what releases it. */
function holdNextWrite({ cluster, stalling }: Site): () => void {
  const { keys } = cluster.node(stalling).redis.world.store;
  const write = keys.write.bind(keys);
  const held = Promise.withResolvers<void>();
  keys.write = (...given) => {
    keys.write = write;
    return write(...given).then((result) => held.promise.then(() => result));
  };
  return held.resolve;
}

/** Sends commands to the stalling node, and returns what makes their client leave. */
type Way = (site: Site, first: Command, later: readonly Command[]) => () => void;

const onPort: Way = ({ cluster, stalling }, first, later) => {
  const client = new SimRedis(cluster, stalling);
  void client.send(first);
  cluster.world.run(PATIENCE_MS);
  void client.send(...later);
  return () => client.connection.ended();
};

function posted({ cluster, stalling }: Site, path: string, commands: readonly Command[]) {
  const body = JSON.stringify(
    commands.map((one) => (typeof one === "string" ? one.split(" ") : one)),
  );
  const connection = new AbortController();
  const init = { method: "POST", body, signal: connection.signal };
  void cluster.send(stalling, `/redis/redis/${path}`, init);
  return () => connection.abort("closed");
}

const inPipeline: Way = (site, first, later) => posted(site, "pipeline", [first, ...later]);

/**
 * The node stalls when `first` has stored a write, and learns of that `heldMs` after the stall. Its client leaves, and
 * `meanwhile` runs at another node. Returns a client of that node, once all has ended.
 */
function leaveBehind(
  site: Site,
  send: () => () => void,
  meanwhile: readonly Command[],
  heldMs = 0,
): SimRedis {
  const { cluster } = site;
  const { clock } = cluster.machines[site.stalling]!;
  const release = holdNextWrite(site);
  const leave = send();
  cluster.world.run(PATIENCE_MS);
  // The timers of a node that wakes up run before it reads the close.
  clock.after(1, () => {
    clock.after(heldMs, release);
    clock.after(5, leave);
  });
  site.stall();
  const other = new SimRedis(cluster, site.other);
  ok(other.ask(...meanwhile).every((reply) => !(reply instanceof Error)));
  cluster.world.run(STALL_MS + AFTER_STALL_MS_MAX + heldMs);
  return other;
}

const SCRIPT = "return redis.call('SET', KEYS[1], 'old')";

function queuedWrites(properties: object): void {
  const site = new Site(properties);
  const j = Array.from({ length: 50 }, (_, at) => `j${at}`).find(
    (key) => !site.cluster.ownersOf("redis", key).includes(site.stalling),
  )!;
  const expectDropped = (way: Way, first: Command, later: Command[], heldMs = 0): void => {
    const meanwhile = ["SET k new", `SET ${j} newer`];
    const other = leaveBehind(site, () => way(site, first, later), meanwhile, heldMs);
    same([way.name, later, ...other.ask(`MGET k ${j}`)], [way.name, later, ["new", "newer"]]);
  };
  // No later command shares the write of a command on several keys.
  const first = "DEL k k";
  expectDropped(onPort, "SET k first", ["SET k old"]);
  expectDropped(onPort, first, ["MULTI", "SET k old", "APPEND k er", "EXEC"]);
  expectDropped(onPort, first, ["MULTI", "SET k old", `DEL ${j}`, "EXEC"]);
  for (const way of [onPort, inPipeline]) {
    expectDropped(way, first, ["SET k old"], 2 * AFTER_STALL_MS_MAX);
    expectDropped(way, first, ["APPEND k old", "GET k", "DEL k"]);
    for (const command of [
      ["EVAL", SCRIPT, "1", "k"],
      ["EVAL", SCRIPT, "2", "k", j],
      `MSET k old ${j} old`,
      `DEL k ${j}`,
      `RENAME ${j} k`,
      "FLUSHDB",
    ])
      expectDropped(way, first, [command]);
  }
}

function begunCommandsEnd(): void {
  const site = new Site(KINDS.strong);
  const after = (send: () => () => void, ...reads: Command[]) =>
    leaveBehind(site, send, []).ask(...reads);
  const sent =
    (...commands: Command[]) =>
    () =>
      onPort(site, "PING", commands);
  new SimRedis(site.cluster, site.other).ask("RPUSH from x", "SADD set x", "SET source x");
  same(after(sent("LMOVE from to LEFT LEFT"), "LLEN from", "LLEN to"), [0, 1]);
  same(after(sent("SMOVE set set2 x"), "SCARD set", "SCARD set2"), [0, 1]);
  same(after(sent("RENAME source target"), "MGET source target"), [[null, "x"]]);
  same(after(sent("MULTI", "SET a 1", "INCR b", "EXEC"), "MGET a b"), [["1", "1"]]);
  const transaction = () => posted(site, "multi-exec", ["SET a 2", "INCR b"]);
  same(after(transaction, "MGET a b"), [["2", "2"]]);
  const keys = Array.from({ length: 300 }, (_, at) => `many${at}`);
  same(after(sent(["MSET", ...keys.flatMap((key) => [key, "1"])]), ["EXISTS", ...keys]), [300]);
}

/** Its first copy finds that the target has changed, so the next one would be its first write. */
function renameThatHasStoredNothing(): void {
  const site = new Site(KINDS.strong);
  const { cluster, stalling } = site;
  const other = new SimRedis(cluster, site.other);
  other.ask("SET j old");
  const send = () => {
    const { keys } = cluster.node(stalling).redis.world.store;
    const write = keys.write.bind(keys);
    keys.write = (...given) => other.send("SET k changed").then(() => write(...given));
    return onPort(site, "RENAME j k", []);
  };
  same(leaveBehind(site, send, ["SET k new"]).ask("MGET k j"), [["new", "old"]]);
}

/** The commands of two clients share a write, which the stall delays. */
function sharedWrite(): void {
  const site = new Site(KINDS.strong);
  const { cluster, stalling } = site;
  const { keys } = cluster.node(stalling).redis.world.store;
  const write = keys.write.bind(keys);
  for (const leaving of [0, 1]) {
    const clients = [new SimRedis(cluster, stalling), new SimRedis(cluster, stalling)];
    keys.write = async (...given) => {
      keys.write = write;
      site.stall();
      await cluster.machines[stalling]!.clock.sleep(1);
      clients[leaving]!.connection.ended();
      return write(...given);
    };
    const sent = clients.map((client, at) => client.send(`APPEND text${leaving} ${at}`));
    const replies = cluster.world.runUntil(Promise.all(sent)).flat();
    ok(String(replies[leaving]).includes("has stalled"), String(replies));
    cluster.world.run(AFTER_STALL_MS_MAX);
    same(clients[1 - leaving]!.ask(`GET text${leaving}`), [`${1 - leaving}`]);
  }
}

/** The first write of a database waits for the choice of its kind. */
function firstWrite(): void {
  const cluster = new SimCluster("late", { nodes: 3, flags: FLAGS }).form();
  const { automaticKind } = cluster.clusterOf(0).clients;
  const decide = automaticKind.decide.bind(automaticKind);
  const client = new SimRedis(cluster, 0);
  automaticKind.decide = async (...given) => {
    await decide(...given);
    cluster.machines[0]!.pause(STALL_MS);
    await cluster.machines[0]!.clock.sleep(1);
    client.connection.ended();
  };
  ok(String(client.ask("SET k old")).includes("has stalled"));
  same(new SimRedis(cluster, 1).ask("GET k"), [null]);
}

function queuedWritesOfOthers(): void {
  const site = new Site(KINDS.strong);
  const { cluster, stalling } = site;
  const patient = () => (onPort(site, "SET k first", ["SET k waited"]), () => undefined);
  same(leaveBehind(site, patient, []).ask("GET k"), ["waited"]);
  const client = new SimRedis(cluster, stalling);
  site.stall();
  site.valueAtRest();
  const release = holdNextWrite(site);
  void client.send("DEL k k", "SET k closed");
  cluster.world.run(PATIENCE_MS);
  client.connection.ended();
  cluster.machines[stalling]!.clock.after(1, release);
  same(site.valueAtRest(), "closed");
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
    [
      `a queued command whose client has left is not run, ${kind}`,
      () => queuedWrites(properties),
    ] as const,
  ]),
  ["a command that has stored a step runs to its end", begunCommandsEnd],
  ["a rename that has stored nothing is not tried again", renameThatHasStoredNothing],
  ["a write that has waited for its bucket's kind is not run", firstWrite],
  ["a shared write goes on without the client that has left", sharedWrite],
  ["a queued command runs if its client waits, or closes long after a stall", queuedWritesOfOthers],
  ["a large value whose client has left is not written", largeValue],
  ["a client that waits for the end of a stall is served", patientClientIsServed],
  ["a client may send and close again a second after a stall", sendAndCloseWorksAgain],
  ["every write is refused just after a pause of ten minutes", afterLongPause],
];

export const NAMED_SCENES: Scenes = { "late writes": scenariosOf(LATE_WRITES) };
