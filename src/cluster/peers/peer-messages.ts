/**
 * The requests and replies between nodes, as values. `peer-protocol.ts` encodes them. A replica has three verbs:
 * *coordinate* (which may assign a version), *merge* and *read*. All other messages are about the cluster itself.
 *
 * Keys are internal keys (`ring/partition.ts`), so they include bucket and partition. Records are encoded states
 * (`causality/record.ts`).
 */
import type { TraceContext } from "../../base/telemetry/trace-context.ts";
import type { ErrorCode, Retry } from "../../base/errors.ts";
import { TEXT_BYTES_MAX } from "../../base/encoding/message-fields.ts";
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
} from "../../base/encoding/message-table.ts";
import type { Waiter } from "../../base/concurrency/waiter.ts";
import type { NodeId } from "../../gossip/member.ts";
import type { WriteResult, WriteRequest } from "../../quorum/operation.ts";
import type { DelayRange } from "./health/link-delay.ts";

/** A small entry that is stored beside the record, for an `Idempotency-Key` (`idempotency.ts`). */
export interface SideEntry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** A part of a client's operation. */
interface Traced {
  /** Set if the operation is traced (`peer-trace.ts`). */
  trace?: TraceContext | undefined;
}

/** A request with a record that a link may send compressed (`compressed-records.ts`). */
interface Compressible {
  /** The record as the sender's blob has it. The receiver's handler sees only the plain one. */
  readonly content?: Uint8Array | undefined;
}

/** A request about a strong key. Its body is opaque to the link, so a compressed record travels beside it. */
export interface StrongMessage extends Compressible {
  readonly kind: "strong";
  readonly body: Uint8Array;
  /** At the sender, with `content`: the body with an empty record. */
  readonly bareBody?: Uint8Array;
  /** At the receiver: the record that belongs into such a body. */
  readonly record?: Uint8Array;
}

/** Reads the key's state at the receiving replica. */
export interface ReadMessage extends Traced {
  readonly kind: "read";
  readonly internalKey: Uint8Array;
  /**
   * The 16-byte `stateDigest` of the requester's record, or empty. If the state is equal, the reply omits its bytes.
   */
  readonly knownDigest: Uint8Array;
}

/** Reads an idempotency entry, and announces that the sender coordinates its write (`claims.ts`). Since version 14. */
export interface ClaimMessage extends Traced {
  readonly kind: "claim";
  readonly entryKey: Uint8Array;
}

/** A state to merge into the replica's own. It creates no version (idempotent replication). */
export interface MergeMessage extends Traced, Compressible {
  readonly kind: "merge";
  readonly internalKey: Uint8Array;
  readonly record: Uint8Array;
  /** `handoff`: a delivered hint. `repair`: read repair. `link`: from another cluster. */
  readonly purpose: "write" | "repair" | "handoff" | "link";
  /** Refuse with `precondition-failed` if the replica holds a rival of the write (`rival-writes.ts`). */
  readonly isConditional: boolean;
  readonly side: SideEntry | undefined;
  /** That of the `Forwarder`, in the merge that goes back to it. */
  readonly ticket?: number;
}

/** A hint: a state to store durably for `target`, which is down. */
export interface HintMessage extends Traced, Compressible {
  readonly kind: "hint";
  readonly target: NodeId;
  /**
   * The last incarnation of `target` that the sender knows. A receiver that knows a later, live one rejects the hint
   * with `unavailable`.
   */
  readonly targetIncarnation: number;
  readonly internalKey: Uint8Array;
  readonly record: Uint8Array;
  readonly side: SideEntry | undefined;
}

/** A client's write, for which the receiver assigns the version and which it replicates. */
export interface CoordinateMessage extends Traced {
  readonly kind: "coordinate";
  readonly bucket: string;
  readonly key: Uint8Array;
  readonly request: WriteRequest;
  readonly forwarder?: Forwarder | undefined;
  /** A receiver that does not know yet that the bucket is a cache refuses the write, and does not store it on disk. */
  readonly isForCache: boolean;
  /** The receiver has to coordinate the write, and may not pass it on. */
  readonly isLastResort: boolean;
  /** A node that was offered the write earlier may have stored it. */
  readonly mayBeStored: boolean;
  /** As in `PendingWrite`. */
  readonly savedHlc?: number | undefined;
  readonly routeId: number;
  readonly offeredHlc: number;
  readonly doubted: readonly NodeId[];
}

/** A write is offered no further when so many nodes may have stored it. */
export const DOUBTED_MAX = 8;
export const NO_NODES: readonly NodeId[] = [];

/** A replica that forwards a write, and offers to count towards its quorums (`replicated/forwarding-replica.ts`). */
export interface Forwarder {
  readonly node: NodeId;
  readonly layoutVersion: number;
  /** Of its durable state; empty if it offers no read. */
  readonly digest: Uint8Array;
  /** 0 if it wants no notice. */
  readonly ticket: number;
}

/** Requests that each have their own body format. Frozen, like all topics: indexes are on the wire; append only. */
export const EXCHANGE_TOPICS = [
  /** The full state of gossip, layout or bucket properties, for which datagrams are not enough. Both sides merge it. */
  "members",
  "layout",
  "buckets",
  /** A vote on a layout (`layout-vote.ts`). */
  "propose",
  /** A request to be staged into a layout (`layout-join.ts`). */
  "join",
  /** The statistics of the receiver's caches (`cache/cache-counts.ts`). */
  "caches",
  /** The times at which a bucket has had imports (`import-marks.ts`). */
  "imports",
] as const;
/** The topics by which replicas converge and stay equal. */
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
/** The maximum number of nodes for which hints can be held. */
const HINT_TARGETS_MAX = 65_536;

const BODY = struct({ body: bytes });
/** Topics that each have their own kind of message. A version that lacks one replies with `not-implemented`. */
export const TOPIC_KINDS = {
  /** Which keys have changed in the receiver's store (`changes-message.ts`)? */
  changes: BODY,
  /** Requests between the replicas of strong keys (`strong/strong-messages.ts`). */
  strong: BODY,
  /** How busy is the receiver (`scale/load-message.ts`)? */
  load: BODY,
  /** Asks for the states of some keys on behalf of another cluster (`links/owners-word.ts`). */
  link: BODY,
  /** A client request that the sender passes on to the receiver (`admin/other-nodes.ts`). */
  pass: BODY,
  /** Asks for the position and the next page of a `SCAN` of the receiver (`listing/shared-cursors.ts`). */
  cursor: BODY,
  /** A client of Redis has loaded a script (`broadcast/shared-scripts.ts`). */
  script: BODY,
  /** Messages for the subscribers of the receiver, and questions about them (`broadcast/shared-channels.ts`). */
  channels: BODY,
  /** Is the receiver slow or overloaded, and which slow nodes does it know (`admin/strain.ts`)? */
  strain: BODY,
  /** Which buckets does the receiver have entries or keys of (`listing/bucket-inventory.ts`)? */
  inventory: BODY,
  /** How far has the receiver collected the tombstones of a bucket (`node/floor-exchange.ts`)? */
  floors: BODY,
  /** Sorted records for a new replica to write into SSTables (`shipping/ship-messages.ts`). */
  ship: BODY,
  /** Reads or merges many keys at the receiver's replica (`replicated/page-answers.ts`). */
  page: BODY,
  /** Where does the receiver's bucket table differ from the sender's (`node/bucket-exchange.ts`)? */
  table: BODY,
  /** A step in the change of a bucket's kind (`bucket-changes/kind-change.ts`). */
  fence: BODY,
  /** How large are the receiver's replicas of some buckets (`sizes/bucket-sizes.ts`)? */
  sizes: BODY,
  /** What do the clocks of the receiver show (`clocks/clock-messages.ts`)? */
  clock: BODY,
  /** A step in a round of the horizon (`horizon/horizon-messages.ts`). */
  horizon: BODY,
  /** Has the receiver gone back in time since a watcher's position (`watching/lost-history.ts`)? */
  losses: BODY,
  /** A step of a recovery point (`points/point-messages.ts`). */
  point: BODY,
  /** Which members does the receiver see down, and for how long (`layout/automatic-removal.ts`)? */
  outage: BODY,
  /** Since when has the sender missed writes, and which (`anti-entropy/missed-writes.ts`)? */
  missed: BODY,
  /** Which partitions of the receiver are much larger than its others (`node/large-partitions.ts`)? */
  partitions: BODY,
  /** Another request, on its way around a broken link (`relay-messages.ts`). */
  relay: BODY,
  /** The coordinator has a forwarded write on its own disk (`request/early-responses.ts`). */
  notice: BODY,
  /** The datagram that asks for a lease, on its way around a broken link (`slow-nodes.ts`). */
  lease: BODY,
  /** Idempotency entries for a new replica (`hand-over-attempts.ts`). */
  attempts: BODY,
  /** How much disk space do some buckets take at the receiver (`layout/bucket-bytes.ts`)? */
  space: BODY,
  /** Which joins wait at the receiver (`layout/join-admission.ts`)? */
  joins: BODY,
};

/** All records, those of live keys, or summaries of live keys (`listing/live-scan.ts`). Frozen. */
const SCAN_CONTENTS = ["records", "values", "names"] as const;
export type ScanContent = (typeof SCAN_CONTENTS)[number];
/** One bit per partition, least significant first. */
const PARTITIONS = bytesUpTo(PARTITION_BITMAP_BYTES_MAX);

/** Infrequent requests, each defined by its table. */
export const RARE_REQUESTS = {
  /** Does the receiver hold hints for the sender, which has just come up? */
  "hints-held": struct({
    /** The sender has fetched the writes of its dropped hints from the other replicas. */
    isRepaired: flag,
    /** The sender's current incarnation, which the receiver considers alive from now on. */
    incarnation: varint,
  }),
  /** A page of the records of one bucket, in key order, from the receiver's own store. */
  range: struct({
    isReverse: flag,
    /** "" for all buckets of the partitions; keys are internal keys then. */
    bucket: text(TEXT_BYTES_MAX),
    partitions: PARTITIONS,
    /** Inclusive. */
    lower: bytes,
    /** Exclusive; empty for no bound. */
    upper: bytes,
    keysMax: whole,
    bytesMax: whole,
    /** The values that have expired by this time of the sender come as tombstones. */
    expiredByMs: whole,
    /** The name under which the receiver keeps its position for the next page (`listing/kept-scans.ts`), or "". */
    reader: text(TEXT_BYTES_MAX),
    /** The partitions whose records may come as digests (`listing/record-digest.ts`). */
    digested: PARTITIONS,
    content: choice(SCAN_CONTENTS, "content"),
  }),
  exchange: struct({ topic: choice(EXCHANGE_TOPICS, "topic"), body: bytes }),
  /** A node's status for `/v1/cluster/nodes` and `/v1/admin/hints`. */
  status: struct({}),
  /** A fresh node asks to be part of a cluster (`formation.ts`). */
  knock: BODY,
  repair: struct({ topic: choice(REPAIR_TOPICS, "repair topic"), body: bytes }),
  ...TOPIC_KINDS,
};

export type FrequentRequest =
  ReadMessage | ClaimMessage | MergeMessage | HintMessage | CoordinateMessage;
export type PeerRequest =
  | FrequentRequest
  | StrongMessage
  | Exclude<KindsOf<typeof RARE_REQUESTS>, { readonly kind: "strong" }>;
type RequestOf<Kind> = Extract<PeerRequest, { readonly kind: Kind }>;
export type HintsHeldMessage = RequestOf<"hints-held">;
export type ScanMessage = RequestOf<"range">;
export type KnockMessage = RequestOf<"knock">;

export interface RecordReply {
  readonly kind: "record";
  /** The replica is serving, so its report of an absent key counts. */
  readonly isServing: boolean;
  /** `same`: equal to `knownDigest`. */
  readonly state: "absent" | "same" | "present";
  /** Empty unless `present`. */
  readonly record: Uint8Array;
}

export interface ClaimedReply {
  readonly kind: "claimed";
  /** Empty if the receiver has none. */
  readonly entry: Uint8Array;
  /** The nodes that have claimed the write there, without the two ends. */
  readonly claimants: readonly NodeId[];
  /** The replicas whose claims it may have forgotten (`missed-claims.ts`). */
  readonly presumed?: readonly NodeId[];
}

export interface StoredReply {
  readonly kind: "stored";
  /** On disk, as opposed to accepted under `fsync=os`. */
  readonly isDurable: boolean;
  /** The replica holds an earlier value that the write has not seen (`replicated/second-round.ts`). */
  readonly holdsUnseen?: true;
}

export interface CoordinatedReply extends Omit<WriteResult, "state"> {
  readonly kind: "coordinated";
  /** The coordinator's state after the write. */
  readonly record: Uint8Array;
  /** The only value of `record` is left empty, because it is the value of the request. */
  readonly isValueOmitted: boolean;
  /** The Unix ms at which the coordinator evaluated expiry. */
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
  /** Only for `range`, and omitted if 0: the dead keys that were left out. */
  readonly skippedCount?: number;
  /** Only for the `range` of a bucket: the partitions in which the receiver had to seek. */
  readonly soughtCount?: number;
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

/** Infrequent replies. The reply to a topic is a body. */
export const RARE_REPLIES = {
  "hints-held": struct({
    /** Some hints were dropped or never accepted, so the requester has to repair before it serves. */
    isIncomplete: flag,
    count: varint,
    /** The requester's previous generation, as far as the responder has seen one; 0 for none. */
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

export type FrequentReply =
  RecordReply | ClaimedReply | StoredReply | CoordinatedReply | ScanReply | FailedReply;
export type PeerReply = FrequentReply | KindsOf<typeof RARE_REPLIES>;
type ReplyOf<Kind> = Extract<PeerReply, { readonly kind: Kind }>;
export type HintsHeldReply = ReplyOf<"hints-held">;
export type StatusReply = ReplyOf<"status">;
export type KnockReply = ReplyOf<"knock">;

/** The order in which requests are served under load. Replica work comes first, because it lets quorums finish. */
export type PeerPriority = "replica" | "client" | "repair";

/** The node at the other end of a link. It has presented the cluster's id. */
export interface Sender {
  readonly node: NodeId;
  /** The names in its verified certificate; `undefined` without TLS. */
  readonly certified: readonly string[] | undefined;
}

/** Handles the requests of peers. A `HutchError`, thrown or told to the waiter, becomes a `failed` reply. */
export interface PeerHandler {
  /** After `budgetMs`, the sender no longer waits. */
  handle(request: PeerRequest, sender: Sender, budgetMs: number, waiter: Waiter<PeerReply>): void;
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

/** Sends requests to other nodes. */
export interface Caller {
  /**
   * Tells the waiter of the reply, which may be `failed`, or of a `PeerError` if there is none. It does not throw, and
   * tells the waiter only after it has returned.
   */
  send(
    node: NodeId,
    request: PeerRequest,
    timeoutMs: number,
    priority: PeerPriority,
    waiter: Waiter<PeerReply>,
  ): void;
  /** `send` with a promise, for the rare messages. */
  call(
    node: NodeId,
    request: PeerRequest,
    timeoutMs: number,
    priority: PeerPriority,
  ): Promise<PeerReply>;
}

/** The direct links to other nodes. */
export interface Peers extends Caller {
  /**
   * False while the circuit breaker is open or the last connection attempt failed. No request should wait for the node
   * then.
   */
  isReachable(node: NodeId): boolean;
  /** True if the last connection attempt was refused. The process is then not running, and hints may be stored. */
  isConnectionRefused(node: NodeId): boolean;
  /** The protocol versions that the node has announced; `undefined` until this process has heard from it. */
  versionsOf(node: NodeId): { readonly min: number; readonly max: number } | undefined;
  /** 95th percentile of its recent read replies, ms; `undefined` with too few. */
  latencyP95Ms(node: NodeId): number | undefined;
  /** Exponentially weighted mean of its replies, ms; for the order of reads. */
  latencyMeanMs(node: NodeId, nowMs?: number): number;
  /** `undefined` unless the link is in use. */
  delayOf(node: NodeId, nowMs?: number): DelayRange | undefined;
  /** Has the node asked for a lease, as after a late write on its link. */
  readonly onLate?: (node: NodeId) => void;
}
