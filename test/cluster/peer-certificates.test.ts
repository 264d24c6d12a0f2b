/** A certificate has to name the node that shows it, on either side of a link. */
// Needs real time.
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Stages } from "../../src/base/concurrency/stages.ts";
import { BunClock } from "../../src/bun/clock/clock.ts";
import { BunRandom } from "../../src/bun/random.ts";
import { createBunPorts } from "../../src/cli/serve/bun-ports.ts";
import { loadConfig } from "../../src/config/load-config.ts";
import { startNode } from "../../src/node.ts";
import { JOIN } from "../../src/cluster/membership/layout/layout-join.ts";
import { JOIN_REQUEST } from "../../src/cluster/membership/join-messages.ts";
import { PeerClient } from "../../src/cluster/peers/peer-client.ts";
import { PeerConnection } from "../../src/cluster/peers/peer-connection.ts";
import { encodeHello, type Hello, VERSIONS } from "../../src/cluster/peers/peer-protocol.ts";
import { PeerServer } from "../../src/cluster/peers/peer-server.ts";
import type { Link, Transport } from "../../src/ports/transport.ts";
import { bunPeers, quietLogger } from "../ports/bun-peers.ts";
import { ManualClock } from "../harness/fakes/manual-clock.ts";
import { A, answer, B } from "../support/peer-pair.ts";
import { Prng } from "../../src/base/prng.ts";
import { testTls } from "../support/test-certificates.ts";

/** On a machine that may be busy. */
const ANSWER_MS_MAX = 20_000;

const clusterId = new Uint8Array(16).fill(1);
const helloOf = (nodeId: string): Hello => ({
  versions: VERSIONS,
  purpose: "member",
  clusterId,
  clusterName: "hutch",
  nodeId,
  incarnation: 1,
});
const nameOf = (node: string): string | undefined => (node === A ? "a" : undefined);

/** How b answers a hello of `node` under a certificate with these names; 200 for a link. */
function statusFor(node: string, certified: readonly string[] | undefined): number {
  let accept: Parameters<Transport["onConnect"]>[0] | undefined;
  const transport = { onConnect: (given: typeof accept) => (accept = given) };
  const clock = new ManualClock();
  const server = new PeerServer({
    transport: transport as unknown as Transport, // nothing else of it is used
    clock,
    logger: quietLogger,
    handler: { handle: (request, _sender, _budgetMs, waiter) => waiter.resolve(answer(request)) },
    stages: new Stages(clock, queueMicrotask),
    hello: () => helloOf(B),
    nameOf,
  });
  const outcome = accept!(encodeHello(helloOf(node)), "127.0.0.1:1", certified);
  server.close();
  return outcome.kind === "refused" ? outcome.status : 200;
}

test("a node that opens a link is refused where the certificate names another one", () => {
  expect(statusFor(A, ["a", "localhost"])).toBe(200);
  expect(statusFor(A, ["b"])).toBe(403);
  expect(statusFor(A, [])).toBe(403);
  // Not known yet: it comes to join. Without TLS there are no names.
  expect(statusFor("cccccccccccccccc", ["c"])).toBe(200);
  expect(statusFor(A, undefined)).toBe(200);
});

/** Whether a link to a is taken whose other side shows these names, and why not. */
async function opened(certified: readonly string[]): Promise<[boolean, string | undefined]> {
  const link: Link = { bufferedBytes: 0, isOpen: true, certified, send() {}, close() {} };
  const connect: Transport["connect"] = async (_to, _hello, _timeoutMs, open) => {
    open(link);
    return encodeHello(helloOf(A));
  };
  const quiet = { opened() {}, failed() {}, message() {}, ended() {} };
  const ports = {
    clock: new ManualClock(),
    random: new Prng(1),
    logger: quietLogger,
    transport: { connect } as Transport, // nothing else of it is used
    hello: () => helloOf(B),
    addressOf: () => "127.0.0.1:1",
    nameOf,
  };
  const connection = new PeerConnection(A, ports, quiet);
  connection.poke(0);
  await Bun.sleep(0);
  return [connection.isOpen, connection.refusal?.code];
}

test("a node that answers is not believed where the certificate names another one", async () => {
  expect(await opened(["a"])).toEqual([true, undefined]);
  expect(await opened(["b"])).toEqual([false, "wrong-certificate"]);
});

/** Codes with which the node at `to` answers "n5" that knocks, and that asks to join, under the certificate of `certified`; "" for a good answer. */
async function askedUnder(certified: string, to: string) {
  const world = bunPeers(testTls(certified));
  const { transport, address: peerAddress } = await world.bind();
  const nodeId = "00000000000000c5";
  let clusterId = new Uint8Array(16);
  const zone = { dc: "dc1", rack: "rack1", host: "host1" };
  const member = { id: nodeId, name: "n5", zone, weight: 1, peerAddress };
  const client = new PeerClient({
    transport,
    clock: new BunClock(),
    random: new BunRandom(),
    logger: quietLogger,
    hello: () => ({ ...helloOf(nodeId), clusterId }),
    addressOf: () => to,
    stages: new Stages(new BunClock(), setImmediate),
  });
  const body = JOIN_REQUEST.encode({ member, replaces: "" });
  const { hello, reply: knocked } = await client.knock(to, { kind: "knock", body }, ANSWER_MS_MAX);
  clusterId = hello.clusterId;
  const join = JOIN.encode({ member, isApplied: false, replaces: "" });
  const request = { kind: "exchange", topic: "join", body: join } as const;
  const asked = await client.call(hello.nodeId, request, ANSWER_MS_MAX, "client");
  client.close();
  await world.closeAll();
  return [knocked, asked].map((reply) => (reply.kind === "failed" ? reply.code : ""));
}

test("members let a node in by a certificate that names it, and never by that of another", async () => {
  const world = bunPeers(testTls("n1"));
  const peers = await world.bind();
  const dataDir = mkdtempSync(join(tmpdir(), "hutch-certified-"));
  const flags = { nodeId: "n1", dataDir, peer: peers.address, partitions: "16" };
  const { config } = loadConfig({ environment: {}, flags });
  const node = await startNode(config, () =>
    createBunPorts({ dataDir, logger: quietLogger, peers }),
  );
  const { cluster } = node.inside;
  expect(await askedUnder("n2", peers.address)).toEqual(["forbidden", "forbidden"]);
  expect(cluster!.layouts.current.staged.size).toBe(0);
  expect(await askedUnder("n5", peers.address)).toEqual(["", ""]);
  expect(cluster!.layouts.current.staged.size).toBe(1);
  await node.drain();
  await node.close();
  await world.closeAll();
  rmSync(dataDir, { recursive: true });
});
