/**
 * Commands on long collections: their replies on nodes beside a model, and the work that they take.
 * `quick-updates.scenes.ts` compares each of them with a run on the whole value.
 */
import { afterEach, describe, expect, mock, spyOn, test } from "bun:test";
import { Prng } from "../../src/base/prng.ts";
import { decodeOutcome, runCall } from "../../src/redis/minted-call.ts";
import { DecodedCollections } from "../../src/redis/values/decoded-collections.ts";
import { IndexedText } from "../../src/redis/values/indexed-text.ts";
import { storedOf } from "../../src/redis/values/stored-entry.ts";
import { SimCluster } from "../../src/simulator/cluster.ts";
import { SimRedis } from "../support/sim-redis.ts";

const SETTING = { nowMs: 1, seed: 1, bytesMax: 1 << 24, ttlMs: 0 };
const times = (length, make) => Array.from({ length }, (_, at) => make(at));
const addresses = (count, first = 0) => times(count, (at) => `user${first + at}@example.com`);
const storedAs = (kind, items) => storedOf({ value: { kind, items }, expiresAtMs: 0 });

afterEach(() => mock.restore());

/** Counts the texts that are indexed from their start, and the characters that are decoded and encoded. */
function watchWork() {
  const [of, parse, stringify] = [
    spyOn(IndexedText, "of"),
    spyOn(JSON, "parse"),
    spyOn(JSON, "stringify"),
  ];
  const lengthOf = (texts) => texts.reduce((sum, text) => sum + (text?.length ?? 0), 0);
  return () => ({
    indexed: of.mock.calls.length,
    coded:
      lengthOf(parse.mock.calls.map(([text]) => text)) +
      lengthOf(stringify.mock.results.map(({ value }) => value)),
  });
}

function startWith(properties, nodes) {
  const cluster = new SimCluster("long collections", { nodes }).form();
  const body = JSON.stringify(properties);
  expect(cluster.request(0, "/v1/buckets/app", { method: "PUT", body }).status).toBe(200);
  cluster.world.run(10_000);
  return { cluster, client: new SimRedis(cluster, 0) };
}

/** Draws a command, applies it to the array, and returns it with its reply. */
function drawEdit(random, model) {
  const items = times(1 + random.below(150), () => `"item\\${random.below(1000)}`);
  const count = random.pick([1, 2, 30, 5000]);
  const [from, to] = [random.below(5), 1 + random.below(5)];
  const popped = (taken) => (taken.length === 0 ? null : taken);
  return random.pick([
    () => [["LPUSH", "k", ...items], model.unshift(...items.toReversed())],
    () => [["RPUSH", "k", ...items], model.push(...items)],
    () => [["LPOP", "k", `${count}`], popped(model.splice(0, count))],
    () => [["RPOP", "k", `${count}`], popped(model.splice(-count).reverse())],
    () => [
      ["LRANGE", "k", `${from}`, `${-to}`],
      model.slice(from, Math.max(0, model.length - to + 1)),
    ],
    () => {
      model.splice(Math.max(0, model.length - to + 1));
      model.splice(0, from);
      return [["LTRIM", "k", `${from}`, `${-to}`], "OK"];
    },
  ])();
}

describe.each([true, false])("in a bucket with strong: %p", (strong) => {
  test("a list equals an array, and keeps its expiry until it is empty", () => {
    const { client } = startWith({ strong }, 3);
    const random = new Prng(`list ${strong}`);
    const model = [];
    for (let round = 0; round < 30; round++) {
      let [hasExpiry] = client.ask("EXPIRE k 1000");
      const edits = times(1 + random.below(6), () => {
        const edit = drawEdit(random, model);
        if (model.length === 0) hasExpiry = 0;
        return edit;
      });
      const commands = edits.map(([words]) => words);
      const replies = random.chance(0.5)
        ? client.ask(...commands)
        : client.ask("MULTI", ...commands, "EXEC").at(-1);
      expect(replies).toEqual(edits.map(([, reply]) => reply));
      const [items, ttl] = client.ask("LRANGE k 0 -1", "TTL k");
      expect([items, ttl > 0]).toEqual([model, hasExpiry === 1]);
    }
  });

  test("reads of a set that is too large for the cache decode only their members", () => {
    const { cluster, client } = startWith({ strong, valueBytesMax: 1 << 24 }, 1);
    const members = times(330_000, (at) => at.toString(36));
    const { bytes: body, contentType } = storedAs("set", new Set(members));
    const put = { method: "PUT", body, headers: { "content-type": contentType } };
    expect(cluster.request(0, "/v1/kv/app/k", put).status).toBeLessThan(300);
    const work = watchWork();
    expect(client.ask("SISMEMBER k abc")).toEqual([1]);
    expect(client.ask("SISMEMBER k -", "SMISMEMBER k a - a", "SISMEMBER k b")).toEqual([
      0,
      [1, 0, 1],
      1,
    ]);
    expect(client.ask("MULTI", "SISMEMBER k c", "SISMEMBER k d", "EXEC").at(-1)).toEqual([1, 1]);
    expect(work().indexed).toBe(1);
    expect(client.ask("SREM k abc")).toEqual([1]);
    expect(client.ask("SISMEMBER k abc")).toEqual([0]);
    expect(work().coded).toBeLessThan(100_000);
    mock.restore();
    expect(client.ask("SISMEMBER k a", "SISMEMBER k b", "SCARD k")).toEqual([1, 1, 329_999]);
  });
});

test("a read of the whole collection gets all of it, and leaves its index in the cache", () => {
  const cache = DecodedCollections.of({}, { isOver: false, limitBytes: 64 << 20 });
  const fields = new Map(addresses(8000).map((name) => [name, name]));
  const stored = storedAs("hash", fields);
  const get = [["HGET", "k", "user7@example.com"]];
  const itemsFor = (commands) => cache.entryOf("b", "k", "etag", stored, commands).value.items;
  expect(itemsFor(get).size).toBe(2);
  expect(itemsFor([...get, ["HGETALL", "k"]])).toEqual(fields);
  const known = cache.known("b", "k", "etag", { ...stored, expiresAtMs: 5 }, get);
  expect([known.value.items.get(get[0][2]), known.expiresAtMs]).toEqual([get[0][2], 5]);
  expect(cache.known("b", "k", "another etag", stored, get)).toBeUndefined();
});

test("a list that is too large for the cache is indexed once", () => {
  const cache = DecodedCollections.of({}, { isOver: false, limitBytes: 64 << 20 });
  const stored = storedAs("list", addresses(8000));
  const range = [["LRANGE", "k", "5", "6"]];
  const work = watchWork();
  for (const first of [5, 7000]) {
    expect(cache.known("b", "k", "etag", stored, range)).toBeUndefined();
    const { items } = cache.entryOf("b", "k", "etag", stored, range).value;
    expect(items.slice(first, first + 2)).toEqual(addresses(2, first));
  }
  expect(work()).toEqual({ indexed: 1, coded: 0 });
});

test.each([
  ["set", ["SADD", "k", ...addresses(100, 28_000)], ["SREM", "k", ...addresses(100, 500)]],
  ["list", ["LPUSH", "k", "a"], ["RPOP", "k"], ["RPUSH", "k", "b"], ["LTRIM", "k", "5", "-5"]],
])("writes index a long %s once, and decode and encode little of it", (kind, ...commands) => {
  const items = addresses(28_000);
  let stored = storedAs(kind, kind === "set" ? new Set(items) : items);
  const work = watchWork();
  for (const words of commands)
    stored = runCall({ key: "k", commands: [words], others: [] }, stored, SETTING).change;
  const { indexed, coded } = work();
  expect(indexed).toBe(1);
  expect(coded).toBeLessThan(stored.bytes.length / 8);
});

test.each([
  ["ZPOPMIN", '"b":-1,"c":"-inf","a:":-1e+30', ["c", "a:", "b"]],
  ["ZPOPMAX", '"b":1e+30,"c":"inf","a":1e+30', ["c", "b", "a"]],
  ["ZPOPMIN", '"a":-4,"b":-3,"c":-2,"d":-1,"a":50,"b":50,"c":50,"d":50', ["m0", "m1", "m2"]],
])("%s takes the end of a long sorted set with %s", (pop, members, expected) => {
  const { contentType } = storedAs("zset", new Map());
  const bytes = new TextEncoder().encode(`{${times(9000, (at) => `"m${at}":${at}`)},${members}}`);
  const work = watchWork();
  const call = { key: "k", commands: [[pop, "k", "3"]], others: [] };
  const { result } = runCall(call, { bytes, contentType, expiresAtMs: 0 }, SETTING);
  // A text that has a name twice is decoded whole.
  expect(work().coded < 1000).toBe(!members.includes("50"));
  const names = JSON.stringify(decodeOutcome(result).replies).match(/(?<=\[")[^"]+/g);
  expect(names).toEqual(expected);
});

test("a rate limiter's step indexes its long window once, and decodes little of it", () => {
  let stored = storedAs("zset", new Map(addresses(9000).map((name, at) => [name, at])));
  const work = watchWork();
  for (const now of [9000, 9002, 9004]) {
    const commands = [
      ["ZREMRANGEBYSCORE", "k", "-inf", `(${now - 8998}`],
      ["ZADD", "k", `${now}`, `${now}`],
      ["ZCARD", "k"],
      ["EXPIRE", "k", "60"],
    ];
    const { change, result } = runCall({ key: "k", commands, others: [] }, stored, SETTING);
    expect(decodeOutcome(result).replies).toEqual([2, 1, 8999 - (now - 9000) / 2, 1]);
    stored = change;
  }
  expect(work().indexed).toBe(1);
  expect(work().coded).toBeLessThan(2000);
});

test("random members of a cached set are picked without listing it again", () => {
  const { client } = startWith({ strong: true }, 1);
  const members = addresses(500);
  client.ask(["SADD", "k", ...members], "SRANDMEMBER k");
  client.ask("SRANDMEMBER k");
  const keys = spyOn(Set.prototype, "keys");
  const [all] = client.ask("SRANDMEMBER k 600");
  expect(keys.mock.contexts.filter(({ size }) => size === members.length)).toEqual([]);
  expect(all.toSorted()).toEqual(members.toSorted());
  client.ask(["SREM", "k", ...members.slice(1)]);
  expect(client.ask("SRANDMEMBER k")).toEqual([members[0]]);
});

test("a thousand pushes to a long list run in one turn", () => {
  const commands = times(1000, (at) => ["LPUSH", "k", `${at}`]);
  const stored = storedAs("list", addresses(10_000));
  const { result } = runCall({ key: "k", commands, others: [] }, stored, SETTING);
  expect(decodeOutcome(result).replies).toEqual(times(1000, (at) => 10_001 + at));
});
