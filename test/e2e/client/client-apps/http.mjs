/** The corners of HTTP, which are the same on a port, on a socket and with an authority. */
import assert from "node:assert/strict";
import { brotliCompressSync, deflateRawSync, deflateSync, gzipSync } from "node:zlib";
import { bytes } from "hutch/client";
import { ONE, bucketOf, clientOf, serve } from "./tools.mjs";

const refusal = (status) => `HTTP/1.1 ${status}\r\nConnection: close\r\nContent-Length: 0\r\n\r\n`;

export const scenes = {
  async "values are read in every encoding that fetch reads"(given) {
    const bucket = clientOf(given).bucket(given.name, { codec: bytes() });
    const both = brotliCompressSync(gzipSync("text"));
    const [read, wanted] = [{}, {}];
    for (const [key, contentEncoding, stored, value] of [
      ["deflate", "deflate", deflateSync("text"), "text"],
      ["raw deflate", "deflate", deflateRawSync("text"), "text"],
      ["empty gzip", "gzip", new Uint8Array(), ""],
      ["br", "br", brotliCompressSync("text"), "text"],
      // The `fetch` of Bun returns such a value as it is stored.
      ["two encodings", "gzip, br", both, process.versions.bun ? both.toString("latin1") : "text"],
    ]) {
      await bucket.upload(key, stored, { contentEncoding });
      read[key] = await bucket.get(key).then((got) => Buffer.from(got).toString("latin1"), String);
      wanted[key] = value;
    }
    assert.deepEqual(read, wanted);
  },

  async "a gateway that demands User-Agent is satisfied"(given) {
    const gateway = await serve(given, (head, socket) =>
      socket.write(/^user-agent: \S/im.test(head) ? ONE : refusal("403 Forbidden")),
    );
    assert.equal(await bucketOf(gateway).get("k"), 1);
  },

  async "a response with two different Content-Length fields is not believed"(given) {
    const response =
      "HTTP/1.1 200 OK\r\nX-Node: mock\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\n12";
    const server = await serve(given, (_, socket) => socket.write(response));
    await assert.rejects(bucketOf(server, { retries: 0 }).get("k"), { code: "node-unreachable" });
  },

  async "HTTP 408 on a reused connection is retried"(given) {
    let refusedCount = 0;
    const server = await serve(given, (head, socket, earlierCount) => {
      if (earlierCount === 0 || refusedCount > 0)
        return socket.write(
          head.startsWith("GET") ? ONE : "HTTP/1.1 204 No Content\r\nX-Node: mock\r\n\r\n",
        );
      refusedCount++;
      socket.end(refusal("408 Request Timeout"));
    });
    const bucket = bucketOf(server);
    for (const call of ["get", "delete"]) {
      refusedCount = 0;
      for (let i = 0; i < 10; i++) await bucket[call]("k");
      assert.equal(refusedCount, 1, "No connection was reused");
    }
  },
};
