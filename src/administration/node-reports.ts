/**
 * The reports that nodes parse from each other. Nodes of different versions exchange this JSON, so a later version may
 * only add members, and must accept their absence.
 */
import { z } from "zod";
import { BOOLEAN, INTEGER, NUMBER, type ReportOf, TEXT, TEXTS } from "./report-parts.ts";

export const ESTIMATE = z.object({
  done: NUMBER,
  total: NUMBER,
  /** The recent rise of `done`. */
  perSecond: NUMBER,
  secondsLeft: INTEGER.optional(),
});

export const NODE_TRANSFER = z.object({
  /** The node serves reads and writes of all its data, and is not about to stop. */
  serves: BOOLEAN,
  /** It may vote on strong keys. */
  votes: BOOLEAN,
  /** It runs with `fsync=os`, so waiting does not give it a vote. */
  neverVotes: BOOLEAN.optional(),
  /** 0 for no limit. */
  limitBytesPerSecond: INTEGER,
  /**
   * The node's part in the change to a layout version: the estimated bytes of SSTables, and the Merkle exchanges that
   * follow the shipping. The parts of all nodes add up to the whole transfer.
   */
  handover: z.object({ version: INTEGER, bytes: ESTIMATE, exchanges: ESTIMATE }).optional(),
  /** In Merkle trees. */
  catchUp: ESTIMATE.optional(),
});
export type NodeTransfer = ReportOf<typeof NODE_TRANSFER>;

export const REACH = z.object({ unreached: TEXTS });

export const NODE_FACTS = z.object({
  version: TEXT,
  uptimeMs: NUMBER,
  preset: TEXT,
  isLoopbackOnly: BOOLEAN.describe("only clients on the same machine can connect"),
  tokens: TEXT.nullable().describe("a keyed hash of all tokens; null without authentication"),
  settings: z
    .record(TEXT, TEXT)
    .optional()
    .describe("what all nodes should have alike, in the form in which it is compared"),
  clusterKeys: TEXTS.describe("names of the keys; the first one encrypts"),
  unknownClusterKey: TEXT.optional().describe(
    "the name of a key that the node lacks, and with which gossip has recently arrived",
  ),
  certificates: z.array(z.object({ setting: TEXT, expiresAtMs: NUMBER })),
  memoryShortage: z
    .object({ heldBytes: NUMBER, limitBytes: NUMBER })
    .optional()
    .describe("present if the node has lacked the memory for writes for several seconds"),
  memoryRise: z
    .object({ bytes: NUMBER, spanMs: NUMBER })
    .optional()
    .describe("present if the memory keeps rising by more than the node's data explains"),
  fullCaches: TEXTS.optional().describe("caches that refuse writes on this node"),
  refusedKinds: TEXTS.optional().describe(
    "buckets whose change of kind was refused in the last hour, while a member is down",
  ),
  groupableBuckets: TEXTS.optional().describe("buckets whose small listings take much of the time"),
  unchosenDatabases: TEXTS.optional().describe(
    "the Redis databases of this node that have no chosen kind",
  ),
  crossSlots: z
    .array(z.object({ bucket: TEXT, commands: TEXT }))
    .optional()
    .describe("the Redis commands that got CROSSSLOT in the last hour, the latest first"),
  /** `share` is the size divided by the limit. With `isMemos` it is that of the memos of removed counters. */
  nearlyFullCollections: z
    .array(z.object({ bucket: TEXT, share: NUMBER, isMemos: BOOLEAN.optional() }))
    .optional()
    .describe("recently written collections near the limit for a value"),
  openFiles: z.object({ count: NUMBER, limit: NUMBER }).nullable(),
  lastBackupMs: NUMBER.describe("Unix time of the last recorded backup, or 0"),
  lastPointMs: NUMBER.optional().describe("Unix time of the last recorded recovery point"),
  /** `everyMs` is 0 for a retired service. `isFullFailing`: the last full backup has failed, or is hours late. */
  pointService: z
    .object({ everyMs: NUMBER, isFullFailing: BOOLEAN, reportedMs: NUMBER })
    .optional()
    .describe("the last report of the service for recovery points"),
  writeRefusal: TEXT.describe("empty while the node accepts writes"),
  collectionHeldUp: z
    .object({ forMs: NUMBER, by: TEXT })
    .optional()
    .describe("the member for which tombstones wait beyond gc-delay; empty for a layout change"),
  quarantinedKeys: NUMBER.optional().describe("absent if the quarantine is empty"),
  bucketsInDoubt: NUMBER.optional().describe(
    "buckets that are refused until a change of their kind is decided",
  ),
  recallWaitsFor: TEXTS.optional().describe(
    "nodes that are down, and without which this one cannot vote on strong keys again",
  ),
  removeDeadAfterMs: NUMBER.optional().describe("absent if automatic removal is off"),
  /** `obstacle` is the condition that is missing; empty if only the time is. */
  removal: z
    .object({ nodes: TEXTS, leftMs: NUMBER, obstacle: TEXT })
    .optional()
    .describe("the automatic removal that this node is waiting to propose"),
  snapshotBytes: NUMBER.optional().describe(
    "the bytes that only snapshots keep, if they exceed those of the store",
  ),
  pausedDeadBytes: NUMBER.optional().describe(
    "the dead bytes, if they are many and node snapshots pause their reclaiming",
  ),
  failedJobs: TEXTS.optional().describe(
    "the background jobs that have met an unexpected error in the last hour",
  ),
  pastRemovals: z
    .array(z.object({ name: TEXT, atMs: NUMBER }))
    .optional()
    .describe("the members that were removed automatically in the last week"),
  /** `remedy` is a clause with the commands. */
  waitingJoins: z
    .array(z.object({ name: TEXT, reason: TEXT, remedy: TEXT }))
    .optional()
    .describe("the nodes that have asked this one to join, and have no room or cannot be called"),
  earlyReplacements: z
    .array(z.object({ name: TEXT, replaces: TEXT }))
    .optional()
    .describe("the nodes that have asked this one to replace a member that is up"),
  failingLinks: z.array(z.object({ bucket: TEXT, cluster: TEXT, state: TEXT, why: TEXT })),
  missingLinks: z
    .array(z.object({ bucket: TEXT, cluster: TEXT, third: TEXT }))
    .optional()
    .describe("the third cluster is linked to only one of this cluster and the linked one"),
  uncallable: z
    .array(z.object({ name: TEXT, address: TEXT }))
    .optional()
    .describe("nodes that are heard by gossip, but cannot be called at their advertised address"),
  seedCount: NUMBER.optional().describe("the seeds besides the node's own address"),
  expectedBy: TEXT.optional().describe(
    "a node of another cluster that has a member with this node's name and address",
  ),
  knocks: z
    .array(
      z.object({
        address: TEXT,
        member: z.object({ id: TEXT, name: TEXT }).optional(),
        outcome: TEXT,
        responderId: TEXT.optional(),
      }),
    )
    .optional()
    .describe("what responds at the seeds, and at the addresses of members that are down"),
  /** The reporting node may be among the `lossy` and the `far`. The `failing` are not known to be at fault. */
  network: z
    .object({ lossy: TEXTS, far: TEXTS, failing: TEXTS })
    .optional()
    .describe(
      "nodes that stand aside for their network, and others to which calls keep getting lost",
    ),
  /** A clock that is behind has a negative offset: from the majority's if `isOutvoted`, else from this node's. */
  skewedClocks: z
    .array(z.object({ name: TEXT, offsetMs: NUMBER, isOutvoted: BOOLEAN }))
    .optional()
    .describe("clocks that are off by more than drift-max, as far as this node has compared them"),
  distantClock: z
    .object({ name: TEXT, offsetMs: NUMBER })
    .optional()
    .describe("the serving node whose clock is furthest from this one's, beyond half of drift-max"),
  clockStepMs: NUMBER.optional().describe(
    "a step forward of the clock, because of which the node refuses writes for now",
  ),
});
export type NodeFacts = ReportOf<typeof NODE_FACTS>;

/** One of the facts, where it is present. */
export type Fact<Name extends keyof NodeFacts> = NonNullable<NodeFacts[Name]>;
