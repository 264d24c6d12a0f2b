/**
 * The bodies of the topic `ship`, by which a replica sends a tree's records in key order to a new replica
 * (`ship-sender.ts`, `ship-receiver.ts`). A request without a page asks where to begin.
 */
import {
  type Message,
  type ValueOf,
  bytes,
  choice,
  message,
  optional,
  rest,
  struct,
  varint,
} from "../../../base/encoding/message-table.ts";
import { TREE, records } from "../../repair/anti-entropy/exchange-codec.ts";
import type { ScannedEntry } from "../../peers/peer-messages.ts";

const HEAD = {
  tree: TREE,
  /** The version of the layout that makes the receiver a replica. */
  version: varint,
  /** The sender vouches for the values of the page that were written after this HLC; 0 for none. */
  ownedSince: varint,
  /** The highest HLC of any tombstone that was collected in the partition. */
  gcFloor: varint,
};

const PAGE = struct({
  /** Inclusive: the cursor of the last response. */
  lower: bytes,
  /** Where the next page begins; empty after the last one. */
  upper: bytes,
  /** For `pageRecords`. Workers encode and decode them. */
  records: rest,
});
export type ShipPage = ValueOf<typeof PAGE>;

export const pageRecords = (partition: number): Message<readonly ScannedEntry[]> =>
  message(records(partition));

export const SHIP_FIELDS = struct({ ...HEAD, page: optional(PAGE) });
export type ShipRequest = ValueOf<typeof SHIP_FIELDS>;
export const SHIP: Message<ShipRequest> = message(SHIP_FIELDS);

const PROGRESS = struct({
  /**
   * `more`: the receiver wants the page that begins at `cursor`. `busy`: the sender has to ask again later. `done`: the
   * receiver wants no page. Frozen: the indexes are part of the wire format.
   */
  state: choice(["more", "busy", "done"] as const, "state of a shipment"),
  cursor: bytes,
});
export type ShipProgress = ValueOf<typeof PROGRESS>;
export const SHIP_PROGRESS: Message<ShipProgress> = message(PROGRESS);

const SAVED = struct({ version: varint, progress: PROGRESS });
/** The receiver's stored progress for each tree, and the layout version that it applies to. */
export const SAVED_PROGRESS: Message<ValueOf<typeof SAVED>> = message(SAVED, 1);
