// Needs real time.
import { describe, expect, test } from "bun:test";
import { EventSource } from "eventsource";
import { EventSource as EventSource3 } from "eventsource-3";
import { EMPTY_BYTES, utf8Text } from "../../src/base/bytes.ts";
import type { WatchRequest } from "../../src/quorum/operation.ts";
import { WatchStreams, watchLimit } from "../../src/http/exchange/watch-streams.ts";
import { WAYS } from "../sidecar/through.ts";
import { type Fixture, fixture as nodeFixture, problemOf } from "./fixture.ts";

const WATCH = "GET /v1/watch/demo";
const WATCHERS_MAX = 300;

/** What the node was asked for. */
async function askedBy(
  f: Fixture,
  query: string,
  headers: Record<string, string> = {},
): Promise<WatchRequest> {
  let asked: WatchRequest | undefined;
  const { listings } = f.kv;
  const { watch } = listings;
  // The ids of the tests are not this node's.
  listings.watch = (bucket, request) => {
    asked = request;
    listings.watch = watch;
    return listings.watch(bucket, { ...request, since: "" });
  };
  const response = await f.send(`${WATCH}${query}`, null, headers);
  expect(response.status).toBe(200);
  await response.body!.cancel();
  return asked!;
}

/** What a watch tells until its text matches `end`. Then the client leaves. */
async function textUpTo({ body }: Response, end: RegExp): Promise<string> {
  let text = "";
  for await (const piece of body!) if (end.test((text += utf8Text(piece)))) break;
  return text;
}

describe.each(WAYS)("GET /v1/watch/{bucket} %s", (_way, reached) => {
  const fixture: typeof nodeFixture = (options) => nodeFixture(options).then(reached);

  test("tells changes as events, and the id in a frame of its own", async () => {
    const f = await fixture();
    await f.send("PUT /v1/kv/demo/a", "x");
    const response = await f.send(`${WATCH}?since=0`);
    expect(response.headers.get("content-type")).toBe("text/event-stream");
    expect(response.headers.get("x-accel-buffering")).toBe("no");
    const [change, id, ready] = (await textUpTo(response, /event: ready[^]*\n\n/)).split("\n\n");
    expect(change).toMatch(/^event: change\ndata: \{"key":"a","etag":"\\"/);
    expect(id).toMatch(new RegExp(`^id: ${f.clock.wallMs()}@[0-9a-f]{8}$`));
    expect(ready).toBe(`event: ready\ndata: {}\n${id}`);
  });

  test("repeats the last id in each event, for readers that ignore a frame without data", async () => {
    const f = await fixture();
    f.kv.listings.watch = async () =>
      (async function* events() {
        yield [{ kind: "marker", marker: "7" }, { kind: "ready" }];
      })();
    expect(await (await f.send(WATCH)).text()).toBe("id: 7\n\nevent: ready\ndata: {}\nid: 7\n\n");
  });

  test.each([
    [3, EventSource3],
    [4, EventSource],
  ])("npm's eventsource %d resumes after a dismissal and after each event", async (_, Source) => {
    const f = await fixture();
    const change = { kind: "change", key: new Uint8Array([97]) };
    const [asked, heard] = [[], []];
    f.kv.listings.watch = async (_bucket, { since }) =>
      (async function* events() {
        const count = asked.push(since);
        yield [{ kind: "marker", marker: `${count}` }, count === 1 ? { kind: "ready" } : change];
      })();
    f.admin.trouble = "cut-off";
    const source = new Source("http://localhost:7001/v1/watch/demo", {
      async fetch(url, { headers }) {
        const response = await f.send(`GET ${url}`, null, headers);
        f.admin.trouble = undefined;
        return new Response(`${await response.text()}retry: 1\n\n`, response);
      },
    });
    for (const type of ["message", "ready", "change"])
      source.addEventListener(type, () => heard.push(type));
    await new Promise((resolve) => (source.onerror = () => asked.length === 3 && resolve()));
    source.close();
    expect(asked).toEqual([f.kv.listings.markerOfNow, "1", "2"]);
    expect(heard).toEqual(["ready", "ready", "change", "change"]);
  });

  test("a stalled client loses its place when memory is short", async () => {
    const memory = { isOver: false };
    const f = await fixture({ memory, limits: { watchesMax: 1 } });
    await f.send(WATCH);
    await new Promise(setImmediate);
    f.clock.advance(3000);
    await problemOf(await f.send(WATCH), 503, "overloaded");
    memory.isOver = true;
    f.clock.advance(1000);
    memory.isOver = false;
    expect((await f.send(WATCH)).status).toBe(200);
  });

  test("tells the same as lines", async () => {
    const f = await fixture();
    await f.send("PUT /v1/kv/demo/a", "x");
    const headers = { Accept: "application/x-ndjson" };
    const response = await f.send(`${WATCH}?since=0&values=1`, null, headers);
    const lines = (await textUpTo(response, /"ready":.*\n/)).trim().split("\n");
    expect(lines.map((line) => JSON.parse(line))).toEqual([
      expect.objectContaining({ key: "a", value: "x" }),
      { id: expect.stringMatching(`^${f.clock.wallMs()}@[0-9a-f]{8}$`) },
      { ready: true },
    ]);
  });

  test("since is a while, an instant or an id, and the id of a browser wins", async () => {
    const f = await fixture();
    const nowMs = f.clock.wallMs();
    expect((await askedBy(f, "")).since).toBe("");
    expect((await askedBy(f, "?since=10m")).since).toBe(`${nowMs - 600_000}`);
    expect((await askedBy(f, "?since=2026-01-01T00:00:00Z")).since).toBe("1767225600000");
    const id = "1770;0000000000000001=1000";
    expect((await askedBy(f, `?since=${id}`)).since).toBe(id);
    expect((await askedBy(f, "?since=0", { "Last-Event-ID": id })).since).toBe(id);
    expect((await askedBy(f, "?since=10m")).isDuration).toBe(true);
    expect((await askedBy(f, "?since=10m", { "Last-Event-ID": id })).isDuration).toBeFalsy();
    expect((await askedBy(f, "?since=2026-01-01T00:00:00Z")).isDuration).toBeFalsy();
    await problemOf(await f.send(`${WATCH}?since=yesterday`), 400, "bad-request");
  });

  test("says with empty lines that it is there while nothing can be told yet", async () => {
    const f = await fixture();
    const told = Promise.withResolvers<void>();
    f.kv.listings.watch = async () =>
      (async function* events() {
        await told.promise;
        yield [{ kind: "ready" } as const];
      })();
    const response = await f.send(WATCH, null, { Accept: "application/x-ndjson" });
    const reader = response.body!.getReader();
    const text = new TextDecoder();
    for (let i = 0; i < 3; i++) {
      const piece = reader.read();
      await new Promise(setImmediate);
      f.clock.advance(2000);
      expect(text.decode((await piece).value)).toBe("\n");
    }
    told.resolve();
    expect(text.decode((await reader.read()).value)).toBe('{"ready":true}\n');
    expect((await reader.read()).done).toBe(true);
  });

  test("one watcher too many is overloaded, and who goes makes room", async () => {
    const f = await fixture({ limits: { watchesMax: WATCHERS_MAX } });
    const open = (): Promise<Response> => f.send(WATCH);
    const responses = await Promise.all(Array.from({ length: WATCHERS_MAX }, open));
    await problemOf(await open(), 503, "overloaded");
    await responses[0]!.body!.cancel();
    expect((await open()).status).toBe(200);
    for (const { body } of responses.slice(1)) await body!.cancel();
  });
});

test("a token watches at most half of the node's 256 buckets", async () => {
  const { clock, kv } = await nodeFixture();
  const streams = new WatchStreams(clock, undefined, 1000);
  const watch = (
    token,
    bucket,
    open = () => kv.listings.watch("demo", { prefix: EMPTY_BYTES, since: "" }),
  ) => streams.open({ token, bucket, open, mayGoOn: () => true, encode: () => "" });
  const fill = (token) =>
    Promise.all(Array.from({ length: 128 }, (_, at) => watch(token, `${token}${at}`)));
  const refusal = "256 buckets, and half as many of one token";
  await expect(watch("a", "x", () => Promise.reject(new Error("old")))).rejects.toThrow("old");
  const [first] = await fill("a");
  await expect(watch("a", "x")).rejects.toThrow(refusal);
  await fill("b");
  const second = await watch("a", "a0");
  await watch("c", "b0");
  await first.cancel();
  for (const token of ["c", undefined]) await expect(watch(token, "x")).rejects.toThrow(refusal);
  await second.cancel();
  await watch("a", "x");
});

test("the limit follows memory and descriptors, and is never below that of 0.6.0", () => {
  const limits = [watchLimit(2 ** 28), watchLimit(2 ** 40, 1024), watchLimit(2 ** 40, 300)];
  expect(watchLimit()).toBe(10_000);
  expect(limits).toEqual([4096, 512, 256]);
});
