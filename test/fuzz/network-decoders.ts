/** The messages beside a sick node, around a broken link, and for retries after a move. */
import fc from "fast-check";
import { NOTICE } from "../../src/cluster/keys/request/early-responses.ts";
import { LEASE_ANSWER, LEASE_QUESTION } from "../../src/cluster/membership/aside-messages.ts";
import {
  CALL_CONTENT,
  CALL_DATAGRAM,
  CALL_KINDS,
} from "../../src/cluster/membership/datagram-calls.ts";
import { HINTS_ANSWER, HINTS_QUESTION } from "../../src/cluster/membership/hint-questions.ts";
import { ATTEMPTS } from "../../src/cluster/membership/layout/hand-over-attempts.ts";
import { ASIDE_CAUSES } from "../../src/cluster/peers/health/aside-verdict.ts";
import {
  RELAYED_REPLY,
  RELAYED_REQUEST,
  RELAY_ANSWER,
  RELAY_QUESTION,
} from "../../src/cluster/peers/relay-messages.ts";
import type { Message } from "../../src/base/encoding/message-table.ts";
import { arbitraryReply, arbitraryRequest } from "../support/models/arbitrary-peer-message.ts";
import { decoder } from "./decoder.ts";

const node = fc.stringMatching(/^[0-9a-f]{16}$/);
const bytes = fc.uint8Array({ maxLength: 20 });
const delay = fc.option(fc.record({ distanceMs: fc.nat(), tailMs: fc.nat() }), { nil: undefined });

const row = <Value>(
  name: string,
  covered: string,
  message: Message<Value>,
  values: fc.Arbitrary<NoInfer<Value>>,
) =>
  decoder({
    name,
    covers: [`cluster/${covered}`],
    valid: values.map(message.encode),
    ...message,
    refusals: ["decode"],
  });

const lease = {
  leaseMs: fc.nat(),
  losesPackets: fc.boolean(),
  cause: fc.constantFrom(...ASIDE_CAUSES),
  delayMs: fc.nat(),
};

export const NETWORK_DECODERS = [
  row(
    "notice",
    "keys/request/early-responses.ts NOTICE",
    NOTICE,
    fc.record({ ticket: fc.nat(), reply: arbitraryReply }),
  ),
  row(
    "moved idempotency entries",
    "membership/layout/hand-over-attempts.ts ATTEMPTS",
    ATTEMPTS,
    fc.record({
      partition: fc.nat(65_535),
      attempts: fc.array(
        fc.record({
          digest: fc.uint8Array({ minLength: 16, maxLength: 16 }),
          value: fc.uint8Array(),
        }),
      ),
    }),
  ),
  row(
    "request for a lease",
    "membership/aside-messages.ts LEASE_QUESTION",
    LEASE_QUESTION,
    fc.record({
      ownMs: fc.nat(),
      network: delay,
      lossPercent: fc.option(fc.nat(100), { nil: undefined }),
      link: delay,
    }),
  ),
  row("granted lease", "membership/aside-messages.ts LEASE_ANSWER", LEASE_ANSWER, fc.record(lease)),
  row(
    "datagram of a call",
    "membership/datagram-calls.ts CALL_DATAGRAM",
    CALL_DATAGRAM,
    fc.record({ crc: fc.nat(), content: bytes }),
  ),
  row(
    "question for hints",
    "membership/hint-questions.ts HINTS_QUESTION",
    HINTS_QUESTION,
    fc.record({ incarnation: fc.maxSafeNat() }),
  ),
  row(
    "answer about hints",
    "membership/hint-questions.ts HINTS_ANSWER",
    HINTS_ANSWER,
    fc.record({ count: fc.nat(), lastGeneration: fc.maxSafeNat() }),
  ),
  row(
    "call in a datagram",
    "membership/datagram-calls.ts CALL_CONTENT",
    CALL_CONTENT,
    fc.record({
      clusterId: fc.uint8Array({ minLength: 16, maxLength: 16 }),
      kind: fc.constantFrom(...CALL_KINDS),
      sender: node,
      receiver: node,
      id: fc.nat(),
      body: bytes,
    }),
  ),
  row(
    "envelope of a request",
    "peers/relay-messages.ts RELAY_QUESTION",
    RELAY_QUESTION,
    fc.record({
      origin: node,
      target: node,
      generation: fc.nat(),
      version: fc.nat(255),
      request: bytes,
    }),
  ),
  row(
    "envelope of a reply",
    "peers/relay-messages.ts RELAY_ANSWER",
    RELAY_ANSWER,
    fc.record({ outcome: fc.constantFrom("replied", "not-sent", "unknown"), reply: bytes }),
  ),
  row(
    "relayed request",
    "peers/relay-messages.ts RELAYED_REQUEST",
    RELAYED_REQUEST,
    arbitraryRequest,
  ),
  row("relayed reply", "peers/relay-messages.ts RELAYED_REPLY", RELAYED_REPLY, arbitraryReply),
];
