/** An exported record as a write, for the kinds of bucket in which a key has one version at a time. */
import type { Record } from "../../../causality/record.ts";
import { liveValues } from "../../../causality/restore-plan.ts";
import type { Consistency } from "../../../quorum/consistency.ts";
import { type WriteRequest, emptyWrite } from "../../../quorum/operation.ts";

export const IMPORT_MS_MAX = 10_000;

/** A PUT of the newest live value with its type, metadata and expiry; a DELETE where none is live. */
export function importedWrite(
  record: Record,
  consistency: Consistency,
  nowMs: number,
): WriteRequest {
  const live = liveValues(record, nowMs)[0]?.payload;
  if (live === undefined) return emptyWrite("delete", consistency, IMPORT_MS_MAX);
  const { value, contentType, contentEncoding, meta, expiresAtMs: wallMs } = live;
  const put = emptyWrite("put", consistency, IMPORT_MS_MAX);
  return { ...put, value, contentType, contentEncoding, meta, expiry: { kind: "at", wallMs } };
}
