/** Layout changes that end although a write is missing from the new replicas. */
import type { PlantedBug } from "./bugs.ts";
import { bugOfTest, bugsFoundBy } from "./one-edit.ts";

const bug = bugsFoundBy("handover gaps", "cluster/");
const SENDER = "repair/handoff/hint-sender";
const ATTEMPTS = "membership/layout/hand-over-attempts";
const MANAGER = "membership/layout/layout-manager";

export const HANDOVER_GAP_BUGS: readonly PlantedBug[] = [
  bugOfTest(
    "returning-member-awaits-dead-one",
    "A member stays absent while it holds a hint for a dead one, whose removal it thus blocks.",
    [
      "simulator/layout/absent.test.ts",
      "an absence ends although the member holds hints for a dead one",
    ],
    ["cluster/membership/layout/stranded-records", "view.isChanging ? [] : view.down", "[]"],
  ),
  bug(
    "absent-member-waits-for-founder",
    "A returning member confirms only a layout that all have synced, while they wait for its handover.",
    MANAGER,
    "Math.max(known, current.readLayout.version)",
    "known",
  ),
  bug(
    "hint-ends-at-leaving-replica",
    "A hint is dropped with the partition that its target has already pushed.",
    SENDER,
    " && staying.includes(this.target)",
    "",
  ),
  bug(
    "refusal-of-new-replica-ignored",
    "A hint is removed although only a leaving replica has it.",
    SENDER,
    ' && outcomes.every((outcome) => outcome === "stored")',
    "",
  ),
  bug(
    "skipped-layout-is-read",
    "Reads move to a layout for which a replica has not pushed.",
    MANAGER,
    "!this.current.trackers.maySync(self)",
    "false",
  ),
  bug(
    "waiting-node-pushes-again",
    "A node repeats its handover while its report waits.",
    MANAGER,
    "this.pushedFor !== version && ",
    "",
  ),
  bug(
    "skipped-layout-not-announced",
    "In a large cluster, waiting reports depend on gossip.",
    "membership/layout/layout-summary",
    "trackers.syncedBySome(),",
    "",
  ),
  bug(
    "hint-misses-added-replicas",
    "A hint ends on one of three replicas while n grows.",
    SENDER,
    " && staying.length <= reading.length",
    "",
  ),
  bug(
    "syncing-target-awaits-new-replica",
    "A restarted node waits for hints that travel on to others.",
    SENDER,
    "this.isAwaited && holders.includes(this.target)",
    "false",
  ),
  bug(
    "kept-hints-are-awaited",
    "A restarted node waits for hints that it has.",
    SENDER,
    "isUnchanged ? this.keptCount : 0",
    "0",
  ),
  bug(
    "node-leaves-with-hints",
    "A leaving node exits with the only copy of a write.",
    MANAGER,
    "!(await this.handover.giveUpHints())",
    "false",
  ),
  bug(
    "unmoved-hint-leaves",
    "A leaving node keeps the hints of keys that do not move.",
    "membership/layout/stranded-records",
    ' && keys === "moving"',
    "",
  ),
  bug(
    "departing-node-takes-hints",
    "A node acknowledges a hint just before it leaves.",
    "local/hints/hint-store",
    "if (this.isDeparting())",
    "if (false)",
  ),
  bug(
    "attempts-stay-behind",
    "A retry counts again after its key has moved.",
    ATTEMPTS,
    "!isGivenUp",
    "true",
  ),
  bug(
    "one-page-of-attempts",
    "Only the first idempotency entries of a partition move.",
    ATTEMPTS,
    "lower = next;",
    "lower = undefined;",
  ),
  bug(
    "changed-hint-not-awaited",
    "A restarted node serves without the latest write in a kept hint.",
    SENDER,
    "isUnchanged ? this.keptCount : 0",
    "this.keptCount",
  ),
  bug(
    "tree-outlives-drop",
    "A partition that returns during its drop keeps a tree of the dropped records.",
    "membership/layout/handover",
    "for (const partition of partitions) this.renewTrees(partition);",
    "",
  ),
  bug(
    "former-leader-stores",
    "A leader goes on deciding after it has dropped the partition.",
    "keys/strong/leader",
    "if (!this.node.cluster.isOwner(place)) throw",
    "if (false) throw",
  ),
];
