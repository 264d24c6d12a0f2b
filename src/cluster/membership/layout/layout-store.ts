/** The layout state on this node's disk. */
import { type Field, message } from "../../../base/encoding/message-table.ts";
import { LayoutState } from "../../../ring/layout-state.ts";
import {
  type LogOwner,
  WriteBatch,
  type Store,
  type StorePorts,
  peek,
} from "../../../storage/store.ts";
import { OwnTable } from "../../local/keyspace/own-table.ts";
import { ownEntry } from "../../local/keyspace/replica-store.ts";

export const LAYOUT = new OwnTable("layout", { afterDamage: "rewritten", afterRestore: "kept" });

/** Takes the rest of the message. */
export const layouts: Field<LayoutState> = {
  bytesMin: 1,
  write: (writer, state) => writer.raw(state.encode()),
  read: (reader) => LayoutState.decode(reader.raw(reader.remaining).slice()),
};
const FORMAT = message(layouts);

/** `undefined` for a node that has none yet; throws `CorruptionError` where it cannot be read. */
export function storedLayouts(store: Store): LayoutState | undefined {
  return ownEntry(store, LAYOUT.start, FORMAT);
}

/** The same from a store that is not open. Throws as `peek` does, and `DecodeError`. */
export function peekLayouts(ports: StorePorts, owner: LogOwner): LayoutState | undefined {
  const stored = peek(ports, owner, LAYOUT.start);
  return stored && FORMAT.decode(stored);
}

/** Resolves when the state is durable. */
export async function saveLayouts(store: Store, state: LayoutState): Promise<void> {
  await store.apply(new WriteBatch().put(LAYOUT.start, FORMAT.encode(state)));
}
