/** Counts what simulated nodes send to each other: datagrams, and the requests and responses on their links. */
import { zstdCompression } from "../../../src/bun/compression.ts";
import type { PeerRequest } from "../../../src/cluster/peers/peer-messages.ts";
import { FrameReader, VERSIONS } from "../../../src/cluster/peers/peer-protocol.ts";
import type { Link, LinkEvents, PeerPorts } from "../../../src/ports/transport.ts";

export interface Sent {
  readonly datagrams: number;
  readonly datagramBytes: number;
  /** Requests and responses on links. A handshake counts as one of each. */
  readonly messages: number;
  readonly bytes: number;
  /** Requests by their kind. */
  readonly kinds: ReadonlyMap<string, number>;
}

export class Traffic {
  private sent = nothingSent();
  private readonly links = new Set<Link>();

  /** Returns what was sent since the previous call. */
  take(): Sent {
    const { sent } = this;
    this.sent = nothingSent();
    return sent;
  }

  /** The links that are open, each counted at the node that opened it. */
  get openLinks(): number {
    for (const link of this.links) if (!link.isOpen) this.links.delete(link);
    return this.links.size;
  }

  /** For `SimClusterOptions.wrapPeers`. */
  readonly wrap = ({ transport, datagrams }: PeerPorts): PeerPorts => ({
    datagrams: {
      counters: datagrams.counters,
      send: (to, bytes) => {
        this.sent.datagrams++;
        this.sent.datagramBytes += bytes.length;
        datagrams.send(to, bytes);
      },
      onReceive: (receive) => datagrams.onReceive(receive),
      close: () => datagrams.close(),
    },
    transport: {
      connect: (to, hello, timeoutMs, open) => {
        this.noteHello(hello);
        this.noteRequest("handshake");
        return transport.connect(to, hello, timeoutMs, (link) => {
          this.links.add(link);
          return this.counted(open(link));
        });
      },
      onConnect: (accept) =>
        transport.onConnect((hello, from) => {
          const response = accept(hello, from);
          this.noteHello(response.kind === "refused" ? response.body : response.hello);
          if (response.kind === "refused") return response;
          return { ...response, open: (link) => this.counted(response.open(link)) };
        }),
      close: () => transport.close(),
    },
  });

  private counted(events: LinkEvents): LinkEvents {
    return {
      message: (bytes) => {
        this.noteBatch(bytes);
        events.message(bytes);
      },
      ended: (reason) => events.ended(reason),
    };
  }

  private noteHello(hello: Uint8Array): void {
    this.sent.messages++;
    this.sent.bytes += hello.length;
  }

  private noteBatch(batch: Uint8Array): void {
    this.sent.bytes += batch.length;
    const frames = new FrameReader(batch, VERSIONS.max);
    while (frames.next()) {
      this.sent.messages++;
      if (!frames.isReply) this.noteRequest(kindOf(frames.readRequest(zstdCompression)));
    }
  }

  private noteRequest(kind: string): void {
    const { kinds } = this.sent;
    kinds.set(kind, (kinds.get(kind) ?? 0) + 1);
  }
}

function kindOf(request: PeerRequest | undefined): string {
  if (request === undefined) return "unknown";
  return "topic" in request ? String(request.topic) : request.kind;
}

function nothingSent() {
  const kinds = new Map<string, number>();
  return { datagrams: 0, datagramBytes: 0, messages: 0, bytes: 0, kinds };
}
