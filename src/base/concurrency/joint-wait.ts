/**
 * Notifies many waiters of the same promise from one continuation, for example the writes that one fsync covers. A
 * separate handler for each would cost five objects and a microtask.
 */
export class JointWait<Item> {
  readonly #fulfilled: (item: Item) => void;
  readonly #rejected: (item: Item, thrown: unknown) => void;
  /** The promise of the latest item, until its continuation runs. */
  #promise: Promise<void> | undefined = undefined;
  #items: Item[] = [];

  /** Neither function throws. */
  constructor(fulfilled: (item: Item) => void, rejected: (item: Item, thrown: unknown) => void) {
    this.#fulfilled = fulfilled;
    this.#rejected = rejected;
  }

  /**
   * Notifies `item` when `promise` settles. The items of one promise are notified in the order in which they were
   * added.
   */
  add(promise: Promise<void>, item: Item): void {
    if (promise !== this.#promise) this.#begin(promise);
    this.#items.push(item);
  }

  #begin(promise: Promise<void>): void {
    const items: Item[] = [];
    this.#promise = promise;
    this.#items = items;
    promise.then(
      () => {
        this.#end(promise);
        for (const item of items) this.#fulfilled(item);
      },
      (thrown: unknown) => {
        this.#end(promise);
        for (const item of items) this.#rejected(item, thrown);
      },
    );
  }

  /** Items that are added from now on need a new continuation. */
  #end(promise: Promise<void>): void {
    if (this.#promise !== promise) return;
    this.#promise = undefined;
    this.#items = [];
  }
}
