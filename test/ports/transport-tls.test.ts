/** Who may open a link where the nodes show certificates. */
// Needs real time.
import { afterAll, expect, test } from "bun:test";
import * as http2 from "node:http2";
import * as net from "node:net";
import * as tls from "node:tls";
import { Metrics } from "../../src/base/telemetry/metrics.ts";
import { makeAuthority } from "../../src/cli/cluster/certificates.ts";
import { PEER_PATH } from "../../src/bun/transport/peer-http.ts";
import { bindPeerPorts } from "../../src/bun/transport/transport.ts";
import { silentLogger } from "../../src/ports/logger.ts";
import { testAuthority, testTls } from "../support/test-certificates.ts";
import { bunPeers } from "./bun-peers.ts";
import { bytesOf, Heard } from "./peer-world.ts";
import { metricsText } from "../../src/base/telemetry/exposition.ts";

const peers = bunPeers(testTls("n1"));
afterAll(() => peers.closeAll());

const stranger = makeAuthority("strangers", Date.now());

async function server() {
  const { transport, address } = await peers.bind();
  const certified: unknown[] = [];
  const answerer = new Heard();
  transport.onConnect((_hello, _from, names) => {
    certified.push(names);
    return { kind: "accepted", hello: bytesOf("welcome"), open: answerer.open };
  });
  return { transport, address, certified, answerer };
}

/** "welcome", or the code of what went wrong. */
async function call(to: string, world: ReturnType<typeof bunPeers>, heard = new Heard()) {
  const { transport } = await world.bind();
  return transport
    .connect(to, bytesOf("hello"), 2000, heard.open)
    .then((hello) => new TextDecoder().decode(hello))
    .catch((thrown: Error & { code?: string }) => thrown.code ?? thrown.message);
}

test("each side learns the names that the certificate of the other vouches for", async () => {
  const { address, certified } = await server();
  const other = bunPeers(testTls("n2"));
  const asker = new Heard();
  expect(await call(address, other, asker)).toBe("welcome");
  expect([certified, asker.link?.certified]).toEqual([[["n2"]], ["n1"]]);
  await other.closeAll();
});

test("no certificate, one of another authority, one that has expired: refused in the handshake, counted", async () => {
  const { address, certified, transport } = await server();
  const none = await tlsCall(address, {});
  expect(none).toBe("ERR_SSL_TLSV1_ALERT_CERTIFICATE_REQUIRED");
  const worlds = [
    bunPeers(testTls("n2", { authority: stranger })),
    bunPeers(testTls("n2", { daysAgo: 400 })),
  ];
  for (const world of worlds) expect(await call(address, world)).not.toBe("welcome");
  expect(certified).toEqual([]);
  expect(transport.refusedHandshakes).toBe(3);
  await Promise.all(worlds.map((world) => world.closeAll()));
});

test("the log tells whose certificate is refused, and why", async () => {
  const lines: unknown[] = [];
  const logger = { ...silentLogger, warn: (...line: unknown[]) => void lines.push(line) };
  const bound = await bindPeerPorts({ hostname: "127.0.0.1", port: 0, logger, tls: testTls("n1") });
  const other = bunPeers(testTls("n2", { authority: stranger }));
  for (let i = 0; i < 3; i++) expect(await call(bound.address, other)).not.toBe("welcome");
  const fields = { from: "127.0.0.1", reason: expect.stringMatching(/\w/), count: 1 };
  expect(lines).toEqual([["peer_handshake_refused", fields]]);
  await other.closeAll();
  bound.datagrams.close();
  await bound.transport.close();
});

const own = testTls("n2");
const foreign = testTls("n2", { authority: stranger });
const strangers = { ca: stranger.certificatePem };

test.each([
  [
    "another peer-ca",
    { ...own, ...strangers },
    "not from the peer-ca here",
    "may not be the authority",
  ],
  [
    "another authority for all",
    { ...foreign, ...strangers },
    "not from the peer-ca here",
    "authority",
  ],
  ["a certificate of another authority", foreign, "its log says why", "not from the peer-ca here"],
  ["an old certificate", testTls("n2", { daysAgo: 400 }), "its log says why", "has expired"],
  ["no TLS", undefined, "it may want TLS, with peer-cert", "it does not speak TLS"],
])(
  "a node with %s is told what is wrong, and so is the one that it asks",
  async (_, tls, here, there) => {
    const reasons: string[] = [];
    const warn = (_event: string, fields: { reason: string }) => void reasons.push(fields.reason);
    const logger = { ...silentLogger, warn } as typeof silentLogger;
    const bound = await bindPeerPorts({
      hostname: "127.0.0.1",
      port: 0,
      logger,
      tls: testTls("n1"),
    });
    const other = bunPeers(tls);
    const { transport } = await other.bind();
    const connected = transport.connect(bound.address, bytesOf("x"), 2000, new Heard().open);
    expect(await connected.catch((error: Error) => error.message)).toContain(here);
    while (reasons.length === 0) await Bun.sleep(1);
    expect(reasons).toEqual([expect.stringContaining(there)]);
    await other.closeAll();
    bound.datagrams.close();
    await bound.transport.close();
  },
);

test("an answerer of another authority, or without TLS, is not believed", async () => {
  const imposters = [bunPeers(testTls("n1", { authority: stranger })), bunPeers()];
  for (const imposter of imposters) {
    const { address, transport } = await imposter.bind();
    let calls = 0;
    transport.onConnect(() => {
      calls++;
      return { kind: "accepted", hello: bytesOf("welcome"), open: new Heard().open };
    });
    const heard = new Heard();
    expect(await call(address, peers, heard)).not.toBe("welcome");
    expect([calls, heard.link === undefined]).toEqual([0, true]);
    await imposter.closeAll();
  }
});

test("TLS before 1.2 and no TLS at all get no link", async () => {
  const { address, certified } = await server();
  const { cert, key } = testTls("n2");
  const old = { cert, key, minVersion: "TLSv1", maxVersion: "TLSv1.1" } as const;
  expect(await tlsCall(address, old)).toBe("ERR_SSL_TLSV1_ALERT_PROTOCOL_VERSION");
  const plain = bunPeers();
  expect(await call(address, plain)).not.toBe("welcome");
  await plain.closeAll();
  expect(certified).toEqual([]);
});

test("another certificate is shown from the next connection on, one that cannot be used is not", async () => {
  const { address, transport, certified } = await server();
  const asked = async (): Promise<readonly string[] | undefined> => {
    const asker = new Heard();
    expect(await call(address, peers, asker)).toBe("welcome");
    return asker.link?.certified;
  };
  expect(await asked()).toEqual(["n1"]);
  transport.setTls(testTls("n3"));
  expect(await asked()).toEqual(["n3"]);
  const broken = { ...testTls("n4"), key: testTls("n5").key };
  expect(() => transport.setTls(broken)).toThrow("Cannot use the certificate");
  expect(() => transport.setTls({ ...testTls("n4"), ca: "nothing" })).toThrow("peer-ca");
  expect(await asked()).toEqual(["n3"]);
  // As one that asks, too.
  expect(await call((await server()).address, peers)).toBe("welcome");
  expect(certified).toEqual([["n1"], ["n1"], ["n1"]]);
  const metrics = new Metrics();
  transport.defineMetrics(metrics);
  const shown = /peer_certificate_expiry_timestamp_seconds (\d+)/.exec(metricsText(metrics))?.[1];
  expect(Number(shown) * 1000 - Date.now()).toBeGreaterThan(396 * 24 * 3600 * 1000);
});

test("an authority is replaced in three steps that cut no link, and only the issuer's expiry counts", async () => {
  const YEAR_MS = 365 * 24 * 3600 * 1000;
  const old = makeAuthority("hutch", Date.now() - 9 * YEAR_MS);
  const next = makeAuthority("hutch", Date.now());
  const both = next.certificatePem + old.certificatePem;
  const tlsOf = (authority, ca) => ({ ...testTls("n1", { authority }), ca });
  const { address, transport, answerer } = await server();
  const yearsLeft = () => {
    const metrics = new Metrics();
    transport.defineMetrics(metrics);
    const [, seconds] = /authority_expiry_timestamp_seconds (\d+)/.exec(metricsText(metrics))!;
    return Math.round((Number(seconds) * 1000 - Date.now()) / YEAR_MS);
  };
  const worlds = [bunPeers(tlsOf(old, both)), bunPeers(tlsOf(next, both))];
  const welcomed = async () =>
    (await Promise.all(worlds.map((world) => call(address, world)))).map(
      (said) => said === "welcome",
    );
  transport.setTls(tlsOf(old, old.certificatePem));
  expect(await welcomed()).toEqual([true, false]);
  transport.setTls(tlsOf(old, both));
  expect([await welcomed(), yearsLeft()]).toEqual([[true, true], 1]);
  transport.setTls(tlsOf(next, both));
  expect([await welcomed(), yearsLeft()]).toEqual([[true, true], 10]);
  transport.setTls(tlsOf(next, next.certificatePem));
  expect(await welcomed()).toEqual([false, true]);
  expect(answerer.endings).toEqual([]);
  for (const world of worlds) await world.closeAll();
});

test("two servers cannot have one port", async () => {
  const { address } = await server();
  const port = Number(address.split(":")[1]);
  await expect(peers.bind("127.0.0.1", port)).rejects.toMatchObject({ code: "port-in-use" });
});

test("a connection that never begins its handshake is closed", async () => {
  const { address } = await server();
  const socket = net.connect(Number(address.split(":")[1]), "127.0.0.1");
  socket.on("error", () => undefined);
  await peers.until(() => socket.closed);
  expect(socket.bytesRead).toBe(0);
});

test("nothing but links is served", async () => {
  const { address, certified } = await server();
  const { cert, key, ca } = testTls("n2");
  const session = http2.connect(`https://${address}`, {
    cert,
    key,
    ca,
    checkServerIdentity: () => undefined,
  });
  const ask = (path: string, method: string): Promise<number> =>
    new Promise((resolve, reject) => {
      const stream = session.request({ ":path": path, ":method": method });
      stream.on("response", (headers) => resolve(headers[":status"] ?? 0));
      stream.on("error", reject);
      stream.end();
    });
  expect([
    await ask("/", "GET"),
    await ask("/v1/kv/b/k", "GET"),
    await ask(PEER_PATH, "POST"),
  ]).toEqual([404, 404, 400]);
  expect(certified).toEqual([]);
  session.destroy();
});

/** The code with which a connection of our own making ends. */
function tlsCall(address: string, options: tls.ConnectionOptions): Promise<string | undefined> {
  const [host, port] = address.split(":");
  return new Promise((resolve) => {
    const socket = tls.connect({
      host: host!,
      port: Number(port),
      ca: testAuthority().certificatePem,
      ALPNProtocols: ["h2"],
      checkServerIdentity: () => undefined,
      ...options,
    });
    socket.on("error", (error: NodeJS.ErrnoException) => resolve(error.code));
    socket.on("close", () => resolve("closed"));
  });
}

test.each([
  [false, false, "it responds like a client port"],
  [true, true, "it responds like a client port"],
  [true, false, "or be a client port"],
  [false, true, "or it is a client port"],
])(
  "a client port (TLS: %p) is called so by a node (TLS: %p)",
  async (hasPortTls, hasNodeTls, text) => {
    const security = hasPortTls ? { tls: { cert: own.cert, key: own.key } } : {};
    await using port = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      ...security,
      fetch: () => new Response(""),
    });
    const other = bunPeers(hasNodeTls ? own : undefined);
    const { transport } = await other.bind();
    const connected = transport.connect(
      `127.0.0.1:${port.port}`,
      bytesOf("x"),
      2000,
      new Heard().open,
    );
    expect(await connected.catch((error: Error) => error.message)).toContain(text);
    await other.closeAll();
  },
);
