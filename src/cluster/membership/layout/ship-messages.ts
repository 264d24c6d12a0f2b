/**
 * The bodies of the topic `ship`, by which a replica sends a tree's records in key order to a new replica
 * (`ship-sender.ts`, `ship-receiver.ts`). A request without a page asks where to begin.
 */
import { ByteWriter } from "../../../base/byte-writer.ts";
import {
  type Field,
  type Message,
  type ValueOf,
  bytes,
  choice,
  message,
  optional,
  struct,
  varint,
} from "../../../base/message-table.ts";
import { TREE, records } from "../../repair/anti-entropy/exchange-codec.ts";

const HEAD = struct({
  tree: TREE,
  /** The version of the layout that makes the receiver a replica. */
  version: varint,
  /** The HLC since which the sender has held the partition continuously. */
  ownedSince: varint,
  /** The highest HLC of any tombstone that was collected in the partition. */
  gcFloor: varint,
});

const pageOf = (partition: number) =>
  struct({
    /** Inclusive: the cursor of the last response. */
    lower: bytes,
    /** Where the next page begins; empty after the last one. */
    upper: bytes,
    records: records(partition),
  });
export type ShipPage = ValueOf<ReturnType<typeof pageOf>>;

export interface ShipRequest extends ValueOf<typeof HEAD> {
  readonly page: ShipPage | undefined;
}

const REQUEST: Field<ShipRequest> = {
  bytesMin: HEAD.bytesMin + 1,
  write: (writer, request) => {
    HEAD.write(writer, request);
    optional(pageOf(request.tree.partition)).write(writer, request.page);
  },
  read: (reader) => {
    const head = HEAD.read(reader);
    return { ...head, page: optional(pageOf(head.tree.partition)).read(reader) };
  },
};

/** More than the head, and than the lengths of one record. */
const HEAD_BYTES_MAX = 64;
const LENGTHS_BYTES_MAX = 8;

export const SHIP: Message<ShipRequest> = {
  ...message(REQUEST),
  // A buffer that grew to the size of a page would copy it several times.
  encode: (request) => {
    const { lower = [], upper = [], records: entries = [] } = request.page ?? {};
    let bytesMax = HEAD_BYTES_MAX + lower.length + upper.length;
    for (const { key, record } of entries)
      bytesMax += LENGTHS_BYTES_MAX + key.length + record.length;
    const writer = new ByteWriter(bytesMax);
    REQUEST.write(writer, request);
    return writer.view();
  },
};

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
