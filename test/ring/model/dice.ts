/** All choices of one run of the model, drawn from its seed. */
export class Dice {
  #state: number;

  constructor(seed: number) {
    this.#state = seed >>> 0;
  }

  /** A counter, scrambled by the finaliser of MurmurHash3. */
  u32(): number {
    let bits = (this.#state = (this.#state + 0x9e3779b9) >>> 0);
    bits = Math.imul(bits ^ (bits >>> 16), 0x85ebca6b);
    bits = Math.imul(bits ^ (bits >>> 13), 0xc2b2ae35);
    return (bits ^ (bits >>> 16)) >>> 0;
  }

  below(end: number): number {
    return this.u32() % end;
  }

  chance(share: number): boolean {
    return this.u32() < share * 2 ** 32;
  }

  /** `undefined` for an empty list. */
  pick<T>(choices: readonly T[]): T {
    return choices[this.below(Math.max(1, choices.length))]!;
  }

  shuffled<T>(items: readonly T[]): T[] {
    const rest = [...items];
    return items.map(() => rest.splice(this.below(rest.length), 1)[0]!);
  }
}
