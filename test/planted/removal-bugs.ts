/** Mistakes in the automatic removal of members that stay down. */
import type { PlantedBug } from "./bugs.ts";

const REMOVAL = "cluster/membership/layout/automatic-removal.ts";
const CONDITIONS = "cluster/membership/layout/removal-conditions.ts";
const HOSTS = "cluster/membership/layout/hosts.ts";
const MISSED = "cluster/membership/layout/missed-changes.ts";
const LARGE = "cluster/membership/layout/large-outage.ts";
const LEASE = "cluster/membership/layout/write-lease.ts";

export const REMOVALS: readonly PlantedBug[] = [
  {
    name: "removes-two-hosts",
    what: "A third of the hosts may be removed at once.",
    foundBy: "automatic removal",
    scenario: "two hosts stay, also if they return one by one",
    edits: [
      { file: HOSTS, find: "HOSTS_PER_REMOVED_HOST = 8", replace: "HOSTS_PER_REMOVED_HOST = 3" },
    ],
  },
  {
    name: "removal-before-settling",
    what: "The last host to return from a network partition is overdue at once.",
    foundBy: "automatic removal",
    scenario: "an overdue host stays while another has just returned",
    edits: [
      {
        file: "cluster/membership/layout/outage.ts",
        find: "SETTLE_MS_MAX = 300_000",
        replace: "SETTLE_MS_MAX = 0",
      },
    ],
  },
  {
    name: "countdown-counts-pause",
    what: "The time in which a process was paused counts as downtime.",
    foundBy: "automatic removal",
    scenario: "a pause of all processes adds no time",
    edits: [
      { file: REMOVAL, find: "events.paused.on(() => this.#countAgain());", replace: "" },
      // With a short delay, the calls that follow a pause take as long as the countdown.
      { file: REMOVAL, find: "this.#calling = undefined;", replace: "" },
    ],
  },
  {
    name: "fastest-clock-removes",
    what: "The first host whose time is up decides.",
    foundBy: "automatic removal",
    scenario: "one fast clock decides nothing",
    edits: [{ file: CONDITIONS, find: "[Math.floor(votes.length / 2)]", replace: "[0]" }],
  },
  {
    name: "wrong-clock-removed",
    what: "A member that refuses links because of its clock counts as dead.",
    foundBy: "automatic removal",
    scenario: "a node with a wrong clock stays",
    edits: [
      {
        file: REMOVAL,
        find: "?.refusedMs ?? -Infinity) > sinceMs",
        replace: "?.refusedMs ?? -Infinity) > Infinity",
      },
    ],
  },
  {
    name: "one-silent-call-removes",
    what: "A member with a wrong clock is overdue as soon as it misses one call.",
    foundBy: "automatic removal",
    scenario: "a node with a wrong clock stays",
    edits: [{ file: REMOVAL, find: "Math.max(silenceLeftMs, ", replace: "Math.max(0, " }],
  },
  {
    name: "removal-ignores-bucket-n",
    what: "Only the default replication factor is checked.",
    foundBy: "automatic removal",
    scenario: "a bucket without a majority blocks",
    edits: [
      {
        file: CONDITIONS,
        find: "for (const n of factors)",
        replace: "for (const n of factors.slice(0, 1))",
      },
    ],
  },
  {
    name: "removal-fills-disks",
    what: "Any free disk space counts as enough.",
    foundBy: "automatic removal",
    scenario: "a lack of disk space blocks until it ends",
    edits: [{ file: CONDITIONS, find: "SPACE_FACTOR = 2", replace: "SPACE_FACTOR = 0" }],
  },
  {
    name: "removal-drops-staged",
    what: "A removal discards the changes that an operator has staged.",
    foundBy: "automatic removal",
    scenario: "a staged change blocks, and a cache does not",
    edits: [{ file: CONDITIONS, find: "staged.size > 0", replace: "false" }],
  },
  {
    name: "removal-without-consent",
    what: "A member without the setting is outvoted.",
    foundBy: "automatic removal",
    scenario: "a node without the setting blocks",
    edits: [{ file: CONDITIONS, find: "report.leftMs === undefined", replace: "false" }],
  },
  {
    name: "removal-not-confirmed",
    what: "The proposer does not check again during the vote.",
    foundBy: "automatic removal",
    scenario: "a node that returns early in the vote stays",
    edits: [{ file: REMOVAL, find: "propose(proposal, confirm)", replace: "propose(proposal)" }],
  },
  {
    name: "removal-left-open",
    what: "An accepted removal waits for the next layout change.",
    foundBy: "automatic removal",
    scenario: "an interrupted vote is completed",
    edits: [{ file: REMOVAL, find: "await this.#completeInterrupted();", replace: "" }],
  },
  {
    name: "removal-underreplicates",
    what: "The nodes are counted before the removal.",
    foundBy: "automatic removal",
    scenario: "nodes that die one by one go until three are left",
    edits: [
      { file: CONDITIONS, find: "remaining.length < most", replace: "members.length < most" },
    ],
  },
  {
    name: "removal-narrows-zones",
    what: "The zones are counted before the removal.",
    foundBy: "automatic removal",
    scenario: "the last node of a third rack stays",
    edits: [{ file: CONDITIONS, find: "zoneLevels(remaining)", replace: "zoneLevels(members)" }],
  },
  {
    name: "no-write-lease",
    what: "A node that is cut off from its peers acknowledges writes until it is removed, and afterwards.",
    foundBy: "automatic removal",
    scenario: "a node that is cut off refuses durable writes until it is back",
    edits: [{ file: LEASE, find: "removeDeadAfterMs > 0;", replace: "removeDeadAfterMs < 0;" }],
  },
  {
    name: "own-host-renews-lease",
    what: "A node of the same host renews the lease.",
    foundBy: "automatic removal",
    scenario: "a host that is cut off loses no write",
    edits: [
      { file: LEASE, find: " && !this.#sharesHost(member);", replace: " && member !== view.self;" },
    ],
  },
  {
    name: "lease-at-start",
    what: "A process begins with a lease.",
    foundBy: "automatic removal",
    scenario: "a node that is cut off loses no write",
    edits: [{ file: LEASE, find: "#untilMs = -Infinity;", replace: "#untilMs = Infinity;" }],
  },
  {
    name: "unremovable-node-refuses",
    what: "A node refuses writes although no removal is possible.",
    foundBy: "automatic removal",
    scenario: "a node that cannot be removed stays writable",
    edits: [{ file: LEASE, find: " || !this.#isRemovable) return;", replace: ") return;" }],
  },
  {
    name: "removal-waits-for-leave",
    what: "The removal of a node waits for the end of its leave.",
    foundBy: "automatic removal",
    scenario: "a node that dies while it leaves is removed",
    edits: [
      { file: CONDITIONS, find: "view.down.some((id) => !view.isStaying(id))", replace: "false" },
    ],
  },
  {
    name: "removal-by-newest-layout",
    what: "A host is removed although the last layout that it has acknowledged lets it write alone.",
    foundBy: "automatic removal",
    scenario: "one of three nodes stays if it has missed a fourth",
    edits: [{ file: MISSED, find: "version >= acked", replace: "version > acked" }],
  },
  {
    name: "forgotten-layout-permits-removal",
    what: "After a restart, the retired layouts count as if they had permitted the removal.",
    foundBy: "automatic removal",
    scenario: "one of three nodes stays if it has missed a fourth",
    edits: [{ file: MISSED, find: "state.absences.has(member)", replace: "false" }],
  },
  {
    name: "removal-by-newest-factors",
    what: "A host is removed although the buckets that it knows let it write alone.",
    foundBy: "automatic removal",
    scenario: "a node stays if it has missed a lower replication factor",
    edits: [{ file: MISSED, find: "untilMs > sinceMs", replace: "untilMs === Infinity" }],
  },
  {
    name: "removes-one-host-only",
    what: "Two dead hosts are never removed, however large the cluster is.",
    foundBy: "automatic removal",
    scenario: "two dead hosts of nine go together",
    edits: [{ file: HOSTS, find: "REMOVED_HOSTS_MAX = 8", replace: "REMOVED_HOSTS_MAX = 1" }],
  },
  {
    name: "one-witness-renews-lease",
    what: "Two hosts that are removed together renew each other's lease.",
    foundBy: "automatic removal",
    scenario: "two of nine hosts that are cut off lose no write",
    edits: [{ file: LEASE, find: "this.#witnesses[count - 1]", replace: "this.#witnesses[0]" }],
  },
  {
    name: "witnesses-share-host",
    what: "Two nodes of one host count as two witnesses.",
    foundBy: "automatic removal",
    scenario: "the nodes of one host are one witness",
    edits: [{ file: LEASE, find: "hosts.of(memberOf(item))", replace: "memberOf(item)" }],
  },
  {
    name: "dead-witness-not-replaced",
    what: "A node looks for further witnesses only when it has none left.",
    foundBy: "automatic removal",
    scenario: "three dead hosts of nine stay, and the others keep their leases",
    edits: [{ file: LEASE, find: "missingCount <= 0", replace: "responded.size > 0" }],
  },
  {
    name: "removal-by-newest-host-count",
    what: "Hosts are removed under a larger k than their own leases use.",
    foundBy: "automatic removal",
    scenario: "two of eight hosts stay if they have missed a ninth",
    edits: [
      { file: MISSED, find: "Hosts.inLayout(layout)", replace: "Hosts.inLayout(view.layout)" },
    ],
  },
  {
    name: "removed-witness-overlooked",
    what: "A host is removed although one that was removed before it renews its lease.",
    foundBy: "automatic removal",
    scenario: "a host stays if it has missed the removal of its witness",
    edits: [{ file: MISSED, find: "this.#noteLost(view);", replace: "" }],
  },
  {
    name: "rest-of-large-outage-removed",
    what: "Hosts that have kept their leases are removed once one of them has returned.",
    foundBy: "automatic removal",
    scenario: "two of three hosts that were cut off stay",
    edits: [{ file: REMOVAL, find: "this.#large.start();", replace: "" }],
  },
  {
    name: "large-outage-forgotten",
    what: "A restart forgets which members were down in a large outage.",
    foundBy: "automatic removal",
    scenario: "two of three hosts that were cut off stay",
    edits: [{ file: LARGE, find: "if (this.#isSaved) return;", replace: "return;" }],
  },
  {
    name: "short-return-ends-large-outage",
    what: "A host that returns for a moment loses its mark.",
    foundBy: "automatic removal",
    scenario: "a host of a large outage goes only after it has stayed up",
    edits: [{ file: LARGE, find: "lastDownMs + settleMs", replace: "lastDownMs" }],
  },
  {
    name: "large-outage-never-ends",
    what: "A host keeps its mark however long it is up.",
    foundBy: "automatic removal",
    scenario: "a host of a large outage goes only after it has stayed up",
    edits: [{ file: LARGE, find: "lastDownMs + settleMs", replace: "Infinity" }],
  },
  {
    name: "lone-host-blocks-removal",
    what: "The marks of a host that was cut off alone block a removal.",
    foundBy: "automatic removal",
    scenario: "restarts and a host that is cut off alone make no large outage",
    edits: [{ file: CONDITIONS, find: "count <= atOnceMax &&", replace: "count === 0 &&" }],
  },
  {
    name: "start-looks-like-large-outage",
    what: "A process marks the members that it has not heard of yet.",
    foundBy: "automatic removal",
    scenario: "restarts and a host that is cut off alone make no large outage",
    edits: [{ file: LARGE, find: "START_MS = 5000", replace: "START_MS = 0" }],
  },
];
