/** What a real redis-server answered to the same commands (`record.ts`), byte for byte. */
import { expect, test } from "bun:test";
import { ByteWriter } from "../../src/base/encoding/byte-writer.ts";
import { byteText } from "../../src/redis/byte-text.ts";
import { keysOf, parseCommand } from "../../src/redis/commands/command-table.ts";
import { writeResp } from "../../src/redis/connection/resp.ts";
import { TestKeys } from "./test-keys.ts";

/** Sets and hashes have no order that anybody may count on, and of several mistakes any may be named. */
function comparable(reply) {
  if (reply.startsWith("-")) return "a mistake";
  return reply.replaceAll("*-1\r\n", "$-1\r\n").split("\r\n").toSorted().join("\r\n");
}

const text = await Bun.file(`${import.meta.dir}/answers.ndjson`).text();

const lines = text.trim().split("\n");

function shown(reply) {
  const writer = new ByteWriter();
  writeResp(writer, reply, 2);
  return comparable(byteText(writer.view()));
}

test("commands and scripts answer as redis-server does", () => {
  let keys = new TestKeys();
  expect(lines.length).toBeGreaterThan(2500);
  for (const line of lines) {
    const [command, theirs] = JSON.parse(line);
    if (command === undefined) {
      keys = new TestKeys();
      continue;
    }
    const words = command.split("\u0000");
    expect([words, shown(keys.run(words))]).toEqual([words, comparable(theirs)]);
  }
});

test("so they do where all that have one key run together", () => {
  let keys = new TestKeys();
  const waiting = new Map();
  let longest = 0;
  const runAll = () => {
    for (const [key, entries] of waiting) {
      longest = Math.max(longest, entries.length);
      const replies = keys.runTogether(
        key,
        entries.map(({ words }) => words),
      );
      for (const [at, { words, theirs }] of entries.entries())
        expect([words, shown(replies[at])]).toEqual([words, comparable(theirs)]);
    }
    waiting.clear();
  };
  for (const line of lines) {
    const [command, theirs] = JSON.parse(line);
    const words = command?.split("\u0000");
    const key = words && loneKeyOf(words);
    if (key !== undefined) {
      waiting.set(key, [...(waiting.get(key) ?? []), { words, theirs }]);
      continue;
    }
    runAll();
    if (words === undefined) keys = new TestKeys();
    else expect([words, shown(keys.run(words))]).toEqual([words, comparable(theirs)]);
  }
  runAll();
  expect(longest).toBeGreaterThan(5);
});

function loneKeyOf(words) {
  try {
    const parsed = parseCommand(words);
    const keys = parsed === undefined ? [] : keysOf(parsed);
    return keys.length === 1 ? keys[0] : undefined;
  } catch {
    return undefined;
  }
}
