/** A cache that looks at all it has for each step, to hold the quick one against. */
export class CacheTwin {
  entries = new Map();
  evictions = 0;
  /** Keys in the order in which they were written or asked for last. */
  line = [];
  added = 0;

  constructor(blocksMax, policy) {
    this.blocksMax = blocksMax;
    this.policy = policy;
  }

  read(key) {
    const entry = this.entries.get(key);
    if (entry === undefined) return undefined;
    entry.count = Math.min(65_535, entry.count + 1);
    if (this.policy !== "fifo") this.moveToEnd(key);
    return entry.record;
  }

  delete(key) {
    this.entries.delete(key);
    this.line = this.line.filter((other) => other !== key);
  }

  write(key, record, expiresAtMs, nowMs) {
    const nowSeconds = Math.floor(nowMs / 1000);
    const hasEnded = (key) => (this.entries.get(key)?.end ?? Infinity) <= nowSeconds;
    for (let i = 0; i < 2 && hasEnded(this.next(nowSeconds)); i++)
      this.delete(this.next(nowSeconds));
    const blocks = blocksOf(key, record);
    const used = () => {
      const others = [...this.entries].filter(([other]) => other !== key);
      return others.reduce((sum, [, entry]) => sum + entry.blocks, 0);
    };
    while (used() + blocks > this.blocksMax) {
      const next = this.next(nowSeconds);
      if (next === undefined) return false;
      if (next !== key && !hasEnded(next)) this.evictions++;
      this.delete(next);
    }
    const fame = this.entries.get(key)?.count ?? 0;
    this.delete(key);
    if (this.policy === "lfu" && fame === 0 && ++this.added > this.entries.size + 1) this.halve();
    const end = expiresAtMs === 0 ? Infinity : Math.ceil(expiresAtMs / 1000);
    this.entries.set(key, { record, end, blocks, count: Math.min(65_535, fame + 1) });
    this.line.push(key);
    return true;
  }

  next(nowSeconds) {
    /** Of several with the least rank the one that stands first. */
    const first = (rankOf) => {
      let [least, found] = [Infinity, this.line[0]];
      for (const key of this.line) {
        const rank = rankOf(key);
        if (rank < least) [least, found] = [rank, key];
      }
      return found;
    };
    const endOf = (key) => this.entries.get(key).end;
    if (this.policy === "lfu") return first((key) => this.rankOf(key));
    if (!["volatile-ttl", "no-eviction"].includes(this.policy)) return this.line[0];
    const next = first(endOf);
    if (next === undefined || endOf(next) === Infinity) return undefined;
    return this.policy === "volatile-ttl" || endOf(next) <= nowSeconds ? next : undefined;
  }

  rankOf(key) {
    const { count } = this.entries.get(key);
    return count === 0 ? 0 : 1 + Math.floor(Math.log2(count));
  }

  halve() {
    this.added = 0;
    this.line = this.line.toSorted((a, b) => this.rankOf(a) - this.rankOf(b));
    for (const entry of this.entries.values()) entry.count = Math.floor(entry.count / 2);
  }

  moveToEnd(key) {
    this.line = [...this.line.filter((other) => other !== key), key];
  }
}

/** A block has 64 bytes, 4 of them for the next one; the first has 32 more that are no content. */
function blocksOf(key, record) {
  const bytes = Math.ceil(key.length / 4) * 4 + Math.ceil(record.length / 4) * 4;
  return 1 + Math.ceil(Math.max(0, bytes - 28) / 60);
}
