/** The memory of a node for bodies of unknown length, and for responses that nobody reads. */
import { expect, test } from "bun:test";
import { GrowingBody } from "../../src/http/request/growing-body.ts";
import { LargeAnswers } from "../../src/http/request/large-answers.ts";
import { DEFAULT_HTTP_LIMITS } from "../../src/http/request/limits.ts";
import type { RequestContext } from "../../src/http/request/request-context.ts";
import type { TimerClock } from "../../src/ports/clock.ts";
import { type Fixture, fixture, problemOf } from "./fixture.ts";

const [KIB, MIB] = [1024, 1024 * 1024];
const CHUNKED = { "Transfer-Encoding": "chunked" };

const withRoom = (roomBytes: number): Promise<Fixture> =>
  fixture({ memory: { isOver: false, hasRoomFor: (bytes) => bytes <= roomBytes } });

/** `send` resolves when the node asks for the piece after that one. */
function upload(f: Fixture, line: string) {
  const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>();
  const writer = writable.getWriter();
  const response = f.send(line, readable, CHUNKED);
  const send = async (piece: Uint8Array): Promise<void> => {
    await writer.write(piece);
    await writer.write(new Uint8Array(0));
  };
  return { send, end: () => writer.close().then(() => response) };
}

test("the steps double, and reserve nothing ahead of the limit", () => {
  const steps: number[] = [];
  const room = { grow: (_: number, bytes: number) => steps.push(bytes), release() {} };
  const body = new GrowingBody(room, 700);
  for (let count = 0; count < 12; count++) body.add(60);
  expect(steps).toEqual([64, 128, 256, 512, 700, 720]);
});

test.each([
  ["PUT /v1/kv/demo/k", "v"],
  ["PUT /v1/kv/films/k", "v"],
  ["POST /v1/kv/demo?", "v"],
  ["PATCH /v1/kv/demo/k", '{"increment":1}'],
  ["POST /v1/batch?", '{"ops":[{"op":"get","bucket":"demo","key":"k"}]}'],
  ["POST /redis/demo?", '["GET","k"]'],
])("200 short bodies of %s arrive at once, in little memory", async (line, text) => {
  const f = await withRoom(MIB);
  await f.kv.buckets.set("films", "put", { valueBytesMax: 100 * MIB });
  const end = Promise.withResolvers<void>();
  const responses = Array.from({ length: 200 }, (_, index) => {
    const body = new ReadableStream({
      start: (out) => out.enqueue(Buffer.from(text)),
      pull: (out) => end.promise.then(() => out.close()),
    });
    return f.send(line.endsWith("?") ? line.slice(0, -1) : line + index, body, CHUNKED);
  });
  end.resolve();
  expect((await Promise.all(responses)).filter(({ ok }) => !ok)).toHaveLength(0);
});

test("a body whose next step finds no room is refused, and gives its memory to the others at once", async () => {
  // A body counts five times.
  const f = await withRoom(5 * MIB);
  for (let round = 0; round < 3; round++) {
    const [first, second] = [upload(f, "PUT /v1/kv/demo/a"), upload(f, "PUT /v1/kv/demo/b")];
    for (const each of [first, second]) await each.send(new Uint8Array(300 * KIB));
    for (const each of [first, second]) await each.send(new Uint8Array(300 * KIB));
    expect((await second.end()).status).toBe(204);
    await problemOf(await first.end(), 503, "overloaded");
  }
  expect((await f.send("GET /v1/kv/demo/a")).status).toBe(404);
  expect((await (await f.send("GET /v1/kv/demo/b")).bytes()).length).toBe(600 * KIB);
});

test("in a bucket for large values, a body takes its slots once it is no small one", async () => {
  const f = await withRoom(Infinity);
  await f.kv.buckets.set("films", "put", { valueBytesMax: 100 * MIB });
  const uploads = Array.from({ length: 20 }, (_, at) => upload(f, `PUT /v1/kv/films/${at}`));
  for (const each of uploads) await each.send(new Uint8Array(65 * KIB));
  const responses = await Promise.all(uploads.map((each) => each.end()));
  expect(new Set(responses.map(({ status }) => status))).toEqual(new Set([204, 503]));
});

test.each([
  [16 * KIB - 1, []],
  [16 * KIB, [1]],
  [60_000, [1]],
])("when memory is short, an unread response of %d bytes gets the timeouts %p", (bytes, wanted) => {
  const [sweeps, timeouts] = [[] as (() => void)[], [] as number[]];
  let nowMs = 0;
  const clock = { monoMs: () => nowMs, after: (_: number, run: () => void) => sweeps.push(run) };
  const answers = new LargeAnswers(clock as unknown as TimerClock, DEFAULT_HTTP_LIMITS, {
    isOver: true,
  });
  const exchange = { isUnderWay: true, allowSilence: (seconds: number) => timeouts.push(seconds) };
  answers.watch(exchange as unknown as RequestContext, bytes);
  nowMs = DEFAULT_HTTP_LIMITS.bodyGraceMs;
  sweeps.pop()?.();
  expect(timeouts).toEqual(wanted);
});
