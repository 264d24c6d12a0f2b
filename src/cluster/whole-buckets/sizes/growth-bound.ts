/** The most bytes that a write can add to the size of its bucket, judged before it runs. */
import { largeValueIn } from "../../../causality/large-value.ts";
import type { Record } from "../../../causality/record.ts";
import { liveValues } from "../../../causality/restore-plan.ts";
import type { WriteRequest } from "../../../quorum/operation.ts";
import { wholeBytesMax } from "../../../quorum/whole-value.ts";
import { decodeCall } from "../../../redis/call-message.ts";
import type { Bucket } from "../../local/buckets/bucket-properties.ts";

/** The size of a cache is its memory, which includes each entry's header and the rest of its last block. */
const CACHE_ENTRY_BYTES = 256;
/** These Redis commands can store more bytes than they carry. */
const EXPANDING_COMMAND = /^(?:setrange|setbit|eval)/i;

export function growthOfWrite(bucket: Bucket, key: Uint8Array, request: WriteRequest): number {
  return entryBytes(bucket, key) + valueBytes(bucket, request);
}

/** For an import. */
export function growthOfRecord(
  bucket: Bucket,
  key: Uint8Array,
  record: Record,
  nowMs: number,
): number {
  return liveValues(record, nowMs).reduce(
    (sum, { payload }) => sum + (largeValueIn(payload)?.sizeBytes ?? payload.value.length),
    entryBytes(bucket, key),
  );
}

function entryBytes({ kind }: Bucket, key: Uint8Array): number {
  return key.length + (kind.isDurable ? 0 : CACHE_ENTRY_BYTES);
}

function valueBytes({ properties }: Bucket, request: WriteRequest): number {
  const { condition, value } = request;
  if (condition.kind !== "command") return largeValueIn(request)?.sizeBytes ?? value.length;
  const mayExpand = decodeCall(value).commands.some(([name = ""]) => EXPANDING_COMMAND.test(name));
  return mayExpand ? wholeBytesMax(properties) : value.length;
}
