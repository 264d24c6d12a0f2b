/**
 * Decides whether a replica accepts a conditional write (docs/internals/decisions/writes.md#rival-writes).
 *
 * Invariant (one winner): a replica accepts at most one of two writes whose coordinators have not seen each other's.
 * A conditional write needs a majority of the replicas, so at most one of the two is acknowledged.
 *
 * A *rival* is a version of another actor that the coordinator had not seen. The later versions of the write's own
 * actor have seen the write, and are no rivals.
 *
 * A retry may find a rival that came after the write was accepted. The states cannot tell that order, and neither can
 * the idempotency entry, which also travels with hints and lookups. A replica therefore stores a *receipt* in the batch
 * in which it accepts a write with an `Idempotency-Key`. It lives among the idempotency entries, and expires with its
 * own. Its key depends on the node, so it means nothing at a node that gets it in a handover.
 *
 *   key     partition u16 | 0x02 | xxHash128 of (length u32, key of the idempotency entry, node id)
 *   value   u8 4 | expires at u64
 */
import { equalBytes } from "../../../base/bytes.ts";
import { readSent } from "../../../base/encoding/byte-reader.ts";
import type { Actor } from "../../../causality/actor.ts";
import type { Record } from "../../../causality/record.ts";
import { entryOf } from "../../../causality/siblings.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { Store } from "../../../storage/store.ts";
import type { SideEntry } from "../../peers/peer-messages.ts";
import { decodeRemembered, idempotencyKeyOf } from "./idempotency.ts";

const RECEIPT = 4;
const RECEIPT_BYTES = 9;

/** An idempotency entry as this replica stores it. The receipt is never sent with it. */
export interface StoredSide extends SideEntry {
  readonly receipt?: SideEntry;
}

export function receiptKeyOf(entryKey: Uint8Array, self: NodeId): Uint8Array {
  return idempotencyKeyOf(entryKey, self);
}

export function withReceipt({ key, value }: SideEntry, self: NodeId): Required<StoredSide> {
  // The expiry has the same place in both.
  const receipt = { key: receiptKeyOf(key, self), value: value.slice(0, RECEIPT_BYTES) };
  receipt.value[0] = RECEIPT;
  return { key, value, receipt };
}

/** The receipt of an earlier use of the same `Idempotency-Key` has another expiry. */
export function wasAccepted(store: Store, side: SideEntry, self: NodeId): boolean {
  const { key, value } = withReceipt(side, self).receipt;
  const stored = store.get(key);
  return stored !== undefined && equalBytes(stored.value, value);
}

/**
 * The idempotency entry describes the write as its first attempt made it, whereas the retry of a PATCH sends the
 * current state. Throws `bad-request` for a malformed entry.
 */
export function hasRival(held: Record, incoming: Record, side: SideEntry | undefined): boolean {
  const first = side && readSent(() => decodeRemembered(side.value), "Cannot read the entry: ");
  const writer = first?.actor ?? writerOf(incoming);
  const seen = first !== undefined && first.record.length > 0 ? first.record : incoming;
  return held.some(
    ({ actor, counterMax }) =>
      actor !== writer && counterMax > (entryOf(seen, actor)?.counterMax ?? 0),
  );
}

/** The timestamp of a write follows those of all values that it has seen. */
function writerOf(record: Record): Actor | undefined {
  let writer: Actor | undefined;
  let newestHlc = -1;
  for (const { actor, values } of record)
    for (const { payload } of values)
      if (payload.hlc > newestHlc) {
        writer = actor;
        newestHlc = payload.hlc;
      }
  return writer;
}
