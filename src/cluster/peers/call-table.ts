/**
 * The unsettled calls of one link, in an array that the low bits of their ids index. An id whose slot is taken by an
 * older call is skipped, so a lookup is one probe.
 *
 * Invariants: ids only grow, so a late reply never meets another call. At most half of the slots are taken.
 */

/** A power of two. */
const SLOTS_MIN = 16;
/** A larger array is released when it is empty. */
const SLOTS_KEPT = 1024;

export class CallTable<Call extends { readonly id: number }> {
  /** The greatest id that has been used. */
  lastId = 0;
  #count = 0;
  #slots = emptySlots<Call>(SLOTS_MIN);

  /** The id for the next `add`. */
  nextId(): number {
    let id = this.lastId + 1;
    while (this.#slots[this.#slotOf(id)] !== undefined) id++;
    return id;
  }

  add(call: Call): void {
    this.lastId = call.id;
    this.#slots[this.#slotOf(call.id)] = call;
    if (2 * ++this.#count > this.#slots.length) this.#grow();
  }

  get(id: number): Call | undefined {
    const call = this.#slots[this.#slotOf(id)];
    return call?.id === id ? call : undefined;
  }

  /** Requires that the table has the call. */
  delete(call: Call): void {
    this.#slots[this.#slotOf(call.id)] = undefined;
    if (--this.#count === 0 && this.#slots.length > SLOTS_KEPT) this.#slots = emptySlots(SLOTS_MIN);
  }

  /** The oldest call comes first. */
  where(isWanted: (call: Call) => boolean): Call[] {
    const found: Call[] = [];
    for (const call of this.#slots) if (call !== undefined && isWanted(call)) found.push(call);
    return found.sort((a, b) => a.id - b.id);
  }

  #slotOf(id: number): number {
    return id & (this.#slots.length - 1);
  }

  /** Ids that differ in their low bits still differ with one more bit. */
  #grow(): void {
    const before = this.#slots;
    this.#slots = emptySlots(2 * before.length);
    for (const call of before) if (call !== undefined) this.#slots[this.#slotOf(call.id)] = call;
  }
}

function emptySlots<Call>(length: number): (Call | undefined)[] {
  return Array.from({ length });
}
