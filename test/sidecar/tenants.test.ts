/** One caller of a sidecar does not hold up another. */
// Needs real time.
import { expect, test } from "bun:test";
import { joinBytes, utf8, utf8Text } from "../../src/base/bytes.ts";
import { sidecarPlatform } from "../../src/cli/sidecar/run-sidecar.ts";
import { CONCURRENCY_DEFAULT } from "../../src/client/transport/transport.ts";
import { FLOOD_REFUSALS } from "../../src/http/gate/held-refusals.ts";
import { silentLogger } from "../../src/ports/logger.ts";
import { withUnknownOutcomes } from "../../src/sidecar/batch-results.ts";
import {
  LIMITED_REQUESTS_MAX,
  REQUESTS_MAX,
  WHOLE_ANSWER_BYTES_MAX,
} from "../../src/sidecar/limits.ts";
import type { SidecarPlatform } from "../../src/sidecar/nodes.ts";
import { MockCluster, NEVER, problemIn, soon, startSidecar, stopAfterEach } from "./mocks.ts";

stopAfterEach();

const KEY = "/v1/kv/b/k";
const WATCH = "/v1/watch/b";
const MIB = 1024 * 1024;
const OK = (): Response => respond("ok");

type Node = (token: string, url: string) => Response | Promise<Response>;

function respond(body: string | ReadableStream, status = 200, retryAfter = "1"): Response {
  return new Response(body, { status, headers: { "X-Node": "n1", "Retry-After": retryAfter } });
}

function refusal(status: number, code: string, retryAfter?: string): Response {
  return respond(JSON.stringify({ status, code, retry: "safe", detail: code }), status, retryAfter);
}

/** The node is a function, and time stands still until `endPauses`. */
function start(node: Node, more: Partial<SidecarPlatform> = {}) {
  const { urls } = new MockCluster(1);
  const [sent, pauses, callers] = [[] as string[], new Set<() => void>(), new AbortController()];
  const platform: SidecarPlatform = {
    ...sidecarPlatform(urls, "", silentLogger),
    nowMs: () => 0,
    random: () => 0,
    alarm(ms, ring) {
      if (ms === 1000) pauses.add(ring);
      return () => void pauses.delete(ring);
    },
    async sendEncoded(url, { headers }) {
      const token = new Headers(headers).get("authorization")!;
      sent.push(token);
      return node(token, url);
    },
    ...more,
  };
  const side = startSidecar(urls, { platform });
  const call = async (token: string, target = KEY, method = "GET"): Promise<Response> => {
    const init = { method, headers: { Authorization: token }, signal: callers.signal };
    return side.sidecar.answer(new Request(`http://localhost${target}`, init));
  };
  const many = (count: number, ...given: Parameters<typeof call>): Promise<Response>[] =>
    Array.from({ length: count }, () => call(...given));
  const endPauses = (): void => {
    for (const ring of Array.from(pauses)) if (pauses.delete(ring)) ring();
  };
  return { side, sent, pauses, callers, call, many, endPauses };
}

test.each(["GET", "PUT"])("the slow %ss of one token take no slot of another", async (method) => {
  const { sent, call, many } = start((token) => (token === "slow" ? NEVER : OK()));
  many(3 * CONCURRENCY_DEFAULT, "slow", KEY, method);
  await soon("its slots are taken", () => sent.length === CONCURRENCY_DEFAULT);
  expect((await call("other", KEY, method)).status).toBe(200);
});

test("after HTTP 429 only a few calls of that token wait, and the others get it at once", async () => {
  let isLimited = true;
  const { side, sent, pauses, call, many, endPauses } = start((token) =>
    token === "eager" && isLimited ? refusal(429, "rate-limited") : OK(),
  );
  const calls = many(600, "eager");
  await soon("the pauses", async () => pauses.size === (await side.metric("waiting_requests")));
  expect(pauses.size).toBe(LIMITED_REQUESTS_MAX);
  const sentCount = sent.length;
  const refused = await call("eager");
  expect(await problemIn(refused)).toEqual([429, "rate-limited", "safe", "sidecar"]);
  expect([refused.headers.get("Retry-After"), sent.length]).toEqual(["1", sentCount]);
  expect(side.events).toContain("sidecar_limit_reached");
  expect((await call("other")).status).toBe(200);
  isLimited = false;
  endPauses();
  expect((await Promise.all(calls)).filter(({ ok }) => ok)).toHaveLength(LIMITED_REQUESTS_MAX);
});

test("until the `Retry-After` of an HTTP 429, no new call of that token reaches a node", async () => {
  const { side, sent, pauses, call, many, endPauses } = start(() =>
    sent.length === 1 ? refusal(429, "rate-limited") : OK(),
  );
  const first = call("eager");
  await soon("its pause", () => pauses.size === 1);
  const later = many(5, "eager");
  expect((await call("other")).status).toBe(200);
  expect([sent, pauses.size]).toEqual([["eager", "other"], 6]);
  const hurried = { headers: { Authorization: "eager", "X-Timeout": "1s" } };
  expect((await side.call(KEY, hurried)).status).toBe(200);
  endPauses();
  expect((await Promise.all([first, ...later])).filter(({ ok }) => ok)).toHaveLength(6);
});

test("in a flood, HTTP 429 is delayed, and other tokens are not", async () => {
  let nowMs = 0;
  const pauses = new Set<() => void>();
  const { call, many } = start(
    (token) => (token === "eager" ? refusal(429, "rate-limited", "2") : OK()),
    { nowMs: () => nowMs, alarm: (_, ring) => (pauses.add(ring), () => void pauses.delete(ring)) },
  );
  // Only the calls that are denied a retry end, and their places are taken again.
  await Promise.race(many(LIMITED_REQUESTS_MAX + 1, "eager"));
  await call("other");
  many(LIMITED_REQUESTS_MAX, "eager");
  await Promise.all(many(4 * FLOOD_REFUSALS, "eager"));
  nowMs = 1000;
  pauses.clear();
  const refused = call("eager");
  expect((await Promise.race([refused, call("other")])).status).toBe(200);
  for (const ring of Array.from(pauses)) ring();
  expect((await refused).status).toBe(429);
});

test("the retries of a token above its rate leave the retry budget to the others", async () => {
  let failsCount = 1;
  const { pauses, call, many, endPauses } = start((token) => {
    if (token === "eager") return refusal(429, "rate-limited");
    return failsCount-- > 0 ? refusal(504, "read-timeout") : OK();
  });
  many(LIMITED_REQUESTS_MAX, "eager");
  await soon("the pauses", () => pauses.size >= 10);
  const [pausedCount, other] = [pauses.size, call("other")];
  await Promise.race([other, soon("its pause", () => pauses.size > pausedCount)]);
  endPauses();
  expect((await other).status).toBe(200);
});

test("refused watches hold up no read, and more tokens bring a node no more retries", async () => {
  const { sent, pauses, call, many, endPauses } = start((_, url) =>
    url.includes(WATCH) ? refusal(503, "overloaded") : OK(),
  );
  for (const token of ["a", "b", "c"]) many(300, token, WATCH);
  await soon("all are refused", () => pauses.size === 900);
  for (let round = 1; round <= 2; round++) {
    sent.length = 0;
    endPauses();
    await soon("the retries", () => pauses.size >= CONCURRENCY_DEFAULT);
    expect((await call("a")).status).toBe(200);
    expect(sent).toHaveLength(CONCURRENCY_DEFAULT + 1);
  }
});

test("a token that has filled the sidecar locks out no other", async () => {
  const { call, many, callers } = start((token) => (token === "slow" ? NEVER : OK()));
  const waiting = many(REQUESTS_MAX, "slow");
  expect([(await call("slow")).status, (await call("other")).status]).toEqual([503, 200]);
  callers.abort();
  await Promise.all(waiting);
});

test("watches leave half of the file descriptors to other requests, also if they come at once", async () => {
  const { side, call, many } = start(
    (_, url) => (url.includes(WATCH) ? respond(new ReadableStream()) : OK()),
    { descriptorsMax: 1024 },
  );
  const responses = await Promise.all(many(501, "a", WATCH));
  expect(responses.filter(({ ok }) => ok)).toHaveLength(256);
  expect(await (await call("a", WATCH)).text()).toContain("raise its limit on open files");
  expect(side.events.filter((event) => event === "sidecar_limit_reached")).toHaveLength(1);
  expect([(await call("a")).status, (await call("a", "/v1/kv/b")).status]).toEqual([200, 200]);
  await responses[0]!.body!.cancel();
  expect((await call("a", WATCH)).status).toBe(200);
});

test("the results of a batch stay with the node until they are read, and unread ones have a limit", async () => {
  let takenBytes = 0;
  const piece = utf8(`{"status":200,"value":"${"v".repeat(MIB / 16)}"},`);
  const results = (): ReadableStream => {
    let leftCount = 256;
    return new ReadableStream({
      start: (out) => out.enqueue(utf8('{"results":[')),
      pull(out) {
        takenBytes += piece.length;
        if (leftCount-- > 0) return out.enqueue(piece);
        out.enqueue(utf8('{"status":204}]}\n'));
        out.close();
      },
    });
  };
  const { side, call, many } = start(() => respond(results()), { descriptorsMax: 64 });
  const unread = await Promise.all(many(8, "a", "/v1/batch", "POST"));
  expect(takenBytes).toBeLessThan(8 * MIB);
  const refused = await call("a", "/v1/batch", "POST");
  expect(await problemIn(refused)).toEqual([503, "overloaded", "safe", "sidecar"]);
  expect(side.events).toContain("sidecar_limit_reached");
  expect(await unread[0]!.json()).toHaveProperty("results.length", 257);
  expect((await call("a", "/v1/batch", "POST")).status).toBe(200);
});

test.each([1, 7, 100_000, MIB])(
  "unknown outcomes are marked in results that come in pieces of %i bytes",
  async (bytes) => {
    const long = "é".repeat(bytes > 7 ? WHOLE_ANSWER_BYTES_MAX : 1);
    const values = [
      '{"status":200,"value":"}]\\\\\\"{\\\\"}',
      `{"status":200,"value":{"problem":[{"n":12345678901234567890}],"text":"${long}"}}`,
    ];
    const failed = '{"status":412,"problem":{"code":"precondition-failed","detail":"no"}}';
    const whole = utf8(`{"results":[${values},${failed},${failed}]}\n`);
    const pieces = Array.from({ length: Math.ceil(whole.length / bytes) }, (_, at) =>
      whole.subarray(at * bytes, (at + 1) * bytes),
    );
    const answer = { status: 200, headers: new Headers(), body: ReadableStream.from(pieces) };
    const { body } = withUnknownOutcomes(answer, (index) => index === 3, "no");
    const text = utf8Text(joinBytes(await Array.fromAsync(body as ReadableStream<Uint8Array>)))!;
    expect(text).toStartWith(`{"results":[${values},${failed},`);
    expect(JSON.parse(text).results[3]).toMatchObject({
      status: 504,
      problem: { code: "write-indeterminate", retry: "no" },
    });
  },
);
