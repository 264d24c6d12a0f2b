/** Sealed links over real TLS, direct and through a proxy that ends it. */
// Needs real time.
import { afterAll, expect, test } from "bun:test";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import * as tls from "node:tls";
import { exporterOf } from "../../src/bun/transport/peer-tls.ts";
import { EchoNode, ROUND_TRIPS, SECRET } from "../support/sealed-tls.ts";
import { testTls } from "../support/test-certificates.ts";
import { bunPeers } from "./bun-peers.ts";

const FILES = testTls("n1");
const [secure, plain] = [bunPeers(FILES), bunPeers()];
afterAll(() => Promise.all([secure.closeAll(), plain.closeAll()]));

const ALL_SEALED = [ROUND_TRIPS, ROUND_TRIPS];

test("over direct TLS, only the value before the first round trip is sealed", async () => {
  const [a, b] = [new EchoNode(await secure.bind()), new EchoNode(await secure.bind())];
  expect(await a.call(b)).toEqual([1, 0]);
});

test("without TLS, all values are sealed", async () => {
  const [a, b] = [new EchoNode(await plain.bind()), new EchoNode(await plain.bind())];
  expect(await a.call(b)).toEqual(ALL_SEALED);
});

for (const maxVersion of ["TLSv1.3", "TLSv1.2"] as const)
  test(`a proxy that ends ${maxVersion} with a valid certificate sees no value`, async () => {
    const target = await secure.bind();
    const [a, b] = [new EchoNode(await secure.bind()), new EchoNode(target)];
    const options = { ...FILES, maxVersion, ALPNProtocols: ["h2"], host: "127.0.0.1" };
    const passed: Buffer[] = [];
    const exporters: (number | undefined)[] = [];
    const pass = (from: tls.TLSSocket, to: tls.TLSSocket): void => {
      from.on("data", (chunk: Buffer) => passed.push(chunk)).pipe(to);
      for (const event of ["error", "close"]) from.on(event, () => to.destroy());
    };
    const proxy = tls.createServer({ ...options, requestCert: true }, (front) => {
      exporters.push(exporterOf(front)?.length);
      const back = tls.connect({ ...options, port: target.transport.port, servername: "n1" });
      pass(front, back);
      pass(back, front);
    });
    try {
      await once(proxy.listen(0, "127.0.0.1"), "listening");
      b.addresses.push(`127.0.0.1:${(proxy.address() as AddressInfo).port}`);
      const sealed = await a.call(b);
      const seen = Buffer.concat(passed);
      expect([seen.includes("PRI * HTTP/2.0"), seen.includes(SECRET)]).toEqual([true, false]);
      expect(sealed).toEqual(ALL_SEALED);
      expect(exporters).toEqual([maxVersion === "TLSv1.3" ? 32 : undefined]);
    } finally {
      proxy.close();
    }
  });
