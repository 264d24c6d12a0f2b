/** Striping of a link over several HTTP/2 streams, on real sockets. */
// Needs real time.
import { afterAll, describe, expect, test } from "bun:test";
import { randomBytes as nodeRandomBytes } from "node:crypto";
import { once } from "node:events";
import * as http2 from "node:http2";
import type { AddressInfo } from "node:net";
import { framesOf, MessageReader } from "../../src/bun/transport/peer-frames.ts";
import {
  CAN_SEND_STRIPES,
  STRIPE_BYTES,
  STRIPED_STREAMS,
} from "../../src/bun/transport/transport-stripes.ts";
import { bunPeers } from "./bun-peers.ts";
import { bytesOf, Heard } from "./peer-world.ts";
import { testUnless } from "../harness/skips.ts";

const MIB = 2 ** 20;
const OFFER = { "hutch-stripes": "1" };
const peers = bunPeers();
const cleanups: (() => void)[] = [];
afterAll(async () => {
  for (const cleanup of cleanups) cleanup();
  await peers.closeAll();
});

const randomBytes = (length: number): Uint8Array => new Uint8Array(nodeRandomBytes(length));
const wireOf = (messages: readonly Uint8Array[]): Buffer => Buffer.concat(framesOf(messages));
const hashesOf = (messages: readonly Uint8Array[]) => messages.map((each) => Bun.hash(each));

async function listening() {
  const { address, transport } = await peers.bind();
  const answerer = new Heard();
  transport.onConnect((hello) => ({ kind: "accepted", hello, open: answerer.open }));
  return { address, answerer };
}

async function connected(address: string): Promise<Heard> {
  const asker = new Heard();
  await (await peers.bind()).transport.connect(address, bytesOf("hello"), 2000, asker.open);
  return asker;
}

async function headersOf(stream: http2.ClientHttp2Stream): Promise<http2.IncomingHttpHeaders> {
  return (await once(stream, "response"))[0];
}

/** A connecting side whose streams the test drives. */
async function rawClient(offer: Record<string, string>) {
  const { address, answerer } = await listening();
  const session = http2.connect(`http://${address}`, { maxSessionMemory: 100 });
  cleanups.push(() => session.destroy());
  const post = (path: string, headers: http2.OutgoingHttpHeaders) =>
    session
      .request({ ":method": "POST", ":path": path, ...headers }, { endStream: false })
      // The tests reset streams on purpose.
      .on("error", () => undefined);
  const first = post("/hutch/peer/1", { "hutch-hello": "aGVsbG8", ...offer });
  const token = (await headersOf(first))["hutch-link-token"];
  const further = (index: number | string, shown = token) =>
    post("/hutch/peer/1/stream", { "hutch-link-token": shown, "hutch-stream": index });
  return { answerer, first, token, further };
}

/** An accepting side whose further streams the test handles. It returns the messages of the first stream. */
async function rawServer(
  headers: Record<string, string>,
  onFurther: (stream: http2.ServerHttp2Stream) => void,
) {
  const messages: Uint8Array[] = [];
  const server = http2.createServer();
  server.on("stream", (stream: http2.ServerHttp2Stream, request) => {
    // The tests reset streams on purpose.
    stream.on("error", () => undefined);
    if (request[":path"] !== "/hutch/peer/1") return onFurther(stream);
    const reader = new MessageReader((message) => messages.push(message));
    stream.on("data", (chunk: Uint8Array) => reader.take(chunk));
    stream.respond({ ":status": 200, ...headers });
    stream.write(wireOf([bytesOf("hello")]));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  cleanups.push(() => server.close());
  return {
    messages,
    asker: await connected(`127.0.0.1:${(server.address() as AddressInfo).port}`),
  };
}

describe("a striped link", () => {
  test("messages arrive whole and in order, wherever the stripes cut them", async () => {
    const { address, answerer } = await listening();
    const asker = await connected(address);
    // The first message ends with its stripe, and the second leaves half a length prefix in the next one.
    const edges = [STRIPE_BYTES - 4, STRIPE_BYTES - 6, 0, 1, 40 * MIB];
    const mixed = Array.from({ length: 400 }, (_, i) => (i * 7919) % (i % 5 === 0 ? 400_000 : 900));
    const messages = [...edges, ...mixed].map(randomBytes);
    const hashes = hashesOf(messages);
    for (const message of messages) asker.link.send(message);
    await peers.until(() => answerer.messages.length === hashes.length);
    expect(hashesOf(answerer.messages)).toEqual(hashes);
    await peers.until(() => asker.link.bufferedBytes === 0);
    expect([asker.endings, answerer.endings]).toEqual([[], []]);
  });

  test("stripes that arrive in reverse order are put in order", async () => {
    const { answerer, first, further } = await rawClient(OFFER);
    const messages = Array.from({ length: 20 }, () => randomBytes(100_000));
    const wire = wireOf(messages);
    for (let index = STRIPED_STREAMS - 1; index >= 0; index--) {
      const stripe = wire.subarray(index * STRIPE_BYTES, (index + 1) * STRIPE_BYTES);
      await new Promise((taken) => (index === 0 ? first : further(index)).write(stripe, taken));
    }
    await peers.until(() => answerer.messages.length === messages.length);
    expect(hashesOf(answerer.messages)).toEqual(hashesOf(messages));
  });

  testUnless(CAN_SEND_STRIPES ? undefined : "needs Bun 1.5.0")(
    "flow control stops streams that run ahead, and they block no other stream",
    async () => {
      const { answerer, first, further } = await rawClient(OFFER);
      const takenBytes = Array.from({ length: STRIPED_STREAMS - 1 }, () => 0);
      for (const index of takenBytes.keys()) {
        const stream = further(index + 1);
        const write = (): void =>
          void stream.write(Buffer.alloc(STRIPE_BYTES), (error) => {
            if (!error && (takenBytes[index]! += STRIPE_BYTES) < 8 * MIB) write();
          });
        write();
      }
      await peers.until(() => Math.min(...takenBytes) >= MIB / 2);
      await peers.pass(400);
      expect(Math.max(...takenBytes)).toBeLessThanOrEqual(3 * MIB);
      first.write(wireOf([randomBytes(STRIPE_BYTES - 5)]));
      await peers.until(() => answerer.messages.length === 1);
    },
  );

  test("a reset stream ends the link on the accepting side, also out of turn", async () => {
    const { answerer, further } = await rawClient(OFFER);
    const stream = further(5);
    await new Promise((taken) => stream.write(Buffer.alloc(STRIPE_BYTES), taken));
    stream.destroy(new Error("reset by the test"));
    await peers.until(() => answerer.endings.length > 0);
    expect(answerer.endings).toEqual(["the peer has gone"]);
  });

  test.each([
    ["reset", (stream: http2.ServerHttp2Stream) => stream.destroy(new Error("reset by the test"))],
    ["refused", (stream: http2.ServerHttp2Stream) => stream.respond({ ":status": 400 })],
  ])("a %s stream ends the link on the connecting side", async (_, onFurther) => {
    const { asker } = await rawServer({ "hutch-link-token": "token" }, onFurther);
    asker.link.send(randomBytes(MIB));
    await peers.until(() => !asker.link.isOpen);
    expect(asker.endings).toHaveLength(1);
  });

  test("the last message of an accepting side that closes arrives before the end", async () => {
    const { address, answerer } = await listening();
    answerer.onMessage = (_, link) => {
      link.send(new Uint8Array(20 * MIB));
      link.close();
    };
    const asker = await connected(address);
    asker.link.send(randomBytes(3 * MIB));
    await peers.until(() => asker.endings.length > 0);
    expect(asker.messages.map(({ length }) => length)).toEqual([20 * MIB]);
  });

  test("a stream needs the token of an open link and a free index", async () => {
    const { answerer, first, further } = await rawClient(OFFER);
    const statusOf = async (stream: http2.ClientHttp2Stream) =>
      Number((await headersOf(stream))[":status"]);
    expect(await statusOf(further(1, crypto.randomUUID()))).toBe(410);
    const attached = statusOf(further(1));
    for (const index of [0, 1, -1, 1.5, STRIPED_STREAMS, "x"]) {
      expect(await statusOf(further(index))).toBe(400);
    }
    first.write(wireOf([bytesOf("still here")]));
    await peers.until(() => answerer.messages.length === 1);
    answerer.link.close();
    expect(await attached).toBe(410);
    expect(await statusOf(further(2))).toBe(410);
  });
});

describe("a peer without striping", () => {
  test.each([{}, { "hutch-stripes": "2" }])(
    "connects with %j and sends on one stream",
    async (offer) => {
      const { answerer, first, token } = await rawClient(offer);
      const message = randomBytes(3 * MIB);
      first.write(wireOf([message]));
      await peers.until(() => answerer.messages.length === 1);
      expect([token, hashesOf(answerer.messages)]).toEqual([undefined, hashesOf([message])]);
    },
  );

  test("accepts a link and is never asked for a further stream", async () => {
    let furtherCount = 0;
    const { asker, messages } = await rawServer({}, () => furtherCount++);
    const message = randomBytes(3 * MIB);
    const hashes = hashesOf([message]);
    asker.link.send(message);
    await peers.until(() => messages.length === 1);
    expect([furtherCount, hashesOf(messages)]).toEqual([0, hashes]);
  });
});
