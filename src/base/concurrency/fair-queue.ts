/**
 * Waiters in a weighted fair order: first over tokens, then over the lanes of a token. This is self-clocked fair
 * queueing (Golestani, 1994). Each share is due at a virtual time, the earliest goes next, and its weight postpones its
 * next turn. Equal weights give round-robin, in amortised constant time.
 */

/** The requests of one token for one bucket. It exists while one of them waits. */
export class Lane<Waiter> {
  /** The oldest first. */
  readonly waiters = new Set<Waiter>();
  /** How many have begun. */
  served = 0;
  /** How many began in a millisecond while the last one waited, and how long that was. */
  servedPerMs = 0;
  lastWaitMs = 0;
  due = 0;
  readonly token: string;
  readonly bucket: string;
  /** A new iterator skips the deleted entries of a set one by one, so the first waiter is remembered. */
  #first: Waiter | undefined;

  constructor(token: string, bucket: string) {
    this.token = token;
    this.bucket = bucket;
  }

  get first(): Waiter {
    return (this.#first ??= this.waiters.values().next().value!); // an empty lane is removed
  }

  delete(waiter: Waiter): boolean {
    if (waiter === this.#first) this.#first = undefined;
    return this.waiters.delete(waiter);
  }
}

/** One level of the queue, with its own virtual time. Of equally due shares, the first in the map goes next. */
class Shares<Share extends { due: number }> {
  readonly byName = new Map<string, Share>();
  due = 0;
  #now = 0;

  add(name: string, share: Share, weight: number): Share {
    share.due = this.#now + weight;
    this.byName.set(name, share);
    return share;
  }

  earliest(mayGo?: (share: Share) => boolean): Share | undefined {
    let earliest: Share | undefined;
    for (const share of this.byName.values()) {
      if ((earliest !== undefined && share.due >= earliest.due) || mayGo?.(share) === false)
        continue;
      if (share.due <= this.#now && mayGo === undefined) return share;
      earliest = share;
    }
    return earliest;
  }

  charge(name: string, weight: number): Share {
    const share = this.byName.get(name)!; // only a waiting share is charged
    this.#now = Math.max(this.#now, share.due);
    if (this.byName.size > 1) this.byName.delete(name);
    return this.add(name, share, weight);
  }
}

export class FairQueue<Waiter> {
  size = 0;
  readonly #tokens = new Shares<Shares<Lane<Waiter>>>();

  find(token: string, bucket: string): Lane<Waiter> | undefined {
    return this.#tokens.byName.get(token)?.byName.get(bucket);
  }

  add(token: string, bucket: string, waiter: Waiter, weight = 1): Lane<Waiter> {
    const lanes = this.#tokens.byName.get(token) ?? this.#tokens.add(token, new Shares(), weight);
    const lane = lanes.byName.get(bucket) ?? lanes.add(bucket, new Lane(token, bucket), weight);
    lane.waiters.add(waiter);
    this.size++;
    return lane;
  }

  /** The lane whose turn it is, among those that may go. */
  peek(mayGo?: (lane: Lane<Waiter>) => boolean): Lane<Waiter> | undefined {
    const lanes = this.#tokens.earliest(mayGo && ((each) => each.earliest(mayGo) !== undefined));
    return lanes?.earliest(mayGo);
  }

  /** The lane has had a turn. */
  charge(lane: Lane<Waiter>, weight: number): void {
    this.#tokens.charge(lane.token, weight).charge(lane.bucket, weight).served++;
  }

  /** The waiter whose turn it is. It stays until `remove`, and its lane goes to the back. */
  next(): Waiter | undefined {
    const lane = this.peek();
    if (lane !== undefined) this.charge(lane, 1);
    return lane?.first;
  }

  remove(lane: Lane<Waiter>, waiter: Waiter): void {
    if (!lane.delete(waiter)) return;
    this.size--;
    if (lane.waiters.size > 0) return;
    const lanes = this.#tokens.byName.get(lane.token)!.byName; // it had this lane
    lanes.delete(lane.bucket);
    if (lanes.size === 0) this.#tokens.byName.delete(lane.token);
  }
}
