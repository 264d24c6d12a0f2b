/** Reads of large values, and writes beside them, wait for memory. Small ones pay nothing for that. */
import { describe, expect, spyOn, test } from "bun:test";
import { utf8 } from "../../../../src/base/bytes.ts";
import { emptyWrite } from "../../../../src/quorum/operation.ts";
import { levelConsistency } from "../../../../src/quorum/parse-consistency.ts";
import { ValueMemory } from "../../../../src/cluster/keys/request/value-memory.ts";
import { ReplicatedKeys } from "../../../../src/cluster/keys/replicated/replicated-keys.ts";
import { Replication } from "../../../../src/cluster/keys/replicated/replication.ts";
import { SimCluster } from "../../../../src/simulator/cluster.ts";
import { SimRedis } from "../../../support/sim-redis.ts";
import { codeOf, get, put } from "../../../support/sim-requests.ts";

const MIB = 1024 * 1024;
const VALUE = "v".repeat(100_000);
const times = (count: number) => Array.from({ length: count }, (_, at) => at);

function siteOf(properties: object, limitBytes: number) {
  const memory = { isOver: false, limitBytes, isShort: false, hasRoomFor: () => !memory.isShort };
  const flags = { redisBuckets: "b" };
  const cluster = new SimCluster("value memory", { nodes: 3, flags, ports: () => ({ memory }) });
  const init = { method: "PUT", body: JSON.stringify(properties) };
  expect(cluster.form().request(0, "/v1/buckets/b", init).status).toBe(200);
  cluster.world.run(10_000);
  return { cluster, memory };
}

describe.each([
  ["ordinary", { strong: false }],
  ["one replica", { strong: false, n: 1 }],
  ["strong", { strong: true }],
  ["cache", { cache: { bytesMax: "4MiB" } }],
])("a read of a large value: %s", (_, properties) => {
  const { cluster, memory } = siteOf(properties, 128 * MIB);
  const keys = times(6).map((at) => `k${at}`);
  for (const key of keys) put(cluster, 0, key, VALUE);
  put(cluster, 0, "small", "s");

  /** Also uses up the memory that the guard has granted ahead. */
  function runShort(): void {
    memory.isShort = false;
    get(cluster, 0, "k0");
    memory.isShort = true;
    const statuses = times(9).map(() => get(cluster, 0, "k0", { "X-Timeout": "100ms" }).status);
    expect(statuses.at(-1)).toBe(503);
  }

  test("waits until there is memory, through every interface", () => {
    runShort();
    const body = JSON.stringify({ ops: [{ op: "get", bucket: "b", key: "k0" }] });
    const headers = { "Content-Length": `${body.length}` };
    let endedCount = 0;
    const reads = [
      ...keys.map((key) => cluster.send(0, `/v1/kv/b/${key}`)),
      cluster.send(0, "/v1/batch", { method: "POST", headers, body }),
      cluster.send(0, "/redis/b/get/k0"),
      new SimRedis(cluster, 0).send("GET k0"),
    ].map((reading) => reading.finally(() => endedCount++));
    cluster.world.run(300);
    expect(endedCount).toBe(0);
    expect(get(cluster, 0, "small").text).toBe("s");
    memory.isShort = false;
    for (const answer of cluster.world.runUntil(Promise.all(reads)))
      expect(("text" in answer ? answer.text : String(answer)).length).toBeGreaterThanOrEqual(
        VALUE.length,
      );
  });

  test("holds up no small read of another Redis connection", () => {
    memory.isShort = false;
    const pipeline = times(16).map(() => "GET k0");
    // The node learns that these calls are expensive.
    for (const _ of times(4)) new SimRedis(cluster, 0).ask(...pipeline);
    runShort();
    const clients = times(60).map(() => new SimRedis(cluster, 0));
    for (const client of clients) void client.send(...pipeline);
    cluster.world.run(100);
    const other = new SimRedis(cluster, 0);
    void other.send("GET small");
    cluster.world.run(200);
    expect(other.raw).toEqual(["$1\r\ns\r\n"]);
    for (const { connection } of clients) connection.closed();
    cluster.world.run(3000);
  });

  test("is refused at its deadline, unless it keeps no value", () => {
    runShort();
    expect(codeOf(get(cluster, 0, "k1"))).toBe("503 overloaded");
    expect(new SimRedis(cluster, 0).ask("EXISTS k1 k2")).toEqual([2]);
  });
});

test("a burst of large reads is noticed before its first response, and small reads are only sampled", () => {
  const { cluster } = siteOf({}, 512 * MIB);
  put(cluster, 1, "large", VALUE);
  put(cluster, 1, "small", "s");
  const { clients, local } = cluster.clusterOf(0);
  const request = {
    consistency: levelConsistency("QUORUM", 3, true),
    timeoutMs: 2000,
    session: "",
  };
  const burst = (key: string) =>
    cluster.world.runUntil(
      Promise.all(times(320).map(() => clients.keys.read("b", utf8(key), request))),
    );
  using lookups = spyOn(local.store, "sizeOf");
  using reservations = spyOn(ValueMemory.prototype, "take");
  burst("small");
  expect([lookups.mock.calls.length, reservations.mock.calls.length]).toEqual([10, 0]);
  burst("large");
  expect(reservations.mock.calls.length).toBeGreaterThan(320 - 32);
  burst("small");
  lookups.mockClear();
  burst("small");
  expect(lookups).toHaveBeenCalledTimes(10);
});

test("few reads of a large value run at once, also before memory is short, and all are served", () => {
  const { cluster } = siteOf({}, 128 * MIB);
  put(cluster, 0, "k", "v".repeat(MIB));
  const { read } = ReplicatedKeys.prototype;
  let [count, countMax] = [0, 0];
  using _ = spyOn(ReplicatedKeys.prototype, "read").mockImplementation(async function (
    this: ReplicatedKeys,
    ...given
  ) {
    countMax = Math.max(countMax, ++count);
    const result = await read.apply(this, given);
    count--;
    return result;
  });
  const reads = times(20).map(() => cluster.send(0, "/v1/kv/b/k"));
  for (const answer of cluster.world.runUntil(Promise.all(reads)))
    expect(answer).toMatchObject({ status: 200 });
  // An eighth of the limit holds three copies of so many values.
  expect(countMax).toBe(5);
});

test("writes beside a large sibling leave their coordinator one by one, and all are stored", () => {
  const { cluster } = siteOf({ valueBytesMax: 4 * MIB }, 192 * MIB);
  const context = put(cluster, 0, "k", "first").headers.get("X-Causal-Context")!;
  expect(put(cluster, 0, "k", "v".repeat(2.5 * MIB)).status).toBe(204);
  const { start } = Replication.prototype;
  const startsMs = new Set<number>();
  using _ = spyOn(Replication.prototype, "start").mockImplementation(function (this: Replication) {
    startsMs.add(cluster.clusterOf(0).local.clock.monoMs());
    start.call(this);
  });
  const { keys } = cluster.clusterOf(0).clients;
  const writes = times(4).map((at) => {
    const request = emptyWrite("put", levelConsistency("QUORUM", 3, true), 2000);
    return keys.write("b", utf8("k"), { ...request, context, value: utf8(`${at}`) });
  });
  const [last] = cluster.world.runUntil(Promise.all(writes)).slice(-1);
  expect(startsMs.size).toBe(4);
  expect(last!.state.siblings).toHaveLength(5);
});
