/** The vocabulary of `hutch sim`: the invariants, each with a sentence for people, and kinds as options. */

/** By the names that violations carry. */
export const INVARIANTS: Readonly<Record<string, string>> = {
  S1: "an acknowledged write is in the final state",
  S2: "nobody reads what nobody wrote, or what had failed",
  S3: "a version that a read has covered is not shown again",
  S4: "siblings are truly concurrent",
  S5: "no dot stands for two values",
  S6: "the clock of a node never goes back",
  S7: "hints stay within their bytes",
  S9: "a disk that nobody damaged is whole after every death",
  "quorum read": "a quorum read knows every acknowledged write of its key",
  counts: "a count that several change has all acknowledged increments, and none twice",
  session: "a session reads its own writes and never goes back",
  "minted once": "a retry of a write is not minted again by the node that has minted it",
  "monotonic writes": "a key ends with the writes of a session in order",
  "writes follow reads": "a key ends with what a session had read before it wrote",
  "no resurrection": "what was deleted does not come back",
  "no step back": "a quorum read knows what an earlier one was told",
  expiry: "what has expired is not shown",
  "causal cycle": "nothing depends on what comes after it",
  "causal history": "a read that knows of a write knows of all that it has replaced",
  "causal order": "nobody sees what a write has replaced that they depend on",
  "damage is not absence": "damage is nobody's answer while there are other copies",
  "no ghosts": "a node that has left the cluster does not run",
  "copies apart": "every partition has its copies on different nodes",
  availability: "changes of the ring alone cost nobody a request",
  L1: "all copies are equal in the end",
  L2: "the hash trees of equal copies are equal, and those of a full read",
  L3: "all nodes know one ring",
  L4: "no hint and no stand-in copy is left",
  L5: "every request is answered in time, whatever the answer",
  L6: "what is dead is collected",
  L7: "slow nodes, slow disks, a cut link and a flood never stop the cluster",
  L8: "after the faults no node stays slow or overloaded, and each takes writes",
  rest: "the cluster forms, follows each change, and comes to rest in time",
  healing: "what a damaged disk has lost is fetched from the others",
  "a node ended": "no node ends by itself",
  "no surprises": "nothing throws that nobody expects",
};

/** Kinds may be written as one word: `power-loss`. */
export function kindOption(kind: string): string {
  return kind.replaceAll(" ", "-");
}
