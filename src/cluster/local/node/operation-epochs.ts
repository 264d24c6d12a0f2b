/**
 * Counts the operations in flight by *epoch*, so that a caller can wait for those that began before a moment without
 * waiting for later ones.
 *
 * Each wait closes the current epoch. An epoch is over when it is closed and no operation of it or of an earlier epoch
 * is in flight. Operations have deadlines, so every wait ends.
 */
export class OperationEpochs {
  /** The oldest first; the last one is open. One more for each wait that has not ended. */
  private readonly epochs: Epoch[] = [newEpoch()];

  get isIdle(): boolean {
    return this.epochs.every(({ count }) => count === 0);
  }

  /** @returns the argument for `leave` */
  enter(): Epoch {
    const epoch = this.epochs.at(-1)!; // one is always open
    epoch.count++;
    return epoch;
  }

  leave(epoch: Epoch): void {
    epoch.count--;
    if (epoch.count === 0) this.settle();
  }

  /** Settles when all operations that entered before this call have ended. */
  olderEnded(): Promise<void> {
    const closed = this.epochs.at(-1)!; // one is always open
    this.epochs.push(newEpoch());
    this.settle();
    return closed.over.promise;
  }

  private settle(): void {
    while (this.epochs.length > 1 && this.epochs[0]!.count === 0)
      this.epochs.shift()!.over.resolve();
  }
}

export interface Epoch {
  count: number;
  /** Settled when this epoch and all before it are over. */
  readonly over: PromiseWithResolvers<void>;
}

function newEpoch(): Epoch {
  return { count: 0, over: Promise.withResolvers<void>() };
}
