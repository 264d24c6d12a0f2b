/**
 * Taps the links between simulated nodes: every message is decoded a second time on arrival, and its records are passed
 * on. So a dot that stands for two values is found even if no client ever reads it (S5). The messages are passed on
 * too, as triggers for faults.
 */
import { DecodeError } from "../base/encoding/byte-reader.ts";
import { attempt } from "../base/errors.ts";
import { zstdCompression } from "../bun/compression.ts";
import { type Record, decodeRecord } from "../causality/record.ts";
import type { PeerReply, PeerRequest } from "../cluster/peers/peer-messages.ts";
import { FrameReader, VERSIONS } from "../cluster/peers/peer-protocol.ts";
import type { Link, LinkEvents, PeerAddress, PeerPorts } from "../ports/transport.ts";

/** Receives each record that arrives at any node. A reply does not name its key. */
export type Tap = (record: Record, kind: string, internalKey?: Uint8Array) => void;

/** Receives each inbound message and its sender, before it is handled. */
export type OnMessage = (
  body: PeerRequest | PeerReply,
  isReply: boolean,
  from: PeerAddress,
) => void;

export function tapped(ports: PeerPorts, tap: Tap, onMessage: OnMessage = () => {}): PeerPorts {
  const { transport, datagrams } = ports;
  const listening = (open: (link: Link) => LinkEvents, from: PeerAddress) => (link: Link) =>
    heard(open(link), tap, (body, isReply) => onMessage(body, isReply, from));
  return {
    datagrams,
    transport: {
      connect: (to, hello, timeoutMs, open) =>
        transport.connect(to, hello, timeoutMs, listening(open, to)),
      onConnect: (accept) =>
        transport.onConnect((hello, from) => {
          const answer = accept(hello, from);
          return answer.kind === "refused"
            ? answer
            : { ...answer, open: listening(answer.open, from) };
        }),
      close: () => transport.close(),
    },
  };
}

type OnBody = (body: PeerRequest | PeerReply, isReply: boolean) => void;

function heard(events: LinkEvents, tap: Tap, onMessage: OnBody): LinkEvents {
  return {
    message: (bytes) => {
      tell(bytes, tap, onMessage);
      events.message(bytes);
    },
    ended: (reason) => events.ended(reason),
  };
}

function tell(message: Uint8Array, tap: Tap, onMessage: OnBody): void {
  const frames = new FrameReader(message, message[0] ?? VERSIONS.max);
  while (frames.next()) {
    const body = frames.isReply ? frames.readReply() : frames.readRequest(zstdCompression);
    if (body === undefined) continue;
    onMessage(body, frames.isReply);
    if (body.kind === "strong" || !("record" in body) || body.record.length === 0) continue;
    // Such a reply has an empty value in place of the one that its request has carried.
    if (body.kind === "coordinated" && body.isValueOmitted === true) continue;
    const decode = (): Record => decodeRecord(body.record);
    // A read may also return the record of an `Idempotency-Key`, which has another format.
    const record = body.kind === "record" ? attempt(DecodeError, decode) : decode();
    if (record === undefined) continue;
    tap(record, body.kind, "internalKey" in body ? body.internalKey : undefined);
  }
}
