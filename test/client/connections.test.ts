/** The client on real connections, against a server that responds with given bytes. */
// Needs real time.
import { afterEach, expect, spyOn, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { type Socket, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { HutchClient, type HutchClientOptions, text } from "../../src/client/index.ts";

const head = (status: string, ...lines: string[]) =>
  [`HTTP/1.1 ${status}`, "X-Node: n1", ...lines, "", ""].join("\r\n");
const zipped = Buffer.from(Bun.gzipSync("hello")).toString("latin1");
const HELLO = `${head("200 OK", "Content-Length: 5")}hello`;

const RESPONSES = {
  "a length": HELLO,
  chunks: `${head("200 OK", "Transfer-Encoding: chunked")}2;x=y\r\nhe\r\n3\r\nllo\r\n0\r\nTrailer: t\r\n\r\n`,
  "the end of the connection": `${head("200 OK", "Connection: close")}hello`,
  "an interim response": `HTTP/1.1 103 Early Hints\r\n\r\n${HELLO}`,
  gzip: `${head("200 OK", "Content-Encoding: gzip", `Content-Length: ${zipped.length}`)}${zipped}`,
  "metadata in UTF-8": `${head("200 OK", "x-meta-by:  voil\xc3\xa0", "content-LENGTH:5")}hello`,
};

const stops: (() => void)[] = [];
afterEach(() => stops.splice(0).forEach((stop) => stop()));

/** Responds to each request with the same bytes. */
async function serving(response: string, path?: string) {
  const seen = { sockets: [] as Socket[], requests: [] as string[] };
  const server = createServer((socket) => {
    seen.sockets.push(socket);
    socket.on("error", () => socket.destroy());
    socket.on("data", (request) => {
      seen.requests.push(`${request}`);
      socket.write(response, "latin1");
      if (response.includes("Connection: close")) socket.end();
    });
  });
  await new Promise<void>((resolve) =>
    server.listen(path ?? { host: "127.0.0.1", port: 0 }, resolve),
  );
  stops.push(() => (seen.sockets.forEach((socket) => socket.destroy()), server.close()));
  const url = path
    ? `unix:${path}`
    : `http://127.0.0.1:${(server.address() as AddressInfo).port}/behind`;
  const bucketOf = (options: Partial<HutchClientOptions> = {}) =>
    new HutchClient({ urls: [url], retries: 0, ...options }).bucket("b", { codec: text() });
  return { seen, bucketOf };
}

test.each(Object.entries(RESPONSES))("a response with %s is read", async (_, response) => {
  const { seen, bucketOf } = await serving(response);
  const own = bucketOf();
  const expected = await bucketOf({ fetch }).getEntry("k");
  expect(expected).toMatchObject({ value: "hello" });
  for (let i = 0; i < 3; i++) expect(await own.getEntry("k")).toEqual(expected);
  expect(seen.requests[1]).toStartWith("GET /behind/v1/kv/b/k HTTP/1.1\r\n");
  expect(seen.sockets).toHaveLength(response.includes("close") ? 4 : 1);
});

test("a header with a line break is refused, and never sent", async () => {
  const { seen, bucketOf } = await serving(head("204 No Content"));
  await expect(bucketOf().put("k", "v", { metadata: { a: "1\r\nX-TTL: 1" } })).rejects.toThrow();
  expect(seen.requests).toEqual([]);
});

test("a replaced global fetch gets the requests", async () => {
  const { seen, bucketOf } = await serving(HELLO);
  const [before, original] = [bucketOf(), globalThis.fetch];
  globalThis.fetch = (async () => new Response("mock", { headers: { "X-Node": "n1" } })) as never;
  stops.push(() => (globalThis.fetch = original));
  expect([await before.get("k"), await bucketOf().get("k"), seen.requests]).toEqual([
    "mock",
    "mock",
    [],
  ]);
});

test("a spy on the global fetch gets the requests", async () => {
  const { seen, bucketOf } = await serving(HELLO);
  const spy = spyOn(globalThis, "fetch").mockResolvedValue(
    new Response("spy", { headers: { "X-Node": "n1" } }),
  );
  stops.push(() => spy.mockRestore());
  expect([await bucketOf().get("k"), seen.requests]).toEqual(["spy", []]);
});

test("clients share their idle connections", async () => {
  const { seen, bucketOf } = await serving(HELLO);
  for (let i = 0; i < 5; i++) await bucketOf().get("k");
  expect(seen.sockets).toHaveLength(1);
});

test("a connection whose request was abandoned is closed, so that its response reaches no other call", async () => {
  const { seen, bucketOf } = await serving(HELLO.slice(0, -1));
  const bucket = bucketOf();
  for (let i = 0; i < 2; i++)
    await expect(bucket.get("k", { timeoutMs: 200 })).rejects.toMatchObject({
      code: "read-timeout",
    });
  while (seen.sockets.length < 2 || !seen.sockets.every(({ readable }) => !readable))
    await Bun.sleep(5);
});

test.each([
  ["is cut short", `${head("200 OK", "Content-Length: 9", "Connection: close")}hello`],
  ["is not HTTP", "-ERR unknown command\r\n\r\n"],
  ["has an invalid length", `${head("200 OK", "Content-Length: -5")}hello`],
])("a response that %s is an error", async (_, response) => {
  const { bucketOf } = await serving(response);
  await expect(bucketOf().get("k")).rejects.toMatchObject({ code: "node-unreachable" });
});

test("a Unix socket takes small and other requests, and a missing one is named", async () => {
  const folder = mkdtempSync(join(tmpdir(), "hutch-socket-"));
  stops.push(() => rmSync(folder, { recursive: true }));
  const { bucketOf } = await serving(HELLO, join(folder, "a b.sock"));
  expect(await bucketOf().get("k")).toBe("hello");
  expect(await new Response((await bucketOf().download("k"))!.stream).text()).toBe("hello");
  const missing = new HutchClient({ urls: [`unix:${folder}/none`], retries: 0 }).bucket("b");
  for (const write of [() => missing.put("k", 1), () => missing.add(1)])
    await expect(write()).rejects.toMatchObject({
      retry: "safe",
      message: expect.stringContaining(`unix:${folder}/none`),
    });
});
