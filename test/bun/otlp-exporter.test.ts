/** Spans on their way to a collector that is busy, away, or says no: by the text of OTLP over HTTP. */
// Needs real time.
import { expect, test } from "bun:test";
import { OtlpTracer } from "../../src/bun/tracer/otlp-tracer.ts";
import { silentLogger } from "../../src/ports/logger.ts";
import { ManualClock } from "../harness/fakes/manual-clock.ts";
import { until } from "../harness/until.ts";

const MINUTE_MS = 60_000;

/** So long a first span waits for others. */
const GATHER_MS = 1000;

/** Tells for how long somebody waits before the next attempt. */
class WatchedClock extends ManualClock {
  readonly pauses = [];

  after(delayMs, callback) {
    if (delayMs !== GATHER_MS) this.pauses.push(delayMs);
    return super.after(delayMs, callback);
  }
}

/** A collector that gives these answers, the last of them for ever, and a tracer that knows it. */
async function withCollector(answers, body, options = {}) {
  const requests = [];
  const server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: async (request) => {
      const { resourceSpans } = await request.json();
      const names = resourceSpans[0].scopeSpans[0].spans.map(({ name }) => name);
      requests.push({ names, headers: request.headers });
      const answer = answers[Math.min(requests.length, answers.length) - 1];
      return answer();
    },
  });
  const clock = new WatchedClock();
  const resource = { version: "1", nodeId: "n1", cluster: "c" };
  const url = `http://127.0.0.1:${server.port}/v1/traces`;
  const tracer = new OtlpTracer({
    url,
    ratio: 1,
    resource,
    logger: silentLogger,
    clock,
    ...options,
  });
  const send = (...names) => {
    for (const name of names) tracer.request(name, null, null).end();
    clock.advance(GATHER_MS);
  };
  try {
    await body({ requests, clock, tracer, send, server });
  } finally {
    await server.stop(true);
  }
}

const untilExporter = (isSo) => until(`${isSo}`, isSo, Boolean, undefined, 1);
const says =
  (status, body = "{}", headers = {}) =>
  () =>
    new Response(body, { status, headers });
const OK = says(200);

test("429, 502, 503 and 504: the same spans again, after Retry-After or a pause that grows", async () => {
  const answers = [
    ...[says(503), says(502), says(504)],
    says(429, "{}", { "Retry-After": "7" }),
    says(503, "{}", { "Retry-After": "Thu, 01 Jan 1970 00:00:00 GMT" }),
    OK,
  ];
  await withCollector(answers, async ({ requests, clock, tracer, send }) => {
    send("a", "b");
    for (let attempt = 1; attempt < answers.length; attempt++) {
      await untilExporter(() => clock.pauses.length === attempt);
      clock.advance(clock.pauses.at(-1));
    }
    await untilExporter(() => tracer.counters.exported === 2);
    expect(requests.map(({ names }) => names)).toEqual(answers.map(() => ["a", "b"]));
    expect(tracer.counters.dropped).toBe(0);
    const [first, second, third, asked, past] = clock.pauses;
    for (const [pause, base] of [
      [first, 1000],
      [second, 2000],
      [third, 4000],
      [past, 16_000],
    ]) {
      expect(pause).toBeGreaterThanOrEqual(base / 2);
      expect(pause).toBeLessThanOrEqual(base);
    }
    expect(asked).toBe(7000);
  });
});

test("an answer that never comes is one that is asked for again", async () => {
  await withCollector([OK], async ({ requests, clock, tracer, send, server }) => {
    const { port } = server;
    await server.stop(true);
    send("a");
    await untilExporter(() => clock.pauses.length === 1);
    const back = Bun.serve({
      hostname: "127.0.0.1",
      port,
      fetch: () => {
        requests.push("a");
        return new Response("{}");
      },
    });
    clock.advance(clock.pauses[0]);
    await untilExporter(() => tracer.counters.exported === 1);
    expect([requests, tracer.counters.dropped]).toEqual([["a"], 0]);
    await back.stop(true);
  });
});

test.each([400, 401, 404, 413, 500, 501, 302])(
  "status %d: dropped, and not sent again",
  async (status) => {
    await withCollector([says(status), OK], async ({ requests, tracer, send }) => {
      send("a", "b");
      await untilExporter(() => tracer.counters.dropped === 2);
      send("c");
      await untilExporter(() => tracer.counters.exported === 1);
      expect(requests.map(({ names }) => names)).toEqual([["a", "b"], ["c"]]);
    });
  },
);

test("what the collector rejected of a batch does not count as exported, and is not sent again", async () => {
  const partial = (rejectedSpans) =>
    says(200, JSON.stringify({ partialSuccess: { rejectedSpans, errorMessage: "too old" } }));
  const answers = [
    partial("2"),
    partial(1),
    partial(0),
    says(200, ""),
    says(200, "no JSON"),
    says(200, '{"partialSuccess":null}'),
  ];
  await withCollector(answers, async ({ requests, tracer, send }) => {
    for (let i = 1; i <= answers.length; i++) {
      send("a", "b", "c");
      await untilExporter(() => tracer.counters.exported + tracer.counters.dropped === 3 * i);
    }
    expect(tracer.counters).toEqual({ exported: 15, dropped: 3 });
    expect(requests).toHaveLength(answers.length);
  });
});

test("memory is bounded: a collector that is away for long costs spans, and the newest get through", async () => {
  let isAway = true;
  const answer = () => (isAway ? says(503)() : OK());
  await withCollector([answer], async ({ requests, clock, tracer, send }) => {
    send("first");
    await untilExporter(() => clock.pauses.length === 1);
    send(...Array.from({ length: 10_000 }, () => "later"));
    // 4,096 wait behind the batch that is under way.
    expect(tracer.counters).toEqual({ exported: 0, dropped: 10_000 - 4096 });
    clock.advance(6 * MINUTE_MS);
    isAway = false;
    await untilExporter(() => tracer.counters.exported === 4096);
    expect(tracer.counters.dropped).toBe(10_000 - 4096 + 1);
    expect(Math.max(...requests.map(({ names }) => names.length))).toBe(512);
  });
});

test("a tracer that stops tries once more and ends, whatever the collector says", async () => {
  await withCollector([says(503)], async ({ requests, clock, tracer, send }) => {
    send("a");
    await untilExporter(() => clock.pauses.length === 1);
    send("b");
    await tracer.stop();
    expect(tracer.counters).toEqual({ exported: 0, dropped: 2 });
    expect(requests.length).toBeLessThanOrEqual(2);
  });
  await withCollector([OK], async ({ tracer, send }) => {
    send("a");
    await tracer.stop();
    expect(tracer.counters).toEqual({ exported: 1, dropped: 0 });
  });
});

test("headers for a hosted collector go with each request", async () => {
  const options = { headers: { "x-api-key": "secret" } };
  const body = async ({ requests, tracer, send }) => {
    send("a");
    await untilExporter(() => tracer.counters.exported === 1);
    expect(requests[0].headers.get("x-api-key")).toBe("secret");
    expect(requests[0].headers.get("content-type")).toBe("application/json");
  };
  await withCollector([OK], body, options);
});
