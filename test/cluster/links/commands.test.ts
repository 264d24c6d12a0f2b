/** Redis commands on one key at two linked clusters at the same time. */
import { expect, test } from "bun:test";
import type { Answer } from "../../../src/simulator/clients.ts";
import type { SimCluster } from "../../../src/simulator/cluster.ts";
import { LinkedClusters, SHOP } from "../../support/linked-clusters.ts";

const all = new LinkedClusters("commands").link();
const { world, sides } = all;
const sent = (words: readonly string[]) => ({ method: "POST", body: JSON.stringify(words) });
const run = (side: SimCluster, ...words: string[]) =>
  JSON.parse(side.request(0, `/redis/${SHOP}`, sent(words)).text);

test.each([
  ["SADD", [], ["SMEMBERS"]],
  ["RPUSH", [], ["LRANGE", "0", "-1"]],
  ["ZADD", ["1"], ["ZRANGE", "0", "-1"]],
  ["HSET", undefined, ["HKEYS"]],
])("every acknowledged %s stays, on both sides", (command, before, [reading, ...range]) => {
  const wanted: string[] = [];
  const inDoubt: string[] = [];
  const adding = sides.map(async (side, at) => {
    for (let number = 0; number < 40; number++) {
      const member = `${at}.${number}`;
      const words = [command, command, ...(before ? [...before, member] : [member, "value"])];
      const { status } = (await side.send(number % 3, `/redis/${SHOP}`, sent(words))) as Answer;
      // Replicas refuse a command that the other side's write has overtaken, and its outcome is unknown.
      expect([200, 504]).toContain(status);
      (status === 200 ? wanted : inDoubt).push(member);
      await side.sleep(7);
    }
  });
  world.runUntil(Promise.all(adding));
  expect(inDoubt.length).toBeLessThan(8);
  world.run(2000);
  expect(all.get(sides[0]!, command).status).toBe(300);
  const members = (side: SimCluster) =>
    run(side, reading!, command, ...range)
      .result.filter((member: string) => !inDoubt.includes(member))
      .toSorted();
  for (const side of sides) expect(members(side)).toEqual(wanted.toSorted());
  // A last write whose outcome is unknown crosses the link only with the next comparison.
  const stateAt = (side: SimCluster) => side.stateOf(0, SHOP, command).join();
  for (let second = 0; stateAt(sides[0]!) !== stateAt(sides[1]!); second++) {
    expect([inDoubt.length > 0, second < 30]).toEqual([true, true]);
    world.run(1000);
  }
  expect(run(sides[0]!, "EXPIRE", command, "600")).toEqual({ result: 1 });
  world.run(2000);
  expect(all.get(sides[1]!, command).status).toBe(200);
  expect(members(sides[1]!)).toEqual(wanted.toSorted());
});

test("a command that would drop a sibling string unseen is refused; SET and INCR go on", () => {
  const heal = all.cut();
  for (const [at, side] of sides.entries()) {
    run(side, "SET", "text", `side ${at}`);
    run(side, "INCRBY", "count", `${10 + at}`);
    world.run(100);
  }
  heal();
  const [eu] = sides as [SimCluster];
  eu.waitFor("siblings", () => ["text", "count"].every((key) => all.get(eu, key).status === 300));
  for (const words of ["EXPIRE text 60", "APPEND text x", "GETEX text EX 60", "EXPIRE count 60"])
    expect(run(eu, ...words.split(" ")).error).toContain("drop the siblings");
  expect(all.get(eu, "text").status).toBe(300);
  expect(run(eu, "INCR", "count")).toEqual({ result: 12 });
  expect(run(eu, "SET", "text", "side 1", "KEEPTTL")).toEqual({ result: "OK" });
  expect(all.get(eu, "text").status).toBe(200);
});

test("a key of 1,024 bytes that a command wrote reaches the other side", () => {
  const key = "k".repeat(1024);
  expect(run(sides[0]!, "SET", key, "long")).toEqual({ result: "OK" });
  world.run(2000);
  expect(run(sides[1]!, "GET", key)).toEqual({ result: "long" });
});
