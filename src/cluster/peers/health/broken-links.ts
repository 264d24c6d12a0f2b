/**
 * Detects that gossip works and links do not: this node has a wrong `advertise`, a name that still resolves to its
 * former address, or a firewall. The other nodes would keep it as a coordinator, a leader and a cache primary.
 *
 * Each datagram says whether its sender can call this node, and this node knows whether it can call the sender. A
 * healthy node has broken links only with the faulty one, and the faulty one has them with most nodes that it hears.
 * The nodes of one host count as one sender (`gossip/voters.ts`).
 *
 * - A node watches its connections, in both directions, with the last five nodes that it has heard. It stops serving if
 *   those with most of them, and at least two, fail for 3 s. Gossip alone would keep it as a coordinator, leader and
 *   cache primary.
 * - A node with one lasting failure of a link reopens its idle links. Without traffic, it would not learn that they
 *   fail too.
 */

/** The number of senders that are remembered, the latest ones. */
const SENDERS_MAX = 5;
/** A link that works again has been reopened by then: the longest backoff, and one attempt to connect. */
const LASTING_MS = 3000;
/** A shorter failure is usual after the restart of a member. */
const DOUBT_MS = 1000;
/** A member of a small cluster is heard several times in this many gossip intervals. */
const HEARD_INTERVALS = 5;

export interface HeardSender {
  readonly isBroken: boolean;
  readonly isServing: boolean;
  readonly atMs: number;
}

export class BrokenLinks {
  /** In the order of their latest datagrams. */
  readonly #senders = new Map<string, HeardSender>();
  readonly #heardMs: number;
  /** The time since which most links are broken; `Infinity` if they are not. */
  #sinceMs = Infinity;
  /** The first and the latest datagram of a series whose senders have broken links. */
  #firstBrokenMs = -Infinity;
  #lastBrokenMs = -Infinity;

  constructor(gossipIntervalMs: number) {
    this.#heardMs = HEARD_INTERVALS * gossipIntervalMs;
  }

  /** True if some link stays broken. An idle node must then try its other links, to learn whose fault that is. */
  isInDoubt(nowMs: number): boolean {
    return this.#isRecent(nowMs) && this.#lastBrokenMs - this.#firstBrokenMs >= DOUBT_MS;
  }

  #isRecent(nowMs: number): boolean {
    return nowMs - this.#lastBrokenMs <= Math.max(this.#heardMs, LASTING_MS);
  }

  /** Records a datagram. Returns true, at most once in `LASTING_MS`, if this node is the faulty one. */
  heard(sender: string, heard: HeardSender): boolean {
    const nowMs = heard.atMs;
    if (heard.isBroken && !this.#isRecent(nowMs)) this.#firstBrokenMs = nowMs;
    if (heard.isBroken) this.#lastBrokenMs = nowMs;
    const senders = this.#senders;
    senders.delete(sender);
    senders.set(sender, heard);
    for (const [id, each] of senders)
      if (senders.size > SENDERS_MAX || nowMs - each.atMs > this.#heardMs) senders.delete(id);
    const broken = [...senders.values()].filter(({ isBroken }) => isBroken);
    const areMost = broken.length >= 2 && broken.length * 2 > senders.size;
    // If all links of a cluster are broken, the last node that serves keeps serving.
    const isFaulty = areMost && broken.some(({ isServing }) => isServing);
    this.#sinceMs = isFaulty ? Math.min(this.#sinceMs, nowMs) : Infinity;
    if (nowMs - this.#sinceMs < LASTING_MS) return false;
    this.#sinceMs = nowMs;
    return true;
  }
}
