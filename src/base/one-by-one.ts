/** Runs tasks sequentially, in order of arrival. A failed task does not stop the next one. */
export class OneByOne {
  /** Settles when all tasks so far have ended; never rejects. */
  ended: Promise<unknown> = Promise.resolve();

  run<Result>(work: () => Promise<Result>): Promise<Result> {
    const turn = this.ended.then(work);
    this.ended = turn.catch(() => undefined);
    return turn;
  }
}
