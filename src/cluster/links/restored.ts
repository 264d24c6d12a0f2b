/**
 * Keeps the links of a cluster off that was put back to an earlier time as a whole: what it holds may have been deleted
 * since, and forgotten by all others with its own word.
 *
 *   link-restored     version u8 | hybrid time u64      this node began with data from a copy, and nobody has vouched
 *
 * A node that is put back alone fetches what it lacks from the others before it serves, so one member that was not put
 * back is enough. Where there is none, links count that somebody has set since then: he has been told what that means.
 * The links of a fork stay off for good, because they lead to the clusters that the original cluster is linked to.
 */
import { unattended } from "../../ports/logger.ts";
import { WriteBatch } from "../../storage/store.ts";
import { ownEntry, systemKey } from "../keyspace/replica-store.ts";
import type { LocalNode } from "../node/local-node.ts";
import { type Message, message, u64 } from "../../base/message-table.ts";
import { Routine } from "../pacing/routine.ts";
import type { OwnersWord } from "./owners-word.ts";

const KEY = systemKey("link-restored");
export const RESTORED_AT: Message<number> = message(u64, 1);
const ASK_EVERY_MS = 2000;

export class Restored {
  /** Hears when somebody has vouched. */
  onVouched: () => void = () => undefined;
  readonly #node: LocalNode;
  readonly #owners: OwnersWord;
  /** Hybrid time; 0 where all is well. */
  #since: number;
  readonly #asking: Routine;

  constructor(node: LocalNode, owners: OwnersWord) {
    this.#node = node;
    this.#owners = owners;
    this.#since = node.directory.isCopied ? node.tick() : this.#stored();
    owners.isIntact = () => this.#since === 0;
    this.#asking = new Routine(node.clock, ASK_EVERY_MS, () =>
      unattended(node.logger, "links_not_resumed", () => this.#ask()),
    );
  }

  /** Damaged: it was there, and may have been of any time. */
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
