/**
 * The quarantine for states that no replica could vouch for (provenance). They are kept for 30 days and are visible
 * only to the operator, who may accept them.
 *
 * There is one entry per key, and a second state is merged into the first. At `COUNT_MAX` or `BYTES_MAX` further states
 * are refused, and stay on the node that sent them.
 */
import { DecodeError } from "../../../base/encoding/byte-reader.ts";
import { attempt, CorruptionError } from "../../../base/errors.ts";
import { type Record, decodeRecord, encodeRecord } from "../../../causality/record.ts";
import { merge } from "../../../causality/siblings.ts";
import { VALUE_BYTES_MAX, WriteBatch, type Store } from "../../../storage/store.ts";
import {
  type Field,
  type Message,
  type ValueOf,
  message,
  node,
  struct,
  u64,
} from "../../../base/encoding/message-table.ts";
import { OwnTable } from "../../local/keyspace/own-table.ts";

export const SUSPECTS_COUNT_MAX = 10_000;
export const SUSPECTS_BYTES_MAX = 64 * 1024 * 1024;
export const SUSPECTS_KEPT_MS = 30 * 86_400_000;
/** By internal key. */
export const SUSPECTS = new OwnTable("suspect/", { afterDamage: "kept", afterRestore: "kept" });

const record: Field<Record> = {
  bytesMin: 0,
  write: encodeRecord,
  read: (reader) => decodeRecord(reader.raw(reader.remaining)),
};
/** `sinceMs` is the time of quarantine, in Unix ms. */
const FIELDS = struct({ sinceMs: u64, broughtBy: node, record });
const ENTRY: Message<ValueOf<typeof FIELDS>> = message(FIELDS, 1);

export type SuspectEntry = ValueOf<typeof FIELDS> & { readonly internalKey: Uint8Array };

export class SuspectStore {
  private readonly store: Store;
  /** Keys and values. */
  held = { count: 0, bytes: 0 };

  constructor(store: Store) {
    this.store = store;
    this.recount();
  }

  private recount(): void {
    const held = { count: 0, bytes: 0 };
    SUSPECTS.read(this.store, (internalKey, value) => {
      held.count++;
      held.bytes += SUSPECTS.start.length + internalKey.length + value.length;
    });
    this.held = held;
  }

  get isHalfFull(): boolean {
    return 2 * this.held.count >= SUSPECTS_COUNT_MAX || 2 * this.held.bytes >= SUSPECTS_BYTES_MAX;
  }

  /**
   * Returns false, and adds nothing, if the quarantine is full. The caller applies the batch before its next `await`.
   */
  addTo(batch: WriteBatch, { internalKey, sinceMs, broughtBy, record }: SuspectEntry): boolean {
    const before = this.get(internalKey);
    const joined = before === undefined ? record : merge(before.record, record);
    const value = ENTRY.encode({
      sinceMs: before?.sinceMs ?? sinceMs,
      broughtBy,
      record: joined,
    });
    const bytes = this.held.bytes + value.length + SUSPECTS.key(internalKey).length;
    const isFull = bytes > SUSPECTS_BYTES_MAX || this.held.count >= SUSPECTS_COUNT_MAX;
    if ((before === undefined && isFull) || value.length > VALUE_BYTES_MAX) return false;
    batch.put(SUSPECTS.key(internalKey), value);
    // After a rolled-back batch the count is slightly too high, until the next sweep recounts.
    if (before === undefined) this.held.count++;
    this.held.bytes = bytes;
    return true;
  }

  /** Returns `undefined` if the entry is absent or unreadable. */
  get(internalKey: Uint8Array): SuspectEntry | undefined {
    const stored = attempt(CorruptionError, () => this.store.get(SUSPECTS.key(internalKey)));
    return stored && readable(internalKey, stored.value.slice());
  }

  async remove(internalKey: Uint8Array): Promise<void> {
    if (this.store.get(SUSPECTS.key(internalKey)) === undefined) return;
    await this.store.apply(new WriteBatch().delete(SUSPECTS.key(internalKey)));
    this.recount();
  }

  /** The first entries, in key order. */
  list(countMax: number): SuspectEntry[] {
    const entries: SuspectEntry[] = [];
    SUSPECTS.read(this.store, (internalKey, value) => {
      const entry = readable(internalKey, value.slice());
      if (entry !== undefined) entries.push(entry);
      return entries.length < countMax;
    });
    return entries;
  }

  /** Drops the entries whose retention has expired. */
  async sweep(nowMs: number): Promise<number> {
    const batch = new WriteBatch();
    SUSPECTS.read(this.store, (internalKey, value) => {
      const { sinceMs = Infinity } = readable(internalKey, value) ?? {};
      if (sinceMs < nowMs - SUSPECTS_KEPT_MS) batch.delete(SUSPECTS.key(internalKey));
    });
    if (batch.count > 0) await this.store.apply(batch);
    this.recount();
    return batch.count;
  }
}

/** Returns `undefined` for an entry that this version cannot read. The entry stays, and does not hide the others. */
function readable(internalKey: Uint8Array, value: Uint8Array): SuspectEntry | undefined {
  return attempt(DecodeError, () => ({ internalKey, ...ENTRY.decode(value) }));
}
