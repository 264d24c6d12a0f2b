/**
 * Collections for objects that are added and removed with every request.
 *
 * A JavaScriptCore `Set` or `Map` with high turnover leaves its old tables behind, and each points to the next one.
 * Once such a table is in the old generation, every young-generation collection treats all later tables and their
 * former contents as live. That retains tens of thousands of finished requests, and causes a pause each time. An array
 * has no such chain, so the objects are kept in an array whose freed slots are reused, and a `Map` holds only numbers.
 *
 * Both collections grow to their peak size, and release that memory when they become empty.
 */

/** A smaller array is not worth releasing. */
const PLACES_KEPT = 256;

/** An item of a `SlotSet`. It stores its own slot, so no lookup is needed. */
export interface Slotted {
  /** -1 while the item is in no set. Only the set writes it. */
  slot: number;
}

/** An array whose slots are allocated, freed and reused. */
export class Places<Value> {
  readonly values: (Value | undefined)[] = [];
  readonly #free: number[] = [];

  get count(): number {
    return this.values.length - this.#free.length;
  }

  take(value: Value): number {
    const place = this.#free.pop();
    if (place === undefined) return this.values.push(value) - 1;
    this.values[place] = value;
    return place;
  }

  release(place: number): void {
    this.values[place] = undefined;
    this.#free.push(place);
    if (this.#free.length > PLACES_KEPT && this.count === 0) this.clear();
  }

  clear(): void {
    this.values.length = 0;
    this.#free.length = 0;
  }
}

/** A set of objects, in no order. Items may be added and deleted while it is iterated. */
export class SlotSet<Item extends Slotted> {
  readonly #places = new Places<Item>();

  get size(): number {
    return this.#places.count;
  }

  add(item: Item): void {
    if (item.slot < 0) item.slot = this.#places.take(item);
  }

  delete(item: Item): void {
    if (item.slot < 0) return;
    this.#places.release(item.slot);
    item.slot = -1;
  }

  *[Symbol.iterator](): Generator<Item, void, undefined> {
    const { values } = this.#places;
    for (let slot = 0; slot < values.length; slot++) {
      const item = values[slot];
      if (item !== undefined) yield item;
    }
  }

  clear(): void {
    for (const item of this) item.slot = -1;
    this.#places.clear();
  }
}

/** A map in the order in which keys were first set. */
export class SlotMap<Key extends string | number, Value> {
  readonly #slots = new Map<Key, number>();
  readonly #places = new Places<Value>();

  get size(): number {
    return this.#slots.size;
  }

  get(key: Key): Value | undefined {
    const slot = this.#slots.get(key);
    return slot === undefined ? undefined : this.#places.values[slot];
  }

  set(key: Key, value: Value): void {
    const slot = this.#slots.get(key);
    if (slot === undefined) this.#slots.set(key, this.#places.take(value));
    else this.#places.values[slot] = value;
  }

  delete(key: Key): boolean {
    const slot = this.#slots.get(key);
    if (slot === undefined) return false;
    this.#slots.delete(key);
    this.#places.release(slot);
    return true;
  }

  *values(): Generator<Value, void, undefined> {
    for (const slot of this.#slots.values()) yield this.#places.values[slot]!;
  }

  clear(): void {
    this.#slots.clear();
    this.#places.clear();
  }
}
