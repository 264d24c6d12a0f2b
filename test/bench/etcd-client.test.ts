/** The benches' gRPC client against a server that sends scripted frames: only a right response counts as a success. */
// Needs real time.
import { expect, test } from "bun:test";
import { CallLoad } from "../../bench/support/call-load.ts";
import { etcdClient, etcdCreator } from "../../bench/support/etcd-client.ts";
import { encode } from "../../bench/support/protobuf.ts";
import { hutchProtocol } from "../../src/load/protocol.ts";

const PREFACE_BYTES = 24;
const VALUE_BYTES = 200;
const VALUE = hutchProtocol("bench", VALUE_BYTES).write(7).subarray(-VALUE_BYTES);

const frame = (type, flags, payload) => (stream) => {
  const head = Buffer.from([0, 0, 0, type, flags, 0, 0, 0, stream]);
  head.writeUIntBE(payload.length, 0, 3);
  return Buffer.concat([head, payload]);
};
const trailers = (hex) => frame(1, 5, Buffer.from(hex, "hex"));
/** In two frames, the first of which ends inside the length. */
const message = (fields) => {
  const bytes = Buffer.concat([Buffer.alloc(5), encode(fields)]);
  bytes.writeUInt32BE(bytes.length - 5, 1);
  return [frame(0, 0, bytes.subarray(0, 3)), frame(0, 0, bytes.subarray(3))];
};
const OK = trailers("40889acac8b21234da8f0130");
const HEADER = { 1: encode({ 3: 300 }) };

/** One call for each response; the server closes the connection at a call that has none. */
async function outcomesOf(kind, responses, connect = etcdClient) {
  let [bytes, at, left] = [Buffer.alloc(0), PREFACE_BYTES, responses.length];
  const data = (socket, piece) => {
    bytes = Buffer.concat([bytes, piece]);
    for (; at + 9 <= bytes.length; at += 9 + bytes.readUIntBE(at, 3)) {
      if (bytes[at + 3] !== 1) continue;
      const frames = responses.shift();
      if (frames === undefined) socket.end();
      else socket.write(Buffer.concat(frames.map((own) => own(bytes[at + 8]))));
    }
  };
  using server = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data } });
  const next = (operation) => Object.assign(operation, { kind, key: 7 }) && left-- > 0;
  const load = new CallLoad(connect, {
    targets: [{ hostname: "127.0.0.1", port: server.port }],
    workload: { next, inserted: () => undefined },
    connections: 1,
    valueBytes: VALUE_BYTES,
  });
  await load.start();
  await load.finished();
  await load.stop();
  return { succeeded: load.tally.succeeded, ...Object.fromEntries(load.tally.problems) };
}

test("a write succeeds only with a revision and status 0, also where the status is indexed", async () => {
  const written = message(HEADER);
  const outcomes = await outcomesOf("write", [
    [...written, OK],
    [...written, trailers("be")],
    [...written, trailers("7e023134")],
    [...written, trailers("be")],
    [...written, trailers("bf")],
    [...written, trailers("88")],
    [...written, frame(3, 0, Buffer.alloc(4))],
    [...message({}), OK],
    [OK],
    undefined,
    undefined,
  ]);
  expect(outcomes).toEqual({
    succeeded: 3,
    "gRPC status 14": 2,
    "gRPC status missing": 1,
    "stream reset": 1,
    "no revision": 1,
    "no response": 1,
    "connection lost": 2,
  });
});

test("a read succeeds only with the value that hutch's load writes for the key", async () => {
  const found = (value) => [...message({ ...HEADER, 2: encode({ 5: value }) }), OK];
  const responses = [found(VALUE), found(VALUE.subarray(1)), [...message(HEADER), OK]];
  expect(await outcomesOf("read", responses)).toEqual({
    succeeded: 1,
    "wrong body": 1,
    "not found": 1,
  });
});

test("a creation succeeds only if the comparison of its transaction did", async () => {
  const responses = [
    [...message({ ...HEADER, 2: 1 }), OK],
    [...message(HEADER), OK],
  ];
  expect(await outcomesOf("write", responses, etcdCreator)).toEqual({ succeeded: 1, exists: 1 });
});
