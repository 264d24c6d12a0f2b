/** docs/reference/findings.md. The type checker demands a meaning for each code. */
import {
  FINDING_CODES,
  type Finding,
  NOTE_CODES,
  type Note,
} from "../../../src/administration/findings.ts";
import { code, page, table } from "./markdown.ts";

/** What the code means, and the page that says more. */
type Entry = readonly [meaning: string, link: string];

const runbook = (anchor: string): string => `../runbooks.md#${anchor}`;
const NAMES = runbook("mistaken-seeds-and-names");
const REMOVAL = "cluster.md#automatic-removal";
const BACKUP = runbook("backup-overdue");
const DISK = runbook("disk-nearly-full");
const CLOCK = runbook("clock-skew");
const KIND = "kinds-of-bucket.md#change-the-kind";

// prettier-ignore
const FINDINGS: Readonly<Record<Finding["code"], Entry>> = {
  "node-down": ["A member is down, or is misconfigured so that it counts as down.", runbook("node-down")],
  "node-unreachable": ["A node's gossip arrives, but others cannot connect to it.", "cluster.md#a-node-cannot-be-called"],
  "node-lossy": ["A node's links stall or fail, as with packet loss or a wrong MTU.", runbook("slow-node")],
  "pair-broken": ["Calls keep failing between two nodes that are up.", runbook("slow-node")],
  "node-not-checked": ["No valid report of a node arrived in time, so the check has a gap.", runbook("node-down")],
  "name-shared": ["Several members have the same name.", NAMES],
  "foreign-seed": ["A seed belongs to another cluster.", NAMES],
  "former-cluster": ["Another cluster still has these nodes as members, at the same addresses.", NAMES],
  "removal-pending": ["A dead member will be removed automatically.", REMOVAL],
  "removal-blocked": ["A dead member cannot be removed automatically.", REMOVAL],
  "join-waits": ["A node cannot join yet, for lack of room or because it cannot be called.", "cluster.md#layout-changes"],
  "removal-setting-missing": ["Only some nodes have `remove-dead-after`, which needs all.", REMOVAL],
  "removed-automatically": ["A member was recently removed by `remove-dead-after`.", REMOVAL],
  "versions-differ": ["The nodes run different versions.", "../upgrading.md"],
  "upgrade-unfinished": ["Some members hold the cluster version back.", "../upgrading.md"],
  "tokens-differ": ["The nodes have different tokens.", "security.md#tokens"],
  "cluster-keys-differ": ["The nodes have different cluster keys, as during a rotation.", "security.md#key-rotation"],
  "certificate-expired": ["A certificate has expired.", runbook("certificate-expires")],
  "certificate-expires": ["A certificate expires within 14 days.", runbook("certificate-expires")],
  "link-down": ["Replication with a linked cluster has stopped.", runbook("link-down")],
  "link-incomplete": ["A linked cluster refuses some keys.", runbook("link-incomplete")],
  "link-missing": ["Two clusters of a linked bucket are not linked to each other.", "cluster.md#links"],
  "backup-missing": ["No backup has been recorded.", BACKUP],
  "backup-stale": ["The last backup is too old.", BACKUP],
  "points-stopped": ["The service for recovery points has stopped saving them.", BACKUP],
  "full-backup-failing": ["The full backup of that service has failed, or is late.", BACKUP],
  "memory-exhausted": ["A node refuses writes for lack of memory.", runbook("short-of-memory")],
  "memory-rising": ["A node's memory has risen steadily for an hour or more.", runbook("memory-rising")],
  "cache-full": ["A full cache that may not evict refuses writes.", "bucket-properties.md#eviction-policies"],
  "open-files-exhausted": ["A node is running out of file descriptors.", "sizing.md#disk"],
  "open-files-limit-low": ["A node's limit of file descriptors is too low.", "sizing.md#disk"],
  "writes-refused": ["A node's store refuses writes, usually because its disk is full.", DISK],
  "snapshots-keep-space": ["Node snapshots keep more disk space than the data.", DISK],
  "reclaiming-paused": ["Dead bytes stay, because the disk has too little room beside node snapshots.", DISK],
  "background-job-failed": ["A background job has failed in the last hour.", runbook("background-job-failed")],
  "bucket-full": ["A bucket has reached its quota.", "tenants.md#quotas"],
  "bucket-nearly-full": ["A bucket has reached 90 % of its quota.", runbook("bucket-nearly-full")],
  "value-nearly-full": ["A collection is near the limit for a value.", "../buckets.md#choose-a-shape"],
  "large-memos": ["The memos of removed counters take much of the limit for a value.", "crdts.md#rules-and-limits"],
  "kind-change-in-doubt": ["A bucket is not served, because a change of its kind is undecided.", KIND],
  "kind-change-refused": ["A change of kind, or a first Redis write, was refused.", KIND],
  "redis-writes-refused": ["An ordinary bucket with keys refuses Redis writes until its kind is chosen.", "redis.md#databases"],
  "redis-multi-key-refused": ["Redis writes of several keys got `CROSSSLOT` in the last hour.", "redis.md#writes-of-several-keys"],
  "strong-votes-blocked": ["A restored node cannot vote on strong keys until another replica responds.", "guarantees.md#strong-buckets"],
  "strong-votes-missing": ["Strong keys lack a majority, because nodes with `fsync=os` cannot vote.", "guarantees.md#strong-buckets"],
  "collection-held-up": ["Tombstones wait for a member, or for a layout change.", runbook("collection-held-up")],
  "values-quarantined": ["Old values that may have been deleted are quarantined.", runbook("quarantined-values")],
  "too-few-partitions": ["The cluster has too few partitions for its nodes.", "../operations.md#size-a-cluster"],
  "clock-wrong": ["A wrong clock takes a node out of service.", CLOCK],
  "clocks-differ": ["Clocks differ, and no majority agrees on the time.", CLOCK],
  "clocks-apart": ["Two serving nodes are more than half of `drift-max` apart.", CLOCK],
  "clock-stepped": ["A node refuses writes, because its clock has jumped forward.", CLOCK],
  "replicas-missing": ["Partitions lack a complete replica while it is being restored.", runbook("node-syncing")],
  "large-group": ["One group takes a large share of a node's data.", "../buckets.md#groups"],
  "listings-want-group": ["Listings of few keys take much time, because each reads all partitions.", "../buckets.md#groups"],
};

// prettier-ignore
const NOTES: Readonly<Record<Note["code"], Entry>> = {
  "seeds-missing": ["A node has no other member as a seed.", NAMES],
  "foreign-seed": ["A seed belongs to another cluster.", NAMES],
  "seed-refuses": ["A seed refuses the node.", NAMES],
  "setting-differs": ["The nodes differ in a setting that they usually share.", "settings.md"],
  "client-address-shared": ["Several nodes give clients the same address, or a node gives clients its peer address.", "settings.md#node"],
  "replacement-waits": ["A new node waits to replace a member that is up.", NAMES],
  "dc-doubtful": ["A node's `dc` looks forgotten or misspelt.", "settings.md#node"],
  "peer-authority-missing": ["A node's `peer-ca` lacks the authority that issued its `peer-cert`.", "security.md#change-without-a-restart"],
  "link-older": ["A linked cluster of an older version holds back some buckets.", "../upgrading.md"],
  "join-staged": ["A join waits for `hutch layout apply`.", "cluster.md#layout-changes"],
  "redis-writes-refused": ["A single node serves Redis writes that a cluster would refuse.", "redis.md#databases"],
};

function tableOf<Code extends string>(
  codes: readonly Code[],
  entries: Readonly<Record<Code, Entry>>,
): string {
  const rows = codes.toSorted().map((name) => {
    const [meaning, link] = entries[name];
    return [`[${code(name)}](${link})`, meaning];
  });
  return table(["code", "meaning"], rows);
}

export function findingsPage(): string {
  return page(
    "src/administration/findings.ts and scripts/manual/reference/findings.ts",
    "# Findings of `hutch doctor`",
    "Each finding comes with a message, a remedy and a severity: a `problem` does harm now, and a `warning` may do harm later. `hutch doctor` exits with 1 for any finding except `listings-want-group`. `hutch status` shows the same messages, but they do not change its exit code.",
    tableOf(FINDING_CODES, FINDINGS),
    "The command itself adds `addresses-differ` if the addresses of `--url` belong to different clusters.",
    "## Notes",
    "What may be deliberate is a *note*, which changes no exit code.",
    tableOf(NOTE_CODES, NOTES),
    "## A report",
    "`hutch doctor --out report.json` also writes the findings, the layout, the buckets, and each node's settings, metrics and reports on storage, repair and scrub. It needs the role `admin`, and writes [no secrets](security.md#what-hutch-doctor-reveals).",
  );
}
