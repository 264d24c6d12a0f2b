/** Collects the facts of all nodes, and applies the rules of `findings.ts` to them. */
import { EMPTY_BYTES, utf8Text } from "../../base/bytes.ts";
import { attempt } from "../../base/errors.ts";
import type { FindingsReport, LargeGroup, SurveyedNode } from "../../administration/findings.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { type UncheckedNode, startOf } from "./down-findings.ts";
import { refusedDatabases } from "./database-findings.ts";
import { findingsOf } from "./findings.ts";
import type { CheckedNode, Named } from "./rule-parts.ts";
import { NODE_FACTS, type NodeFacts } from "../../administration/node-reports.ts";
import { ownFacts } from "./node-facts.ts";
import { type QuotaUse, quotaFindings } from "./quota-findings.ts";
import { replicaFindings } from "./replica-findings.ts";
import { largeGroupFindings, listingFindings } from "./group-findings.ts";
import { nameFindings } from "./member-findings.ts";
import { authorityNotes } from "./certificate-findings.ts";
import { memberNotes, stagedJoinNotes } from "./member-notes.ts";
import { seedFindings, seedNotes } from "./seed-findings.ts";
import { settingNotes, voteFindings } from "./setting-notes.ts";
import { farNodesOf, networkFindings } from "./network-findings.ts";
import { olderLinkNotes, upgradeFindings } from "./version-findings.ts";

export const FACTS_PATH = "/v1/admin/facts";

export async function clusterFindings(exchange: Exchange): Promise<FindingsReport> {
  const { services, grant } = exchange;
  const [surveyed = [], uses, groups] = await Promise.all([
    services.others?.survey(FACTS_PATH),
    quotaUses(exchange),
    visibleGroups(exchange),
    services.others?.knock?.(false),
  ]);
  const { checked, unchecked } = byOutcome(services, surveyed);
  // A token with scopes learns nothing about other buckets.
  const mayKnow = (bucket: string): boolean => grant?.allowsBucket(bucket) !== false;
  const isVisible = ({ bucket }: { readonly bucket: string }): boolean => mayKnow(bucket);
  const visible = checked.map((node) => ({
    ...node,
    nearlyFullCollections: node.nearlyFullCollections?.filter(isVisible),
    groupableBuckets: node.groupableBuckets?.filter(mayKnow),
    crossSlots: node.crossSlots?.filter(isVisible),
    fullCaches: node.fullCaches?.filter(mayKnow),
    refusedKinds: node.refusedKinds?.filter(mayKnow),
    missingLinks: node.missingLinks?.filter(isVisible),
    failingLinks: node.failingLinks.filter(isVisible),
  }));
  const { nodes } = services.admin.report.compactRing();
  const nowMs = services.clock.wallMs();
  const { transfers, report } = services.admin;
  const missing = replicaFindings(transfers.recovering(), report.cluster(), checked);
  visible.sort(byName);
  const farNodes = farNodesOf(visible);
  const members = transfers.members().toSorted(byName);
  const refused = await refusedDatabases(exchange, checked, members.length);
  const version = report.version();
  const further = [
    ...upgradeFindings(version),
    ...refused.findings,
    ...seedFindings(visible, members),
    ...nameFindings(transfers.namesakes()),
    ...networkFindings(visible),
    ...voteFindings(visible, (names) => transfers.partitionsShortOfVotes(names)),
    ...missing,
    ...quotaFindings(uses),
    ...largeGroupFindings(groups),
    ...listingFindings(visible),
  ];
  const spaceAdvice = (full: readonly string[]): string => transfers.spaceAdvice?.(full) ?? "";
  const readOnlyBuckets = readOnlyBucketsOf(exchange);
  return {
    ...findingsOf(visible, unchecked, nowMs, nodes, further, spaceAdvice, (id) =>
      transfers.lossAdvice(id),
    ),
    notes: [
      ...refused.notes,
      ...seedNotes(visible, members),
      ...settingNotes(visible),
      ...memberNotes(visible, members),
      ...authorityNotes(visible),
      ...stagedJoinNotes(visible, transfers.stagedJoins()),
      ...olderLinkNotes(version, services.links?.summaries().filter(isVisible) ?? []),
    ],
    clusterVersion: version.current,
    ...(farNodes.length > 0 && { farNodes }),
    ...(readOnlyBuckets.length > 0 && { readOnlyBuckets }),
  };
}

function byOutcome(
  services: Exchange["services"],
  surveyed: readonly SurveyedNode[],
): { checked: CheckedNode[]; unchecked: UncheckedNode[] } {
  const unchecked: UncheckedNode[] = [];
  const checked: CheckedNode[] = [{ ...ownFacts(services), name: services.kv.nodeId }];
  for (const node of surveyed) {
    const { id, name, outcome } = node;
    const facts = node.outcome === "responded" ? factsIn(node.body) : undefined;
    const start = startOf(name, services.self?.startCommand);
    if (facts !== undefined) checked.push({ ...facts, name });
    else unchecked.push({ id, name, start, outcome: outcome === "responded" ? "silent" : outcome });
  }
  return { checked, unchecked };
}

/** The name of a group is a part of keys, so only their readers see it. */
async function visibleGroups({ services, grant }: Exchange): Promise<readonly LargeGroup[]> {
  const groups = (await services.admin.report.largeGroups?.()) ?? [];
  const mayRead = ({ bucket, group }: LargeGroup): boolean =>
    services.access === undefined ||
    (grant?.has("read") === true && grant.allowsPrefix(bucket, group));
  return groups
    .filter(({ bucket }) => grant?.allowsBucket(bucket) !== false)
    .map((each) => (mayRead(each) ? each : { ...each, group: EMPTY_BYTES }));
}

/** A bucket that follows another cluster is always read-only. */
function readOnlyBucketsOf({ services: { kv }, grant }: Exchange): readonly string[] {
  return kv.buckets.names().filter((name) => {
    const { readOnly, links } = kv.buckets.properties(name);
    return readOnly && links.length === 0 && grant?.allowsBucket(name) !== false;
  });
}

/** Only the buckets that have a quota are counted. */
async function quotaUses({ services: { kv }, grant }: Exchange): Promise<readonly QuotaUse[]> {
  const quotaOf = (bucket: string): number => kv.buckets.properties(bucket).quotaBytes ?? 0;
  const names = kv.buckets
    .names()
    .filter((name) => quotaOf(name) > 0 && grant?.allowsBucket(name) !== false);
  const sizes = await kv.buckets.sizes?.(names);
  return names.map((bucket, at) => ({
    bucket,
    share: (sizes?.[at]?.bytes ?? 0) / quotaOf(bucket),
  }));
}

function factsIn(body: Uint8Array): NodeFacts | undefined {
  const json: unknown = attempt(SyntaxError, () => JSON.parse(utf8Text(body) ?? ""));
  return NODE_FACTS.safeParse(json).data;
}

/** The order is the same on every node, with n2 before n10. */
function byName({ name: a }: Named, { name: b }: Named): number {
  return a.length - b.length || Number(a > b) - Number(a < b);
}
