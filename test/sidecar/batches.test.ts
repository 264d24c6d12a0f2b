/** While a node is busy, a sidecar sends the calls of one token in batches. The node is the real application. */
// Needs real time.
import { expect, test } from "bun:test";
import { utf8 } from "../../src/base/bytes.ts";
import { type ItemHead, decodeGroup } from "../../src/base/encoding/batch-groups.ts";
import { sidecarPlatform } from "../../src/cli/sidecar/run-sidecar.ts";
import { silentLogger } from "../../src/ports/logger.ts";
import { GRACE_MS } from "../../src/sidecar/limits.ts";
import type { SidecarPlatform } from "../../src/sidecar/nodes.ts";
import { fixture } from "../http/fixture.ts";
import { MockCluster, NEVER, soon, startSidecar, stopAfterEach } from "./mocks.ts";

stopAfterEach();

const KEYS = "/v1/kv/demo";
/** These differ between any two responses, or belong to the connection. */
const PASSING = /^(?:x-request-id|server-timing|content-length|date)$/;

type Call = readonly [line: string, headers?: Record<string, string>, body?: string];

interface Seen {
  readonly request: Request;
  /** Empty for a request that came alone. */
  readonly items: readonly ItemHead[];
}

/** Each token has enough reads and writes in flight that its next ones are gathered. */
async function startBusy(tokens: readonly string[] = ["a"]) {
  const [node, { urls }] = [await fixture(), new MockCluster(1)];
  const [seen, turnEnds] = [[] as Seen[], [] as (() => void)[]];
  const state = { onBatch: (): Promise<void> | void => undefined };
  const platform: SidecarPlatform = {
    ...sidecarPlatform(urls, "", silentLogger),
    preventResend: undefined,
    atEndOfTurn: (run) => void turnEnds.push(run),
    // Time stands still, and only the grace of a write ends.
    nowMs: () => 0,
    alarm: (ms, ring) => (ms === GRACE_MS && setTimeout(ring, 0), () => undefined),
    random: () => 0,
    // The ring is not read. It would come from a mock, whose response says that the node takes no batches.
    send: () => NEVER,
    async sendEncoded(url, init) {
      if (url.endsWith("/busy")) return NEVER;
      const isBatch = url.endsWith("/v1/batch");
      const request = new Request(url, init);
      const items = isBatch ? (decodeGroup(init.body as Uint8Array)!.heads as ItemHead[]) : [];
      seen.push({ request, items });
      if (isBatch) await state.onBatch();
      return node.app.fetch(request);
    },
  };
  const { sidecar } = startSidecar(urls, { platform });
  const call = async ([line, given, text]: Call, signal?: AbortSignal): Promise<Response> => {
    const [method, key] = line.split(" ") as [string, string];
    const body = text === undefined ? null : utf8(text);
    const length = body && { "Content-Length": `${body.length}` };
    const init = { method, body, headers: { Authorization: "a", ...length, ...given } };
    return sidecar.answer(
      new Request(`http://localhost${KEYS}/${key}`, { ...init, signal: signal ?? null }),
    );
  };
  await call(["GET first"]);
  for (const Authorization of tokens)
    for (const line of ["GET busy", ...Array<string>(4).fill("DELETE busy")])
      void call([line, { Authorization }]);
  const endTurn = async (): Promise<void> => {
    // The calls reach the transport without any I/O.
    await new Promise(setImmediate);
    for (const run of turnEnds.splice(0)) run();
  };
  const together = async (calls: readonly Call[]): Promise<Response[]> => {
    seen.length = 0;
    const responses = calls.map((each) => call(each));
    await endTurn();
    return Promise.all(responses);
  };
  return { node, seen, state, call, endTurn, together };
}

async function shown(response: Response): Promise<unknown[]> {
  const headers = [...response.headers].filter(([name]) => !PASSING.test(name));
  const body = (await response.text()).replace(/"requestId":"[^"]*"/, "");
  return [response.status, headers, body];
}

test("a call gets from a batch what it gets from the node", async () => {
  const { node, seen, together } = await startBusy();
  const writes = await together([
    [
      "PUT text",
      { "Content-Type": "text/plain", "X-Meta-Name": "caf\xc3\xa9", "X-TTL": "1h" },
      "value",
    ],
    ["PUT empty"],
    ["PUT refused", { "X-TTL": "soon" }, "value"],
    ["DELETE absent"],
  ]);
  expect(writes.map(({ status }) => status)).toEqual([204, 204, 400, 204]);
  expect(seen.map(({ items }) => items.length)).toEqual([4]);
  await node.send(`PUT ${KEYS}/long`, "v".repeat(100_000));
  const reads: Call[] = [
    ["GET text"],
    ["GET text", { "If-None-Match": writes[0]!.headers.get("ETag")! }],
    ["GET text", { Range: "bytes=1-2" }],
    ["GET text", { "X-Consistency": "most" }],
    ["GET empty"],
    ["GET absent"],
    ["GET long"],
  ];
  const responses = await together(reads);
  expect(seen.map(({ items }) => items.length)).toEqual([reads.length, 0]);
  for (const [at, [line, headers]] of reads.entries())
    expect(await shown(responses[at]!)).toEqual(
      await shown(await node.send(line.replace(" ", ` ${KEYS}/`), undefined, headers)),
    );
});

test("a batch has the calls of one token", async () => {
  const { seen, together } = await startBusy(["a", "b"]);
  await together([..."abab"].map((token) => [`PUT ${token}`, { Authorization: token }, "v"]));
  expect(
    seen.map(({ request, items }) => [
      request.headers.get("Authorization"),
      ...items.map(({ path }) => path),
    ]),
  ).toEqual([..."ab"].map((token) => [token, `${KEYS}/${token}`, `${KEYS}/${token}`]));
});

test.each<Call>([
  ["PATCH k", { "Content-Type": "application/json" }, '{"increment":1}'],
  ["PUT k", { "If-None-Match": "*" }, "v"],
  ["PUT k", { "X-Timeout": "5s" }, "v"],
  ["DELETE k", { "Content-Type": "application/json" }, "{}"],
  ["GET k?consistency=one", {}, undefined],
  ["HEAD k", {}, undefined],
  ["GET k", { Authorization: "a".repeat(513) }, undefined],
])("%s goes alone (%#)", async (...call) => {
  const { seen, together } = await startBusy([call[1]?.["Authorization"] ?? "a"]);
  await together([call, call]);
  expect(seen.map(({ items }) => items.length)).toEqual([0, 0]);
});

test("a node sees that the caller of a write has left its batch, and the others are repeated", async () => {
  const { seen, state, call, endTurn } = await startBusy();
  state.onBatch = () => NEVER;
  seen.length = 0;
  const caller = new AbortController();
  void call(["PUT left", {}, "v"], caller.signal);
  // More than the retry budget has.
  const others = Array.from({ length: 40 }, (_, at) => call([`PUT k${at}`, {}, "v"]));
  await endTurn();
  await soon("the batch", () => seen.length === 1);
  caller.abort();
  await soon("its end", () => seen[0]!.request.signal.aborted);
  expect((await Promise.all(others)).filter(({ ok }) => ok)).toHaveLength(others.length);
  expect(
    seen
      .slice(1)
      .map(({ request: { headers } }) => [
        headers.get("Idempotency-Key"),
        headers.get("X-Attempt"),
      ]),
  ).toEqual(seen[0]!.items.slice(1).map(({ headers }) => [headers["idempotency-key"]!, null]));
});

test("the calls of a batch whose connection broke are repeated alone", async () => {
  const { seen, state, together } = await startBusy();
  state.onBatch = () => Promise.reject(new Error("the connection was closed"));
  const responses = await together([
    ["PUT a", {}, "v"],
    ["PUT b", {}, "v"],
  ]);
  expect(responses.map(({ status }) => status)).toEqual([204, 204]);
  expect(seen.map(({ request }) => request.method)).toEqual(["POST", "PUT", "PUT"]);
  expect(seen.map(({ request }) => request.headers.has("X-Attempt"))).not.toContain(true);
});
