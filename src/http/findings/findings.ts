/**
 * The rules that turn the facts of all nodes into findings. `hutch doctor`, `hutch status` and the dashboard only show
 * the result.
 *
 * Invariant: a node without facts is named in a finding, so an empty list means that every node was checked. Each rule
 * yields a fixed number of findings and each message names a few nodes, whatever the size of the cluster.
 */
import type { Finding, FindingsReport } from "../../administration/findings.ts";
import { thinNodeFindings } from "../../administration/thin-nodes.ts";
import { pointFindings } from "./point-findings.ts";
import { type CheckedNode, namesOf } from "./rule-parts.ts";
import type { LossAdvice } from "./down-causes.ts";
import { type UncheckedNode, uncheckedFindings } from "./down-findings.ts";
import {
  formerClusterFindings,
  joinFindings,
  pastRemovalFindings,
  removalFindings,
} from "./member-findings.ts";
import { clockFindings } from "./clock-findings.ts";
import { differenceFindings, groupsOf } from "./difference-findings.ts";
import { certificateFindings } from "./certificate-findings.ts";
import { linkFindings } from "./link-findings.ts";
import {
  type SpaceAdvice,
  jobFindings,
  memoryFindings,
  openFileFindings,
  pauseFindings,
  refusalFindings,
  snapshotFindings,
} from "./resource-findings.ts";
import {
  collectionFindings,
  fenceFindings,
  refusedKindFindings,
  strongFindings,
  valueSizeFindings,
} from "./bucket-findings.ts";
import { crossSlotFindings } from "./database-findings.ts";
import { backupFindings } from "./backup-findings.ts";

export function findingsOf(
  checked: readonly CheckedNode[],
  unchecked: readonly UncheckedNode[],
  nowMs: number,
  layoutNodes: Parameters<typeof thinNodeFindings>[0] = [],
  further: readonly Finding[] = [],
  spaceAdvice: SpaceAdvice = () => "",
  lossAdvice: LossAdvice = () => undefined,
): FindingsReport {
  const findings = [
    ...uncheckedFindings(unchecked, checked, lossAdvice),
    ...removalFindings(checked),
    ...pastRemovalFindings(checked, nowMs),
    ...clockFindings(checked),
    ...differenceFindings(checked),
    ...certificateFindings(checked, nowMs),
    ...linkFindings(checked),
    ...memoryFindings(checked),
    ...openFileFindings(checked),
    ...refusalFindings(checked, spaceAdvice),
    ...formerClusterFindings(checked),
    ...joinFindings(checked),
    ...snapshotFindings(checked),
    ...pauseFindings(checked),
    ...jobFindings(checked),
    ...further,
    ...valueSizeFindings(checked),
    ...fenceFindings(checked),
    ...refusedKindFindings(checked),
    ...crossSlotFindings(checked),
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
  return {
    findings,

    versions,
    ...(pointMs > 0 && { pointAgeMs: Math.max(0, nowMs - pointMs) }),
  };
}
