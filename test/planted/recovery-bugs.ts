/** Mistakes in the table of losses, and in the amendments of the system tables. */
import type { Edit, PlantedBug, RunName } from "./bugs.ts";

const bug = (
  name: string,
  what: string,
  edit: Edit,
  foundBy: RunName = "recovery",
): PlantedBug => ({
  name,
  what,
  foundBy,
  edits: [edit],
});
const file = "cluster/local/node/replica-state.ts";
const OWN_CLUSTERS = "recovery apart";

export const RECOVERY: readonly PlantedBug[] = [
  bug(
    "unsynced-crash-responds",
    "A node with fsync=os serves at once after a power loss.",
    {
      file,
      find: '"unsynced-crash":\n    { actor: "renewed", responds: "after-comparison"',
      replace: '"unsynced-crash":\n    { actor: "renewed", responds: "yes"',
    },
    OWN_CLUSTERS,
  ),
  bug("loss-still-vouches", "A replica that went back in time vouches for its old values.", {
    file,
    find: "    if (!vouches) this.stopsVouching.tell(partitions);\n",
    replace: "",
  }),
  bug("rollback-amends-nothing", "A disk that was rolled back in place keeps its system tables.", {
    file,
    find: "wentBack: true, isCopy: false },\n  /** A crash with",
    replace: "wentBack: false, isCopy: false },\n  /** A crash with",
  }),
  {
    name: "comparison-skips-verdicts",
    what: "A reverted machine counts as intact, and serves before its old values are judged.",
    foundBy: "own clusters",
    scenario: "revertedNodeAwaitsVerdict",
    edits: [
      {
        file: "cluster/repair/anti-entropy/anti-entropy.ts",
        find: "hasForgotten || this.node.data.state.owesComparison",
        replace: "hasForgotten",
      },
      {
        file: "cluster/repair/tombstones/partition-facts.ts",
        find: "this.node.data.state.owesComparison ? 0",
        replace: 'this.node.data.state.phase === "rebuilding" ? 0',
      },
    ],
  },
  bug("restored-deletion-resumes", "A restored node resumes a deletion that was cancelled.", {
    file: "cluster/whole-buckets/deletion/prefix-deletions.ts",
    find: "() => this.#failRunning()",
    replace: "async () => {}",
  }),
  bug(
    "damaged-deletion-resumes",
    "A deletion resumes when damage has destroyed its cancellation.",
    {
      file: "cluster/repair/healing/healer.ts",
      find: "OwnTable.all.find((table) => table.has(key))?.keepsSurvivors === false",
      replace: "false",
    },
    OWN_CLUSTERS,
  ),
  bug(
    "fallback-lease-reused",
    "A restored node uses the actors of its lost lease again.",
    {
      file: "cluster/keys/replicated/replicated-keys.ts",
      find: "afterRestore(LEASE, () => this.fallbackActor.leaseAnew())",
      replace: "afterRestore(LEASE, async () => {})",
    },
    OWN_CLUSTERS,
  ),
  bug("lost-layout-vote-kept", "A node that went back in time votes again on the same version.", {
    file: "cluster/membership/layout/layout-manager.ts",
    find: "() => this.votes.abstainUntilCurrent()",
    replace: "async () => {}",
  }),
  bug(
    "abstention-ends-early",
    "A restored node abstains only on the version that its disk knows.",
    {
      file: "cluster/membership/layout/layout-manager.ts",
      find: "    node.events.layoutsChanged.on(() => this.votes.followLayouts());\n",
      replace: "",
    },
  ),
  bug(
    "lost-kind-vote-says-no",
    "A node that has lost its vote on a kind reports a refusal.",
    {
      file: "cluster/whole-buckets/bucket-changes/kind-voter.ts",
      find: "fences.mayHaveLostVote(question)",
      replace: "false",
    },
    OWN_CLUSTERS,
  ),
  bug(
    "abstention-blocks-removal",
    "Members that abstain wait for the dead member that an operator removes.",
    {
      file: "cluster/membership/layout/layout-vote.ts",
      find: "wanted.lost.length > 0",
      replace: "false",
    },
    OWN_CLUSTERS,
  ),
  bug(
    "future-generation-not-skipped",
    "A restored node stays below the generation of a start whose clock was ahead.",
    {
      file: "cluster/membership/duplicate-node-guard.ts",
      find: "    if (isAhead) directory.skipGeneration(generation);\n",
      replace: "",
    },
    OWN_CLUSTERS,
  ),
  {
    name: "single-node-falls-silent",
    what: "A restored single node refuses its strong buckets, although it has no node to ask.",
    foundBy: OWN_CLUSTERS,
    edits: [
      {
        file: "cluster/keys/strong/recall.ts",
        find: "this.node.view.others.length === 0",
        replace: "false",
      },
      {
        file: "cluster/keys/strong/strong-copy.ts",
        find: "this.node.data.terms.isSilent && view.others.length > 0",
        replace: "this.node.data.terms.isSilent",
      },
    ],
  },
];
