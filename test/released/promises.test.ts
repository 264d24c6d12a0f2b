/** Inputs that `1f0a7ed` took and `27fe801` refused. The released program gives the expected results. */
// Needs real time.
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { hutch, NodeProcess, withDirectory, withNode } from "../harness/node-process.ts";
import { checkOut, lackingHistory } from "./program.ts";
import { testUnless } from "../harness/skips.ts";

const RELEASE = "1f0a7ed";
const numbers = (count: number): number[] => Array.from({ length: count }, (_, at) => at);
const scored = (prefix: string) => numbers(20_000).flatMap((at) => [at, `${prefix}${at}`]);
const document = JSON.stringify({ items: numbers(20_000).map((id) => ({ id, name: "abc" })) });

const SUM = `local sum = 0
  for _, item in ipairs(redis.call('LRANGE', KEYS[1], 0, -1)) do sum = sum + tonumber(item) end
  return sum`;
const EDIT = `local document = cjson.decode(redis.call('GET', KEYS[1]))
  document.items[1].name = 'edited'
  redis.call('SET', KEYS[1], cjson.encode(document))
  return #document.items`;
const LOOP = "local sum = 0 for i = 1, 390000 do sum = sum + i % 7 end return sum";

const SETUP = [
  ["ZADD", "a", ...scored("a")],
  ["ZADD", "b", ...scored("b")],
  ["RPUSH", "list", ...numbers(50_000)],
  ["SET", "json", document],
];
const HEAVY = [
  ["ZUNIONSTORE", "union", 2, "a", "b"],
  ["EVAL", SUM, 1, "list"],
  ["EVAL", EDIT, 1, "json"],
  ["EVAL", LOOP, 1, "none"],
  ["EVAL_RO", LOOP, 1, "none"],
];
const RESULTS = [40_000, 1_249_975_000, 20_000, 1_169_997, 1_169_997];

async function heavyRepliesOf(node: NodeProcess): Promise<unknown[]> {
  const replies = [];
  for (const words of [...SETUP, ...HEAVY]) {
    const init = { method: "POST", body: JSON.stringify(words), headers: { "X-Timeout": "60s" } };
    const { result, error } = await (await fetch(`${node.url}/redis/app`, init)).json();
    replies.push(result ?? error);
  }
  return replies.slice(SETUP.length);
}

test("heavy commands and scripts run by default", () =>
  withNode(async (node) => expect(await heavyRepliesOf(node)).toEqual(RESULTS)));

test("the lowest redis-work-max refuses them, and the error names the setting", () =>
  withNode(
    async (node) =>
      expect(await heavyRepliesOf(node)).toEqual(
        HEAVY.map(() => expect.stringContaining("raise redis-work-max")),
      ),
    ["--redis-work-max", "2500000"],
  ));

testUnless(lackingHistory(RELEASE))(
  `${RELEASE} has the same results, and its backup of a current node is restored without a note`,
  () =>
    withDirectory(async (directory) => {
      const checkout = await checkOut(RELEASE, join(directory, "released"));
      const released = await NodeProcess.start(join(directory, "old"), { checkout });
      const replies = await heavyRepliesOf(released).finally(() => released.end("SIGKILL"));
      expect(replies).toEqual(RESULTS);

      await withNode(async (node) => {
        await fetch(node.key("names", "ann"), { method: "PUT", body: "x" });
        await hutch(["snapshot", "save", "backup", "--url", node.url], { checkout, directory });
      });
      expect(readFileSync(join(directory, "backup/snapshot.json"), "utf8")).toContain('"size"');
      await withNode(async (node) => {
        const restore = ["snapshot", "restore", "backup", "--yes", "--url", node.url];
        const { exitCode, stderr } = await hutch(restore, { directory });
        expect([exitCode, stderr]).toEqual([0, expect.not.stringContaining("size")]);
        expect(await (await fetch(node.key("names", "ann"))).text()).toBe("x");
      });
    }),
);
