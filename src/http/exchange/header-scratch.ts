/**
 * Header blocks in the form that the runtime takes quickest: it copies a `Headers` into a response
 * in half of the time that a literal needs. Responses of one kind are similar, so they share one
 * object, in which only the headers that differ from the previous response are set.
 */
type Block = Readonly<Record<string, string>>;

export class HeaderScratch {
  #headers = new Headers();
  /** The current contents of the shared object. */
  #block: Block = {};

  /**
   * Returns the headers for one response, which must be built at once because the next call changes
   * them. Throws for an invalid header.
   */
  of(block: Block): Headers {
    const headers = this.#headers;
    const before = this.#block;
    try {
      for (const name in before) if (block[name] === undefined) headers.delete(name);
      for (const name in block) if (block[name] !== before[name]) headers.set(name, block[name]!);
    } catch (thrown) {
      // After a failure the shared object holds an unknown mix of both blocks.
      this.#headers = new Headers();
      this.#block = {};
      throw thrown;
    }
    this.#block = block;
    return headers;
  }
}
