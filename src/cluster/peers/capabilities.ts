/**
 * What a peer can do, by the first protocol version that has it. `refused` is the action that fails beside an older
 * member, for the error message. Without it, nodes fall back to what the older one knows.
 */
export const CAPABILITIES = {
  crdts: { version: 2, refused: "change the key" },
  /** A node runs Redis commands at the key's coordinator. */
  commands: { version: 3 },
  strong: { version: 4, refused: "make the bucket strong" },
  caches: { version: 5, refused: "make the bucket a cache" },
  largeValues: { version: 5, refused: "let the bucket take larger values" },
  links: { version: 5, refused: "link the bucket" },
  /** A node runs the commands of a transaction as one step. */
  atomicSteps: { version: 6 },
  /** A node forwards a first attempt as such. */
  firstAttempts: { version: 6 },
  /** A node enforces quotas. */
  quotas: { version: 6, refused: "give the bucket a quota" },
  /** A node reads blobs of the log. */
  blobs: { version: 6 },
  /** A node reads summaries and differences of layouts. */
  layoutSummaries: { version: 6 },
  /** A node's layout changes pass over absent members. */
  passingOver: { version: 6 },
  /** A node takes part in the rounds of the horizon. */
  horizon: { version: 7 },
  /** A node lets a strong bucket continue its tombstones. */
  strongTombstones: { version: 7 },
  /** A node reports its losses for watches. */
  lossReports: { version: 7 },
  /** A node tells abstaining voters of a removal. */
  removalNotices: { version: 7 },
  /** A node's reply to a forwarded write may omit the value. */
  shortReplies: { version: 8 },
  /** A node merges the tombstone of a trimmed value. */
  trimming: { version: 8 },
  /** A node forwards a touch, and merges its later expiry. */
  touches: { version: 9, refused: "touch a key" },
  /** A node's change feed reports expiries. */
  expiryEvents: { version: 9, refused: "let the bucket report expiries" },
  /** A node takes the context of an absent strong key. */
  absentContexts: { version: 9 },
  /** A node takes part in recovery points. */
  recoveryPoints: { version: 10, refused: "save recovery points" },
  /** A node takes a forwarded touch of an ordinary bucket. */
  forwardedTouches: { version: 10 },
  /** A node takes pages of keys, and resumes scans. */
  keyPages: { version: 10 },
  /** A node's scans leave out dead keys and values. */
  leanScans: { version: 11 },
  /** A node's reply to a forwarded command has the size of the value. */
  commandCosts: { version: 11 },
  groups: { version: 11, refused: "use a grouped bucket" },
  /** A node disconnects the subscribers that may have missed a message. */
  lostMessages: { version: 12 },
  /** A node passes a request on around a broken link, and serves one that has come that way. */
  relays: { version: 12 },
  /** A node stands aside for its network too, and is asked for that by datagram. */
  networkLeases: { version: 12 },
  /** A node counts the replica that has forwarded a write as its second read and acknowledgement. */
  forwardingReplicas: { version: 12 },
  /** The value of a slow command has the time of its read. */
  datedCommands: { version: 12 },
  /** A node takes the idempotency entries of a partition that moves to it. */
  movedAttempts: { version: 12 },
  /** A node reports the age of each count of a bucket's size. */
  datedSizes: { version: 13 },
  /** A node claims a write that must not be applied twice, and notes the claims of others. */
  claims: { version: 14 },
  /** A node sends the next page of a `SCAN` with its position. */
  scanPages: { version: 14 },
  /** A link carries large records compressed. */
  compressedRecords: { version: 15 },
  /** A link leaves its seal to a TLS connection for which the cluster key has vouched. */
  channelBinding: { version: 15 },
  /** The reply to a claim names the nodes whose claims may be forgotten. */
  presumedClaimants: { version: 16 },
  /** A node makes the bucket of a first Redis write strong, and serves a strong bucket that is read-only. */
  strongDatabases: { version: 16, refused: "make a strong bucket read-only" },
} as const;

export type Capability = keyof typeof CAPABILITIES;
/** Those that all members must have. */
export type RequiredCapability = {
  [Name in Capability]: (typeof CAPABILITIES)[Name] extends { refused: string } ? Name : never;
}[Capability];

/** A peer of an unknown version neither has nor lacks a capability. */
export function has(version: number | undefined, capability: Capability): boolean {
  return version !== undefined && version >= CAPABILITIES[capability].version;
}

export function lacks(version: number | undefined, capability: Capability): boolean {
  return version !== undefined && !has(version, capability);
}
