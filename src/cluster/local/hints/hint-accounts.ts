/**
 * The number and size of the hints for each target. They are kept in memory, loaded from the store at startup, and
 * updated with each batch.
 */
import type { NodeId } from "../../../gossip/member.ts";

/** The account of one target. An empty account stays, so there is one for each node that ever had a hint here. */
export class HintAccount {
  count = 0;
  /** The size of keys and values. */
  bytes = 0;
  /** No hint was stored before it, Unix ms; `Infinity` with none. */
  oldestMs = Infinity;
  /** No hint was stored after it, Unix ms; 0 with none. */
  newestMs = 0;
  /** True if a hint of `oldestMs` still exists. After a removal, `oldestMs` is only a bound until the next sweep. */
  isOldestExact = true;
  /** When it was last swept. */
  sweptMonoMs = -Infinity;
  /** The number of hints stored since the start. It shows whether hints are still being added. */
  additions = 0;
  /** The number of changes that were undone since the start. */
  rollbacks = 0;
  /** Incremented when the account is reset, so that earlier batches are not undone in the new era. */
  era = 0;
}

export class HintAccounts {
  private readonly accounts = new Map<NodeId, HintAccount>();
  totalCount = 0;
  totalBytes = 0;

  of(target: NodeId): HintAccount {
    let account = this.accounts.get(target);
    if (account === undefined) this.accounts.set(target, (account = new HintAccount()));
    return account;
  }

  /** The nodes for which hints are held. */
  targets(): NodeId[] {
    const held: NodeId[] = [];
    for (const [target, { count }] of this.accounts) if (count > 0) held.push(target);
    return held;
  }

  /** No hint for any target was stored after this time. */
  get newestMs(): number {
    let newestMs = 0;
    for (const account of this.accounts.values()) newestMs = Math.max(newestMs, account.newestMs);
    return newestMs;
  }

  /** @returns the undo function, for a batch that is rolled back */
  stored(account: HintAccount, count: number, bytes: number, storedAtMs: number): () => void {
    const undo = this.undoOf(account, count, bytes);
    this.change(account, count, bytes);
    account.additions++;
    account.oldestMs = Math.min(account.oldestMs, storedAtMs);
    account.newestMs = Math.max(account.newestMs, storedAtMs);
    return undo;
  }

  /** @returns the undo function, for a batch that is rolled back */
  removed(account: HintAccount, bytes: number): () => void {
    // Damage at the start may have hidden it from the count.
    const counted = Math.min(1, account.count);
    const undo = this.undoOf(account, -counted, -bytes * counted);
    this.change(account, -counted, -bytes * counted);
    account.isOldestExact = account.count === 0;
    return undo;
  }

  private undoOf(account: HintAccount, count: number, bytes: number): () => void {
    const { oldestMs, newestMs } = account;
    let { era } = account;
    return () => {
      if (era !== account.era) return;
      era = -1;
      this.change(account, -count, -bytes);
      account.isOldestExact = account.count === 0;
      account.rollbacks++;
      if (account.count <= 0) return;
      account.oldestMs = Math.min(account.oldestMs, oldestMs);
      account.newestMs = Math.max(account.newestMs, newestMs);
    };
  }

  /** The store holds nothing for this target. */
  reset(account: HintAccount): void {
    this.change(account, -account.count, -account.bytes);
    account.era++;
  }

  private change(account: HintAccount, count: number, bytes: number): void {
    account.count += count;
    account.bytes += bytes;
    this.totalCount += count;
    this.totalBytes += bytes;
    if (account.count > 0) return;
    account.oldestMs = Infinity;
    account.newestMs = 0;
    account.isOldestExact = true;
  }
}
