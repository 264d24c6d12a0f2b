/** Links with TLS and a cluster key, between this version and the code of the previous release. */
import { expect } from "bun:test";
import { join } from "node:path";
import { withDirectory } from "../harness/node-process.ts";
import { testUnless } from "../harness/skips.ts";
import { bunPeers, quietLogger } from "../ports/bun-peers.ts";
import { EchoNode, ROUND_TRIPS } from "../support/sealed-tls.ts";
import { testTls } from "../support/test-certificates.ts";
import { checkOut, lackingHistory } from "./program.ts";
import { PREVIOUS_RELEASE as RELEASE } from "./releases.ts";

testUnless(lackingHistory(RELEASE))(
  "a link with the previous release stays sealed, whichever side opens it",
  () =>
    withDirectory(async (directory) => {
      const source = join(await checkOut(RELEASE, directory), "src");
      const { bindPeerPorts } = await import(`${source}/bun/transport/transport.ts`);
      const { VERSIONS } = await import(`${source}/cluster/peers/peer-protocol.ts`);
      const { SealedTransport } = await import(
        `${source}/cluster/peers/sealed/sealed-transport.ts`
      );
      const peers = bunPeers(testTls("n1"));
      const ports = await bindPeerPorts({
        hostname: "127.0.0.1",
        port: 0,
        logger: quietLogger,
        tls: testTls("n2"),
      });
      try {
        const released = new EchoNode(ports, VERSIONS, SealedTransport);
        const current = new EchoNode(await peers.bind());
        expect(await current.call(released)).toEqual([ROUND_TRIPS, ROUND_TRIPS]);
        expect(await released.call(current)).toEqual([ROUND_TRIPS, ROUND_TRIPS]);
      } finally {
        ports.datagrams.close();
        await Promise.all([ports.transport.close(), peers.closeAll()]);
      }
    }),
);
