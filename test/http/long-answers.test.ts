/** Answers with many MB of values, many at once: so many that they fit into memory, made in slices, and the same as short ones. */
import { afterEach, describe, expect, test } from "bun:test";
import { STREAMS_MAX } from "../../src/http/request/answer-places.ts";
import { WAYS } from "../sidecar/through.ts";
import { TurnClock } from "../support/fakes/turn-clock.ts";
import { type Fixture, fixture, jsonOf, problemOf } from "./fixture.ts";

const MIB = 1024 * 1024;
const JSON_TYPE = { "Content-Type": "application/json" };

const TICK_MS = 50;
let stopClock: (() => void) | undefined;
afterEach(() => stopClock?.());

/** One key with a value of 2 MiB, and one with two such siblings. */
async function stocked(options: Parameters<typeof fixture>[0] = {}): Promise<Fixture> {
  // The node's time runs, because its exports take turns. That of the application stands, so no answer is too slow.
  const f = await fixture({ clock: new TurnClock(), ...options });
  stopClock = f.clock.run(TICK_MS);
  await f.kv.buckets.set("demo", "put", { valueBytesMax: 16 * MIB, blindPut: "sibling" });
  const value = 'é"\n'.repeat(MIB / 2);
  await f.send("PUT /v1/kv/demo/one", value, { "Content-Type": "text/plain" });
  await f.send("PUT /v1/kv/demo/two", value);
  await f.send("PUT /v1/kv/demo/two", `${value}.`);
  return f;
}

const READS = [
  { op: "get", bucket: "demo", key: "one" },
  { op: "put", bucket: "demo", key: "new", value: "v" },
];
/** Everything that answers with values of many keys, or with many of one: here with 6 MiB, and 4. */
const LONG: readonly [
  what: string,
  line: string,
  headers: Record<string, string>,
  places: number,
][] = [
  ["pages", "GET /v1/kv/demo?values=1", {}, STREAMS_MAX / 2],
  ["lines", "GET /v1/kv/demo?values=1", { Accept: "application/x-ndjson" }, STREAMS_MAX],
  ["exports", "GET /v1/export/demo", {}, STREAMS_MAX],
  ["siblings", "GET /v1/kv/demo/two", {}, STREAMS_MAX / 2],
  ["siblings as parts", "GET /v1/kv/demo/two", { Accept: "multipart/mixed" }, STREAMS_MAX / 2],
];

describe("long answers", () => {
  for (const [what, line, headers, places] of LONG)
    test(`${what}: ${places} at once, then 503; one that is read or let go makes room`, async () => {
      const f = await stocked();
      const send = () => f.send(line, null, headers);
      const hold = async (): Promise<Response[]> => {
        const held: Response[] = [];
        for (;;) {
          const response = await send();
          if (response.status === 503) {
            await problemOf(response, 503, "overloaded");
            return held;
          }
          held.push(response);
        }
      };
      const held = await hold();
      expect(held.length).toBe(places);
      // What is small is answered all the same.
      expect((await f.send("GET /v1/kv/demo?values=1&prefix=none")).status).toBe(200);
      await held.pop()!.body!.cancel();
      held.push(await send());
      await held.pop()!.bytes();
      held.push(await send());
      await Promise.all(held.map((response) => response.body!.cancel()));
      const again = await hold();
      expect(again.length).toBe(places);
      await Promise.all(again.map((response) => response.body!.cancel()));
    });

  test("64 films play at once, and one upload has the place of four", async () => {
    const f = await stocked();
    await f.kv.buckets.set("films", "put", { valueBytesMax: 2 ** 40 });
    await f.send("PUT /v1/kv/films/film", "v");
    const { read } = f.kv.keys;
    f.kv.keys.read = async (...call) => {
      const state = await read.apply(f.kv.keys, call);
      const large = { sizeBytes: 100 * MIB } as never;
      return { ...state, siblings: state.siblings.map((sibling) => ({ ...sibling, large })) };
    };
    let chunks = 0;
    f.kv.keys.readLarge = async function* () {
      for (; ; chunks++) yield new Uint8Array(MIB);
    };
    const play = () => f.send("GET /v1/kv/films/film");
    const upload = async () => {
      const length = { "Content-Length": `${2 * MIB}` };
      return (await f.send("PUT /v1/kv/films/new", "x".repeat(2 * MIB), length)).status;
    };
    const playing: Response[] = [];
    while (playing.length < 60) playing.push(await play());
    expect(await upload()).not.toBe(503);
    playing.push(await play());
    expect(await upload()).toBe(503);
    while (playing.length < 64) playing.push(await play());
    await problemOf(await play(), 503, "overloaded");
    // Nobody has taken anything: of each there is the beginning, and what comes next.
    expect(chunks).toBeLessThanOrEqual(2 * playing.length);
    await Promise.all(playing.map((response) => response.body!.cancel()));
    expect(await upload()).not.toBe(503);
  });
});

describe.each(WAYS)("long answers %s", (_way, reached) => {
  test("a batch has been done when its answer begins: only reads that find no place fail", async () => {
    const f = reached(await stocked());
    const send = () => f.send("POST /v1/batch", JSON.stringify({ ops: READS }), JSON_TYPE);
    const held: Response[] = [];
    while (held.length < STREAMS_MAX) held.push(await send());
    const statuses = (await jsonOf(await send())).results.map(({ status }: any) => status);
    expect(statuses).toEqual([503, 204]);
    const { results } = await jsonOf(held.pop()!);
    expect(results[0].value.length).toBe((3 * MIB) / 2);
    expect((await jsonOf(await send())).results[0].status).toBe(200);
    for (const response of held) await response.body!.cancel();
  });

  test("a change in a batch that finds no place for its value is told as done, without it", async () => {
    const f = reached(await stocked());
    const patch = { set: { a: "x".repeat(2 * MIB) } };
    const send = (key: string) => {
      const ops = [{ op: "patch", bucket: "demo", key, patch }];
      return f.send("POST /v1/batch", JSON.stringify({ ops }), JSON_TYPE);
    };
    const statusIn = async (response: Response) => (await jsonOf(response)).results[0].status;
    const held: Response[] = [];
    while (held.length < STREAMS_MAX) held.push(await send(`held-${held.length}`));
    expect(await statusIn(await send("one-more"))).toBe(204);
    expect(await statusIn(held.pop()!)).toBe(200);
    expect(await statusIn(await send("again"))).toBe(200);
    for (const response of held) await response.body!.cancel();
  });

  test("near the end of memory large values are refused in every form, and nothing else is", async () => {
    const memory = { isOver: false };
    const f = reached(await stocked({ memory }));
    await f.send("PUT /v1/kv/demo/small", "v");
    await f.send("PUT /v1/kv/demo/middle", new Uint8Array(16 * 1024));
    memory.isOver = true;
    await problemOf(await f.send("GET /v1/kv/demo/middle"), 503, "overloaded");
    for (const [, line, headers] of LONG)
      await problemOf(await f.send(line, null, headers), 503, "overloaded");
    await problemOf(await f.send("GET /v1/kv/demo/one"), 503, "overloaded");
    expect((await f.send("GET /v1/kv/demo/small")).status).toBe(200);
    expect((await f.send("GET /v1/kv/demo")).status).toBe(200);
  });

  test("a long answer says what a short one says", async () => {
    const f = reached(await stocked());
    const value = await (await f.send("GET /v1/kv/demo/one")).text();
    const page = await jsonOf(await f.send("GET /v1/kv/demo?values=1"));
    expect(page).toMatchObject({ prefixes: [], cursor: "", complete: true, partial: false });
    expect(page.keys[0].value === value).toBe(true);
    const two = await jsonOf(await f.send("GET /v1/kv/demo/two"));
    expect(two.siblings.map(({ value: text }: any) => text.length)).toEqual([
      value.length + 1,
      value.length,
    ]);
    expect(JSON.stringify(page.keys[1].siblings) === JSON.stringify(two.siblings)).toBe(true);
    const parts = await f.send("GET /v1/kv/demo/two", null, { Accept: "multipart/mixed" });
    expect((await parts.text()).split(value)).toHaveLength(3);
  });

  test("a short one has its length, also where nothing but its head is wanted", async () => {
    const f = reached(await fixture());
    await f.send("PUT /v1/kv/demo/a", "é\0");
    for (const line of ["/v1/kv/demo?values=1", "/v1/kv/demo"]) {
      const head = await f.send(`HEAD ${line}`);
      const { length } = await (await f.send(`GET ${line}`)).bytes();
      expect(head.headers.get("content-length")).toBe(String(length));
    }
  });
});
