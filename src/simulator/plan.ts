/**
 * A plan fully describes one run of the simulator: the cluster, the clients' requests, the layout changes and the
 * faults.
 *
 * It is drawn before the run (`draw-plan.ts`) and is JSON: a run is repeated from the plan alone, and a part that is
 * left out shifts none of the others, because every part has its own draws in it, and the world draws each link, disk
 * and node from a stream of its own below `chance`.
 *
 *   cluster    nodes, racks, knobs              clients   steps, one after the other, each with its pause
 *   features   workloads beside those clients, each with a random stream of its own (`features/`)
 *   changes    joins, leaves, lost disks ...    faults    at an instant, again and again, or at the n-th time that
 *                                                         something happens (`triggers.ts`)
 *
 * Indexes of nodes count those that are of the cluster when the fault strikes, modulo their number.
 */
import { z } from "zod";
import { HutchError } from "../base/errors.ts";
import { SETTING_KEYS } from "../config.ts";
import { removalOf } from "../config/removed-settings.ts";
import { isTrigger } from "./triggers.ts";

export const PLAN_FORMAT = 1;

/** The faults of machines, disks and the network, each with a description. */
export const FAULT_WORDS = {
  crash: "the process of a node is killed and comes back",
  "power loss": "a machine loses its power, and its disk what was not synced",
  "all crash": "all nodes die at the same time and come back one after the other",
  torn: "the power goes in the middle of a later call of the disk",
  pause: "a node is paused and then resumes",
  sleep: "a machine sleeps, and its monotonic clock stops meanwhile",
  "slow node": "everything that a node does takes its time",
  partition: "a network partition splits the nodes into two groups",
  "one way": "one node does not hear another, which hears it",
  bridge: "two parts are connected by one node only",
  isolate: "one node is isolated from all others",
  flap: "a link comes and goes",
  link: "datagrams and messages are lost, doubled, late, out of order or changed",
  "clock step": "the clock of a machine jumps",
  "clock drift": "the clock of a machine runs fast or slow",
  "slow disk": "each sync takes its time",
  "stuck disk": "a disk stops responding until the machine restarts",
  "full disk": "a disk is full for a while",
  "sync error": "a sync fails, and with it the node",
  "few descriptors": "a process can open hardly any files",
  stutter: "a node is paused for a part of each second",
  "cut link": "two nodes do not hear each other, and all others hear both",
  flood: "a node gets three times the writes that it can take",
  firewall:
    "a node loses its datagrams or its links, in one direction or both, with some or all nodes",
  "long outage": "a node is down for two to three times gc-delay",
  "long partition": "a minority of the nodes is cut off for two to three times gc-delay",
  "wrong clock": "a machine boots with its clock hours off, which is corrected later",
  "lossy node": "one node loses 5 or 25 % of its packets",
  "far node": "one node is 70 ms away from the others",
  "wrong mtu": "one node loses every packet above 1,450 bytes",
} as const;
export type FaultKind = keyof typeof FAULT_WORDS;
export const FAULT_KINDS = Object.keys(FAULT_WORDS) as FaultKind[];
/** Gray failures leave every node alive and connected to most others, so the cluster has to make progress. */
export const GRAY_KINDS: readonly FaultKind[] = [
  "slow node",
  "slow disk",
  "stutter",
  "cut link",
  "flood",
];

/** These need a run that is several times as long as gc-delay (`draw-outline.ts`). */
export const LONG_KINDS: readonly FaultKind[] = ["long outage", "long partition", "wrong clock"];

/** These trouble the network of one node for much of a run. */
export const SICK_KINDS: readonly FaultKind[] = ["lossy node", "far node", "wrong mtu"];

/** What a firewall in front of one node can drop. A call is a link that one side opens. */
export const FIREWALL_RULES = ["datagrams in", "datagrams out", "calls in", "calls out"] as const;
export type FirewallRule = (typeof FIREWALL_RULES)[number];

/** The sync of a file from the event loop, of a file from a worker or at start, and of a directory. */
export const SYNC_KINDS = ["sync", "syncNow", "syncDirectory"] as const;

const BASIC_CHANGE_WORDS = {
  join: "a node joins",
  leave: "a node hands over what it has and leaves",
  reweigh: "a node gets another weight",
  remove: "a node that is dead is removed",
  fence: "a node that still runs is removed by force",
  replace: "a fresh node takes the place of a dead one",
  wipe: "a node loses its disk and is rebuilt",
  damage: "bytes of a disk change, or parts of it are gone",
  restore: "a disk is rolled back to an earlier state",
} as const;
/** Operator actions on the layout, on disks and on buckets. A *move* is a join, a leave or another weight. */
export const CHANGE_WORDS = {
  ...BASIC_CHANGE_WORDS,
  revert: "a move is reverted while it runs",
  "pass over": "a move runs while another member is dead or cut off",
  "lose disk": "a disk is lost during a move, also that of the node that joins or leaves",
  "change n": "a bucket gets another replication factor",
  "change kind": "a bucket becomes strong, or stops being so, while clients write to it",
} as const;
export type ChangeKind = keyof typeof CHANGE_WORDS;
export const CHANGE_KINDS = Object.keys(CHANGE_WORDS) as ChangeKind[];
/** The others are rarer, and take the place of some of these. */
export const BASIC_CHANGES = Object.keys(BASIC_CHANGE_WORDS) as ChangeKind[];
/** The changes that lose the data of a disk. */
export const LOSING_CHANGES: readonly ChangeKind[] = [
  "remove",
  "fence",
  "replace",
  "wipe",
  "damage",
  "restore",
  "lose disk",
];

/** The workloads that a run can combine, each with a description. */
export const FEATURE_WORDS = {
  keys: "puts, gets, deletes and scans of ordinary keys, also in grouped buckets",
  crdts: "counters, sets and maps, by PATCH and by Redis commands",
  strong: "linearizable keys, by REST and by Redis commands",
  large: "values in chunks, whose uploads are slow or break off",
  expiry: "values with a TTL, their touches, and the events of their expiry",
  watches: "watchers that stall, and resume at other nodes",
  deletions: "deletions by prefix, dropped buckets and quotas",
  caches: "a cache, and reads with a staleness bound",
  backups: "full backups, recovery points, restores and rollbacks",
  links: "a bucket that is linked with a second cluster",
  late: "writes that their clients abandon, or that a worker follows before their response",
} as const;
export type FeatureName = keyof typeof FEATURE_WORDS;
export const FEATURE_NAMES = Object.keys(FEATURE_WORDS) as FeatureName[];

const ms = z.number().min(0).max(86_400_000);
const count = z.int().min(0).max(1_000_000);
const chance = z.number().min(0).max(1);

export const bucketSchema = z.strictObject({
  name: z.string().min(1),
  conflicts: z.enum(["siblings", "lww"]),
  blindPut: z.enum(["supersede", "sibling"]),
  strict: z.boolean(),
  /** The replication factor; 3 if omitted. */
  n: z.int().min(1).max(7).optional(),
  /** Further properties, as in `PUT /v1/buckets/{bucket}`. */
  properties: z.record(z.string(), z.unknown()).optional(),
});

const retrySchema = z.strictObject({ afterMs: ms, node: count, timeoutMs: ms });

const stepSchema = z.strictObject({
  kind: z.enum(["put", "delete", "get"]),
  /** The pause after the previous step. */
  afterMs: ms,
  /** An index into `buckets`. */
  bucket: count,
  key: z.string().min(1),
  /** Text of `X-Consistency`, "" for the bucket's default. */
  level: z.string(),
  node: count,
  timeoutMs: ms,
  /** With the context that the client remembers of the key, if it has one. */
  isInformed: z.boolean(),
  /** With `If-None-Match: *`. */
  isConditional: z.boolean(),
  /** 0 for a value that does not expire. */
  ttlMs: ms,
  /** Bytes that the value has at least. */
  bytes: count,
  /** The retries after an unknown outcome, under an `Idempotency-Key`. */
  retries: z.array(retrySchema),
  /** The first of the retries is sent after a known outcome too. */
  isRepeated: z.boolean(),
  startsSession: z.boolean(),
});

const clientSchema = z.strictObject({
  name: z.string().min(1),
  usesSessions: z.boolean(),
  steps: z.array(stepSchema),
});

/** A client that increments shared counters (`features/counting.ts`). */
const counterSchema = z.strictObject({
  name: z.string().min(1),
  steps: z.array(
    z.strictObject({
      kind: z.literal("patch"),
      /** The pause after the previous step. */
      afterMs: ms,
      bucket: count,
      key: z.string().min(1),
      amount: count,
      timeoutMs: ms,
      /** These nodes are tried in turn until there is a response. */
      nodes: z.array(count).min(1),
      /** They are also tried after a response. */
      isRepeated: z.boolean(),
    }),
  ),
});

const featureSchema = z.strictObject({
  name: z.enum(FEATURE_NAMES),
  /** Each client of the workload stops after so many rounds, or with the run. */
  roundsMax: count,
  /** The stream that its requests are drawn from. */
  chance: z.string(),
});

export const SCAN_KINDS = ["listing", "export", "backup"] as const;

/** A slow read of a whole bucket (`scanning.ts`). */
const scanSchema = z.strictObject({
  kind: z.enum(SCAN_KINDS),
  atMs: ms,
  bucket: count,
  node: count,
  pageKeys: count.min(1),
  keyPauseMs: ms.min(1),
  /** A further pause of an export or a backup, after its first key. */
  stallMs: ms,
  /** These three apply to a listing. */
  prefix: z.string(),
  isReverse: z.boolean(),
  withValues: z.boolean(),
});

const whenSchema = z.union([
  z.strictObject({ atMs: ms }),
  z.strictObject({ everyMs: ms.min(1), fromMs: ms }),
  z.strictObject({
    on: z.string().refine(isTrigger, "is nothing that happens: `hutch sim --list-faults`"),
    nth: count.min(1),
  }),
]);

const faultSchema = z.strictObject({
  kind: z.enum(FAULT_KINDS),
  when: whenSchema,
  forMs: ms,
  /** The nodes that the fault hits. For a triggered fault, the first is the node of the event. */
  nodes: z.array(count),
  /** For a bad link or a sick node: the faults of each datagram and message. */
  paths: z
    .strictObject({
      lossChance: chance,
      duplicateChance: chance,
      reorderChance: chance,
      corruptChance: chance,
      delayMs: ms,
      jitterMs: ms,
      /** The bandwidth of a path. The default, 0, is unlimited. */
      bytesPerSecond: count.optional(),
      /** Longer packets are lost. */
      packetBytesMax: count.optional(),
    })
    .optional(),
  /** For a firewall: what it drops between the first node and the other ones. The default is `calls in`. */
  drops: z.array(z.enum(FIREWALL_RULES)).optional(),
  /** For a clock step or a wrong clock: how far the clock is from the right time afterwards. */
  offsetMs: z.number().optional(),
  /** For clock drift: parts per million that it runs fast or, negative, slow. */
  driftPpm: z.number().min(-500_000).max(500_000).optional(),
  /** For a power loss: the disk keeps the order of names and of growth, as ext4 does by default. */
  isJournaled: z.boolean().optional(),
  /** Calls of the disk before it fails or the node dies. */
  calls: count.optional(),
  /** For a sync error: the kind of sync that fails, and its error. The defaults are `sync` and `io`. */
  sync: z.enum(SYNC_KINDS).optional(),
  error: z.enum(["io", "no-space"]).optional(),
  /** The duration of each sync of a slow disk, event of a slow node, pause of a stutter, or record of a flood. */
  delayMs: ms.optional(),
  /** The stream that the rest is drawn from. */
  chance: z.string(),
});

/** Nodes that are away from before a change begins until after it has completed. */
const outageSchema = z.strictObject({
  how: z.enum(["dead", "cut off"]),
  nodes: count.min(1),
  /** Otherwise the change may wait for the nodes, which then return after some seconds. */
  mustComplete: z.boolean(),
  /** How long the nodes stay away after the change. */
  afterMs: ms,
});

const changeSchema = z.strictObject({
  kind: z.enum(CHANGE_KINDS),
  /** The pause after the previous change has ended or, if `isAlongside`, has begun. */
  pauseMs: ms,
  isAlongside: z.boolean(),
  outage: outageSchema.optional(),
  /** The random stream for the remaining choices, which are made when the options are known. */
  chance: z.string(),
});

export const SECOND_EVENTS = ["restart", "pause", "clock step"] as const;

/** The last part of a run (`faulty-host.ts`). */
const faultyHostSchema = z.strictObject({
  /** The fault strikes all nodes of this node's host. */
  node: count,
  /** The rules of its firewall. Without any, the host is dead. */
  drops: z.array(z.enum(FIREWALL_RULES)),
  /** What happens to a healthy node meanwhile. */
  second: z.enum(SECOND_EVENTS),
});

export const AFTER_FULL_DISKS = ["expiry", "restart", "pause"] as const;

/** Another last part (`full-disks.ts`). */
const fullDisksSchema = z.strictObject({
  /** This node has the smallest disk. */
  node: count,
  valueBytes: count,
  /** What happens once disks are full. */
  after: z.enum(AFTER_FULL_DISKS),
});

export const DEAD_FATES = ["removed", "returns"] as const;

/** Another last part (`always-down.ts`). */
const alwaysDownSchema = z.strictObject({
  /** The hosts of this node's rack fail. */
  node: count,
  /** What becomes of each dead node after the next one has died. */
  turns: z.array(z.enum(DEAD_FATES)),
});

/** These are drawn from the stream of the workloads, so another name here would change the plan of every seed. */
export const WORKLOAD_BOUND_NAMES = [
  "deletionPageKeys",
  "pointPageKeys",
  "watchQueueKeys",
  "expiryPageKeys",
  "handoffPageHints",
] as const;
/** Each of these is drawn from a stream of its own. */
export const UPKEEP_BOUND_NAMES = [
  "sweepPageTickets",
  "linkTurnEntries",
  "linkRefusedKeys",
  "rootsPageTrees",
  "comparePageEntries",
  "exchangePageRecords",
  "mergeSliceRecords",
  "rebuildSliceKeys",
  "healPageKeys",
  "resendPassKeys",
  "hintingPageKeys",
  "comparePageHashes",
  "scanSliceEntries",
  "collectSliceEntries",
  "collectPageKeys",
  "expiredPageEntries",
  "trimmedPageKeys",
  "trimmedWaitingBytes",
  "dropTurnPartitions",
  "dropPageKeys",
  "attemptsPageEntries",
  "strandedPageRecords",
  "shippedSliceReminders",
  "deletionSliceKeys",
  "sweepPageHints",
  "pointPageBytes",
  "linkBatchBytes",
] as const;
export const BOUND_NAMES = [...WORKLOAD_BOUND_NAMES, ...UPKEEP_BOUND_NAMES] as const;

export const planSchema = z.strictObject({
  format: z.literal(PLAN_FORMAT),
  /** What this plan is for, in one line. */
  title: z.string(),
  /** The root of all streams of the world. */
  chance: z.string(),
  durationMs: ms,
  nodes: count.min(1).max(64),
  racks: count.min(1),
  /** The round trip between any two nodes, on top of the latency of a LAN. */
  distanceMs: count.optional(),
  /** The number of consecutive nodes that share a host; 1 if omitted. */
  nodesPerHost: count.min(1).optional(),
  /** The nodes have a cluster key. */
  hasKey: z.boolean().optional(),
  /** The founding nodes that announce the peer protocol of the previous release. */
  olderNodes: z.array(count).optional(),
  /** Retired: a plan of an earlier release may have it. */
  olderProtocol: count.optional(),
  /** Nodes that are killed, or whose disk is lost, at the same time. */
  downAtOnceMax: count,
  /** In the form of flags. */
  knobs: z.partialRecord(z.enum(SETTING_KEYS), z.string()),
  /** Small pages and queues (`node-parameters.ts`). */
  parameters: z.partialRecord(z.enum(BOUND_NAMES), count.min(1)).optional(),
  features: z.array(featureSchema).optional(),
  buckets: z.array(bucketSchema).min(1),
  clients: z.array(clientSchema),
  counters: z.array(counterSchema).optional(),
  scans: z.array(scanSchema).optional(),
  changes: z.array(changeSchema),
  faults: z.array(faultSchema),
  faultyHost: faultyHostSchema.optional(),
  /** Another last part: the host of this node is cut off until it is removed (`cut-off-host.ts`). */
  cutOffHost: count.optional(),
  fullDisks: fullDisksSchema.optional(),
  alwaysDown: alwaysDownSchema.optional(),
});

export type Plan = Readonly<z.infer<typeof planSchema>>;
export type PlannedBucket = Plan["buckets"][number];
export type PlannedClient = Plan["clients"][number];
export type PlannedCounter = z.infer<typeof counterSchema>;
export type PlannedFeature = z.infer<typeof featureSchema>;
export type PlannedScan = z.infer<typeof scanSchema>;
export type Step = PlannedClient["steps"][number];
export type Fault = Plan["faults"][number];
export type FaultyHost = z.infer<typeof faultyHostSchema>;
export type FullDisks = z.infer<typeof fullDisksSchema>;
export type AlwaysDown = z.infer<typeof alwaysDownSchema>;
export type Outage = z.infer<typeof outageSchema>;
export type Change = Plan["changes"][number];

/** @throws HutchError `usage` that names the first invalid place */
export function readPlan(text: string): Plan {
  let json: unknown;
  try {
    json = JSON.parse(text);
  } catch (thrown) {
    throw new HutchError("usage", "Cannot read the plan: it is not JSON", { cause: thrown });
  }
  const parsed = planSchema.safeParse(json);
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  const place = issue?.path.join(".") ?? "";
  const knobs = place.startsWith("knobs") ? Object.keys(Object(Object(json).knobs)) : [];
  const mistake = knobs.flatMap((key) => removalOf(key) ?? []).join("\n") || issue?.message;
  throw new HutchError("usage", `Cannot read the plan: ${place}: ${mistake ?? ""}`);
}

/** One line for each step, fault and change: plans are kept in the repository and read by people. */
export function writePlan(plan: Plan): string {
  const { buckets, clients, changes, faults, ...rest } = plan;
  const lines = (items: readonly object[]): string =>
    items.length === 0
      ? "[]"
      : `[\n    ${items.map((item) => JSON.stringify(item)).join(",\n    ")}\n  ]`;
  const told = clients.map(({ steps, ...client }) => {
    const own = steps.map((step) => `      ${JSON.stringify(step)}`).join(",\n");
    return `    {${JSON.stringify(client).slice(1, -1)},"steps":[${own === "" ? "" : `\n${own}\n    `}]}`;
  });
  const head = Object.entries(rest).map(
    ([name, value]) => `  ${JSON.stringify(name)}: ${JSON.stringify(value)}`,
  );
  const tail = [
    `  "buckets": ${lines(buckets)}`,
    `  "changes": ${lines(changes)}`,
    `  "faults": ${lines(faults)}`,
    `  "clients": [${told.length === 0 ? "" : `\n${told.join(",\n")}\n  `}]`,
  ];
  return `{\n${[...head, ...tail].join(",\n")}\n}\n`;
}
