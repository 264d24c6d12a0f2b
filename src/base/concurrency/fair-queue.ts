/** Waiting requests in round-robin order: first over tokens, then over the buckets of a token. */

/** The requests of one token for one bucket. It exists while one of them waits. */
export class Lane<Waiter> {
  /** The oldest first. */
  readonly waiters = new Set<Waiter>();
  /** How many have begun. */
  served = 0;
  /** With so many waiting, further ones are refused. */
  room = Infinity;
  readonly token: string;
  readonly bucket: string;

  constructor(token: string, bucket: string) {
    this.token = token;
    this.bucket = bucket;
  }
}

export class FairQueue<Waiter> {
  size = 0;
  /** The next one to be served is the first, in both maps. */
  readonly #tokens = new Map<string, Map<string, Lane<Waiter>>>();

  find(token: string, bucket: string): Lane<Waiter> | undefined {
    return this.#tokens.get(token)?.get(bucket);
  }

  add(token: string, bucket: string, waiter: Waiter): Lane<Waiter> {
    const lanes = this.#tokens.get(token) ?? new Map<string, Lane<Waiter>>();
    const lane = lanes.get(bucket) ?? new Lane<Waiter>(token, bucket);
    this.#tokens.set(token, lanes.set(bucket, lane));
    lane.waiters.add(waiter);
    this.size++;
    return lane;
  }

  /** The waiter whose turn it is. It stays until `remove`, and its lane goes to the back. */
  next(): Waiter | undefined {
    for (const [token, lanes] of this.#tokens)
      for (const [bucket, lane] of lanes) {
        moveToBack(this.#tokens, token, lanes);
        moveToBack(lanes, bucket, lane);
        return lane.waiters.values().next().value;
      }
    return undefined;
  }

  remove(lane: Lane<Waiter>, waiter: Waiter): void {
    if (!lane.waiters.delete(waiter)) return;
    this.size--;
    if (lane.waiters.size > 0) return;
    const lanes = this.#tokens.get(lane.token)!; // it had this lane
    lanes.delete(lane.bucket);
    if (lanes.size === 0) this.#tokens.delete(lane.token);
  }
}

function moveToBack<Value>(map: Map<string, Value>, key: string, value: Value): void {
  if (map.size === 1) return;
  map.delete(key);
  map.set(key, value);
}
