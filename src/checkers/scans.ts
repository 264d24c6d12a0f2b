/**
 * Checks listings, exports and backups that have ended without a gap, against the history of their bucket.
 *
 *   order      each key comes once, in the order of the scan
 *   complete   a key comes if a quorum of replicas had its value before the scan, and nothing can have ended it since
 *   no ghost   a key does not come if no write can have made it, or if a quorum had deleted all its values before
 *   served     a page that has a quorum of healthy replicas is complete, and comes in time
 */
import type { Amnesty } from "./amnesty.ts";
import {
  type History,
  type Operation,
  type Violation,
  covers,
  isWrite,
  lastChanceMs,
  quorumOf,
} from "./history.ts";
import { name, replacedBy } from "./versions.ts";

export interface WholeScan {
  readonly kind: string;
  readonly bucket: string;
  readonly prefix: string;
  readonly isReverse: boolean;
  readonly startMs: number;
  readonly endMs: number;
  /** The indexes of the nodes that were asked. */
  readonly nodes: readonly number[];
  /** The live keys, as they came. */
  readonly keys: readonly string[];
}

/** One request for a page of a listing. */
export interface AskedPage {
  readonly bucket: string;
  readonly startMs: number;
  readonly endMs: number;
  /** "" for a complete page. */
  readonly failure: string;
}

/** It leaves time to give up on one slow replica, but not to wait for its timeout. */
export const PAGE_MS_MAX = 1000;

/** Only for pages of a healthy node, while a quorum of each partition's replicas is healthy. */
export function checkPages(pages: readonly AskedPage[]): Violation[] {
  return pages
    .filter(({ startMs, endMs, failure }) => failure !== "" || endMs - startMs > PAGE_MS_MAX)
    .map(({ bucket, startMs, endMs, failure }) => ({
      invariant: "served page",
      message: `the page from ${startMs.toFixed(1)} to ${endMs.toFixed(1)} was ${failure || "late"}`,
      key: `${bucket}/`,
    }));
}

export function checkScans(
  history: History,
  scans: readonly WholeScan[],
  amnesty?: Amnesty,
): Violation[] {
  return scans.flatMap((scan) => checkScan(history, scan, amnesty));
}

function checkScan(history: History, scan: WholeScan, amnesty: Amnesty | undefined): Violation[] {
  const violations: Violation[] = [];
  const told = `the ${scan.kind} from ${scan.startMs.toFixed(1)} to ${scan.endMs.toFixed(1)}`;
  const blame = (key: string, how: string): void =>
    void violations.push({
      invariant: "whole scan",
      message: `${told} ${how}`,
      key: `${scan.bucket}/${key}`,
    });
  const ascending = scan.isReverse ? scan.keys.toReversed() : scan.keys;
  for (const [at, key] of ascending.entries())
    if (at > 0 && ascending[at - 1]! >= key) blame(key, "has the key twice, or out of order");
  const relevant = history.operations.filter((operation) => mayAffect(operation, scan));
  const writesByKey = Map.groupBy(relevant, ({ key }) => key);
  const listed = new Set(scan.keys);
  for (const key of listed.union(writesByKey)) {
    const writes = writesByKey.get(key) ?? [];
    const certain = writes.filter((write) => isCertain(write, scan, amnesty));
    if (listed.has(key)) {
      if (writes.every((write) => write.kind === "delete" || isDeleted(write, certain)))
        blame(key, "has a key that was deleted before, or never written");
    } else if (
      certain.length > 0 &&
      writes.every(({ kind, ttlMs }) => kind === "put" && ttlMs === 0)
    )
      blame(key, `lacks the key of ${name(certain[0]!)}`);
  }
  return violations;
}

function mayAffect(operation: Operation, { bucket, prefix, endMs }: WholeScan): boolean {
  const isInRange = operation.bucket.name === bucket && operation.key.startsWith(prefix);
  return (
    isInRange && isWrite(operation) && operation.outcome !== "fail" && operation.startMs <= endMs
  );
}

/** Whether a quorum of replicas had the write before the scan, and has not lost it with its disks. */
function isCertain(write: Operation, scan: WholeScan, amnesty: Amnesty | undefined): boolean {
  if (write.outcome !== "ok" || write.endMs >= scan.startMs) return false;
  if (write.primary < quorumOf(write.bucket)) return false;
  if (amnesty === undefined) return true;
  return (
    !amnesty.breaksQuorums(write.startMs, scan.endMs) && !amnesty.isValueBurnt(write, scan.endMs)
  );
}

/** A put that may have a second, unknown dot may outlive its delete. */
function isDeleted(put: Operation, certain: readonly Operation[]): boolean {
  if (lastChanceMs(put) > -Infinity) return false;
  return certain.some((write) => write.kind === "delete" && covers(replacedBy(write), put.dot));
}
