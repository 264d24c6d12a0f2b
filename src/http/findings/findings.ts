/**
 * The rules that turn the facts of all nodes into findings. `hutch doctor`, `hutch status` and the dashboard only show
 * the result.
 *
 * Invariant: a node without facts is named in a finding, so an empty list means that every node was checked. Each rule
 * yields a fixed number of findings and each message names a few nodes, whatever the size of the cluster.
 */
import { offsetText } from "../../base/text/spellings.ts";
import type {
  Finding,
  FindingsReport,
  NearlyFullCollection,
} from "../../administration/findings.ts";
import { thinNodeFindings } from "../../administration/thin-nodes.ts";
import type { NodeFacts } from "./node-facts.ts";
import { pointFindings } from "./point-findings.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
/** These two agree with the alerts in `ops/prometheus/rules.yml`. */
const CERTIFICATE_WARNING_MS = 14 * DAY_MS;
const BACKUP_STALE_MS = 30 * HOUR_MS;
/** Each connection, SSTable and blob takes a file descriptor. */
const OPEN_FILES_LIMIT_MIN = 16_384;
const OPEN_FILES_EXHAUSTED_SHARE = 0.8;
/** A message lists this many names or groups, and counts the rest. */
const NAMES_SHOWN = 4;
const LOST_NODE_REMEDY =
  "If a node is lost for good, replace it with the command of the finding node-down, or run `hutch remove`.";

export type CheckedNode = NodeFacts & { readonly name: string };

export interface UncheckedNode {
  readonly name: string;
  readonly outcome: "down" | "silent" | "too-old";
  /** A clause with the command that replaces the node. */
  readonly replacement?: string | undefined;
}

/** Sentences on the changes of the layout that would help these full nodes. */
type SpaceAdvice = (full: readonly string[]) => string;

export function findingsOf(
  checked: readonly CheckedNode[],
  unchecked: readonly UncheckedNode[],
  nowMs: number,
  layoutNodes: Parameters<typeof thinNodeFindings>[0] = [],
  further: readonly Finding[] = [],
  spaceAdvice: SpaceAdvice = () => "",
): FindingsReport {
  const findings = [
    ...uncheckedFindings(unchecked),
    ...removalFindings(checked),
    ...pastRemovalFindings(checked, nowMs),
    ...clockFindings(checked),
    ...differenceFindings(checked),
    ...certificateFindings(checked, nowMs),
    ...linkFindings(checked),
    ...memoryFindings(checked),
    ...openFileFindings(checked),
    ...refusalFindings(checked, spaceAdvice),
    ...joinFindings(checked),
    ...snapshotFindings(checked),
    ...pauseFindings(checked),
    ...jobFindings(checked),
    ...further,
    ...valueSizeFindings(checked),
    ...fenceFindings(checked),
    ...strongFindings(checked),
    ...collectionFindings(checked),
    ...backupFindings(checked, unchecked.length === 0, nowMs),
    ...pointFindings(checked, nowMs),
    ...thinNodeFindings(layoutNodes),
  ].sort((a, b) => Number(b.severity === "problem") - Number(a.severity === "problem"));
  const versions = groupsOf(checked, ({ version }) => version).map(([version, nodes]) => ({
    version,
    nodes: namesOf(nodes),
  }));
  const pointMs = Math.max(0, ...checked.map(({ lastPointMs = 0 }) => lastPointMs));
  return { findings, versions, ...(pointMs > 0 && { pointAgeMs: Math.max(0, nowMs - pointMs) }) };
}

type Named = { readonly name: string };

/** One finding about these nodes, or none if there are none. */
export function about<Node extends Named>(
  nodes: readonly Node[],
  { code, severity, remedy }: Pick<Finding, "code" | "severity" | "remedy">,
  message: (names: string, first: Node) => string,
): Finding[] {
  const [first] = nodes;
  if (first === undefined) return [];
  const names = namesOf(nodes);
  return [{ code, severity, nodes: names, message: message(listed(names), first), remedy }];
}

function uncheckedFindings(nodes: readonly UncheckedNode[]): Finding[] {
  const having = (wanted: UncheckedNode["outcome"]): UncheckedNode[] =>
    nodes.filter(({ outcome }) => outcome === wanted);
  const down = having("down");
  const lost = down.find(({ replacement }) => replacement !== undefined);
  return [
    ...about(
      down,
      {
        code: "node-down",
        severity: "problem",
        remedy:
          "Start each such node, or read in its log why it cannot connect. " +
          (lost === undefined
            ? "Run `hutch remove` for one that is lost for good."
            : `If ${lost.name} is lost for good, ${lost.replacement}. ` +
              `Or run \`hutch remove ${lost.name}\` if enough nodes remain.`),
      },
      (names) => `${names} ${down.length === 1 ? "is" : "are"} down, and could not be checked.`,
    ),
    ...about(
      having("silent"),
      {
        code: "node-not-checked",
        severity: "warning",
        remedy: "Try again. If this persists, check the load, the log and the network there.",
      },
      (names) => `${names} could not be checked: no valid report arrived in time.`,
    ),
    ...about(
      having("too-old"),
      {
        code: "node-too-old",
        severity: "warning",
        remedy: "Finish the rolling upgrade.",
      },
      (names) =>
        `${names} could not be checked: an earlier release without this report runs there.`,
    ),
  ];
}

function removalFindings(nodes: readonly CheckedNode[]): Finding[] {
  const down = nodes.flatMap(
    ({ removal }) => removal?.nodes.map((name) => ({ ...removal, name })) ?? [],
  );
  const without = nodes.filter(({ removeDeadAfterMs }) => removeDeadAfterMs === undefined);
  return [
    ...about(
      down.filter(({ obstacle }) => obstacle === ""),
      {
        code: "removal-pending",
        severity: "warning",
        remedy: "To keep a node, start it before then.",
      },
      (names, { leftMs }) => `${names} will be removed in ${countdownText(leftMs)}.`,
    ),
    ...about(
      down.filter(({ obstacle }) => obstacle !== ""),
      {
        code: "removal-blocked",
        severity: "problem",
        remedy: "Resolve that, or start, replace or remove each node yourself.",
      },
      (names, { obstacle }) => `${names} cannot be removed automatically: ${obstacle}.`,
    ),
    ...about(
      without.length < nodes.length ? without : [],
      {
        code: "removal-setting-missing",
        severity: "warning",
        remedy: "Set `remove-dead-after` on every node, or on none.",
      },
      (names) => `Automatic removal needs all nodes, but is off on ${names}.`,
    ),
  ];
}

/** One finding for each removal, which may have taken several nodes of a host. */
function pastRemovalFindings(nodes: readonly CheckedNode[], nowMs: number): Finding[] {
  const all = nodes.flatMap(({ pastRemovals = [] }) => pastRemovals);
  const distinct = new Map(all.map((removal) => [removal.name, removal])).values();
  return [...Map.groupBy(distinct, ({ atMs }) => atMs)].flatMap(([atMs, removed]) =>
    about(
      removed,
      {
        code: "removed-automatically",
        severity: "warning",
        remedy:
          "Check that the remaining nodes have enough capacity. " +
          "This is reported for a week, or until a node of the same name has joined.",
      },
      (names) =>
        `${names} ${removed.length === 1 ? "was" : "were"} removed automatically ` +
        `${countdownText(Math.max(0, nowMs - atMs))} ago.`,
    ),
  );
}

function snapshotFindings(nodes: readonly CheckedNode[]): Finding[] {
  return about(
    nodes.filter(({ snapshotBytes = 0 }) => snapshotBytes > 0),
    {
      code: "snapshots-keep-space",
      severity: "warning",
      remedy: "Remove the node snapshots that you no longer need, with `hutch snapshot rm`.",
    },
    (names, { name, snapshotBytes = 0 }) =>
      `Snapshots keep more disk space than the data on ${names} ` +
      `(on ${name}: ${Math.round(snapshotBytes / 2 ** 20)} MiB).`,
  );
}

function pauseFindings(nodes: readonly CheckedNode[]): Finding[] {
  return about(
    nodes.filter(({ pausedDeadBytes = 0 }) => pausedDeadBytes > 0),
    {
      code: "reclaiming-paused",
      severity: "warning",
      remedy: "Remove node snapshots with `hutch snapshot rm`, or enlarge the disk.",
    },
    (names, { name, pausedDeadBytes = 0 }) =>
      `Dead bytes stay on ${names}, because the disk has too little room beside the node snapshots ` +
      `(on ${name}: ${Math.round(pausedDeadBytes / 2 ** 20)} MiB).`,
  );
}

function jobFindings(nodes: readonly CheckedNode[]): Finding[] {
  const jobs = listed(nodes.flatMap(({ failedJobs = [] }) => failedJobs));
  return about(
    nodes.filter(({ failedJobs = [] }) => failedJobs.length > 0),
    {
      code: "background-job-failed",
      severity: "warning",
      remedy:
        "Read the log event `background_job_failed`, and report a bug unless it names a fault of the disk. " +
        "The node keeps serving, and retries the job.",
    },
    (names) => `A background job has failed in the last hour on ${names} (${jobs}).`,
  );
}

function countdownText(ms: number): string {
  if (ms >= 2 * HOUR_MS) return spanText(ms);
  const seconds = Math.ceil(ms / 1000);
  return seconds >= 120 ? `${Math.floor(seconds / 60)} minutes` : `${seconds} s`;
}

/** A node that was checked speaks for its own clock, because the readings of other nodes may be older. */
function clockFindings(nodes: readonly CheckedNode[]): Finding[] {
  const checked = new Set(namesOf(nodes));
  const all = nodes.flatMap(({ name: reporter, skewedClocks = [] }) =>
    skewedClocks.map((clock) => ({ ...clock, reporter })),
  );
  const reported = all.filter(
    ({ name, reporter, isOutvoted }) => isOutvoted && (name === reporter || !checked.has(name)),
  );
  const wrong = [...new Map(reported.map((clock) => [clock.name, clock])).values()];
  const apart = nodes
    .flatMap(({ name, distantClock }) => (distantClock ? [{ name, other: distantClock }] : []))
    .sort((a, b) => Math.abs(b.other.offsetMs) - Math.abs(a.other.offsetMs));
  const wrongNames = new Set(namesOf(wrong));
  const offsets = wrong.map(
    ({ name, offsetMs }) => `${name} is ${offsetText(offsetMs)} the majority`,
  );
  return [
    ...about(
      wrong,
      {
        code: "clock-wrong",
        severity: "problem",
        remedy: "Correct the clock and check NTP. The node returns by itself.",
      },
      () => `A wrong clock takes a node out of service: ${listed(offsets)}.`,
    ),
    ...about(
      all.filter(({ name, isOutvoted }) => !isOutvoted && !wrongNames.has(name)),
      {
        code: "clocks-differ",
        severity: "problem",
        remedy: "Find the wrong clock, correct it, and check NTP.",
      },
      (_names, { name, offsetMs, reporter }) =>
        `The clock of ${name} is ${offsetText(offsetMs)} that of ${reporter}, and no majority agrees on the time.`,
    ),
    ...about(
      apart,
      { code: "clocks-apart", severity: "warning", remedy: "Check NTP on these machines." },
      (_names, { name, other }) =>
        `The clock of ${other.name} is ${offsetText(other.offsetMs)} that of ${name}, ` +
        "so values and leases may expire that much early.",
    ),
    ...about(
      nodes.filter(({ clockStepMs }) => clockStepMs !== undefined),
      {
        code: "clock-stepped",
        severity: "problem",
        remedy: "If the new time is wrong, correct it. Otherwise writes resume within a minute.",
      },
      (names, { name, clockStepMs = 0 }) =>
        `Writes are refused on ${names}, because the clock has jumped forward ` +
        `(${name} is ${offsetText(clockStepMs)} its earlier time).`,
    ),
  ];
}

function differenceFindings(nodes: readonly CheckedNode[]): Finding[] {
  const versions = groupsOf(nodes, ({ version }) => version);
  const tokens = groupsOf(nodes, (node) => node.tokens ?? "");
  // The order of the keys that only decrypt has no effect.
  const keys = groupsOf(nodes, ({ clusterKeys: [first = "", ...rest] }) =>
    [first, ...rest.sort()].join(),
  );
  const open = (value: string): string => (value === "" ? "no authentication" : "");
  return [
    ...about(
      outliersOf(versions),
      {
        code: "versions-differ",
        severity: "warning",
        remedy: "Finish the rolling upgrade, so that all nodes run one version.",
      },
      () => `The nodes run different versions: ${groupsText(versions, (version) => version)}.`,
    ),
    ...about(
      outliersOf(tokens),
      {
        code: "tokens-differ",
        severity: "problem",
        remedy: "Copy the current `auth-tokens` file to every node, and send SIGHUP to each.",
      },
      () =>
        "The nodes accept different tokens, so a revoked token may still work: " +
        `${groupsText(tokens, open)}.`,
    ),
    ...about(
      outliersOf(keys),
      {
        code: "cluster-keys-differ",
        severity: "warning",
        remedy:
          "Finish the current step of the key rotation on every node, and send SIGHUP to each. " +
          "`hutch keys list` shows the keys in a file.",
      },
      () => `The nodes have different cluster keys: ${groupsText(keys, () => "")}.`,
    ),
  ];
}

function certificateFindings(nodes: readonly CheckedNode[], nowMs: number): Finding[] {
  const all = nodes
    .flatMap(({ name, certificates }) => certificates.map((each) => ({ name, ...each })))
    .sort((a, b) => a.expiresAtMs - b.expiresAtMs);
  const expired = all.filter(({ expiresAtMs }) => expiresAtMs <= nowMs);
  const expiring = all.filter(
    ({ expiresAtMs }) => expiresAtMs > nowMs && expiresAtMs < nowMs + CERTIFICATE_WARNING_MS,
  );
  const settings = (some: typeof all): string => listed(some.map(({ setting }) => setting));
  const remedyOf = (some: typeof all): string =>
    some.some(({ setting }) => setting === "peer-ca")
      ? "Renew the authority (`hutch init DIR --renew-authority`, if that command made it), then each certificate."
      : "Renew each certificate, replace its file and its key, and send SIGHUP.";
  return [
    ...about(
      expired,
      { code: "certificate-expired", severity: "problem", remedy: remedyOf(expired) },
      (names) => `A certificate has expired on ${names} (${settings(expired)}).`,
    ),
    ...about(
      expiring,
      { code: "certificate-expires", severity: "warning", remedy: remedyOf(expiring) },
      (names, first) =>
        `A certificate expires soon on ${names} (${settings(expiring)}), ` +
        `the first in ${spanText(first.expiresAtMs - nowMs)}.`,
    ),
  ];
}

function linkFindings(nodes: readonly CheckedNode[]): Finding[] {
  const all = nodes.flatMap(({ name, failingLinks }) =>
    failingLinks.map((link) => ({ name, ...link })),
  );
  const missing = nodes.flatMap(({ name, missingLinks = [] }) =>
    missingLinks.map((link) => ({ name, ...link })),
  );
  const incomplete = all.filter(({ state }) => state === "incomplete");
  const down = all.filter(({ state }) => state !== "incomplete");
  const links = (some: typeof all): string =>
    listed(some.map(({ bucket, cluster }) => `bucket ${bucket} to ${cluster}`));
  return [
    ...about(
      down,
      {
        code: "link-down",
        severity: "problem",
        remedy:
          "`hutch links` shows the reason for each link. " +
          "If the other cluster is gone for good, run `hutch unlink`.",
      },
      (names, { state, why }) =>
        `Replication of ${links(down)} has stopped on ${names} (${why || state}).`,
    ),
    ...about(
      incomplete,
      {
        code: "link-incomplete",
        severity: "warning",
        remedy: "`hutch links` on that node names a refused key. Write it again, or delete it.",
      },
      (names) => `Replication of ${links(incomplete)} omits keys of ${names} that are refused.`,
    ),
    ...about(
      missing,
      {
        code: "link-missing",
        severity: "problem",
        remedy:
          "Check `hutch links` in each cluster. Repair a link that is down, " +
          "`hutch link` a missing pair, or `hutch unlink` a cluster that has left.",
      },
      (_, { cluster, third }) =>
        `A link of ${listed(missing.map(({ bucket }) => `bucket ${bucket}`))} is missing, or down since a restart, ` +
        "so tombstones accumulate and EACH_QUORUM can miss a cluster or fail: " +
        `only one of ${cluster} and this cluster reaches ${third}.`,
    ),
  ];
}

function memoryFindings(nodes: readonly CheckedNode[]): Finding[] {
  const mib = (bytes: number): number => Math.round(bytes / 2 ** 20);
  const caches = listed(nodes.flatMap(({ fullCaches = [] }) => fullCaches));
  return [
    ...about(
      nodes.flatMap(({ name, memoryShortage }) =>
        memoryShortage ? [{ name, ...memoryShortage }] : [],
      ),
      {
        code: "memory-exhausted",
        severity: "problem",
        remedy: "Give the node more memory and raise `memory-limit`, or make its caches smaller.",
      },
      (names, { name, heldBytes, limitBytes }) =>
        `Writes are refused for lack of memory on ${names} ` +
        `(${name} holds ${mib(heldBytes)} MiB, and may fill 80 % of ${mib(limitBytes)} MiB).`,
    ),
    ...about(
      nodes.flatMap(({ name, memoryRise }) => (memoryRise ? [{ name, ...memoryRise }] : [])),
      {
        code: "memory-rising",
        severity: "warning",
        remedy:
          "Check whether the load or the number of connections has risen too. Otherwise save " +
          "`/metrics` for a bug report, and restart the node before it reaches `memory-limit`.",
      },
      (names, { name, bytes, spanMs }) =>
        `The memory keeps rising on ${names} (${name} has gained ${mib(bytes)} MiB in the last ` +
        `${countdownText(spanMs)}, besides caches and Bloom filters).`,
    ),
    ...about(
      nodes.filter(({ fullCaches = [] }) => fullCaches.length > 0),
      {
        code: "cache-full",
        severity: "problem",
        remedy:
          "Delete keys, choose a policy that evicts, or raise the cache's size and `memory-limit`.",
      },
      (names) => `A full cache that may not evict refuses writes on ${names} (${caches}).`,
    ),
  ];
}

function openFileFindings(nodes: readonly CheckedNode[]): Finding[] {
  const all = nodes.flatMap(({ name, openFiles }) => (openFiles ? [{ name, ...openFiles }] : []));
  const isExhausted = ({ count, limit }: (typeof all)[number]): boolean =>
    count >= limit * OPEN_FILES_EXHAUSTED_SHARE;
  const remedy =
    "Raise the limit and restart the node: `LimitNOFILE=524288` under systemd, " +
    "`--ulimit nofile=524288` under Docker, or `ulimit -n 524288` in a shell.";
  return [
    ...about(
      all.filter(isExhausted),
      { code: "open-files-exhausted", severity: "problem", remedy },
      (names, { name, count, limit }) =>
        `File descriptors are running out on ${names} (${name} uses ${count} of ${limit}).`,
    ),
    ...about(
      all.filter((node) => !isExhausted(node) && node.limit < OPEN_FILES_LIMIT_MIN),
      { code: "open-files-limit-low", severity: "warning", remedy },
      (names, { name, limit }) =>
        `The limit of file descriptors is below ${OPEN_FILES_LIMIT_MIN} on ${names} ` +
        `(${name} has ${limit}).`,
    ),
  ];
}

function refusalFindings(nodes: readonly CheckedNode[], spaceAdvice: SpaceAdvice): Finding[] {
  const refusing = nodes.filter(({ writeRefusal }) => writeRefusal !== "");
  if (refusing.length === 0) return [];
  const mayDelete = !refusing.some(({ writeRefusal }) =>
    writeRefusal.includes("deletes are refused"),
  );
  const remedies = [
    "Enlarge the disk, or remove old snapshots or other files from it.",
    mayDelete ? "Or delete keys, and run `hutch maintain compact`." : "",
    spaceAdvice(namesOf(refusing)),
    "If the disk has room, the log says what fails.",
  ];
  return about(
    refusing,
    { code: "writes-refused", severity: "problem", remedy: remedies.filter(Boolean).join(" ") },
    (names, { name, writeRefusal }) => `Writes are refused on ${names} (${name}: ${writeRefusal}).`,
  );
}

function joinFindings(nodes: readonly CheckedNode[]): Finding[] {
  const waiting = nodes.flatMap(({ waitingJoins = [] }) => waitingJoins);
  return about(
    waiting,
    { code: "join-waits", severity: "problem", remedy: `To let it in, ${waiting[0]?.remedy}.` },
    (names, { reason }) => `${names} cannot join yet. ${reason}.`,
  );
}

function valueSizeFindings(nodes: readonly CheckedNode[]): Finding[] {
  const all = nodes
    .flatMap(({ name, nearlyFullCollections = [] }) =>
      nearlyFullCollections.map((each) => ({ name, ...each })),
    )
    .sort((a, b) => b.share - a.share);
  return [
    ...fullValueFindings(all.filter(({ isMemos }) => isMemos !== true)),
    ...memoFindings(all.filter(({ isMemos }) => isMemos === true)),
  ];
}

type NotedCollection = NearlyFullCollection & { readonly name: string };

function memoFindings(all: readonly NotedCollection[]): Finding[] {
  const buckets = all.map(({ bucket }) => bucket);
  const remedy =
    "The first update after gc-delay drops them, except in a linked bucket. " +
    "To be rid of them sooner, move the remaining counters to a new key.";
  return about(
    all,
    { code: "large-memos", severity: "warning", remedy },
    (_names, { share }) =>
      `Each update of a key in bucket ${listed(buckets)} also writes the memos of its removed counters, ` +
      `which have ${Math.floor(100 * share)} % of the limit for a value.`,
  );
}

function fullValueFindings(all: readonly NotedCollection[]): Finding[] {
  const buckets = all.map(({ bucket }) => bucket);
  const remedy =
    `Shrink or split it, or run \`hutch buckets set ${buckets[0]} --value-bytes-max SIZE\` (up to 16MiB). ` +
    "`redis-cli --bigkeys` finds the key.";
  return about(
    all,
    { code: "value-nearly-full", severity: "warning", remedy },
    (_names, { share }) =>
      `A collection in bucket ${listed(buckets)} has reached ${Math.floor(100 * share)} % of the limit for a value.`,
  );
}

function fenceFindings(nodes: readonly CheckedNode[]): Finding[] {
  return about(
    nodes.filter(({ bucketsInDoubt = 0 }) => bucketsInDoubt > 0),
    {
      code: "kind-change-in-doubt",
      severity: "problem",
      remedy:
        "Start the member that does not respond, or run `hutch remove` if it is lost for good. " +
        "The log event `kind_change_in_doubt` names the bucket.",
    },
    (names) =>
      `Reads and writes of a bucket are refused on ${names}, because a change of its kind is undecided.`,
  );
}

function strongFindings(nodes: readonly CheckedNode[]): Finding[] {
  const awaited = listed(nodes.flatMap(({ recallWaitsFor = [] }) => recallWaitsFor));
  return about(
    nodes.filter(({ recallWaitsFor = [] }) => recallWaitsFor.length > 0),
    {
      code: "strong-votes-blocked",
      severity: "problem",
      remedy: `Start each node that is down. ${LOST_NODE_REMEDY}`,
    },
    (names) =>
      `After a clock step, a restore or disk damage, ${names} cannot vote on strong keys ` +
      `without a response from ${awaited}. Keys that lack a majority are unavailable.`,
  );
}

function collectionFindings(nodes: readonly CheckedNode[]): Finding[] {
  const held = nodes
    .flatMap(({ collectionHeldUp }) => (collectionHeldUp ? [collectionHeldUp] : []))
    .sort((a, b) => b.forMs - a.forMs);
  const members = held.filter(({ by }) => by !== "").map(({ by }) => ({ name: by }));
  const heldText = (cause: string): string =>
    `Deleted and expired keys keep their disk space, so far for ${spanText(held[0]!.forMs)} ` +
    `beyond gc-delay, because ${cause}.`;
  const heldUp = { code: "collection-held-up", severity: "warning" } as const;
  const change = "Finish the change. `hutch layout` shows what it waits for.";
  return [
    ...about(
      members,
      {
        ...heldUp,
        remedy:
          "Start that node, or read in its log why it takes no writes. No data is at risk. " +
          LOST_NODE_REMEDY,
      },
      (names) => heldText(`writes may still be on their way from or to ${names}`),
    ),
    ...(held.length > 0 && members.length === 0
      ? [{ ...heldUp, nodes: [], message: heldText("the layout is changing"), remedy: change }]
      : []),
    ...about(
      nodes.filter(({ quarantinedKeys = 0 }) => quarantinedKeys > 0),
      {
        code: "values-quarantined",
        severity: "warning",
        remedy:
          "`GET /v1/admin/suspects` on that node lists the keys. Accept those that were not " +
          "deleted; the others are dropped after 30 days.",
      },
      (names, { name, quarantinedKeys }) =>
        `Old values that may have been deleted are quarantined on ${names} ` +
        `(keys on ${name}: ${quarantinedKeys}).`,
    ),
  ];
}

/** A backup is recorded on only some nodes, so the latest time of any node counts. */
function backupFindings(
  nodes: readonly CheckedNode[],
  areAllChecked: boolean,
  nowMs: number,
): Finding[] {
  const lastMs = nodes.reduce((latest, node) => Math.max(latest, node.lastBackupMs), 0);
  if (lastMs === 0 ? nodes.every(isThrowAway) : nowMs - lastMs <= BACKUP_STALE_MS) return [];
  const where = areAllChecked ? "" : " on the nodes that were checked";
  const remedy =
    "Run `hutch snapshot save DESTINATION` with an admin token, and schedule it daily. " +
    "If it is scheduled, read the log of that job.";
  const [code, message] =
    lastMs === 0
      ? (["backup-missing", `No backup is recorded${where}.`] as const)
      : ([
          "backup-stale",
          `The last backup recorded${where} is ${spanText(nowMs - lastMs)} old.`,
        ] as const);
  return [{ code, severity: "warning", nodes: [], message, remedy }];
}

/** A node on loopback may be in real use too, which shows when it keeps running. */
function isThrowAway({ isLoopbackOnly, preset, uptimeMs }: CheckedNode): boolean {
  return isLoopbackOnly && (preset === "local" || uptimeMs < BACKUP_STALE_MS);
}

type Groups = readonly (readonly [value: string, nodes: readonly CheckedNode[]])[];

/** The largest group is first. */
function groupsOf(nodes: readonly CheckedNode[], valueOf: (node: CheckedNode) => string): Groups {
  return [...Map.groupBy(nodes, valueOf)].sort(([, a], [, b]) => b.length - a.length);
}

/** The nodes outside of the largest group, or all nodes if no group is the largest. */
function outliersOf(groups: Groups): CheckedNode[] {
  const isTie = groups[0]?.[1].length === groups[1]?.[1].length;
  return groups.slice(isTie ? 0 : 1).flatMap(([, nodes]) => nodes);
}

function groupsText(groups: Groups, labelOf: (value: string) => string): string {
  const shown = groups.slice(0, NAMES_SHOWN).map(([value, nodes]) => {
    const label = labelOf(value);
    return listed(namesOf(nodes)) + (label === "" ? "" : ` (${label})`);
  });
  const rest = groups.length - shown.length;
  return [...shown, ...(rest > 0 ? [`${rest} more`] : [])].join(" versus ");
}

function namesOf(nodes: readonly Named[]): string[] {
  return [...new Set(nodes.map(({ name }) => name))];
}

/** `a, b and c`, or `a, b, c, d and 996 more`, without repetitions. */
export function listed(items: readonly string[]): string {
  const all = [...new Set(items)];
  const rest = all.length - NAMES_SHOWN;
  const shown = rest > 0 ? [...all.slice(0, NAMES_SHOWN), `${rest} more`] : all;
  const last = shown.pop() ?? "";
  return shown.length === 0 ? last : `${shown.join(", ")} and ${last}`;
}

function spanText(ms: number): string {
  if (ms >= 2 * DAY_MS) return `${Math.floor(ms / DAY_MS)} days`;
  return ms >= 2 * HOUR_MS ? `${Math.floor(ms / HOUR_MS)} hours` : "less than 2 hours";
}
