/**
 * The file of `hutch doctor --out`: the reports, settings and metrics of all nodes as one JSON document.
 *
 * Invariant: the file holds no secret, key or value. It takes only the routes that are listed here. Suspect records,
 * hot keys, the details of jobs and `/v1/links` can quote keys, so they are not among them.
 */
import { lstatSync } from "node:fs";
import { rfc3339 } from "../../base/text/dates.ts";
import { HutchError, attempt } from "../../base/errors.ts";
import { Semaphore } from "../../base/concurrency/semaphore.ts";
import { VERSION } from "../../base/version.ts";
import type { Client } from "../../client/client.ts";
import { readStream } from "../../client/wire/readings.ts";
import type { NodeSummary } from "../../administration/reports.ts";
import type { FindingsReport } from "../../administration/findings.ts";
import { ask } from "../../administration/answers.ts";
import { connect } from "../console/connect.ts";
import { writeSecretFile } from "../console/key-file.ts";
import type { Options } from "../console/option-values.ts";

/** Further nodes wait for their turn. */
export const REPORT_NODES_AT_ONCE = 16;
/** No request for a node begins after this time. */
export const REPORT_MS_MAX = 120_000;
const REQUEST_TIMEOUT_MS = 15_000;

type Parts = Readonly<Record<string, string>>;

const CLUSTER_PARTS: Parts = {
  cluster: "/v1/cluster",
  layout: "/v1/cluster/layout",
  buckets: "/v1/buckets",
  caches: "/v1/caches",
  hints: "/v1/admin/hints",
};
const METRICS = "/metrics";
const NODE_PARTS: Parts = {
  cluster: "/v1/cluster",
  facts: "/v1/admin/facts",
  settings: "/v1/admin/settings",
  storage: "/v1/admin/storage",
  repair: "/v1/admin/repair",
  scrub: "/v1/admin/scrub",
  snapshots: "/v1/admin/snapshots",
  metrics: METRICS,
};

/** `missing` has the reason for each part that could not be read. */
type Collected = Record<string, unknown> & { readonly missing: Record<string, string> };

export async function writeReport(
  path: string,
  findings: FindingsReport,
  options: Options,
): Promise<{ readonly nodeCount: number; readonly incompleteCount: number }> {
  // The file is replaced by a rename, which would replace a device or a link such as /dev/stdout too.
  if (attempt(Error, () => lstatSync(path))?.isFile() === false)
    throw new HutchError("usage", `Cannot write the report to "${path}": want a regular file`);
  const client = connect(options, REQUEST_TIMEOUT_MS);
  const deadlineMs = performance.now() + REPORT_MS_MAX;
  const { nodes: known } = await ask(client, "/v1/cluster/nodes");
  const shared = await collect(client, CLUSTER_PARTS, "", deadlineMs);
  const turns = new Semaphore(REPORT_NODES_AT_ONCE);
  const reportOf = async (summary: NodeSummary): Promise<Collected> => {
    const query = `?node=${encodeURIComponent(summary.id)}`;
    const parts =
      summary.state === "down"
        ? { missing: { all: "The node is down" } }
        : await collect(client, NODE_PARTS, query, deadlineMs);
    return { name: summary.id, summary, ...parts };
  };
  const present = known.filter(({ state }) => state !== "left");
  const nodes = await Promise.all(present.map((node) => turns.run(() => reportOf(node))));
  const head = { format: 1, created: rfc3339(Date.now()), createdBy: `hutch ${VERSION}` };
  writeSecretFile(
    path,
    `${JSON.stringify({ ...head, ...withoutKeys(findings), ...shared, nodes }, null, 2)}\n`,
  );
  const hasGaps = ({ missing }: Collected): boolean => Object.keys(missing).length > 0;
  const incomplete = hasGaps(shared) ? nodes : nodes.filter(hasGaps);
  return { nodeCount: nodes.length, incompleteCount: incomplete.length };
}

/** @throws HutchError `forbidden` or `unauthenticated`, which would be the same for every node */
async function collect(
  client: Client,
  parts: Parts,
  query: string,
  deadlineMs: number,
): Promise<Collected> {
  const collected: Collected = { missing: {} };
  let skipReason = "";
  for (const [name, path] of Object.entries(parts)) {
    if (performance.now() > deadlineMs) skipReason = "The time for the report has run out";
    try {
      if (skipReason !== "") collected.missing[name] = skipReason;
      else if (path === METRICS) collected[name] = await metricLines(client, query);
      else collected[name] = await client.json(path + query);
    } catch (thrown) {
      if (!(thrown instanceof HutchError)) throw thrown;
      if (thrown.code === "forbidden" || thrown.code === "unauthenticated") throw thrown;
      collected.missing[name] = `${thrown.code}: ${thrown.message}`;
      if (query !== "" && (thrown.code === "unavailable" || thrown.code === "node-unreachable"))
        skipReason = "The node did not respond to an earlier request";
    }
  }
  return collected;
}

async function metricLines(client: Client, query: string): Promise<string[]> {
  const request = { method: "GET", path: METRICS + query } as const;
  const text = await client.exchange(request, readText);
  return text.split("\n").filter((line) => line !== "" && !line.startsWith("#"));
}

async function readText(response: Response): Promise<string> {
  return new Response(await readStream(response)).text();
}

/** The name of a group is a part of keys. */
export function withoutKeys(report: FindingsReport): FindingsReport {
  const findings = report.findings.map((finding) =>
    finding.code === "large-group"
      ? { ...finding, message: finding.message.replace(/^The group ".*"/s, "A group") }
      : finding,
  );
  return { ...report, findings };
}
