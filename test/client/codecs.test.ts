/** What is read can be written back: bytes come back equal, or the call fails. Nothing is replaced or dropped on the way. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import { utf8 } from "../../src/base/bytes.ts";
import { type Codec, HutchClient, ValueError, json, text } from "../../src/client/index.ts";
import { headerOfText, textOfHeader } from "../../src/client/wire/wire.ts";
import { type LocalNode, NODE_URL, startVirtualNode } from "./local-node.ts";

let node: LocalNode;
beforeAll(async () => {
  node = await startVirtualNode();
});
afterAll(() => node.close());
const bucketOf = <Value>(codec: Codec<Value>) =>
  new HutchClient({ urls: [NODE_URL], fetch: node.send }).bucket("codecs", { codec });

/** Often UTF-8, often nearly. */
const someBytes = fc.oneof(
  fc.uint8Array({ maxLength: 6 }),
  fc.string({ unit: "binary", maxLength: 6 }).map(utf8),
  fc.string({ maxLength: 4 }).map((end) => Uint8Array.of(0xef, 0xbb, 0xbf, ...utf8(end))),
);

/** `undefined` where the codec refuses to read. */
async function readAndWritten<Value>(
  codec: Codec<Value>,
  stored: Uint8Array,
): Promise<Uint8Array | undefined> {
  try {
    const written = await codec.encode(await codec.decode(stored));
    return typeof written === "string" ? utf8(written) : written;
  } catch (thrown) {
    expect(thrown).toBeInstanceOf(ValueError);
    return undefined;
  }
}

describe("bytes come back equal, or the call fails", () => {
  test("text()", async () => {
    await fc.assert(
      fc.asyncProperty(someBytes, async (stored) => {
        expect((await readAndWritten(text(), stored)) ?? stored).toEqual(stored);
      }),
    );
    expect(await readAndWritten(text(), utf8("\ufeffa"))).toEqual(utf8("\ufeffa"));
    expect(await readAndWritten(text(), Uint8Array.of(0x63, 0xe9))).toBeUndefined();
  });

  test("json(), where a text holds them; a mark before the JSON is no part of it", async () => {
    const plain = someBytes.map((all) =>
      all.filter((byte) => byte >= 32 && ![34, 92].includes(byte)),
    );
    await fc.assert(
      fc.asyncProperty(plain, async (inside) => {
        const stored = Uint8Array.of(34, ...inside, 34);
        expect((await readAndWritten(json(), stored)) ?? stored).toEqual(stored);
      }),
    );
    expect(await readAndWritten(json(), Uint8Array.of(34, 0xe9, 34))).toBeUndefined();
    expect(await readAndWritten(json(), utf8('\ufeff"a"'))).toEqual(utf8('"a"'));
  });

  test("metadata", () => {
    fc.assert(
      fc.property(someBytes, (stored) => {
        const header = Buffer.from(stored).toString("latin1");
        let read: string;
        try {
          read = textOfHeader(header);
        } catch (thrown) {
          expect(thrown).toBeInstanceOf(ValueError);
          return;
        }
        expect(headerOfText(read)).toBe(header);
      }),
    );
    expect(() => textOfHeader("caf\xe9")).toThrow(ValueError);
  });

  test("update() of what is not UTF-8 leaves it as it is", async () => {
    const stored = Uint8Array.of(34, 0x63, 0xe9, 34);
    const url = `${NODE_URL}/v1/kv/codecs/damaged`;
    await node.send(url, { method: "PUT", body: stored });
    await expect(bucketOf(json<string>()).update("damaged", (now) => `${now}!`)).rejects.toThrow(
      "Cannot read the value as JSON: it is not UTF-8",
    );
    const answer = await node.send(url, { method: "GET" });
    expect(new Uint8Array(await answer.arrayBuffer())).toEqual(stored);
  });
});

test("half a surrogate pair is refused wherever UTF-8 would have to say it", async () => {
  const [half, before] = ["a\ud800", node.lines.length];
  const bucket = bucketOf(text());
  const calls: (() => Promise<unknown>)[] = [
    () => bucket.put("k", half),
    () => bucket.add(half),
    () => bucket.put("k", "v", { metadata: { half } }),
    () => bucket.get(half),
    () => bucket.get(`../${half}`),
    () => bucket.list({ prefix: half }),
    () => bucket.batch([{ op: "put", key: "k", value: half }]),
    () => bucket.batch([{ op: "get", key: half }]),
  ];
  for (const call of calls) await expect(call()).rejects.toMatchObject({ code: "bad-value" });
  expect(node.lines.slice(before)).toEqual([]);
});

test("where a runtime has header values as text, metadata are that text", () => {
  const { Headers: own } = globalThis;
  // As in Workers, which take any character there and send it as UTF-8.
  globalThis.Headers = class {
    has = () => true;
  } as unknown as typeof Headers;
  try {
    expect([headerOfText("Zoë 日"), textOfHeader("Zoë 日"), textOfHeader("Zoë")]).toEqual([
      "Zoë 日",
      "Zoë 日",
      "Zoë",
    ]);
    // What was written there as one character for each byte is read as before.
    expect(textOfHeader(Buffer.from("Zoë").toString("latin1"))).toBe("Zoë");
  } finally {
    globalThis.Headers = own;
  }
});
