/**
 * Values that no user sets. A simulated run has too few keys to fill a page or a queue of these sizes, so its plan may
 * draw small ones.
 */
import { VERSIONS } from "../../peers/peer-protocol.ts";

export const NODE_PARAMETERS = {
  /** Each page of a deletion by prefix costs a seek in every partition and a sync. */
  deletionPageKeys: 10_000,
  /** The changed keys in one page of a recovery point. */
  pointPageKeys: 4096,
  /** At this length of its queue, a watch leaves its feed and catches up later. */
  watchQueueKeys: 10_000,
  /** The reminders of expiries that the sweep reads at once. */
  expiryPageKeys: 256,
  /** The hints that are read from the store at once. */
  handoffPageHints: 128,
  /** The tickets of large values that the sweep reads at once. */
  sweepPageTickets: 1000,
  /** The entries that the check of a link scans in one turn. It offers up to twice as many, and 1,024 fit a message. */
  linkTurnEntries: 512,
  /** The refused keys that a link remembers. Further ones are found again when these are accepted or deleted. */
  linkRefusedKeys: 100,
  /** The trees whose roots anti-entropy compares in one message, which has room for 512. */
  rootsPageTrees: 512,
  /** The entries that either side scans for one page of a comparison. */
  comparePageEntries: 65_536,
  /** The records that anti-entropy sends in one message, which has room for 16,384. */
  exchangePageRecords: 16_384,
  /** The received records that are merged in one turn of the event loop: about a millisecond. */
  mergeSliceRecords: 128,
  /** The keys in one slice of the rebuild of a Merkle tree: a millisecond or two of work. */
  rebuildSliceKeys: 1024,
  /** The surviving entries of a damaged range that are read at once. */
  healPageKeys: 128,
  /** The unacknowledged keys that one pass sends again. */
  resendPassKeys: 4096,
  /** The unacknowledged keys that become hints at once when their target goes down. */
  hintingPageKeys: 128,
  /** The hashes in one page of a comparison, whose message has room for 4,096. */
  comparePageHashes: 4096,
  /** The entries that a scan for repair or shipping looks at between two rests. */
  scanSliceEntries: 512,
  /** The entries that garbage collection scans in one turn of the event loop: about a millisecond. */
  collectSliceEntries: 1024,
  /** The dead records that garbage collection offers in one message, which has room for 256. */
  collectPageKeys: 256,
  /** The entries that a full node scans for small expired values in one turn of the event loop. */
  expiredPageEntries: 1024,
  /** The trimmed records in one message, which has room for 128. */
  trimmedPageKeys: 128,
  /** The memory of the trimmed keys that wait for replicas which are away. Keys beyond about 100,000 are not sent. */
  trimmedWaitingBytes: 16 * 1024 * 1024,
  /** The partitions that a former replica checks for records to drop in one turn of the event loop. */
  dropTurnPartitions: 256,
  /** The records that a former replica drops in one batch. */
  dropPageKeys: 256,
  /** The idempotency entries that a handover sends in one message, which has room for 1,024. */
  attemptsPageEntries: 1024,
  /** The stranded records or hints that are in flight together. */
  strandedPageRecords: 64,
  /** The reminders of a shipped table that one turn of the event loop writes. */
  shippedSliceReminders: 512,
  /** The keys that a deletion by prefix sorts in one turn of the event loop, and those that it has in flight. */
  deletionSliceKeys: 512,
  /** The hints that a sweep for old ones reads at once. */
  sweepPageHints: 512,
  /** The size of the records in one page of a recovery point. */
  pointPageBytes: 2 * 1024 * 1024,
  /** A message of the check of a link ends with the state that reaches this size. */
  linkBatchBytes: 4 * 1024 * 1024,
  /** The highest protocol version that this node announces. A lower one holds the cluster version back. */
  announcedVersion: Number(VERSIONS.max),
  /**
   * Multiplies the thresholds that a node crosses when it waits for a core: those of a stall, a pause and standing
   * aside, the suspicion of a member whose link is open, and some short waits for other nodes. Only tests raise it.
   */
  thresholdFactor: 1,
};

export type NodeParameters = Readonly<typeof NODE_PARAMETERS>;
