/** The vocabulary of `hutch sim`: the invariants, each with a sentence for people, and kinds as options. */

/**
 * By the identifiers that violations carry. `hutch sim --json` prints these, so they must not change.
 * docs/internals/rules.md relates them to the names of the invariants.
 */
export const INVARIANTS: Readonly<Record<string, string>> = {
  "served page":
    "a page of a listing is complete and quick while a quorum of its replicas is healthy",
  "usual service": "beside one sick node, the others serve without errors and at their usual speed",
  "unique counts": "of two increments of a key, the later one gets a higher count",
  "whole scan":
    "a listing, export or backup has each key that was live throughout, and none deleted before",
  S1: "an acknowledged write is in the final state",
  S2: "no read returns a value that was never written or whose write failed",
  S3: "a version that a read has covered is not shown again",
  S4: "siblings are truly concurrent",
  S5: "no dot stands for two values",
  S6: "the clock of a node never goes back",
  S7: "hints stay within their bytes",
  S9: "an undamaged disk is intact after every crash",
  "quorum read": "a quorum read reflects every acknowledged write of its key",
  counts: "a counter with concurrent writers has all acknowledged increments, and none twice",
  "sole writer": "a key with one writer has no siblings while at most one replica fails",
  "written once": "a strict quorum read has every acknowledged write, and no deleted key",
  undone: "no acknowledged put is undone by an earlier write that arrives late or twice",
  "merged values": "a CRDT or a Redis collection has each acknowledged change, and none twice",
  linearizable: "the calls on a strong key have one order that explains all their results",
  "whole value": "a reader gets one whole large value, and unused chunks are deleted",
  lifetime: "a key lives for its TTL or that of its last touch, and no longer",
  mirror: "a watcher's copy equals the bucket, and no expiry event is early",
  deletion: "a deletion by prefix leaves no earlier key, and takes no later one",
  cache: "a cache returns no replaced value while its nodes agree on who is up",
  staleness: "a read with a staleness bound is no older than its bound",
  "recovery point": "a backup or a point has every write that was acknowledged before it began",
  linked: "linked clusters converge, and undo no delete",
  session: "a session reads its own writes, and its reads are monotonic",
  "minted once": "a coordinator does not assign a second version to a retried write",
  "monotonic writes": "a key ends with the writes of a session in order",
  "writes follow reads": "a key ends with what a session had read before it wrote",
  "no resurrection": "a deleted value does not come back",
  "no quarantine": "no value is quarantined unless a disk was lost",
  "no step back": "a quorum read is never older than an earlier one",
  expiry: "no read returns an expired value",
  "causal cycle": "nothing depends on what comes after it",
  "causal history": "a read that knows of a write knows of all that it has replaced",
  "causal order": "no client reads a value replaced by a write that the client depends on",
  "damage is not absence": "no request fails from corruption while other replicas exist",
  "no ghosts": "a node that has left the cluster does not run",
  "up-to-date leader": "a leader that asks for no key has every version that is committed",
  "copies apart": "every partition has its replicas on different nodes",
  "passed over": "a layout change completes beside members that stay down",
  availability: "a layout change alone fails no request",
  L1: "all replicas converge",
  L2: "the Merkle trees of equal replicas match each other and a full scan",
  L3: "all nodes know one ring",
  L4: "no hint and no data on a fallback node is left",
  L5: "every request gets a response in time, even if it is an error",
  L6: "tombstones and expired values are collected",
  L7: "slow nodes, slow disks, a cut link and a flood never stop the cluster",
  L8: "after the faults no node stays slow or overloaded, and each takes writes",
  idle: "without clients, no node has a waiter, an open watch, a pinned snapshot or a job",
  "disk space": "tables and blobs take at most 1.3 times their live bytes, plus one table",
  "healthy majority": "one faulty node does not take the other nodes out of service",
  "automatic removal": "a host that is cut off acknowledges no write that its removal destroys",
  "always down": "no acknowledged write is lost while one member after the other dies",
  "full disks": "a full node serves reads, and expired values give its space back",
  rest: "the cluster forms, follows each change, and comes to rest in time",
  healing: "data lost to disk damage is fetched from other replicas",
  "a node ended": "no node ends by itself",
  "no surprises": "no unexpected exception is thrown",
};

/** Kinds may be written as one word: `power-loss`. */
export function kindOption(kind: string): string {
  return kind.replaceAll(" ", "-");
}
