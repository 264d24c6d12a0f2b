/** Pure helpers of the replica: its errors, and the copying of records. */
import { CorruptionError, HutchError } from "../../../base/errors.ts";
import { maxHlc } from "../../../causality/lww.ts";
import { newestDot } from "../../../causality/provenance.ts";
import { type Record, copyPayload } from "../../../causality/record.ts";
import type { WriteRequest } from "../../../quorum/operation.ts";
import { VALUE_BYTES_MAX } from "../../../storage/store.ts";
import type { KeyPlace } from "../buckets/bucket-properties.ts";
import type { ClusterView } from "../view/cluster-view.ts";
import { type RememberedWrite, recall } from "./idempotency.ts";
import { asCorruption } from "../keyspace/replica-store.ts";

/** The latest timestamp in a state, as a dot or as the time of a value. */
export function newestTick(record: Record): number {
  return Math.max(newestDot(record), maxHlc(record));
}

export function notOwner(view: ClusterView, { partition }: KeyPlace): HutchError {
  const { version } = view.layout;
  return new HutchError(
    "not-owner",
    `Cannot store the state: partition ${partition} is not this node's in layout ${version}`,
    { data: { partition, layoutVersion: version } },
  );
}

export function fromTheFuture(driftMaxMs: number): HutchError {
  return new HutchError(
    "clock-skew",
    `Cannot merge a state from the future: it is more than ${driftMaxMs} ms ahead`,
  );
}

export function notAsExpected(): HutchError {
  return new HutchError(
    "precondition-failed",
    "Cannot take the conditional write: this replica holds something that its writer has not seen",
  );
}

export function changeNotHere(): HutchError {
  return new HutchError(
    "unavailable",
    "Cannot repeat the response: another node made the change, and it has not replicated here yet",
  );
}

/** Throws on corruption, but returns a mismatch. */
export function recallStored(
  bytes: Uint8Array,
  request: WriteRequest,
  nowMs: number,
): RememberedWrite | HutchError | undefined {
  try {
    return recall(bytes, request, nowMs);
  } catch (thrown) {
    if (thrown instanceof HutchError) return thrown;
    throw asCorruption(thrown);
  }
}

/** Copies a record so that none of its values points into storage. `own` needs no copy. */
export function ownedRecord(record: Record, own: Uint8Array): Record {
  let isOwned = true;
  for (const { values } of record)
    for (const { payload } of values) isOwned &&= payload.value === own;
  return isOwned
    ? record
    : record.map((entry) => ({
        ...entry,
        values: entry.values.map(({ counter, payload }) => ({
          counter,
          payload: payload.value === own ? payload : copyPayload(payload),
        })),
      }));
}

/** A record holds all siblings of its key and must fit in one storage block. This check runs before any write. */
export function refuseOversized(
  recordBytes: number,
  rememberedBytes: number,
  siblings: number,
): void {
  if (Math.max(recordBytes, rememberedBytes) <= VALUE_BYTES_MAX) return;
  const what = `the key would hold ${siblings} values and ${recordBytes} bytes, want at most ${VALUE_BYTES_MAX}`;
  throw new HutchError(
    siblings > 1 ? "too-many-siblings" : "value-too-large",
    `Cannot store: ${what}`,
    {
      data: { siblings, recordBytes, recordBytesMax: VALUE_BYTES_MAX },
    },
  );
}

export function isSuspectState(thrown: unknown): boolean {
  return thrown instanceof HutchError && thrown.code === "suspect-state";
}

export function notHealedYet(): CorruptionError {
  return new CorruptionError(
    "Cannot use key: what the disk has lost of it is being fetched",
    "",
    -1,
  );
}

/** Errors that guarantee that nothing was applied, and that another node may not have. */
const REFUSALS: ReadonlySet<string> = new Set([
  "unavailable",
  "shutting-down",
  "overloaded",
  "disk-full",
  "clock-skew",
  // The local replica is corrupt, but the others are not.
  "data-corrupt",
  "not-owner",
]);

export function isRefusal(thrown: unknown): thrown is HutchError {
  return thrown instanceof HutchError && REFUSALS.has(thrown.code);
}

/** Corruption on one of several replicas passes, as does an outdated layout, so the client is told to retry. */
export function isHealing({ code }: HutchError, replicaCount: number): boolean {
  return code === "not-owner" || (code === "data-corrupt" && replicaCount > 1);
}
