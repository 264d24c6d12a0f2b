// Needs real time.
import { expect, spyOn, test } from "bun:test";
import * as os from "node:os";
import { bindPeerPorts } from "../../src/bun/transport/transport.ts";

test("a wildcard peer address is bound although a sandbox hides the interfaces", async () => {
  using _ = spyOn(os, "networkInterfaces").mockImplementation(() => {
    throw new Error("getifaddrs returned an error");
  });
  const warnings = [];
  const logger = { debug() {}, info() {}, error() {}, warn: (event) => warnings.push(event) };
  const bound = await bindPeerPorts({ hostname: "0.0.0.0", port: 0, logger });
  bound.datagrams.close();
  await bound.transport.close();
  expect(bound.addresses).toContain(bound.address.replace("0.0.0.0", "127.0.0.1"));
  expect(warnings).toEqual(["interfaces_unknown"]);
});
