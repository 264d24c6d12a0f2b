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

/** Runs tasks side by side in one turn of a `OneByOne`. A task joins the turn unless another one waits behind it. */
export class SharedTurn {
  readonly #queue: OneByOne;
  #last: Turn | undefined;

  constructor(queue: OneByOne) {
    this.#queue = queue;
  }

  async run<Result>(work: () => Promise<Result>): Promise<Result> {
    const last = this.#last;
    const turn = last?.ended === this.#queue.ended && last.taskCount > 0 ? last : this.#nextTurn();
    turn.taskCount++;
    try {
      await turn.begun;
      return await work();
    } finally {
      if (--turn.taskCount === 0) turn.end();
    }
  }

  #nextTurn(): Turn {
    const begun = this.#queue.ended;
    const { promise, resolve: end } = Promise.withResolvers<void>();
    void this.#queue.run(() => promise);
    return (this.#last = { begun, end, ended: this.#queue.ended, taskCount: 0 });
  }
}

interface Turn {
  readonly begun: Promise<unknown>;
  readonly ended: Promise<unknown>;
  readonly end: () => void;
  taskCount: number;
}
