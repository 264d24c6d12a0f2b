/** `SCAN` through a load balancer that sends each page to the next of three nodes. */
import { beforeAll, expect, test } from "bun:test";
import { ScriptedCluster } from "../support/scripted-cluster.ts";
import { SimRedis } from "../support/sim-redis.ts";

const KEYS = Array.from({ length: 300 }, (_, at) => `k${1000 + at}`.padEnd(5 + (at % 95), "x"));
let cluster: ScriptedCluster;

type Send = (node: number, words: readonly unknown[]) => unknown;
type Page = [cursor: string, keys: string[]];

const http: Send = (node, words) => {
  const init = { method: "POST", body: JSON.stringify(words) };
  const { result, error } = JSON.parse(cluster.sim.request(node, "/redis/app", init).text);
  return error ?? result;
};
const port: Send = (node, words) => new SimRedis(cluster.sim, node).ask(words.map(String))[0];

function scanAll(send: Send, convert: (cursor: string) => unknown, start = "0"): string[] {
  const found: string[] = [];
  for (let [cursor, page] = [start, 0]; page < KEYS.length; page++) {
    const reply = send(page % cluster.sim.names.length, ["SCAN", convert(cursor)]);
    expect(reply).toBeArray();
    found.push(...(reply as Page)[1]);
    [cursor] = reply as Page;
    if (cursor === "0") return found;
  }
  throw new Error("the scan loops");
}

beforeAll(() => {
  cluster = new ScriptedCluster(3);
  expect(http(0, ["MSET", ...KEYS.flatMap((key) => [key, 1])])).toBe("OK");
});

test("a loop with `cursor = Number(next)` gets all keys", () => {
  expect(scanAll(http, Number)).toEqual(KEYS);
});

test("a script with `tonumber(cursor)` gets the next page", () => {
  const [cursor] = http(0, ["SCAN", 0, "COUNT", 298]) as Page;
  const script = "return redis.call('SCAN', tonumber(ARGV[1]))";
  expect(http(1, ["EVAL", script, 0, cursor])).toEqual(["0", KEYS.slice(298)]);
});

test.each([
  ["HTTP", http],
  ["the Redis port", port],
])("the default COUNT over %s asks for at most three times the listings of 1000", (_, send) => {
  const listingsOf = (work: () => unknown): number => {
    const before = cluster.countSent("range");
    expect(work()).toEqual(KEYS);
    return cluster.countSent("range") - before;
  };
  const whole = listingsOf(() => (send(0, ["SCAN", 0, "COUNT", 1000]) as Page)[1]);
  expect(listingsOf(() => scanAll(send, String))).toBeWithin(1, 3 * whole + 1);
});

test("when the node of a cursor is silent, an exact cursor goes on and a rounded one is refused", () => {
  const [cursor] = http(2, ["SCAN", 0, "COUNT", 290]) as Page;
  cluster.intercept = ({ request }) => (request.kind === "cursor" ? "lost" : undefined);
  const beganMs = cluster.nowMs;
  const exact = http(0, ["SCAN", cursor]);
  const waitedMs = cluster.nowMs - beganMs;
  const rounded = http(0, ["SCAN", Number(cursor)]);
  cluster.intercept = undefined;
  expect(exact).toEqual(["0", KEYS.slice(290)]);
  expect(waitedMs).toBeLessThan(500);
  expect(rounded).toStartWith("ERR invalid cursor: it has lost digits");
});

test("a scan goes on after a node has joined", () => {
  const [first, head] = http(0, ["SCAN", 0]) as Page;
  const [second, next] = http(0, ["SCAN", first]) as Page;
  cluster.intercept = () => 0; // the new node has no script
  cluster.sim.add();
  cluster.sim.quiesce();
  expect(cluster.sim.isMember(3)).toBe(true);
  expect([...head, ...next, ...scanAll(http, Number, second)]).toEqual(KEYS);
});
