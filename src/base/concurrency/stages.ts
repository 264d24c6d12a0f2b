/**
 * Execution stages, as in Seastar: the work that arrives during one turn of the event loop is listed, and passes each
 * stage together at the end of the turn (docs/internals/decisions/load.md#stages).
 *
 *   reply     tell the operations of the replies from all links, which lets them respond to their clients
 *   receive   decode the messages of peers, and route the writes that they have forwarded
 *   route     admit the writes of clients, and choose their coordinators
 *   decide    assign versions and merge, apply all of it, and then write the frames for the other replicas
 *   read      serve the reads of peers, and begin quorum reads
 *   flush     send one batch on each link, and let the log begin its next commit
 *
 * The code of a stage stays in the processor's caches for all its items. All stages run in one callback, so their
 * writes share a sync, and their frames share a message.
 *
 * Invariant: the items of a stage run in the order in which they were added. An item for a later stage runs in the
 * same callback, and any other in the next turn.
 *
 * Before the stages run, the loop polls its sockets again, at most eight times and for 4 ms, so more work shares the
 * sync.
 */

const ORDER = ["reply", "receive", "route", "decide", "read", "flush"] as const;
export type StageName = (typeof ORDER)[number];

/** These only finish earlier work, so they also run after each poll. */
const PROMPT: readonly StageName[] = ["reply", "flush"];

/** Further writes wait for the next turn, so that a burst does not hold up timers and replies. */
export const ROUTED_MAX = 1024;

/**
 * Before the stages run, the event loop polls its sockets again for as long as that brings more work, up to this many
 * times. A poll takes microseconds and never waits, and it lets the work that has just arrived join the same batches.
 */
export const POLLS_MAX = 8;
/** Polling ends after this time, because other work, such as a slice of a long request, may run between two polls. */
export const POLLING_MS_MAX = 4;

/** Calls back once, after the other work of this turn. */
export type EndOfTurn = (run: () => void) => void;

export class Stages {
  /** Runs before the first stage, because the process may have been paused since the items were added. */
  checkPause: () => void = () => undefined;
  readonly #clock: { monoMs(): number };
  readonly #endOfTurn: EndOfTurn;
  readonly #stages: Pick<Stage<never>, "name" | "isPrompt" | "isEmpty" | "run">[] = [];
  #isScheduled = false;
  /** An item has been added since the last poll. */
  #isGrowing = false;
  #pollCount = 0;
  #pollsEndMs = 0;

  constructor(clock: { monoMs(): number }, endOfTurn: EndOfTurn) {
    this.#clock = clock;
    this.#endOfTurn = endOfTurn;
  }

  /** @param runAll tells each item of its own failure, and does not throw */
  define<Item>(name: StageName, runAll: (items: readonly Item[]) => void): Stage<Item> {
    const stage = new Stage(name, this, runAll);
    this.#stages.push(stage);
    this.#stages.sort((a, b) => ORDER.indexOf(a.name) - ORDER.indexOf(b.name));
    return stage;
  }

  /** True if items wait that may lead to a write. */
  get mayWrite(): boolean {
    return this.#stages.some(
      ({ name, isPrompt, isEmpty }) => !isEmpty && !isPrompt && name !== "read",
    );
  }

  /** Notes that a stage has got an item. */
  added(): void {
    this.#isGrowing = true;
    if (!this.#isScheduled) this.#schedule();
  }

  /** Runs the listed items now, so that a node which stops serves the requests that it has received. */
  runListed(): void {
    this.checkPause();
    for (const stage of this.#stages) {
      do stage.run();
      while (stage.name === "route" && !stage.isEmpty);
    }
  }

  #schedule(): void {
    this.#isScheduled = true;
    this.#pollCount = 0;
    this.#pollsEndMs = this.#clock.monoMs() + POLLING_MS_MAX;
    this.#endOfTurn(this.#run);
  }

  readonly #run = (): void => {
    const pollsAgain =
      this.#isGrowing && this.#pollCount++ < POLLS_MAX && this.#clock.monoMs() < this.#pollsEndMs;
    this.#isGrowing = false;
    try {
      this.checkPause();
      for (const stage of this.#stages) if (stage.isPrompt || !pollsAgain) stage.run();
    } finally {
      if (this.#stages.every(({ isEmpty }) => isEmpty)) this.#isScheduled = false;
      else if (pollsAgain) this.#endOfTurn(this.#run);
      else this.#schedule();
    }
  };
}

export class Stage<Item> {
  readonly name: StageName;
  readonly isPrompt: boolean;
  readonly #stages: Stages;
  readonly #runAll: (items: readonly Item[]) => void;
  /** Bounded by admission control and by the limits of the links. */
  #items: Item[] = [];

  constructor(name: StageName, stages: Stages, runAll: (items: readonly Item[]) => void) {
    this.name = name;
    this.isPrompt = PROMPT.includes(name);
    this.#stages = stages;
    this.#runAll = runAll;
  }

  get isEmpty(): boolean {
    return this.#items.length === 0;
  }

  add(item: Item): void {
    this.#items.push(item);
    this.#stages.added();
  }

  /** Runs one item that returns from a detour. */
  runNow(item: Item): void {
    this.#runAll([item]);
  }

  run(): void {
    const items = this.#items;
    if (items.length === 0) return;
    this.#items =
      items.length > ROUTED_MAX && this.name === "route" ? items.splice(ROUTED_MAX) : [];
    this.#runAll(items);
  }
}
