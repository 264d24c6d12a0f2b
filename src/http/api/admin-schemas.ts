/** The responses about the cluster, by their names in the OpenAPI document. */
import { z } from "zod";
import { INTEGER, NUMBER, TEXT, TEXTS } from "../../administration/report-parts.ts";
import { FINDING, FINDINGS, NOTE } from "../../administration/findings.ts";
import { ESTIMATE, NODE_FACTS, NODE_TRANSFER, REACH } from "../../administration/node-reports.ts";
import * as reports from "../../administration/reports.ts";
import { SCALE_SUMMARY } from "../../administration/scaling.ts";
import { LATENCY, PAST_SAMPLE, TOKEN_HOLDER } from "./live-api.ts";

const JOBS = z.array(reports.JOB);
const KEY_ROUTE = reports.KEY_ROUTE.extend({ key: TEXT.optional(), keyB64: TEXT.optional() });

export const ADMIN_SCHEMAS = {
  Cluster: reports.CLUSTER,
  Zone: reports.ZONE,
  Node: reports.NODE,
  NodeList: z.object({ nodes: z.array(reports.NODE) }),
  Ring: reports.RING,
  CompactRing: reports.COMPACT_RING,
  KeyRoute: KEY_ROUTE,
  RingOrKeyRoute: z.union([reports.RING, reports.COMPACT_RING, KEY_ROUTE]),
  Spread: reports.SPREAD,
  StagedChange: reports.STAGED_CHANGE,
  LayoutChange: reports.LAYOUT_CHANGE,
  LayoutPreview: reports.LAYOUT_PREVIEW,
  Layout: reports.LAYOUT,
  Progress: ESTIMATE,
  Transfer: reports.TRANSFER,
  NodeTransfer: NODE_TRANSFER,
  Reach: REACH,
  TransferLimit: reports.TRANSFER_LIMIT,
  StopVerdict: reports.STOP_VERDICT,
  ScaleAdvice: SCALE_SUMMARY,
  Finding: FINDING,
  Note: NOTE,
  Findings: FINDINGS,
  NodeFacts: NODE_FACTS,
  Settings: z.object({ settings: z.record(TEXT, TEXT) }),
  Link: reports.LINK,
  LinkList: z.object({ links: z.array(reports.LINK) }),
  HintList: reports.HINT_LIST,
  Job: reports.JOB,
  JobList: z.object({
    jobs: JOBS,
    unanswered: TEXTS.optional().describe("The nodes whose jobs are missing."),
  }),
  StartedJob: z.object({ id: TEXT }),
  StartedSnapshot: z.object({ id: TEXT, name: TEXT }),
  Repair: reports.REPAIR,
  Scrub: z.looseObject({
    quarantinedTables: INTEGER,
    lostRanges: INTEGER,
    state: z.enum(["sound", "healing", "waiting", "lost"]).optional(),
    jobs: JOBS,
  }),
  TokenHolder: TOKEN_HOLDER,
  History: z.object({ samples: z.array(PAST_SAMPLE) }),
  PastSample: PAST_SAMPLE,
  Latency: LATENCY,
  SuspectList: z.object({
    suspects: z.array(
      z.object({ id: TEXT, bucket: TEXT, sinceMs: NUMBER, broughtBy: TEXT, values: INTEGER }),
    ),
  }),
  Storage: z.looseObject({
    tableBytes: INTEGER,
    walBytes: INTEGER,
    usedBytes: INTEGER,
    freeBytes: NUMBER,
  }),
  SnapshotList: z.object({ snapshots: z.array(reports.KEPT_SNAPSHOT) }),
  SnapshotFileList: z.object({ files: z.array(reports.SNAPSHOT_FILE) }),
  FileDigest: z.object({ digest: TEXT }),
  Health: z.object({ status: z.enum(["ok"]) }),
  Readiness: z.object({ status: z.enum(["ready"]), checks: z.record(TEXT, TEXT).optional() }),
  OpenApiDocument: z.looseObject({ openapi: TEXT, paths: z.record(TEXT, z.unknown()) }),
  // With `TEXT` here, every text of the document would become a reference to this name.
  Text: z.string(),
  Bytes: TEXT.meta({ format: "binary" }),
  EventStream: TEXT.describe("Server-sent events."),
};
