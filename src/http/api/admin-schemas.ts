/** The named schemas of the responses about the cluster. `administration/reports.ts` explains the members. */
import type {
  ChangeSummary,
  ClusterSummary,
  DcLoss,
  Job,
  KeyRoute,
  LayoutNode,
  LayoutSummary,
  LinkSummary,
  NodeSummary,
  Objection,
  PartitionRepair,
  PreviewSummary,
  RepairSummary,
  CompactRing,
  RingPartition,
  RingSummary,
  SnapshotFile,
  SpreadCounts,
  SpreadSummary,
  StagedChange,
  Zone,
  Estimate,
  Progress,
  TransferSummary,
} from "../../administration/reports.ts";
import { RepairTotals } from "../../administration/reports.ts";
import {
  FINDING_CODES,
  type Finding,
  type FindingsReport,
  NOTE_CODES,
  type Note,
} from "../../administration/findings.ts";
import type { ScaleSummary } from "../../administration/scaling.ts";
import {
  BOOLEAN,
  INTEGER,
  NUMBER,
  TEXT,
  TEXTS,
  TIME,
  TRUE,
  type Members,
  type Schema,
  about,
  dictionary,
  either,
  list,
  named,
  nullable,
  object,
  objectOf,
  openObject,
  optional,
  word,
} from "./json-schema.ts";
import type { LiveLatency, LiveRates, LiveRuntime, PastSample } from "./live-api.ts";
import type { LimitChange, NodeTransfer, StopVerdict } from "../../administration/transfers.ts";

function integers(...names: readonly string[]): ReturnType<typeof object> {
  return object(Object.fromEntries(names.map((name) => [name, INTEGER])));
}

const JOBS = list(named("Job"));
const SPREAD_COUNTS = objectOf<SpreadCounts>({ dcs: INTEGER, racks: INTEGER, hosts: INTEGER });
const KEY_ROUTE: Members<KeyRoute> = { partition: INTEGER, owners: TEXTS, fallbacks: TEXTS };
const PROGRESS: Members<Progress> = { done: NUMBER, total: NUMBER, perSecond: NUMBER };
const ESTIMATE: Members<Estimate> = { ...PROGRESS, secondsLeft: optional(INTEGER) };

export const ADMIN_SCHEMAS = {
  Cluster: objectOf<ClusterSummary>({
    name: TEXT,
    id: TEXT,
    layoutVersion: INTEGER,
    q: about("The number of partitions.", INTEGER),
    n: about("The replication factor.", INTEGER),
    nodes: integers("up", "suspect", "down"),
    partitions: integers("serving", "syncing"),
    closedToWrites: optional(about("The reason why this node refuses writes.", TEXT)),
  }),
  Zone: objectOf<Zone>({ dc: TEXT, rack: TEXT, host: TEXT }),
  Node: objectOf<NodeSummary>({
    id: TEXT,
    address: TEXT,
    peerAddress: TEXT,
    zone: named("Zone"),
    weight: NUMBER,
    state: word("up", "syncing", "suspect", "down", "leaving", "left"),
    phi: about("The suspicion level of the failure detector.", NUMBER),
    incarnation: INTEGER,
    partitions: INTEGER,
    keys: about("The number of live keys; an estimate for a large store.", NUMBER),
    bytes: NUMBER,
    hintsFor: INTEGER,
    uncounted: optional(
      about("The node did not respond. Its figures are old, and the sums lack its hints.", TRUE),
    ),
    link: optional(
      about(
        "The round trips from the reporting node, while that link is in use.",
        object({ distanceMs: NUMBER, tailMs: NUMBER }),
      ),
    ),
    network: optional(word("far", "lossy")),
    deadBytes: optional(about("The disk space that compaction can free, as an estimate.", NUMBER)),
    slow: optional(TRUE),
    delayMs: optional(NUMBER),
    refusedLastMinute: optional(NUMBER),
  }),
  NodeList: object({ nodes: list(named("Node")) }),
  Ring: objectOf<RingSummary>({
    layoutVersion: INTEGER,
    q: INTEGER,
    partitions: list(
      objectOf<RingPartition>({
        partition: INTEGER,
        owners: TEXTS,
        state: TEXT,
        receiving: optional(TEXTS),
      }),
    ),
  }),
  CompactRing: objectOf<CompactRing>({
    layoutVersion: INTEGER,
    q: INTEGER,
    n: INTEGER,
    nodes: list(object({ id: TEXT, address: TEXT, state: TEXT, partitions: INTEGER })),
    replicas: about("Indexes into `nodes`, `n` for each partition.", list(INTEGER)),
  }),
  KeyRoute: object({ key: optional(TEXT), keyB64: optional(TEXT), ...KEY_ROUTE }),
  RingOrKeyRoute: either(named("Ring"), named("CompactRing"), named("KeyRoute")),
  Spread: objectOf<SpreadSummary>({
    widest: SPREAD_COUNTS,
    least: SPREAD_COUNTS,
    below: list(INTEGER),
    without: optional(list(objectOf<DcLoss>({ dc: TEXT, copies: INTEGER, quorums: NUMBER }))),
  }),
  StagedChange: objectOf<StagedChange>({
    id: TEXT,
    action: word("join", "leave", "remove", "update", "unknown"),
    weight: optional(NUMBER),
    zone: optional(named("Zone")),
    replaces: optional(TEXT),
  }),
  LayoutChange: objectOf<ChangeSummary>({
    version: INTEGER,
    readVersion: INTEGER,
    nodes: INTEGER,
    acknowledged: INTEGER,
    synced: INTEGER,
    transfers: integers("done", "total"),
    bytesSent: INTEGER,
    waitingFor: TEXTS,
  }),
  LayoutPreview: objectOf<PreviewSummary>({
    version: about("The version to apply.", INTEGER),
    warnings: optional(about("Drawbacks that do not prevent the change.", TEXTS)),
    moves: object({ partitions: INTEGER, bytes: NUMBER }),
    nodes: list(
      objectOf<PreviewSummary["nodes"][number]>({
        id: TEXT,
        before: INTEGER,
        after: INTEGER,
        incoming: INTEGER,
        outgoing: INTEGER,
        bytesIn: NUMBER,
      }),
    ),
    spread: object({ before: named("Spread"), after: named("Spread") }),
    objections: list(objectOf<Objection>({ code: TEXT, detail: TEXT })),
  }),
  Layout: objectOf<LayoutSummary>({
    passedOver: optional(TEXTS),
    version: INTEGER,
    q: INTEGER,
    n: INTEGER,
    nodes: list(
      objectOf<LayoutNode>({ id: TEXT, zone: named("Zone"), weight: NUMBER, partitions: INTEGER }),
    ),
    staged: list(named("StagedChange")),
    conflicts: list(object({ version: INTEGER, contents: list({}) })),
    change: nullable(named("LayoutChange")),
    spread: named("Spread"),
    preview: optional(named("LayoutPreview")),
  }),
  Progress: objectOf<Estimate>(ESTIMATE),
  Transfer: objectOf<TransferSummary>({
    incompletePartitions: INTEGER,
    handover: optional(
      object({
        bytes: named("Progress"),
        exchanges: named("Progress"),
        limitBytesPerSecond: INTEGER,
      }),
    ),
    catchUps: about(
      "The progress is counted in Merkle trees.",
      list(object({ node: TEXT, ...ESTIMATE })),
    ),
    uncounted: about("The running nodes whose progress is missing.", TEXTS),
  }),
  NodeTransfer: objectOf<NodeTransfer>({
    serves: BOOLEAN,
    votes: BOOLEAN,
    neverVotes: optional(BOOLEAN),
    limitBytesPerSecond: INTEGER,
    handover: optional(
      object({ version: INTEGER, bytes: named("Progress"), exchanges: named("Progress") }),
    ),
    catchUp: optional(named("Progress")),
  }),
  Reach: object({ unreached: list(TEXT) }),
  TransferLimit: objectOf<LimitChange>({
    bytesPerSecond: INTEGER,
    applied: about("These nodes keep the limit until they restart.", TEXTS),
    unconfirmed: list(object({ node: TEXT, reason: word("down", "silent") })),
  }),
  StopVerdict: objectOf<StopVerdict>({
    nodes: TEXTS,
    canStop: BOOLEAN,
    disconnected: optional(list(TEXT)),
    partitions: about("The number of partitions that would lack a quorum.", INTEGER),
    waitingFor: about("Their other replicas that do not count now.", TEXTS),
    neverVoting: optional(about("Those of them that run with `fsync=os`.", TEXTS)),
    bucketsWithoutSpare: about("Caches, and the buckets that need all replicas.", TEXTS),
  }),
  ScaleAdvice: objectOf<ScaleSummary>({
    nodes: INTEGER,
    wanted: about("The recommended number of nodes.", INTEGER),
    load: about("The load relative to its target, which is 1.", NUMBER),
    because: word("busy", "requests", "memory", "disk", "limits"),
    hold: about("The reason why a change has to wait; empty if there is none.", TEXT),
    moves: object({ bytes: NUMBER, seconds: NUMBER }),
    of: list(object({ node: TEXT, load: NUMBER, weight: NUMBER })),
  }),
  Finding: objectOf<Finding>({
    code: word(...FINDING_CODES),
    severity: word("warning", "problem"),
    nodes: TEXTS,
    message: TEXT,
    remedy: TEXT,
  }),
  Note: objectOf<Note>({ code: word(...NOTE_CODES), nodes: TEXTS, message: TEXT, remedy: TEXT }),
  Findings: objectOf<FindingsReport>({
    findings: list(named("Finding")),
    notes: optional(about("What may be deliberate, and is no finding.", list(named("Note")))),
    farNodes: optional(TEXTS),
    readOnlyBuckets: optional(TEXTS),
    versions: list(object({ version: TEXT, nodes: TEXTS })),
    pointAgeMs: optional(about("The age of the newest recovery point.", NUMBER)),
  }),
  Settings: object({ settings: dictionary(TEXT) }),
  Link: objectOf<LinkSummary>({
    bucket: TEXT,
    cluster: TEXT,
    clusterId: optional(TEXT),
    unpaired: optional(about("The clusters that are linked to only one end of this link.", TEXTS)),
    addresses: TEXTS,
    state: word("waiting", "copying", "up", "incomplete", "down", "refused", "restored"),
    why: TEXT,
    lagSeconds: NUMBER,
    checkedSeconds: nullable(NUMBER),
    refused: INTEGER,
  }),
  LinkList: object({ links: list(named("Link")) }),
  HintList: object({
    targets: list(object({ node: TEXT, count: INTEGER, bytes: INTEGER, oldest: TIME })),
    uncounted: optional(about("The nodes that did not respond, and may hold more hints.", TEXTS)),
  }),
  Job: objectOf<Job>({
    id: TEXT,
    kind: TEXT,
    state: word("running", "done", "failed"),
    progress: about("From 0 to 1.", NUMBER),
    detail: TEXT,
  }),
  JobList: object({
    jobs: JOBS,
    unanswered: optional(about("The nodes whose jobs are missing.", TEXTS)),
  }),
  StartedJob: object({ id: TEXT }),
  StartedSnapshot: object({ id: TEXT, name: TEXT }),
  Repair: objectOf<RepairSummary>({
    totals: optional(integers(...Object.keys(new RepairTotals()))),
    partitions: optional(
      list(
        objectOf<PartitionRepair>({
          partition: INTEGER,
          lastVerifiedMs: NUMBER,
          lastPeer: TEXT,
          differed: BOOLEAN,
        }),
      ),
    ),
    running: optional(integers("total", "done")),
    jobs: JOBS,
  }),
  Scrub: openObject({
    quarantinedTables: INTEGER,
    lostRanges: INTEGER,
    state: optional(word("sound", "healing", "waiting", "lost")),
    jobs: JOBS,
  }),
  TokenHolder: object({
    id: optional(TEXT),
    roles: optional(TEXTS),
    scopes: optional(list(object({ bucket: TEXT, prefix: TEXT }))),
  }),
  History: object({ samples: list(named("PastSample")) }),
  PastSample: objectOf<PastSample>({
    atMs: NUMBER,
    rates: objectOf<LiveRates>({
      reads: NUMBER,
      writes: NUMBER,
      deletes: NUMBER,
      listings: NUMBER,
      refused: NUMBER,
      failed: NUMBER,
    }),
    latency: object({ read: named("Latency"), write: named("Latency") }),
    runtime: optional(
      objectOf<LiveRuntime>({ unmappedBytes: INTEGER, youngPauseMs: NUMBER, fullPauseMs: NUMBER }),
    ),
    nodesDown: INTEGER,
  }),
  Latency: objectOf<LiveLatency>({ count: INTEGER, p50: NUMBER, p95: NUMBER, p99: NUMBER }),
  SuspectList: object({
    suspects: list(
      object({ id: TEXT, bucket: TEXT, sinceMs: NUMBER, broughtBy: TEXT, values: INTEGER }),
    ),
  }),
  Storage: openObject({ tableBytes: INTEGER, walBytes: INTEGER, freeBytes: NUMBER }),
  SnapshotList: object({
    snapshots: list(
      object({ name: TEXT, created: nullable(TIME), tables: INTEGER, bytes: INTEGER }),
    ),
  }),
  SnapshotFileList: object({ files: list(objectOf<SnapshotFile>({ name: TEXT, bytes: INTEGER })) }),
  FileDigest: object({ digest: TEXT }),
  Health: object({ status: word("ok") }),
  Readiness: object({ status: word("ready"), checks: optional(dictionary(TEXT)) }),
  OpenApiDocument: openObject({ openapi: TEXT, paths: dictionary({}) }),
  Text: TEXT,
  Bytes: { type: "string", format: "binary" },
  EventStream: about("Server-sent events.", TEXT),
} satisfies Record<string, Schema>;
