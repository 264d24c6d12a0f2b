/**
 * Runtimes and proxies may repeat PUT and DELETE when a kept connection breaks (RFC 9110, section 9.2.2), also where the client sends once.
 * The server here answers one request on a connection and hangs up on the next.
 */
// Needs real time.
import { expect, test } from "bun:test";
import { HutchClient } from "../../src/client/index.ts";

const ANSWER = "HTTP/1.1 204 No Content\r\nX-Node: n1\r\n\r\n";

/** @param arrived gets the head of each request */
const hangingUp = (arrived: string[]) =>
  Bun.listen<{ count: number }>({
    hostname: "127.0.0.1",
    port: 0,
    socket: {
      open: (socket) => void (socket.data = { count: 0 }),
      data(socket, bytes) {
        const text = bytes.toString("latin1");
        // A body that comes by itself.
        if (!text.includes("\r\n\r\n")) return;
        arrived.push(text);
        if (++socket.data.count === 1) socket.write(ANSWER);
        else socket.terminate();
      },
    },
  });

const keyIn = (head: string): string => /^idempotency-key: (\S+)/im.exec(head)?.[1] ?? "";

test.each<[string, (client: HutchClient) => Promise<unknown>]>([
  ["PUT", (client) => client.bucket("demo").put("k", 1)],
  ["DELETE", (client) => client.bucket("demo").delete("k")],
])("%s with retries: 0 arrives again under the same key", async (method, write) => {
  const arrived: string[] = [];
  const server = hangingUp(arrived);
  try {
    const client = new HutchClient({ urls: [`http://127.0.0.1:${server.port}`], retries: 0 });
    // The first write to an address has a connection of its own.
    for (let count = 0; count < 3; count++) await write(client);
  } finally {
    server.stop(true);
  }
  expect(arrived.map((head) => head.split(" ")[0])).toEqual(Array(4).fill(method));
  const [, first, second, again] = arrived.map(keyIn);
  expect(second).toMatch(/^\w{16,}$/);
  expect([again, first === second]).toEqual([second!, false]);
});

test.each<[string, (client: HutchClient) => Promise<unknown>]>([
  ["PUT", (client) => client.bucket("demo").put("k", 1, { ifNoneMatch: "*" })],
  ["DELETE", (client) => client.bucket("demo").delete("k", { ifMatch: '"v"' })],
])("a conditional %s, which a cache would not recognise, arrives once", async (_, write) => {
  for (const own of [{}, { fetch: (url: string, init: RequestInit) => fetch(url, init) }]) {
    const arrived: string[] = [];
    const server = hangingUp(arrived);
    try {
      const urls = [`http://127.0.0.1:${server.port}`];
      const client = new HutchClient({ urls, retries: 0, ...own });
      const outcomes: unknown[] = [];
      for (let count = 0; count < 4; count++) {
        // It leaves a kept connection, unless it gets the one that the last write has left.
        await (await fetch(urls[0]!)).bytes();
        outcomes.push(
          await write(client).then(
            () => "done",
            (error) => error.retry,
          ),
        );
      }
      const keys = arrived.map(keyIn).filter(Boolean);
      expect([keys.length, new Set(keys).size]).toEqual([4, 4]);
      expect(outcomes).toEqual(
        Array(4).fill("fetch" in own ? "done" : "safe-with-idempotency-key"),
      );
    } finally {
      server.stop(true);
    }
  }
});

test("an upload lifts Bun's limit of five minutes", async () => {
  const sent: RequestInit[] = [];
  const fetch = async (_: string, init: RequestInit) => {
    sent.push(init);
    return new Response(null, { status: 204, headers: { "X-Node": "n1" } });
  };
  await new HutchClient({ urls: ["http://n1"], fetch }).bucket("demo").upload("k", new Blob(["v"]));
  expect(sent).toMatchObject([{ timeout: false }]);
});

test("a failed write of a batch is not called safe after an attempt without a response", async () => {
  const problem = { code: "unavailable", detail: "away", retry: "safe" };
  const refusal = () =>
    Response.json({ results: [{ status: 503, problem }] }, { headers: { "X-Node": "n1" } });
  const cut = () => Promise.reject(new TypeError("the connection broke"));
  const emptyImport = () => Response.json({ imported: 0 }, { headers: { "X-Node": "n1" } });
  const answers = [refusal, cut, emptyImport, refusal];
  const client = new HutchClient({ urls: ["http://n1"], fetch: async () => answers.shift()!() });
  for (const retry of ["safe", "safe-with-idempotency-key"])
    expect(await client.bucket("demo").batch([{ op: "delete", key: "k" }])).toMatchObject([
      { error: { retry, idempotencyKey: expect.stringMatching(/./) } },
    ]);
});

test("only the first attempt of an increment says that it is the first, and not with the caller's key", async () => {
  const marks: unknown[] = [];
  const fetch = async (_: string, { headers }: RequestInit) => {
    if (marks.push(headers["X-Attempt"]) === 1) throw new TypeError("the connection broke");
    return Response.json(1, { headers: { "X-Node": "n1" } });
  };
  const bucket = new HutchClient({ urls: ["http://n1"], fetch }).bucket("demo");
  await bucket.patch("k", { increment: 1 });
  await bucket.patch("k", { increment: 1 }, { idempotencyKey: "own" });
  // The second request asks for the kind of the bucket.
  expect(marks).toEqual(["first", undefined, undefined, undefined]);
});
