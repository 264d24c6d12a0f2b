/**
 * The side that opens links: one `node:http2` session for each, with one stream or with striped ones.
 *
 * A session of its own makes ends simple: whatever happens to stream, session or socket ends the link, and ending the
 * link destroys all three. The other node never has to drain anything of us.
 */
import * as http2 from "node:http2";
import * as net from "node:net";
import * as tls from "node:tls";
import { base64url } from "../../base/bytes.ts";
import { messageOf } from "../../base/errors.ts";
import type { Link, LinkEvents, Mismatch, PeerAddress } from "../../ports/transport.ts";
import { HELLO_BYTES_MAX, LinkMismatchError, LinkRefusedError } from "../../ports/transport.ts";
import { formatPeerAddress, type HostAndPort } from "./peer-address.ts";
import {
  HELLO_HEADER,
  LINK_GONE,
  PEER_PATH,
  STREAM_HEADER,
  STREAM_PATH,
  STRIPES_HEADER,
  TOKEN_HEADER,
} from "./peer-http.ts";
import {
  exporterOf,
  handshakeTrouble,
  namesOf,
  type PeerTls,
  TLS_VERSION_MIN,
} from "./peer-tls.ts";
import { StreamLink } from "./transport-link.ts";
import {
  type ByteSink,
  CAN_SEND_STRIPES,
  STRIPES_VERSION,
  StripeWriter,
} from "./transport-stripes.ts";

/**
 * The flow-control window of a stream and of its connection. They must be equal: the runtime renews
 * that of a stream only by the other.
 */
const WINDOW_BYTES = 16 * 1024 * 1024;
/** The limit on a refusal's body. A longer one is truncated. */
const REFUSAL_BYTES_MAX = 64 * 1024;

const RESET = "reset by the peer";
/** Before a link is open. With TLS the handshake is over on this side when the other one looks at the certificate. */
const MAY_WANT_TLS = "; it may want TLS, with peer-cert, peer-key and peer-ca";
const CLIENT_PORT = "a client port; give the peer address of that node, which is its setting peer";
const NO_PEER = `it responds like ${CLIENT_PORT}`;
/** The runtime's message for a server with TLS that has only HTTP/1.1. */
const NO_HTTP2 = "h2 is not supported";
const MAY_REFUSE = "; if it refuses the certificate of this node, its log says why";

type Explanation = readonly [why: string, mismatch?: Mismatch];

export interface Dial {
  readonly target: HostAndPort;
  /** The source address of the connection; undefined leaves it to the system. */
  readonly localAddress: string | undefined;
  readonly hello: Uint8Array;
  readonly timeoutMs: number;
  readonly tls: PeerTls | undefined;
  readonly open: (link: Link) => LinkEvents;
}

/** An attempt to open a link, and the connection under it. */
export class LinkConnection {
  /** Settles with the hello of the other side. */
  readonly opened: Promise<Uint8Array>;
  private readonly address: PeerAddress;
  private readonly dial: Dial;
  private readonly link = new StreamLink((hello) => this.welcomed(hello));
  private readonly session: http2.ClientHttp2Session;
  private readonly stream: http2.ClientHttp2Stream;
  private readonly timer: ReturnType<typeof setTimeout>;
  private readonly outcome = Promise.withResolvers<Uint8Array>();
  private readonly onEnded: () => void;
  private isEnded = false;
  /** Present if the other side has accepted striping. */
  private token: string | undefined;
  /** The operating system's name for what ended the connection, `ECONNREFUSED`. */
  private systemCode: string | undefined;
  /** This side has accepted the certificate of the other. */
  private isCertified = false;

  /** @param onEnded called once, with the end of the link or of the attempt to open it */
  constructor(dial: Dial, onEnded: () => void) {
    this.dial = dial;
    this.onEnded = onEnded;
    this.opened = this.outcome.promise;
    this.address = formatPeerAddress(dial.target.host, dial.target.port);
    this.session = connectSession(dial, this.address, (code) => (this.systemCode = code));
    this.stream = this.session.request(
      {
        ":method": "POST",
        ":path": PEER_PATH,
        [HELLO_HEADER]: base64url(dial.hello),
        ...(CAN_SEND_STRIPES ? { [STRIPES_HEADER]: STRIPES_VERSION } : {}),
      },
      { endStream: false },
    );
    this.timer = setTimeout(
      () => this.end(`no response within ${dial.timeoutMs} ms`),
      dial.timeoutMs,
    );
    this.listen();
  }

  end(reason: string): void {
    if (this.isEnded) return;
    this.isEnded = true;
    clearTimeout(this.timer);
    const { rstCode } = this.stream;
    this.session.destroy();
    this.link.end(reason);
    // Does nothing when it was open.
    this.outcome.reject(this.failure(reason, rstCode));
    this.onEnded();
  }

  /** A caller that learns that the connection was refused knows that no process is there. */
  private failure(reason: string, resetCode: number | undefined): Error {
    const { address, systemCode: code } = this;
    const [why, mismatch] =
      code === undefined ? this.explainEnd(reason, resetCode) : this.explainCode(code);
    const message = `Cannot connect to "${address}": ${why}`;
    const error = mismatch ? new LinkMismatchError(message, mismatch) : new Error(message);
    return code === undefined ? error : Object.assign(error, { code });
  }

  private explainEnd(reason: string, resetCode: number | undefined): Explanation {
    const hasTls = this.dial.tls !== undefined;
    // The runtime resets the stream with this code if the response is not HTTP/2.
    const isGarbled =
      reason === RESET && !hasTls && resetCode === http2.constants.NGHTTP2_INTERNAL_ERROR;
    if (isGarbled || reason === NO_HTTP2 || reason === NO_PEER) return [NO_PEER, "other-port"];
    if (reason !== RESET) return [reason];
    const hint = hasTls ? MAY_REFUSE : `${MAY_WANT_TLS}, or be ${CLIENT_PORT}`;
    return [reason + hint, this.hangUp()];
  }

  private explainCode(code: string): Explanation {
    const trouble = this.dial.tls && handshakeTrouble(code);
    if (code === "ECONNRESET") return [trouble ?? code, this.hangUp()];
    if (trouble === undefined) return [code];
    const doubt = code === "ERR_SSL_WRONG_VERSION_NUMBER" ? `; or it is ${CLIENT_PORT}` : "";
    return [trouble + doubt, "other-tls"];
  }

  /** Whoever has shown a certificate of the cluster is a node, and no proxy in front of a stopped one. */
  private hangUp(): Mismatch {
    return this.isCertified ? "other-tls" : "hangs-up";
  }

  private listen(): void {
    const { session, stream } = this;
    session.on("connect", () => {
      this.isCertified = this.dial.tls !== undefined;
      // The runtime also reports a socket that connects after its session was destroyed, and the call would throw.
      if (!session.destroyed) session.setLocalWindowSize(WINDOW_BYTES);
    });
    session.on("error", (error) => this.end(error.message));
    session.on("close", () => this.end("the connection is closed"));
    session.on("goaway", () => this.end("the peer is closing the connection"));
    stream.on("error", (error) => this.end(error.message));
    stream.on("aborted", () => this.end(RESET));
    stream.on("close", () => this.end("closed by the peer"));
    stream.on("response", (headers) => this.answered(headers));
  }

  private answered(headers: http2.IncomingHttpHeaders & http2.IncomingHttpStatusHeader): void {
    const status = headers[":status"] ?? 0;
    // A client port that serves HTTP/2 names its node in every response.
    if (headers["x-node"] !== undefined) return this.end(NO_PEER);
    if (status !== 200) return this.refused(status);
    this.token = headers[TOKEN_HEADER]?.toString();
    const { stream, link } = this;
    stream.on("data", (chunk: Uint8Array) => link.received(chunk));
    stream.on("end", () => this.end("closed by the peer"));
  }

  private welcomed(hello: Uint8Array): void {
    if (hello.length > HELLO_BYTES_MAX) return this.end("the hello is too long");
    clearTimeout(this.timer);
    const { stream, link, token } = this;
    if (this.dial.tls !== undefined) {
      // The session was made on the socket of `connectTls`. Stripes would be streams of the same session.
      const socket = this.session.socket as tls.TLSSocket;
      link.certified = namesOf(socket.getPeerCertificate());
      link.exporter = exporterOf(socket);
    }
    link.begin(this.dial.open);
    this.outcome.resolve(hello);
    const sink: ByteSink =
      token === undefined
        ? stream
        : new StripeWriter(stream, (index) => this.openStream(token, index));
    link.attach({
      write: (bytes, taken) => void sink.write(bytes, taken),
      end: () => this.end("closed"),
    });
  }

  /** Opens a further stream. The link cannot continue without it. */
  private openStream(token: string, index: number): ByteSink {
    let stream: http2.ClientHttp2Stream;
    try {
      stream = this.session.request(
        { ":method": "POST", ":path": STREAM_PATH, [TOKEN_HEADER]: token, [STREAM_HEADER]: index },
        { endStream: false },
      );
    } catch (thrown) {
      // The session can be destroyed before it has reported that, and `send` must not throw.
      this.end(messageOf(thrown));
      return { write: () => undefined };
    }
    let isLinkGone = false;
    const lost = (reason: string): void => {
      // If the other side has closed the link, its last messages and its end follow on the first stream.
      if (!isLinkGone) this.end(reason);
    };
    stream.on("response", (headers) => {
      isLinkGone = headers[":status"] === LINK_GONE;
      lost(`the peer refused a stream with ${headers[":status"]}`);
    });
    stream.on("error", (error) => lost(error.message));
    stream.on("close", () => lost(RESET));
    return stream;
  }

  private refused(status: number): void {
    const chunks: Uint8Array[] = [];
    let byteCount = 0;
    const refuse = (): void => {
      const body = Buffer.concat(chunks).subarray(0, REFUSAL_BYTES_MAX);
      this.outcome.reject(new LinkRefusedError(status, new Uint8Array(body)));
      this.end("refused");
    };
    this.stream.on("data", (chunk: Uint8Array) => {
      chunks.push(chunk);
      byteCount += chunk.length;
      if (byteCount >= REFUSAL_BYTES_MAX) refuse();
    });
    this.stream.on("end", refuse);
  }
}

function connectSession(
  dial: Dial,
  address: PeerAddress,
  onFailure: (systemCode: string | undefined) => void,
): http2.ClientHttp2Session {
  return http2.connect(`${dial.tls === undefined ? "http" : "https"}://${address}`, {
    settings: { enablePush: false, initialWindowSize: WINDOW_BYTES },
    createConnection: () => {
      const { target, localAddress } = dial;
      const where = {
        host: target.host,
        port: target.port,
        noDelay: true,
        ...(localAddress === undefined ? {} : { localAddress }),
      };
      const socket = dial.tls === undefined ? net.connect(where) : connectTls(where, dial.tls);
      // Listens before the session does, because the session tells its streams only that they have
      // ended.
      socket.on("error", (error: NodeJS.ErrnoException) => onFailure(error.code));
      return socket;
    },
  });
}

/**
 * The name that has to be in the certificate is that of the node, which its hello states: addresses
 * have no part in it.
 */
function connectTls(where: net.TcpNetConnectOpts, files: PeerTls): tls.TLSSocket {
  return tls.connect({
    ...where,
    ...files,
    minVersion: TLS_VERSION_MIN,
    ALPNProtocols: ["h2"],
    rejectUnauthorized: true,
    checkServerIdentity: () => undefined,
  });
}
