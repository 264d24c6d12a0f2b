/** Every decoder of the program. `decoders.test.ts` holds that none is missing. */
import { ANSWER_DECODERS } from "./answer-decoders.ts";
import { CAUSALITY_DECODERS } from "./causality-decoders.ts";
import { COMMAND_DECODERS } from "./command-decoders.ts";
import { BACKUP_DECODERS } from "./backup-decoders.ts";
import { FILE_DECODERS } from "./file-decoders.ts";
import { LOG_DECODERS } from "./log-decoders.ts";
import { OWN_ENTRIES_DECODERS } from "./own-entries-decoders.ts";
import { WATCHING_DECODERS } from "./watching-decoders.ts";
import { PEER_DECODERS } from "./peer-decoders.ts";
import { REPAIR_DECODERS } from "./repair-decoders.ts";
import { RING_DECODERS } from "./ring-decoders.ts";
import { SCALE_DECODERS } from "./scale-decoders.ts";
import { NETWORK_DECODERS } from "./network-decoders.ts";
import { SEALED_DECODERS } from "./sealed-decoders.ts";
import { LINK_DECODERS } from "./link-decoders.ts";
import { CACHE_DECODERS } from "./cache-decoders.ts";
import { INVENTORY_DECODERS } from "./inventory-decoders.ts";
import { CLOCK_DECODERS } from "./clock-decoders.ts";
import { HORIZON_DECODERS } from "./horizon-decoders.ts";
import { SIZE_DECODERS } from "./size-decoders.ts";
import { LARGE_DECODERS } from "./large-decoders.ts";
import { SNAPSHOT_DECODERS } from "./snapshot-decoders.ts";
import { STRONG_DECODERS } from "./strong-decoders.ts";
import { TABLE_DECODERS } from "./table-decoders.ts";
import { TEXT_DECODERS } from "./text-decoders.ts";
import type { Decoder } from "./decoder.ts";

export const DECODERS: readonly Decoder[] = [
  ...LOG_DECODERS,
  ...TABLE_DECODERS,
  ...CAUSALITY_DECODERS,
  ...PEER_DECODERS,
  ...SEALED_DECODERS,
  ...RING_DECODERS,
  ...REPAIR_DECODERS,
  ...OWN_ENTRIES_DECODERS,
  ...WATCHING_DECODERS,
  ...CACHE_DECODERS,
  ...INVENTORY_DECODERS,
  ...SIZE_DECODERS,
  ...CLOCK_DECODERS,
  ...HORIZON_DECODERS,
  ...STRONG_DECODERS,
  ...SCALE_DECODERS,
  ...NETWORK_DECODERS,
  ...LINK_DECODERS,
  ...LARGE_DECODERS,
  ...COMMAND_DECODERS,
  ...TEXT_DECODERS,
  ...FILE_DECODERS,
  ...BACKUP_DECODERS,
  ...SNAPSHOT_DECODERS,
  ...ANSWER_DECODERS,
];
