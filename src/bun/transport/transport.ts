/**
 * Links between nodes over HTTP/2, and datagrams on the same port number
 * (docs/internals/decisions/interfaces.md#peer-links).
 *
 *   const { transport, datagrams } = await bindPeerPorts({ hostname: "127.0.0.1", port: 7947, logger });
 *
 * A link is one `POST /hutch/peer/1` on its own connection. The connecting node sends its handshake in a header, so a
 * rejection is an HTTP status. `Bun.serve` sends no headers before the first byte, so the handshake of the server is a
 * message. A paused peer does not close its link, so callers have deadlines.
 *
 * In Bun 1.4.5, a `node:http2` session stalls if its window exceeds `initialWindowSize`, so both are 16 MiB.
 */
import { networkInterfaces } from "node:os";
import { assert } from "../../base/assert.ts";
import { messageOf } from "../../base/errors.ts";
import { isEverywhere, numericHost } from "../../base/machine/this-machine.ts";
import type { Metrics } from "../../base/telemetry/metrics.ts";
import type { Logger } from "../../ports/logger.ts";
import type { Link, LinkEvents, PeerAddress, PeerPorts, Transport } from "../../ports/transport.ts";
import { HELLO_BYTES_MAX } from "../../ports/transport.ts";
import { BunDatagrams } from "./datagrams.ts";
import { formatPeerAddress, PeerAddresses } from "./peer-address.ts";
import type { Resolve } from "./peer-names.ts";
import { listenError } from "../socket/listen-error.ts";
import { checkPeerTls, expiriesOf, type PeerExpiries, type PeerTls } from "./peer-tls.ts";
import { SourceAddresses } from "./source-addresses.ts";
import { LinkConnection } from "./transport-client.ts";
import { type Accept, type LinkServer, PlainLinkServer } from "./transport-server.ts";
import { TlsLinkServer } from "./transport-server-tls.ts";

/** How often another free port is tried when the datagrams cannot have the one that the links got. */
const FREE_PORT_ATTEMPTS = 20;

export interface PeerPortsOptions {
  /** Numeric, or `localhost`. */
  readonly hostname: string;
  /** 0 takes a free one. */
  readonly port: number;
  readonly logger: Logger;
  /** Links by mutual TLS; datagrams have none. */
  readonly tls?: PeerTls | undefined;
  /** The resolver for the names of other nodes. It is the system's unless a test replaces it. */
  readonly resolve?: Resolve;
}

export interface BoundPeerPorts extends PeerPorts {
  readonly transport: BunTransport;
  /** The address at which other nodes reach it. */
  readonly address: PeerAddress;
  /** All numeric addresses at which it is reached directly. */
  readonly addresses: readonly PeerAddress[];
}

/** Binds both or none. @throws HutchError `port-in-use`, `permission-denied`, `bad-config` */
export async function bindPeerPorts(options: PeerPortsOptions): Promise<BoundPeerPorts> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await bindOnce(options);
    } catch (thrown) {
      const isTaken = (thrown as { readonly code?: string }).code === "EADDRINUSE";
      if (options.port === 0 && isTaken && attempt < FREE_PORT_ATTEMPTS) continue;
      const address = formatPeerAddress(options.hostname, options.port);
      throw listenError(thrown, `"${address}" for peers`);
    }
  }
}

async function bindOnce(options: PeerPortsOptions): Promise<BoundPeerPorts> {
  const hostname = numericHost(options.hostname);
  const transport = await BunTransport.listen({ ...options, hostname });
  const { port } = transport;
  try {
    const datagrams = await BunDatagrams.bind({ ...options, hostname, port }, transport.addresses);
    const defineMetrics = (metrics: Metrics): void => transport.defineMetrics(metrics);
    const addresses = hostsOf(hostname, options.logger).map((host) =>
      formatPeerAddress(host, port),
    );
    const address = formatPeerAddress(hostname, port);
    return { transport, datagrams, address, addresses, defineMetrics };
  } catch (thrown) {
    await transport.close();
    throw thrown;
  }
}

/**
 * For a wildcard bind, returns the addresses of all interfaces, and the one that Debian gives to a
 * machine's own name. A sandbox without `AF_NETLINK` hides the interfaces, and the node is then known
 * by its advertised address and by those of loopback.
 */
function hostsOf(hostname: string, logger: Logger): readonly string[] {
  if (!isEverywhere(hostname)) return [hostname];
  try {
    const interfaces = Object.values(networkInterfaces()).flatMap((each) => each ?? []);
    return [...interfaces.map(({ address }) => address), "127.0.1.1"];
  } catch (thrown) {
    const remedy = "give this node's advertised address in seeds, or allow AF_NETLINK in its unit";
    logger.warn("interfaces_unknown", { reason: messageOf(thrown), remedy });
    return ["127.0.0.1", "::1", "127.0.1.1"];
  }
}

export class BunTransport implements Transport {
  private readonly server: LinkServer;
  private tls: PeerTls | undefined;
  /** Those of the current certificate; `undefined` without TLS. */
  expiries: PeerExpiries | undefined;
  private readonly sources: SourceAddresses;
  /** Datagrams share them, so a first link finds a node with which this one has only gossiped. */
  readonly addresses: PeerAddresses;
  private readonly connections = new Set<LinkConnection>();
  private isClosed = false;

  private constructor(options: PeerPortsOptions, server: LinkServer) {
    this.sources = new SourceAddresses(options.hostname);
    this.tls = options.tls;
    this.expiries = options.tls && expiriesOf(options.tls);
    this.addresses = new PeerAddresses(options.resolve);
    this.server = server;
  }

  /** Rejects with an error of the system when the port cannot be bound. */
  static async listen(options: PeerPortsOptions): Promise<BunTransport> {
    const { tls } = options;
    if (tls !== undefined) checkPeerTls(tls);
    const server = tls
      ? await TlsLinkServer.listen({ ...options, tls })
      : new PlainLinkServer(options);
    return new BunTransport(options, server);
  }

  /**
   * Another certificate, key or CA for connections from now on, where there is TLS.
   * @throws HutchError `bad-config`
   */
  setTls(tls: PeerTls): void {
    assert(this.server instanceof TlsLinkServer, "links have TLS from the start or never");
    checkPeerTls(tls);
    this.server.setTls(tls);
    this.tls = tls;
    this.expiries = expiriesOf(tls);
  }

  /** Incoming connections that failed in the TLS handshake. */
  get refusedHandshakes(): number {
    return this.server instanceof TlsLinkServer ? this.server.refusedHandshakes : 0;
  }

  defineMetrics(metrics: Metrics): void {
    if (this.tls === undefined) return;
    const help = "Connections of others that ended in the handshake of TLS";
    metrics.count("hutch_peer_handshakes_refused", help, () => this.refusedHandshakes);
    metrics.gauge(
      "hutch_peer_certificate_expiry_timestamp_seconds",
      "When the certificate for other nodes ends, Unix time",
      () => (this.expiries?.certificateMs ?? 0) / 1000,
    );
    metrics.gauge(
      "hutch_peer_authority_expiry_timestamp_seconds",
      "When the authority that issued the certificate for other nodes ends, Unix time",
      () => (this.expiries?.authorityMs ?? this.expiries?.certificateMs ?? 0) / 1000,
    );
  }

  get port(): number {
    return this.server.port;
  }

  async connect(
    to: PeerAddress,
    hello: Uint8Array,
    timeoutMs: number,
    open: (link: Link) => LinkEvents,
  ): Promise<Uint8Array> {
    assert(hello.length <= HELLO_BYTES_MAX, "a hello is short");
    const target = (await this.addresses.find(to, timeoutMs))[0]!; // there is one, or it has rejected
    const localAddress = await this.sources.toBind(target);
    if (this.isClosed) throw new Error(`Cannot connect to "${to}": the transport is closed`);
    const dial = { target, localAddress, hello, timeoutMs, open, tls: this.tls };
    const connection = new LinkConnection(dial, () => this.connections.delete(connection));
    this.connections.add(connection);
    return connection.opened;
  }

  async locate(to: PeerAddress, timeoutMs: number): Promise<readonly PeerAddress[]> {
    const targets = await this.addresses.find(to, timeoutMs);
    return targets.map(({ host, port }) => formatPeerAddress(host, port));
  }

  onConnect(accept: Accept): void {
    this.server.accept = accept;
  }

  async close(): Promise<void> {
    this.isClosed = true;
    for (const connection of this.connections) connection.end("closed");
    await this.server.close();
  }
}
