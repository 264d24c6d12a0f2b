/** A client that sends a batch on a real socket, and closes it without reading the response. */
// Needs real time.
import { afterAll, expect, test } from "bun:test";
import { once } from "node:events";
import { connect } from "node:net";
import { Site } from "../../backup/fixture.ts";
import { until } from "../../harness/until.ts";

const site = new Site();
const store = await site.node(["--request-timeout", "30s"]);
afterAll(() => site[Symbol.asyncDispose]());

test.each([10, 1000])(
  "a batch of 200 values of %d bytes is written after its client has closed",
  async (bytes) => {
    const bucket = `left-${bytes}`;
    const value = "v".repeat(bytes);
    const ops = Array.from({ length: 200 }, (_, at) => ({
      op: "put",
      bucket,
      key: `k${at}`,
      value,
    }));
    const body = JSON.stringify({ ops });
    const { hostname, host, port } = new URL(store.url);
    const socket = connect(Number(port), hostname);
    await once(socket, "connect");
    const head = `POST /v1/batch HTTP/1.1\r\nHost: ${host}\r\nContent-Type: application/json`;
    socket.end(`${head}\r\nContent-Length: ${body.length}\r\n\r\n${body}`, () => socket.destroy());
    const countOf = async () => Object.keys(await store.listed(bucket)).length;
    expect(await until("all keys are written", countOf, (count) => count === 200)).toBe(200);
  },
);
