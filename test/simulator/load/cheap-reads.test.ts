/** Commands that take a short cut still pay for their work, and leave turns of the loop to other clients. */
import { expect, test } from "bun:test";
import { BucketCommands } from "../../../src/redis/bucket-commands.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { SimRedis } from "../../support/sim-redis.ts";

const MEMBERS = Array.from({ length: 10_000 }, (_, at) => `member-${at}`);

function withSortedSet() {
  const cluster = new SimCluster("cheap reads", { nodes: 1 }).form();
  const port = new SimRedis(cluster, 0);
  port.ask(["ZADD", "z", ...MEMBERS.flatMap((member) => ["0", member])]);
  port.ask("ZRANGE z 0 0");
  const used = { turns: 0, costMs: 0 };
  const guard = {
    expectRoomFor() {},
    noteGarbage() {},
    monoMs: () => 0,
    nextTurn: async () => void used.turns++,
  };
  const caller = { requirePrefix() {}, addCost: (ms) => (used.costMs += ms) };
  const commands = new BucketCommands({ ...cluster.node(0).redis.world, guard }, "app", caller);
  const usedBy = (count, line) => {
    Object.assign(used, { turns: 0, costMs: 0 });
    const repeat = async () => {
      for (let at = 0; at < count; at++) await commands.run(line.split(" "));
    };
    cluster.world.runUntil(repeat());
    return { ...used };
  };
  return { port, usedBy };
}

test("reads of a decoded collection, and deletes of absent keys, yield", () => {
  const { usedBy } = withSortedSet();
  expect(usedBy(1000, "ZCARD z").turns).toBeGreaterThan(2);
  expect(usedBy(10_000, "DEL absent").turns).toBeGreaterThan(2);
});

test("a command that visits every member of an ordered set pays for them", () => {
  const { usedBy } = withSortedSet();
  const searchMs = usedBy(1, "ZRANGE z +inf -inf BYSCORE REV LIMIT 0 1").costMs;
  for (const line of ["ZRANGE z [a [b bylex LIMIT 0 1", "ZRANDMEMBER z"])
    expect(usedBy(1, line).costMs, line).toBeGreaterThan(10 * searchMs);
});

test("a limit counts from the end at which the range begins", () => {
  const { port } = withSortedSet();
  port.ask("ZADD s 1 a 2 b 3 c 4 d 5 e");
  expect(
    port.ask(
      "ZRANGEBYSCORE s 2 5 LIMIT 1 2",
      "ZREVRANGEBYSCORE s 4 1 LIMIT 1 2",
      "ZREVRANGEBYSCORE s 4 2 LIMIT 1 -1",
      "ZREVRANGEBYSCORE s 4 2 LIMIT 3 1",
      "ZRANGEBYSCORE s 4 2",
      "ZRANGE s [d - BYLEX REV LIMIT 2 9",
      "ZREVRANGE s 1 2",
    ),
  ).toEqual([["c", "d"], ["c", "b"], ["c", "b"], [], [], ["b", "a"], ["d", "c"]]);
});
