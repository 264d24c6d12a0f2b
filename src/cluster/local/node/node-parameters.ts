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
  /** The protocol version that gossip announces. The other members use no later capability beside this node. */
  announcedVersion: VERSIONS.max,
};

export type NodeParameters = Readonly<typeof NODE_PARAMETERS>;
