/** The automatic removals of the last week, for `hutch doctor`. The member that has led one tells all the others. */
import { CorruptionError, attempt } from "../../../base/errors.ts";
import {
  type Message,
  list,
  message,
  struct,
  text,
  varint,
} from "../../../base/encoding/message-table.ts";
import { unattended } from "../../../ports/logger.ts";
import type { PastRemoval } from "../../../administration/findings.ts";
import { WriteBatch } from "../../../storage/store.ts";
import { OwnTable } from "../../local/keyspace/own-table.ts";
import { ownEntry } from "../../local/keyspace/replica-store.ts";
import type { NodeWith } from "../../local/node/local-node.ts";

type NodeParts = NodeWith<"logger" | "store" | "view" | "nowMs">;

export const REMOVALS = new OwnTable("removals", { afterDamage: "kept", afterRestore: "kept" });
const REPORTED_MS = 7 * 86_400_000;
/** One more pushes out the oldest. */
export const PAST_REMOVALS_MAX = 256;
const NAME_BYTES_MAX = 256;
export const PAST_REMOVALS: Message<readonly PastRemoval[]> = message(
  list(struct({ name: text(NAME_BYTES_MAX), atMs: varint }), PAST_REMOVALS_MAX),
  1,
);

export class RemovalLog {
  readonly #node: NodeParts;
  #removals: readonly PastRemoval[];

  constructor(node: NodeParts) {
    this.#node = node;
    const read = (): readonly PastRemoval[] | undefined =>
      ownEntry(node.store, REMOVALS.start, PAST_REMOVALS);
    // The other members have the same entries.
    this.#removals = attempt(CorruptionError, read) ?? [];
  }

  /** A node that has joined under the same name ends the report. */
  recent(): PastRemoval[] {
    if (this.#removals.length === 0) return [];
    const names = new Set(this.#node.view.planned.values().map(({ name }) => name));
    const sinceMs = this.#node.nowMs() - REPORTED_MS;
    return this.#removals.filter(({ name, atMs }) => atMs > sinceMs && !names.has(name));
  }

  /** Never rejects. */
  add(removals: readonly PastRemoval[]): Promise<void> {
    const { store, logger } = this.#node;
    const others = this.#removals.filter(({ name }) => !removals.some((one) => one.name === name));
    this.#removals = [...others, ...removals].slice(-PAST_REMOVALS_MAX);
    const batch = new WriteBatch().put(REMOVALS.start, PAST_REMOVALS.encode(this.#removals));
    return unattended(logger, "removals_not_saved", async () => store.apply(batch));
  }
}
