/** The commands of a connection that closes while they wait, and the error codes of a cluster that fails. */
import { expect, spyOn, test } from "bun:test";
import { HutchError, PROBLEM_KINDS, REST_CODES } from "../../src/base/errors.ts";
import { nodeFailure } from "../../src/redis/connection/node-failure.ts";
import { Admission } from "../../src/http/gate/admission.ts";
import { HEAVY_PATIENCE_MS, HeavyCalls } from "../../src/http/gate/heavy-calls.ts";
import { SimCluster } from "../../src/simulator/cluster.ts";
import { SimRedis } from "../support/sim-redis.ts";

/** A client whose commands wait in one of the two queues until `giveTurn`, once `freeCount` have begun. */
function waitingClient(queue: string, freeCount = 0) {
  const cluster = new SimCluster("closing", { nodes: 3 }).form();
  const { redis } = cluster.node(0);
  const gate = redis.gateOf("");
  let resume = () => {};
  const passes = () => freeCount-- > 0;
  if (queue === "heavy") gate.mayBegin = (_, __, onTurn) => ((resume = onTurn), passes());
  else {
    Object.defineProperty(gate, "isOpen", { get: passes });
    gate.waitForTurn = (_, onTurn) => void (resume = onTurn);
  }
  spyOn(redis, "gateOf").mockReturnValueOnce(gate);
  const giveTurn = () => {
    freeCount = Infinity;
    cluster.machines[0]!.clock.after(1, resume);
    cluster.world.run(500);
  };
  return { cluster, client: new SimRedis(cluster, 0), other: new SimRedis(cluster, 1), giveTurn };
}

for (const queue of ["heavy", "slots"]) {
  test.each([
    ["ended", 2],
    ["closed", 2],
    ["stop", 0],
  ] as const)(`a write that waits for ${queue} undoes no DEL after %s`, (event, writtenCount) => {
    const { cluster, client, other, giveTurn } = waitingClient(queue);
    void client.send("SADD a x", "MULTI", "INCR b", "EXEC");
    cluster.world.run(200);
    expect(other.ask("EXISTS a b")).toEqual([0]);
    client.connection[event]();
    cluster.world.run(200);
    const deleted = other.ask("DEL a b");
    giveTurn();
    expect([other.ask("EXISTS a b"), deleted]).toEqual([[0], [writtenCount]]);
  });

  test(`the socket of a pipeline that waits for ${queue} is read, so its close is seen`, () => {
    const { cluster, client } = waitingClient(queue, 64);
    const calls: string[] = [];
    client.outlet.pause = () => void calls.push("pause");
    client.outlet.resume = () => void calls.push("resume");
    void client.send(...Array.from({ length: 100 }, (_, at) => `SADD a ${at}`));
    cluster.world.run(500);
    expect(client.raw.length).toBeWithin(64, 100);
    expect(calls).toEqual(["pause", "resume"]);
  });
}

test.each([
  ["CPU time", "SADD", 12],
  ["slots", "SET", 140],
])("a closed connection leaves the queue for %s", (_, name, count) => {
  const cluster = new SimCluster("leaving", { nodes: 3 }).form();
  cluster.world.network.partition([cluster.names[0]!], cluster.names.slice(1));
  const clients = Array.from({ length: count }, () => new SimRedis(cluster, 0));
  for (const [at, client] of clients.entries()) void client.send(`${name} k${at} x`);
  const waiting = () =>
    /^hutch_admission_waiting (\d+)/m.exec(cluster.request(0, "/metrics").text)[1];
  cluster.world.run(5);
  expect(waiting()).not.toBe("0");
  for (const { connection } of clients) connection.closed();
  expect(waiting()).toBe("0");
});

test.each(["CPU time", "slots"])(
  "commands that get no %s are refused at their deadline",
  (queue) => {
    const cluster = new SimCluster("overdue", { nodes: 1 }).form();
    const { redis } = cluster.node(0);
    const gate = redis.gateOf("");
    let isFree = false;
    if (queue === "slots") Object.defineProperty(gate, "isOpen", { get: () => isFree });
    spyOn(redis, "gateOf").mockReturnValueOnce(gate);
    const permits = queue === "slots" ? Admission.prototype : HeavyCalls.prototype;
    using _room = spyOn(permits, "hasRoomFor").mockImplementation(() => isFree);
    using _overtaking = spyOn(HeavyCalls.prototype, "mayOvertake").mockImplementation(() => isFree);
    const client = new SimRedis(cluster, 0);
    const replies = client.send("MULTI", "SADD a x", "EXEC", "SADD b x");
    cluster.world.run(HEAVY_PATIENCE_MS - 1000);
    expect(client.raw.join()).not.toContain("UNAVAILABLE");
    cluster.world.run(2000);
    expect(client.raw).toHaveLength(4);
    for (const reply of cluster.world.runUntil(replies).slice(1))
      expect(String(reply)).toContain("UNAVAILABLE");
    isFree = true;
    expect(client.ask("EXISTS a b", "SADD a x")).toEqual([0, 1]);
  },
);

const READ_KEYS = Array.from({ length: 40 }, (_, at) => `k${at}`);
const GETS = READ_KEYS.map((key) => `GET ${key}`);

test.each([
  ["closed", "GETs", GETS],
  ["closed", "an MGET and listings", [`MGET ${READ_KEYS.join(" ")}`, ...GETS.map(() => "DBSIZE")]],
  ["closed", "a transaction", ["MULTI", ...GETS, "EXEC"]],
  ["aborted", "GETs", GETS],
  ["ended", "GETs", GETS],
] as const)(
  "%s with %s, a client's writes run, and reads only for their replies",
  (event, _, reads) => {
    const cluster = new SimCluster("unread", { nodes: 3 }).form();
    const [client, other] = [new SimRedis(cluster, 0), new SimRedis(cluster, 1)];
    other.ask(...READ_KEYS.map((key) => ["SET", key, "x".repeat(70_000)]));
    const { keys, listings } = cluster.node(0).redis.world.store;
    const controller = new AbortController();
    const read = keys.read.bind(keys);
    const leave = () => (event === "aborted" ? controller.abort() : client.connection[event]());
    const reading = spyOn(keys, "read").mockImplementation((...given) => {
      cluster.machines[0]!.clock.after(0, leave);
      return read(...given);
    });
    const listing = spyOn(listings, "list");
    const commands = [...reads, "INCR n"];
    const body = JSON.stringify(commands.map((command) => command.split(" ")));
    const init = { method: "POST", body, signal: controller.signal };
    void (event === "aborted"
      ? cluster.send(0, "/redis/app/pipeline", init)
      : client.send(...commands));
    cluster.world.run(2000);
    expect(other.ask("GET n")).toEqual(["1"]);
    expect(client.raw.filter((reply) => reply.length > 70_000)).toHaveLength(
      event === "ended" ? 40 : 0,
    );
    expect(reading.mock.calls.length).toBeLessThanOrEqual(event === "ended" ? 40 : 4);
    expect(listing.mock.calls.length).toBeLessThan(16);
  },
);

const codeIn = (reply: unknown) => (reply as Error).message.split(" ")[0];

test.each(["{}", '{"strong":true}'])("without a quorum, a bucket %s never replies ERR", (body) => {
  const cluster = new SimCluster("quorum", { nodes: 3 }).form();
  cluster.request(0, "/v1/buckets/app", { method: "PUT", body });
  const client = new SimRedis(cluster, 0);
  expect(client.ask("SET a 1")).toEqual(["OK"]);
  cluster.world.network.partition([cluster.names[0]!], cluster.names.slice(1));
  expect(client.ask("INCR a").map(codeIn)).toEqual(["INDETERMINATE"]);
  cluster.world.run(60_000);
  const script = ["EVAL", "return redis.call('get', KEYS[1])", "1", "a"];
  for (const command of ["GET a", "MGET a b", "INCR a", script])
    expect(client.ask(command).map(codeIn)).toEqual(["UNAVAILABLE"]);
  const inTransaction = client.ask("HELLO 2", "MULTI", "GET a", "EXEC").at(-1);
  expect(codeIn(inTransaction)).toBe("UNAVAILABLE");
});

test("only a mistake of the client is an ERR", () => {
  const textOf = (code) => nodeFailure(new HutchError(code, "Cannot")).text;
  const faults = REST_CODES.filter((code) => PROBLEM_KINDS[code].status >= 500);
  expect(faults.filter((code) => textOf(code) === "ERR Cannot")).toEqual(["not-implemented"]);
  expect(["rate-limited", "forbidden", "read-only", "key-too-long"].map(textOf)).toEqual([
    "UNAVAILABLE Cannot",
    "NOPERM Cannot",
    "NOPERM Cannot",
    "ERR Cannot",
  ]);
});

const SWEEP = ["EVAL", "return redis.call('DEL', unpack(redis.call('KEYS', '*')))", "0"];

for (const body of ['{"strong":false}', '{"strong":true}'])
  test.each([
    ["the port", ["FLUSHDB"]],
    ["the port", ["FLUSHALL"]],
    ["the port", SWEEP],
    ["HTTP", ["FLUSHDB"]],
    ["HTTP", SWEEP],
  ])(`in a bucket ${body}, %s stops %j when its client leaves`, (way, words) => {
    const cluster = new SimCluster("flush", { nodes: 3 }).form();
    cluster.request(0, "/v1/buckets/app", { method: "PUT", body });
    const [client, other] = [new SimRedis(cluster, 0), new SimRedis(cluster, 1)];
    const keys = Array.from({ length: 700 }, (_, at) => `k${1000 + at}`);
    const fill = (some: string[]) => other.ask(["MSET", ...some.flatMap((key) => [key, "1"])]);
    fill(keys);
    const controller = new AbortController();
    const init = { method: "POST", body: JSON.stringify(words), signal: controller.signal };
    void (way === "HTTP" ? cluster.send(0, "/redis/app", init) : client.send(words));
    while (other.ask("EXISTS k1000")[0] === 1) cluster.world.run(1);
    controller.abort();
    client.connection.closed();
    fill(keys.slice(-20));
    cluster.world.run(10_000);
    expect(other.ask(["EXISTS", ...keys.slice(-20)])).toEqual([20]);
  });

test.each(['{"strong":true}', '{"cache":{"bytesMax":"1MiB"}}'])(
  "in a bucket %s, a flush does not begin after its client has left, and says so",
  (body) => {
    const cluster = new SimCluster("late flush", { nodes: 3 }).form();
    cluster.request(0, "/v1/buckets/app", { method: "PUT", body });
    cluster.world.run(10_000);
    const client = new SimRedis(cluster, 0);
    const replies = client.send("SET a 1", "FLUSHDB");
    cluster.machines[0]!.clock.after(0.2, () => client.connection.ended());
    expect(String(cluster.world.runUntil(replies)[1])).toContain("keep the connection open");
    expect(new SimRedis(cluster, 1).ask("GET a")).toEqual(["1"]);
  },
);
