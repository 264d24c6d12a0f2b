/**
 * What a request makes of garbage. Processor time cannot be held by a test on a machine that others use; objects can: code that wraps a parameter once more, or
 * makes a function async, sees it here. The bounds leave a third for what the runtime does differently from version to version.
 */
// Needs real time.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { objectsOf } from "../../bench/support/heap-objects.ts";
import { type LocalNodes, startLocalNodes } from "../../bench/support/local-nodes.ts";
import { PauseGuard } from "../../src/cluster/membership/pause-guard.ts";

const REQUESTS = 100;
const WARMUP_ROUNDS = 5;
const VALUE = new Uint8Array(100).fill(120);

let node: LocalNodes;
const afterStall = Object.getOwnPropertyDescriptor(PauseGuard.prototype, "isAfterStall");
beforeAll(async () => {
  // Counting a large heap stalls the node, whose next writes would then wait for news of their clients.
  Object.defineProperty(PauseGuard.prototype, "isAfterStall", { get: () => false });
  node = await startLocalNodes(1);
});
afterAll(() => {
  Object.defineProperty(PauseGuard.prototype, "isAfterStall", afterStall);
  return node.stop();
});

type Send = () => unknown;

let written = 0;
const put: Send = () => send(written++, { body: VALUE, headers: { "content-length": "100" } });

/** Each key once: what is asked for again and again has a way of its own. */
let read = 0;
const get: Send = () => send(read++, {});

function send(key: number, init: RequestInit): unknown {
  const method = init.body === undefined ? "GET" : "PUT";
  const request = new Request(`http://localhost/v1/kv/demo/key-${key}`, { ...init, method });
  return node.nodes[0]!.app.fetch(request);
}

/** Of one request, among others that are under way at the same time. */
async function objectsOfOne(one: Send): Promise<number> {
  const all = (): Promise<unknown> => Promise.all(Array.from({ length: REQUESTS }, one));
  for (let round = 0; round < WARMUP_ROUNDS; round++) await all();
  return (await objectsOf(all)) / REQUESTS;
}

const BOUNDS = { PUT: 170, GET: 55 } as const;

describe("objects of a request", () => {
  test("a PUT and a GET stay within their bounds", async () => {
    const made = { PUT: await objectsOfOne(put), GET: await objectsOfOne(get) };
    expect(made.PUT).toBeWithin(BOUNDS.PUT / 3, BOUNDS.PUT);
    expect(made.GET).toBeWithin(BOUNDS.GET / 3, BOUNDS.GET);
  });

  test("twice the objects are noticed", async () => {
    const twice = (one: Send) => () => Promise.all([one(), one()]);
    expect(await objectsOfOne(twice(put))).toBeGreaterThan(BOUNDS.PUT);
    expect(await objectsOfOne(twice(get))).toBeGreaterThan(BOUNDS.GET);
  });
});
