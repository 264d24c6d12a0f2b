/** Asynchronous responses of medium size travel as streams (`late-body.ts`), which no client may notice. */
// Needs real time.
import { afterAll, expect, test } from "bun:test";
import { once } from "node:events";
import { connect } from "node:net";
import { Prng } from "../../../src/base/prng.ts";
import { Site } from "../../backup/fixture.ts";

const site = new Site();
const cluster = await site.cluster("nodes");
afterAll(() => site[Symbol.asyncDispose]());

async function stored(length: number) {
  const [url, value] = [cluster.key(0, "b", `${length}`), new Prng(`${length}`).bytes(length)];
  expect((await fetch(url, { method: "PUT", body: value })).status).toBe(204);
  return { url, value };
}

test.each([15_359, 15_360, 100_000, 524_288, 524_289])(
  "%d bytes arrive with their length",
  async (length) => {
    const { url, value } = await stored(length);
    for (const first of [0, 7]) {
      const response = await fetch(url, {
        headers: first === 0 ? {} : { Range: `bytes=${first}-` },
      });
      expect(response.headers.get("Content-Length")).toBe(`${length - first}`);
      expect(await response.bytes()).toEqual(value.subarray(first));
    }
  },
);

test("the length of a text counts its bytes", async () => {
  const body = "€".repeat(20_000);
  await fetch(cluster.key(0, "texts", "k"), { method: "PUT", body });
  const response = await fetch(`${cluster.url(0)}/v1/kv/texts?values=1`);
  const text = await response.text();
  expect(JSON.parse(text).keys[0].value).toBe(body);
  expect(response.headers.get("Content-Length")).toBe(`${Buffer.byteLength(text)}`);
});

test("a client that reads only when its socket is full gets every response whole", async () => {
  const { url, value } = await stored(500_000);
  const { hostname, host, port, pathname } = new URL(url);
  const request = (more = "") => `GET ${pathname} HTTP/1.1\r\nHost: ${host}\r\n${more}\r\n`;
  const socket = connect(Number(port), hostname).pause();
  await once(socket, "connect");
  socket.write(request().repeat(39) + request("Connection: close\r\n"));
  await Bun.sleep(500);
  const received = Buffer.concat(await Array.fromAsync(socket)).toString("latin1");
  const heads = received.split(Buffer.from(value).toString("latin1"));
  expect(heads.map((head) => /^HTTP.1.1 200[^]*Length: 500000\r\n/.test(head))).toEqual([
    ...Array(40).fill(true),
    false,
  ]);
});
