/** Read-your-writes and monotonic reads for clients (session guarantees). A token of "" means no session. */
import { HutchError } from "../../../base/errors.ts";
import type { Record } from "../../../causality/record.ts";
import { hlcOfWallMs } from "../../../causality/hlc.ts";
import {
  type Session,
  SessionTokens,
  remember,
  satisfies,
  seenOf,
} from "../../../causality/session-token.ts";
import type { Consistency } from "../../../quorum/consistency.ts";
import type { ReadRequest } from "../../../quorum/operation.ts";
import { quorumOf } from "../../../quorum/parse-consistency.ts";
import type { KeyPlace, Bucket } from "../../local/buckets/bucket-properties.ts";
import { decodeStored } from "../../local/keyspace/replica-store.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { sessionUnsatisfied } from "./errors.ts";

type NodeParts = NodeWith<"identity" | "time">;

export class Sessions {
  private readonly node: NodeParts;
  private readonly tokens: SessionTokens;

  constructor(node: NodeParts) {
    const { clusterId, clusterSecret } = node.identity;
    this.node = node;
    this.tokens = new SessionTokens(clusterId, clusterSecret);
  }

  /** Throws `bad-session` for a token that is neither `new` nor issued by this cluster. */
  decode(token: string): Session {
    return this.tokens.decode(token);
  }

  /**
   * A tombstone older than this may have been garbage-collected. If a quorum of primary replicas has responded, it need
   * not know that tombstone or the values that it deleted.
   */
  outlivedHlc(): number {
    return hlcOfWallMs(this.node.time.horizon.collectedBeforeMs);
  }

  /**
   * The requirements for a quorum read in a session. The result must cover the versions of the key that the session has
   * seen. If the session has dropped the key, or all replicas may have collected it, a quorum of primary replicas has
   * to respond.
   */
  needs(
    place: KeyPlace,
    { consistency, session: token }: ReadRequest,
  ): { consistency: Consistency; isSatisfied?: (record: Record) => boolean } {
    if (token === "") return { consistency };
    const session = this.decode(token);
    const seen = seenOf(session, place);
    const outlivedHlc = this.outlivedHlc();
    const isOutlived = seen?.dots.some(({ counter }) => counter < outlivedHlc) === true;
    const isForgotten = seen === undefined && session.floorHlc > 0;
    return {
      consistency: isOutlived || isForgotten ? atQuorum(consistency) : consistency,
      ...(seen && { isSatisfied: (record: Record) => satisfies(record, seen.dots, outlivedHlc) }),
    };
  }

  /** The token with this read added. Throws `session-unsatisfied` where the session has seen more. */
  afterRead(token: string, place: KeyPlace, value: Uint8Array | undefined): string {
    if (token === "") return "";
    const session = this.decode(token);
    const record = value === undefined ? [] : decodeStored(value);
    const seen = seenOf(session, place);
    if (seen !== undefined && !satisfies(record, seen.dots, this.outlivedHlc()))
      throw sessionUnsatisfied();
    return this.tokens.encode(remember(session, place, record, this.outlivedHlc()));
  }

  /** The token with this write added. */
  afterWrite(token: string, place: KeyPlace, record: Record): string {
    if (token === "") return "";
    return this.tokens.encode(remember(this.decode(token), place, record, this.outlivedHlc()));
  }
}

/** Throws for a kind of bucket that has no sessions. */
export function expectSessions({ name, kind }: Bucket): void {
  if (kind.hasSessions) return;
  throw new HutchError(
    "bad-session",
    `Cannot use a session with bucket "${name}": it is a ${kind.name}, where every read returns the last write; ` +
      "omit X-Session",
  );
}

function atQuorum(consistency: Consistency): Consistency {
  const quorum = quorumOf(consistency.n);
  const { r, pr } = consistency;
  return { ...consistency, r: Math.max(r, quorum), pr: Math.max(pr, quorum) };
}
