/**
 * The transport between two nodes: ordered messages over links, and datagrams.
 *
 * A real link is one HTTP/2 stream in each direction of one connection. A simulated link has a delay, and network
 * partitions break it.
 *
 * The node that wants to send requests opens the link. The link carries messages in both directions, whole, in order
 * and exactly once, until it ends. After that, the fate of messages in flight is unknown. Each side first sends a
 * handshake, the *hello*, which identifies the node.
 */

/** `host:port`, or `[v6]:port` for IPv6. */
export type PeerAddress = string;

/** A longer message is never sent. Receiving one ends the link, before any memory is allocated for it. */
export const MESSAGE_BYTES_MAX = 80 * 1024 * 1024;
export const HELLO_BYTES_MAX = 4096;
export const EXPORTER_BYTES = 32;

export interface Link {
  /** Bytes accepted by `send` and not yet taken by the network. */
  readonly bufferedBytes: number;
  readonly isOpen: boolean;
  /** The names in the other side's verified certificate; undefined for links without TLS. */
  readonly certified?: readonly string[] | undefined;
  /**
   * The exporter value (RFC 9266) of the one TLS 1.3 connection that carries all bytes of the link, or undefined if
   * there is no such connection. The two ends have the same value only if nothing between them ends TLS.
   */
  readonly exporter?: Uint8Array | undefined;
  /** The link should be replaced when it is idle. The field is absent for a link that never needs that. */
  readonly isWorn?: boolean;
  /**
   * Takes ownership of the bytes, so the caller must not touch them again. It does nothing after the link has ended.
   */
  send(message: Uint8Array): void;
  /** Ends the link on both sides; `ended` is called on both, here before `close` returns. */
  close(): void;
}

/** The events of one end of a link. */
export interface LinkEvents {
  /** The receiver may keep the bytes. */
  message(bytes: Uint8Array): void;
  /** Called once, as the last event. */
  ended(reason: string): void;
}

/** The other side has rejected the link (421 wrong cluster, 426 version, 409 duplicate node id, 503 not now). */
export class LinkRefusedError extends Error {
  override readonly name = "LinkRefusedError";
  readonly status: number;
  /** The reason that the other side gave, in the encoding of its protocol. */
  readonly body: Uint8Array;

  constructor(status: number, body: Uint8Array) {
    super(`the peer refused the link with ${status}`);
    this.status = status;
    this.body = body;
  }
}

/**
 * Something has accepted the connection, but no link could be requested on it.
 *
 *   other-tls    it has no TLS, or one side does not accept the certificate of the other
 *   other-port   it speaks another protocol, as the port for clients does
 *   hangs-up     it has closed the connection without a response. A node with TLS does that to a caller without, and
 *                so does a proxy in front of a node that has stopped
 */
export type Mismatch = "other-tls" | "other-port" | "hangs-up";

export class LinkMismatchError extends Error {
  override readonly name = "LinkMismatchError";
  readonly mismatch: Mismatch;

  constructor(message: string, mismatch: Mismatch) {
    super(message);
    this.mismatch = mismatch;
  }
}

export interface AcceptedLink {
  readonly kind: "accepted";
  readonly hello: Uint8Array;
  /** Called once, with the open link, before its first message. */
  open(link: Link): LinkEvents;
}

export interface RefusedLink {
  readonly kind: "refused";
  readonly status: number;
  readonly body: Uint8Array;
}

export interface Transport {
  /**
   * Opens a link. `open` is called with it once, before the first message, and before the promise settles with the
   * other side's hello. Rejects with `LinkRefusedError`, or with any other error if the peer is not reachable within
   * `timeoutMs`.
   */
  connect(
    to: PeerAddress,
    hello: Uint8Array,
    timeoutMs: number,
    open: (link: Link) => LinkEvents,
  ): Promise<Uint8Array>;
  /**
   * Resolves `to` to its numeric addresses, starting with the one that `connect` uses. Rejects if the name does not
   * resolve. The method is absent if the transport has no host names.
   */
  locate?(to: PeerAddress, timeoutMs: number): Promise<readonly PeerAddress[]>;
  /** Sets the handler for incoming links. Until the first call, all links are rejected with HTTP 503. */
  onConnect(
    accept: (
      hello: Uint8Array,
      from: PeerAddress,
      certified?: readonly string[],
    ) => AcceptedLink | RefusedLink,
  ): void;
  /** Ends all links and stops listening. */
  close(): Promise<void>;
}

/**
 * The ports that a node needs to be part of a cluster. They are bound to its peer address (TCP and UDP, one port) on
 * creation.
 */
export interface PeerPorts {
  readonly transport: Transport;
  readonly datagrams: Datagrams;
  /** Nothing is bound, so no other node can join. */
  readonly staysAlone?: boolean;
  /** The names of the current cluster keys, of which the first encrypts. */
  readonly keyNames?: () => readonly string[];
  /** The name of a cluster key that this node lacks, and with which gossip has recently arrived. */
  readonly unknownKeyName?: () => string | undefined;
  /** When the current peer certificate expires, in Unix ms. */
  readonly certificateExpiresAtMs?: () => number | undefined;
  /** When the authority that issued it expires, in Unix ms. */
  readonly authorityExpiresAtMs?: () => number | undefined;
  /** Defines their additional metrics for `/metrics`. */
  readonly defineMetrics?: (metrics: import("../base/telemetry/metrics.ts").Metrics) => void;
}

/** Datagrams above this are never sent. */
export const DATAGRAM_BYTES_MAX = 1400;

export interface DatagramCounters {
  sent: number;
  received: number;
  /** Sends that the operating system refused, even after retries. */
  failed: number;
}

/** UDP, as far as gossip needs it: small messages that may be lost, duplicated or delayed. */
export interface Datagrams {
  readonly counters: Readonly<DatagramCounters>;
  /**
   * Never throws: a datagram that cannot be sent is counted and dropped. It has at most `DATAGRAM_BYTES_MAX` bytes,
   * which are copied or sent before the call returns.
   */
  send(to: PeerAddress, bytes: Uint8Array): void;
  /** Sets the only receiver. `bytes` is valid only during the call. `from` is the unauthenticated source address. */
  onReceive(receive: (bytes: Uint8Array, from: PeerAddress) => void): void;
  close(): void;
}
