/**
 * A list whose edits take no longer for its being long. It leaves its base as it is, and reads only those items of it
 * that a command asks for, so the base may be stored text (`excerpt.ts`).
 *
 *   position   -2  -1   0   1   2   3
 *   base                a   b   c   d      LPUSH y x, LSET 3 z, RPOP
 *   written     x   y       z
 *   window    [ x   y   a   z   c ]
 *
 * Invariant: the window grows only by a push, which overwrites whatever its position had before.
 */

/** The items of a base with the indexes from `from` up to, but without, `to`. */
export interface Run {
  readonly from: number;
  readonly to: number;
}

/** An array is one. */
interface Base {
  readonly length: number;
  at(index: number): string | undefined;
}

export class EditedList {
  readonly #base: Base;
  readonly #written = new Map<number, string>();
  #from = 0;
  #to: number;

  constructor(base: Base) {
    this.#base = base;
    this.#to = base.length;
  }

  get length(): number {
    return this.#to - this.#from;
  }

  /** Requires `0 <= index < length`, as does `set`. */
  at(index: number): string {
    const position = this.#from + index;
    return this.#written.get(position) ?? this.#base.at(position)!;
  }

  set(index: number, item: string): void {
    this.#written.set(this.#from + index, item);
  }

  /** Requires `0 <= from <= to <= length`, as does `trim`. */
  slice(from = 0, to = this.length): string[] {
    const items: string[] = [];
    for (let index = from; index < to; index++) items.push(this.at(index));
    return items;
  }

  /** Keeps only that slice. */
  trim(from: number, to: number): void {
    this.#to = this.#from + to;
    this.#from += from;
  }

  push(item: string, isLeft: boolean): void {
    this.#written.set(isLeft ? --this.#from : this.#to++, item);
  }

  /** The list in its order, as written items and the runs of the base between them. A run may be empty. */
  pieces(): (string | Run)[] {
    const pieces: (string | Run)[] = [];
    let from = this.#from;
    for (const position of Int32Array.from(this.#written.keys()).sort()) {
      if (position < from || position >= this.#to) continue;
      pieces.push({ from, to: position }, this.#written.get(position)!);
      from = position + 1;
    }
    pieces.push({ from, to: this.#to });
    return pieces;
  }
}
