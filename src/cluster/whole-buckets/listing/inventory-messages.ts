/**
 * The messages of the topic `inventory` (`bucket-inventory.ts`). The coordinator pages first through a node's bucket
 * entries and then through the buckets of its keys. Frozen: a later version adds a phase.
 */
import {
  type Message,
  type ValueOf,
  bytes,
  choice,
  flag,
  list,
  message,
  struct,
  u16,
} from "../../../base/encoding/message-table.ts";
import { PARTITION_COUNT_MAX } from "../../../ring/partition.ts";
import { entries } from "../../local/buckets/bucket-entry.ts";
import { bucketEvidence } from "../../local/buckets/bucket-evidence.ts";
import { PAGE_SEEKS_MAX } from "./bucket-skip-scan.ts";

export const INVENTORY_PHASES = ["entries", "keys"] as const;

const QUESTION = struct({
  phase: choice(INVENTORY_PHASES, "phase"),
  /** The `next` of the previous page of this phase; empty for the first page. */
  from: bytes,
});
export type InventoryQuestion = ValueOf<typeof QUESTION>;
export const INVENTORY_QUESTION: Message<InventoryQuestion> = message(QUESTION);

const PAGE = struct({
  entries,
  found: list(bucketEvidence, PAGE_SEEKS_MAX),
  /** Empty after the last page of the phase. */
  next: bytes,
  isServing: flag,
  /** The node may have lost bucket entries. */
  isTableDamaged: flag,
  /** The node may have lost keys of these partitions. */
  lostPartitions: list(u16, PARTITION_COUNT_MAX),
});
export type InventoryPage = ValueOf<typeof PAGE>;
export const INVENTORY_PAGE: Message<InventoryPage> = message(PAGE);
