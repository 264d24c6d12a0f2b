/** The envelopes of a request and its reply that travel through a third node (`view/relay.ts`), which opens neither. */
import { DecodeError } from "../../base/encoding/byte-reader.ts";
import {
  type Field,
  choice,
  message,
  node,
  rest,
  struct,
  u8,
  varint,
} from "../../base/encoding/message-table.ts";
import { REPLY_CODES, decodeReply, encodeReply } from "./peer-codec-replies.ts";
import { REQUEST_CODES, decodeRequest, encodeRequest } from "./peer-codec-requests.ts";
import type { PeerReply, PeerRequest } from "./peer-messages.ts";

const FORMAT = 1;

export const RELAY_QUESTION = message(
  struct({
    origin: node,
    target: node,
    /** Of the target's process. The origin takes the end of that process for the end of its request. */
    generation: varint,
    /** A protocol version that the origin and the target share. No node reads it. */
    version: u8,
    request: rest,
  }),
  FORMAT,
);

/** The outcomes without a reply are those of `PeerError`. */
export const RELAY_ANSWER = message(
  struct({ outcome: choice(["replied", "not-sent", "unknown"] as const, "outcome"), reply: rest }),
  FORMAT,
);

const anyRequest: Field<PeerRequest> = {
  bytesMin: 1,
  write(writer, request) {
    writer.u8(REQUEST_CODES[request.kind]);
    encodeRequest(writer, request);
  },
  read(reader) {
    const request = decodeRequest(reader.u8(), reader);
    if (request === undefined) throw new DecodeError("Cannot read request: its kind is unknown");
    return request;
  },
};

export const anyReply: Field<PeerReply> = {
  bytesMin: 1,
  write(writer, reply) {
    writer.u8(REPLY_CODES[reply.kind]);
    encodeReply(writer, reply);
  },
  read: (reader) => decodeReply(reader.u8(), reader),
};

export const RELAYED_REQUEST = message(anyRequest);
export const RELAYED_REPLY = message(anyReply);
