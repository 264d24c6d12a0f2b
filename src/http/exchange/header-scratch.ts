/**
 * Header blocks in the form that the runtime takes quickest: it copies a `Headers` into a response
 * in half of the time that a literal needs. Responses of one kind are similar, so they share one
 * object, in which only the headers that differ from the previous response are set.
 */
type Block = Readonly<Record<string, string>>;

export class HeaderScratch {
  #headers = new Headers();
  /** The current contents of the shared object, in the order of the last block. */
  #names: string[] = [];
  #values: string[] = [];

  /**
   * Returns the headers for one response, which must be built at once because the next call changes
   * them. Throws for an invalid header.
   */
  of(block: Block): Headers {
    try {
      this.#update(block);
    } catch (thrown) {
      // After a failure the shared object holds an unknown mix of both blocks.
      this.#headers = new Headers();
      this.#names = [];
      this.#values = [];
      throw thrown;
    }
    return this.#headers;
  }

  #update(block: Block): void {
    const names = this.#names;
    const values = this.#values;
    let at = 0;
    for (const name in block) {
      const value = block[name]!;
      if (at < names.length && names[at] !== name) this.#deleteFrom(at);
      if (at === names.length || values[at] !== value) {
        this.#headers.set(name, value);
        names[at] = name;
        values[at] = value;
      }
      at++;
    }
    if (at < names.length) this.#deleteFrom(at);
  }

  #deleteFrom(at: number): void {
    for (const name of this.#names.splice(at)) this.#headers.delete(name);
  }
}
