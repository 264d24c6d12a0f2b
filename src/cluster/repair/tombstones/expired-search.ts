/**
 * Finds the expired values that are too small for the index by expiry, on a node that refuses puts. It reads only the
 * blocks whose summaries say that something in them has died.
 */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { expiringValues } from "../../../causality/expired.ts";
import { deathOf } from "../../../causality/retention.ts";
import type { Reminder } from "../../local/keyspace/expiry-index.ts";
import { PartitionScan } from "../../local/keyspace/partition-scan.ts";
import { decodeStored } from "../../local/keyspace/replica-store.ts";
import type { NodeWith } from "../../local/node/local-node.ts";

type NodeParts = NodeWith<"identity" | "store" | "parameters">;

/** The tombstone of a shorter value frees less than its write takes from the reserve. */
export const FREED_BYTES_MIN = 32;
/** The bytes of one turn of the event loop. */
const PAGE_BYTES = 1024 * 1024;

export class ExpiredSearch {
  readonly #node: NodeParts;
  #partition = 0;
  #lower: Uint8Array = EMPTY_BYTES;

  constructor(node: NodeParts) {
    this.#node = node;
  }

  get isOver(): boolean {
    return this.#partition >= this.#node.identity.q;
  }

  /** The keys of the next page. Some may have a newer version. A corrupt partition is reported once, and skipped. */
  async next(expiredByMs: number): Promise<Reminder[]> {
    const [partition, range] = [this.#partition, { lower: this.#lower, upper: undefined }];
    [this.#partition, this.#lower] = [partition + 1, EMPTY_BYTES];
    const wants = (diedAtMs: number): boolean => diedAtMs <= expiredByMs;
    using scan = new PartitionScan(this.#node.store, [partition], range, false, { wants });
    const found: Reminder[] = [];
    for (let entries = 0, bytes = 0; await scan.hasEntry(); scan.next()) {
      if (++entries > this.#node.parameters.expiredPageEntries || bytes >= PAGE_BYTES) {
        [this.#partition, this.#lower] = [partition, scan.key.slice()];
        break;
      }
      bytes += scan.valueLength;
      const atMs = deathOf(scan.value);
      if (wants(atMs) && isWorthTrimming(scan.value)) found.push({ atMs, key: scan.key.slice() });
    }
    return found;
  }
}

function isWorthTrimming(record: Uint8Array): boolean {
  return expiringValues(decodeStored(record)).some(({ value }) => value.length >= FREED_BYTES_MIN);
}
