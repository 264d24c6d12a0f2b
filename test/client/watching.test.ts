// Needs real time.
import { expect, test } from "bun:test";
import { utf8 } from "../../src/base/bytes.ts";
import { HutchError } from "../../src/base/errors.ts";
import { watchLines, type WatchLine } from "../../src/client/operations/watching.ts";
import { webPlatform } from "../../src/client/platform/web-platform.ts";

/** Alarms ring at once where they are short: pauses take no time. */
const platform = {
  ...webPlatform,
  alarm: (ms: number, ring: () => void) => webPlatform.alarm(ms < 9000 ? 0 : ms, ring),
};

/** Each text is one stream, which then ends, or breaks where an error follows it. */
function sourceOf(...streams: (string | Error)[]) {
  const asked: string[] = [];
  const open = async (since: string): Promise<ReadableStream<Uint8Array>> => {
    asked.push(since);
    const next = streams.shift();
    if (next === undefined) throw new HutchError("forbidden", "Cannot watch");
    if (next instanceof Error) throw next;
    return new Response(utf8(next)).body!;
  };
  return { open, asked };
}

async function linesOf(source: ReturnType<typeof sourceOf>, since = ""): Promise<WatchLine[]> {
  const lines: WatchLine[] = [];
  try {
    for await (const line of watchLines(source.open, platform, since)) lines.push(line);
  } catch (thrown) {
    if (!(thrown instanceof HutchError) || thrown.code !== "forbidden") throw thrown;
  }
  return lines;
}

test("goes on at the last id when a stream ends, or nobody answers for a while", async () => {
  const away = new HutchError("unavailable", "Cannot answer", { retry: "safe" });
  const source = sourceOf('{"id":"5"}\n{"key":"a"}\n{"id":"7"}\n{"ke', away, '{"key":"b"}\n');
  const lines = await linesOf(source);
  expect(lines.flatMap(({ key }) => key ?? [])).toEqual(["a", "b"]);
  expect(source.asked).toEqual(["", "7", "7", "7"]);
});

test("what fails at first is thrown", async () => {
  const away = new HutchError("unavailable", "Cannot answer", { retry: "safe" });
  await expect(linesOf(sourceOf(away))).rejects.toThrow("Cannot answer");
});

test("what went between two beginnings is told as deleted", async () => {
  const source = sourceOf(
    '{"key":"a"}\n{"key":"b"}\n',
    '{"key":"b"}\n{"id":"7"}\n{"ready":true}\n',
  );
  const lines = await linesOf(source, "0");
  expect(source.asked).toEqual(["0", "0", "7"]);
  expect(lines).toContainEqual({ key: "a", deleted: true });
  expect(lines.filter(({ deleted }) => deleted)).toHaveLength(1);
});

const changes = (count) => Array.from({ length: count }, (_, at) => `{"key":"${at}"}\n`).join("");

test.each([
  ["an initial copy", "0", changes(6)],
  ["a backlog", "7", `{"id":"7"}\n${changes(6)}`],
])("%s that is always cut fails after three connections", async (_, since, text) => {
  const source = sourceOf(...Array(9).fill(text));
  await expect(linesOf(source, since)).rejects.toThrow("3 connections broke within 6 keys");
  expect(source.asked).toHaveLength(3);
});

test.each([
  ["get further", (at) => changes(at + 1)],
  ["advance the marker", (at) => `${changes(2)}{"id":"${at + 1}"}\n`],
  ["reach the end of the backlog", () => `{"id":"7"}\n${changes(2)}{"ready":true}\n`],
  ["deliver nothing", (at) => changes(at === 0 ? 2 : 0)],
])("connections that %s may break any number of times", async (_, textOf) => {
  const source = sourceOf(...Array.from({ length: 9 }, (_, at) => textOf(at)));
  await linesOf(source, "0");
  expect(source.asked).toHaveLength(10);
});
