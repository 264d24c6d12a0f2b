/** The tickets of uploads in one partition of this node's store. */
import { EMPTY_BYTES, prefixSuccessor } from "../../../base/bytes.ts";
import { decodeSingle } from "../../../causality/record.ts";
import {
  bucketNameOf,
  bucketPrefix,
  internalKeyOf,
  internalPrefixBytes,
} from "../../../ring/partition.ts";
import { bucketOfChunks, chunkBucketOf } from "../../local/buckets/chunk-bucket.ts";
import { PartitionScan } from "../../local/keyspace/partition-scan.ts";
import type { Store } from "../../../storage/store.ts";
import { TICKET_MARK, TICKET_VALUE, type Ticket, type Upload, uploadIdIn } from "./chunks.ts";

export interface OpenTicket extends Ticket, Upload {
  readonly hlc: number;
}

export interface TicketPage {
  readonly tickets: readonly OpenTicket[];
  /** The internal key at which the next page begins; `undefined` after the last page. */
  readonly next: Uint8Array | undefined;
}

/** All buckets of chunks come after all others. */
const ALL_CHUNKS = new TextEncoder().encode(chunkBucketOf(""));

/**
 * One page. Deleted tickets count towards `entriesMax`. Throws `CorruptionError`, `DecodeError`.
 *
 * @param from `next` of the previous page
 */
export async function ticketsIn(
  store: Store,
  partition: number,
  entriesMax: number,
  from: Uint8Array = internalKeyOf(partition, ALL_CHUNKS, EMPTY_BYTES),
): Promise<TicketPage> {
  const tickets: OpenTicket[] = [];
  using scan = new PartitionScan(store, [partition], { lower: from, upper: undefined }, false);
  for (let entries = 0; await scan.hasKey(); entries++) {
    if (entries >= entriesMax) return { tickets, next: scan.key.slice() };
    const name = bucketNameOf(scan.key);
    const prefix = bucketPrefix(name);
    const key = scan.key.subarray(internalPrefixBytes(prefix));
    if (key[0] !== TICKET_MARK[0]) {
      const behind = prefixSuccessor(internalKeyOf(partition, prefix, EMPTY_BYTES));
      scan.skipTo(behind!); // it ends with 0x00
      continue;
    }
    const single = decodeSingle(scan.value);
    if (single?.payload.isTombstone === false) {
      const { value, hlc } = single.payload;
      const bucketName = bucketOfChunks(name)!;
      tickets.push({ ...TICKET_VALUE.decode(value), bucketName, uploadId: uploadIdIn(key), hlc });
    }
    scan.next();
  }
  return { tickets, next: undefined };
}
