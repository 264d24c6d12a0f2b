/**
 * Keeps the links of a cluster off after the whole cluster was rolled back. It may hold keys that were deleted since,
 * and whose tombstones the other clusters have garbage-collected with its consent.
 *
 *   link-restored     version u8 | hybrid time u64      this node started from restored data that is still unconfirmed
 *
 * A single restored node fetches its missing data from the others before it serves, so one member that was not rolled
 * back is enough. Without such a member, only links that an operator has set since the restore are active, because the
 * operator has been warned of the consequences. The links of a fork stay off permanently, because they lead to the
 * clusters to which the original cluster is linked.
 */
import { unattended } from "../../ports/logger.ts";
import { WriteBatch } from "../../storage/store.ts";
import { OwnTable } from "../local/keyspace/own-table.ts";
import { ownEntry } from "../local/keyspace/replica-store.ts";
import type { LocalNode } from "../local/node/local-node.ts";
import { type Message, message, u64 } from "../../base/encoding/message-table.ts";
import { Routine } from "../peers/pacing/routine.ts";
import type { OwnersWord } from "./owners-word.ts";

const RESTORED = new OwnTable("link-restored", { afterDamage: "rewritten", afterRestore: "kept" });
const KEY = RESTORED.start;
export const RESTORED_AT: Message<number> = message(u64, 1);
const ASK_EVERY_MS = 2000;

export class Restored {
  /** Called when the restored data has been confirmed. */
  onVouched: () => void = () => undefined;
  readonly #node: LocalNode;
  readonly #owners: OwnersWord;
  /** The HLC of the restore; 0 if there is no unconfirmed restore. */
  #since: number;
  readonly #asking: Routine;

  constructor(node: LocalNode, owners: OwnersWord) {
    this.#node = node;
    this.#owners = owners;
    this.#since = node.data.state.hasStartedFromCopy ? node.tick() : this.#stored();
    node.data.state.afterDamage(RESTORED, () => this.#save());
    owners.isIntact = () => this.#since === 0;
    this.#asking = new Routine(node.clock, ASK_EVERY_MS, () =>
      unattended(node.logger, "links_not_resumed", () => this.#ask()),
    );
  }

  /** A damaged entry did exist, and may have had any time. */
  #stored(): number {
    const { store } = this.#node;
    try {
      return ownEntry(store, KEY, RESTORED_AT) ?? 0;
    } catch (thrown) {
      store.reportDamage(thrown);
      return this.#node.tick();
    }
  }

  async start(): Promise<void> {
    if (this.#since === 0) return;
    this.#asking.start();
    await this.#save();
  }

  async #save(): Promise<void> {
    if (this.#since === 0) return;
    await this.#node.store.apply(new WriteBatch().put(KEY, RESTORED_AT.encode(this.#since)));
  }

  stop(): void {
    this.#asking.stop();
  }

  /** @param stamp of the properties that name the links */
  holdsBack(stamp: number): boolean {
    return this.#node.identity.fork !== undefined || stamp <= this.#since;
  }

  async #ask(): Promise<void> {
    const { view, id, store } = this.#node;
    const others = view.others.filter((other) => view.isServing(other));
    const words = view.isServing(id)
      ? await Promise.all(others.map((other) => this.#owners.askIntact(other)))
      : [];
    if (!words.includes(true)) return;
    await store.apply(new WriteBatch().delete(KEY));
    this.#asking.stop();
    this.#since = 0;
    this.onVouched();
  }
}
