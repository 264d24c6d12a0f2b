/**
 * What nodes ask of each other and what they answer, as values; `peer-protocol.ts` turns them into bytes. The verbs of
 * a replica are three: *coordinate* (which may mint), *merge* and *read*; everything else is about the cluster itself.
 *
 * Keys are internal keys (`ring/partition.ts`), so bucket and partition travel with them. Records are encoded states
 * (`causality/record.ts`).
 */
import type { TraceContext } from "../../base/trace-context.ts";
import type { ErrorCode, Retry } from "../../base/errors.ts";
import { TEXT_BYTES_MAX } from "../../base/message-fields.ts";
import {
  type KindsOf,
  bytes,
  bytesUpTo,
  choice,
  flag,
  list,
  node,
  struct,
  text,
  varint,
  whole,
} from "../../base/message-table.ts";
import type { NodeId } from "../../gossip/member.ts";
import type { WriteResult, WriteRequest } from "../../quorum/operation.ts";

/** A small entry that is stored beside the record: the memory of an `Idempotency-Key` (`idempotency.ts`). */
export interface SideEntry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** A part of a client's operation. */
interface Traced {
  /** Where the operation is traced (`peer-trace.ts`). */
  trace?: TraceContext | undefined;
}

/** The key's state at this replica. */
export interface ReadMessage extends Traced {
  readonly kind: "read";
  readonly internalKey: Uint8Array;
  /**
   * `stateDigest` of the record that the asker holds, 16 bytes; an equal state is answered without its bytes. Empty for
   * none.
   */
  readonly knownDigest: Uint8Array;
}

/** A state to join with this replica's; mints nothing, twice is once. */
export interface MergeMessage extends Traced {
  readonly kind: "merge";
  readonly internalKey: Uint8Array;
  readonly record: Uint8Array;
  /** `handoff`: a delivered hint. `repair`: read repair. `link`: from another cluster, from `LINK_VERSION` on. */
  readonly purpose: "write" | "repair" | "handoff" | "link";
  /** Refuse with `precondition-failed` unless the replica's own state is covered by the record. */
  readonly isConditional: boolean;
  readonly side: SideEntry | undefined;
}

/** A state to keep durably for `target`, which is down. */
export interface HintMessage extends Traced {
  readonly kind: "hint";
  readonly target: NodeId;
  /**
   * The last incarnation of `target` that the sender knows; a receiver that knows a later one alive refuses with
   * `unavailable`.
   */
  readonly targetIncarnation: number;
  readonly internalKey: Uint8Array;
  readonly record: Uint8Array;
  readonly side: SideEntry | undefined;
}

/** A client's write, to be minted and replicated by the receiver. */
export interface CoordinateMessage extends Traced {
  /** `insist`: all owners within reach stand aside, and the receiver is to mint all the same. Since version 6. */
  readonly kind: "coordinate" | "insist";
  readonly bucket: string;
  readonly key: Uint8Array;
  readonly request: WriteRequest;
}

/** Questions of which each has a body of its own. Frozen, as all topics: positions travel; append only. */
export const EXCHANGE_TOPICS = [
  /** Full state of gossip, layout or bucket properties, where datagrams are not enough: both sides merge it. */
  "members",
  "layout",
  "buckets",
  /** A vote on a layout (`layout-vote.ts`). */
  "propose",
  /** To be staged into one (`layout-join.ts`). */
  "join",
  /** How the receiver's caches do (`cache/cache-counts.ts`). */
  "caches",
] as const;
/** What replicas say to each other to become equal and stay so. */
export const REPAIR_TOPICS = [
  /** Merkle exchange (`anti-entropy.ts`). */
  "roots",
  "hashes",
  "compare",
  "store",
  /** Collection of tombstones (`tombstone-collector.ts`). */
  "collect",
  /** Does the receiver have these keys? (`suspects.ts`) */
  "held",
] as const;

/** One bit for each of 65,536 partitions. */
const PARTITION_BITMAP_BYTES_MAX = 8192;
/** Nodes for which hints can be held. */
const HINT_TARGETS_MAX = 65_536;

const BODY = struct({ body: bytes });
/** Topics that have a kind of message each: an old program answers `not-implemented`. */
export const TOPIC_KINDS = {
  /** Which keys have changed in the receiver's store (`changes-message.ts`)? */
  changes: BODY,
  /** Of the owners of strong keys (`strong/strong-messages.ts`). */
  strong: BODY,
  /** How busy is the receiver (`scale/load-message.ts`)? */
  load: BODY,
  /** Another cluster wants to know what the owners of some keys have (`links/owners-word.ts`). */
  link: BODY,
  /** A client of the sender asks the receiver (`admin/other-nodes.ts`). */
  pass: BODY,
  /** Where does a `SCAN` go on that the receiver has begun (`listing/shared-cursors.ts`)? */
  cursor: BODY,
  /** A client of Redis has loaded a script (`coordinator/shared-scripts.ts`). */
  script: BODY,
  /** Messages for the subscribers of the receiver, and questions about them (`coordinator/shared-channels.ts`). */
  channels: BODY,
  /** Is the receiver so slow that it should stand aside (`membership/slow-nodes.ts`)? */
  aside: BODY,
  /** Is the receiver slow or overloaded, and which slow nodes does it know (`admin/strain.ts`)? */
  strain: BODY,
  /** Which buckets does the receiver have entries or keys of (`listing/bucket-inventory.ts`)? */
  inventory: BODY,
  /** How far has the receiver collected the tombstones of a bucket (`node/floor-exchange.ts`)? */
  floors: BODY,
  /** Sorted records for a new replica to write into SSTables (`layout/ship-messages.ts`). */
  ship: BODY,
  /** Where does the receiver's bucket table differ from the sender's (`node/bucket-exchange.ts`)? */
  table: BODY,
  /** A step in the change of a bucket's kind (`coordinator/kind-change.ts`). */
  fence: BODY,
};

/** What is asked now and then: each message is its table. */
export const RARE_REQUESTS = {
  /** Does the receiver hold hints for the sender, which has just come up? */
  "hints-held": struct({
    /** The sender has fetched from the other owners what hints for it were dropped. */
    isRepaired: flag,
    /** The sender's present incarnation: the receiver takes it as alive from now on. */
    incarnation: varint,
  }),
  /** A page of the records of one bucket, in key order, from the receiver's own store. */
  scan: struct({
    isReverse: flag,
    /** "" for all buckets of the partitions; keys are internal keys then. */
    bucket: text(TEXT_BYTES_MAX),
    /** One bit per partition, least significant first. */
    partitions: bytesUpTo(PARTITION_BITMAP_BYTES_MAX),
    /** Inclusive. */
    lower: bytes,
    /** Exclusive; empty for no bound. */
    upper: bytes,
    keysMax: whole,
    bytesMax: whole,
  }),
  exchange: struct({ topic: choice(EXCHANGE_TOPICS, "topic"), body: bytes }),
  /** What a node tells of itself for `/v1/cluster/nodes` and `/v1/admin/hints`. */
  status: struct({}),
  /** A fresh node asks to be part of a cluster (`formation.ts`). */
  knock: BODY,
  repair: struct({ topic: choice(REPAIR_TOPICS, "repair topic"), body: bytes }),
  ...TOPIC_KINDS,
};

export type FrequentRequest = ReadMessage | MergeMessage | HintMessage | CoordinateMessage;
export type PeerRequest = FrequentRequest | KindsOf<typeof RARE_REQUESTS>;
type RequestOf<Kind> = Extract<PeerRequest, { readonly kind: Kind }>;
export type HintsHeldMessage = RequestOf<"hints-held">;
export type ScanMessage = RequestOf<"scan">;
export type KnockMessage = RequestOf<"knock">;

export interface RecordReply {
  readonly kind: "record";
  /** The copy's word about an absence counts. */
  readonly isServing: boolean;
  /** `same`: equal to `knownDigest`. */
  readonly state: "absent" | "same" | "present";
  /** Empty unless `present`. */
  readonly record: Uint8Array;
}

export interface StoredReply {
  readonly kind: "stored";
  /** On disk, as opposed to accepted under `fsync=os`. */
  readonly isDurable: boolean;
}

export interface CoordinatedReply extends Omit<WriteResult, "state"> {
  readonly kind: "coordinated";
  /** The minter's state after the write. */
  readonly record: Uint8Array;
  /** Unix ms by which the minter judged expiry. */
  readonly nowMs: number;
  readonly conflictDropped: number;
}

export interface ScannedEntry {
  readonly key: Uint8Array;
  readonly record: Uint8Array;
}

export interface ScanReply {
  readonly kind: "scan";
  readonly entries: readonly ScannedEntry[];
  /** More may follow after the last entry. */
  readonly hasMore: boolean;
  /** Part of the range is lost here. */
  readonly isIncomplete: boolean;
}

/** The receiver's `HutchError`. */
export interface FailedReply {
  readonly kind: "failed";
  readonly code: ErrorCode;
  readonly message: string;
  readonly retry: Retry;
  readonly data: Readonly<Record<string, unknown>>;
}

/** What is answered now and then; topics by a body. */
export const RARE_REPLIES = {
  "hints-held": struct({
    /** Some were dropped or never taken: the asker has to repair before it serves. */
    isIncomplete: flag,
    count: varint,
    /** Of the asker's last start before the present one that the answerer has seen; 0 for none. */
    lastGeneration: varint,
  }),
  status: struct({
    keys: whole,
    bytes: whole,
    /** Data incarnation: the one in dots. */
    dataIncarnation: varint,
    hints: list(
      struct({ target: node, count: whole, bytes: whole, oldestMs: whole }),
      HINT_TARGETS_MAX,
    ),
  }),
  exchange: BODY,
  knock: BODY,
  repair: BODY,
  ...TOPIC_KINDS,
};

export type FrequentReply = RecordReply | StoredReply | CoordinatedReply | ScanReply | FailedReply;
export type PeerReply = FrequentReply | KindsOf<typeof RARE_REPLIES>;
type ReplyOf<Kind> = Extract<PeerReply, { readonly kind: Kind }>;
export type HintsHeldReply = ReplyOf<"hints-held">;
export type StatusReply = ReplyOf<"status">;
export type KnockReply = ReplyOf<"knock">;

/** The order in which requests are served when there is more to do than time: replica work lets quorums finish. */
export type PeerPriority = "replica" | "client" | "repair";

/** What a node does with what it is asked. A thrown `HutchError` becomes a `failed` reply. */
export interface PeerHandler {
  /**
   * `from` has shown the cluster's id. `budgetMs`: after that nobody waits for the answer. `certified`: names that the
   * certificate of the other side vouches for; undefined without TLS.
   */
  handle(
    request: PeerRequest,
    from: NodeId,
    budgetMs: number,
    certified?: readonly string[],
  ): PeerReply | Promise<PeerReply>;
}

/**
 * No reply. `not-sent`: the peer cannot have seen the request. `unknown`: it may have, and may yet act on it.
 */
export class PeerError extends Error {
  override readonly name = "PeerError";
  readonly outcome: "not-sent" | "unknown";
  readonly reason: "unreachable" | "overloaded" | "timeout" | "lost" | "closed";

  constructor(outcome: PeerError["outcome"], reason: PeerError["reason"], node: NodeId) {
    super(`no reply from ${node}: ${reason}`);
    this.outcome = outcome;
    this.reason = reason;
  }
}

/** Asks other nodes. */
export interface Peers {
  /** Rejects with `PeerError` where there is no reply; a `failed` reply is a reply. */
  call(
    node: NodeId,
    request: PeerRequest,
    timeoutMs: number,
    priority: PeerPriority,
  ): Promise<PeerReply>;
  /** False while the breaker is open or the last attempt to connect failed: nothing should wait for this node now. */
  isReachable(node: NodeId): boolean;
  /** True where the last attempt to connect was refused: the process is not there, and hints may be kept. */
  isConnectionRefused(node: NodeId): boolean;
  /** The versions of the protocol that it has named; `undefined` while this process has no word from it. */
  versionsOf(node: NodeId): { readonly min: number; readonly max: number } | undefined;
  /** 95th percentile of its recent read replies, ms; `undefined` with too few. */
  latencyP95Ms(node: NodeId): number | undefined;
  /** Exponentially weighted mean of its replies, ms; for the order of reads. */
  latencyMeanMs(node: NodeId): number;
}
