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

/** The limit for one partition in one sweep. */
const TICKETS_MAX = 1000;
/** All buckets of chunks come after all others. */
const ALL_CHUNKS = new TextEncoder().encode(chunkBucketOf(""));

/** Up to `TICKETS_MAX` tickets. The rest follow once these are deleted. Throws `CorruptionError`, `DecodeError`. */
export async function ticketsIn(store: Store, partition: number): Promise<readonly OpenTicket[]> {
  const tickets: OpenTicket[] = [];
  const lower = internalKeyOf(partition, ALL_CHUNKS, EMPTY_BYTES);
  using scan = new PartitionScan(store, [partition], { lower, upper: undefined }, false);
  while (tickets.length < TICKETS_MAX && (await scan.hasKey())) {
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
  return tickets;
}
