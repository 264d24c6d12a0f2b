/**
 * Finds what another cluster lacks of a bucket, and sends it. The same is the first copy, the way back after a cut, and
 * what makes good for writes that the stream has let go.
 *
 *   1. Walk what has changed in the own store since the cursor.
 *   2. Offer keys with the digests of their states, a page at a time; the other cluster says which it does not have.
 *   3. Send those states, as they are by now.
 *   4. When all of them are there, the cursor moves to the sequence that was on disk when the check began. Broken off,
 *      or with a state that could not be taken now, it stays.
 *
 * Each node checks often what it is the first owner of, so that a change is offered once; and seldom all that it owns,
 * because the first owner may be lost with what only it had to offer, or hand it over. That waits while the ring
 * changes.
 *
 * A key that the other cluster refuses holds up no other key. It is offered again at every check, and the cursor of the
 * seldom check stays before it, so that the node finds it again after a restart.
 */
import { EMPTY_BYTES, hex } from "../../base/bytes.ts";
import { DecodeError } from "../../base/byte-reader.ts";
import { messageOf } from "../../base/errors.ts";
import { newestDot } from "../../causality/provenance.ts";
import { deathOf } from "../../causality/retention.ts";
import { stateDigest } from "../../kernels/kernels.ts";
import type { Timer } from "../../ports/clock.ts";
import { internalPrefixBytes, partitionIn } from "../../ring/partition.ts";
import { decodeStored } from "../keyspace/replica-store.ts";
import type { LocalNode } from "../node/local-node.ts";
import { ChangeScan } from "../watching/change-scan.ts";
import { type FarCluster, FarFailure } from "./far-cluster.ts";
import type { CheckKind, LinkCursors } from "./link-cursors.ts";
import { type LinkOutcome, type LinkedState, type Offered, STATES_MAX } from "./link-messages.ts";
import type { LinkStream } from "./link-stream.ts";

/** Checks of what the node is the first owner of, for each one of all that it owns. */
const CHECKS_PER_WHOLE = 60;
/** Entries and bytes that are looked at in one turn. */
const TURN_ENTRIES_MAX = 512;
const TURN_BYTES_MAX = 512 * 1024;
/** Of states in one message. */
const BATCH_BYTES_MAX = 4 * 1024 * 1024;
/** Before the first check after one that failed; each further pause is twice as long. */
const AGAIN_MS = 1000;
/** Behind so many the cursor moves, even where no key of the bucket is among them. */
const OWN_ENTRIES_MAX = 4096;
/** Refused keys that are remembered. Further ones are found again when these have been taken or deleted. */
const REFUSED_KEYS_MAX = 100;

export class LinkCheck {
  readonly counters = { offered: 0, sent: 0, refused: 0, checks: 0, failed: 0 };
  /** Unix ms at which the last one that came to its end began; 0 for none. */
  checkedMs = 0;
  readonly #node: LocalNode;
  readonly #far: FarCluster;
  readonly #cursors: LinkCursors;
  readonly #stream: LinkStream;
  readonly #refused = new Map<string, Uint8Array>();
  #timer: Timer | undefined;
  #running: Promise<void> | undefined;
  /** Checks that did not come to their end, one after the other; Infinity where the last one did. */
  #failures = Infinity;
  /** Until all is looked at. */
  #checksLeft = 0;
  #isStopped = false;

  constructor(node: LocalNode, far: FarCluster, cursors: LinkCursors, stream: LinkStream) {
    this.#node = node;
    this.#far = far;
    this.#cursors = cursors;
    this.#stream = stream;
  }

  /** Live keys of this node that the other cluster has refused. */
  get refusedKeys(): readonly Uint8Array[] {
    return [...this.#refused.values()];
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  /** Begins now, and then again and again. */
  run(): Promise<void> {
    this.#timer?.cancel();
    this.#running ??= this.#checkAll().finally(() => {
      this.#running = undefined;
      if (this.#isStopped) return;
      this.#timer = this.#node.clock.after(this.#pauseMs, () => void this.run());
    });
    return this.#running;
  }

  /** What could not be taken, or asked for, mostly can a moment later. */
  get #pauseMs(): number {
    return Math.min(this.#node.config.linkCheckMs, AGAIN_MS * 2 ** this.#failures);
  }

  async #checkAll(): Promise<void> {
    if (this.#failures === Infinity) this.#failures = 0;
    else this.#failures++;
    try {
      const hadRefused = this.#refused.size > 0;
      if (!(await this.#check("first"))) return;
      this.#failures = Infinity;
      if (hadRefused) await this.#offerRefused();
      if (hadRefused && this.#refused.size === 0) this.#checksLeft = 0;
      // What a node gets before it owns it would be passed over for good, and its old owners are gone then.
      if (--this.#checksLeft > 0 || this.#node.view.isChanging) return;
      if (await this.#check("all")) this.#checksLeft = CHECKS_PER_WHOLE;
    } catch (thrown) {
      this.counters.failed++;
      const isExpected = thrown instanceof FarFailure || thrown instanceof DecodeError;
      const fields = { bucket: this.#far.bucket, reason: messageOf(thrown) };
      if (isExpected || this.#isStopped) this.#node.logger.debug("link_check_ended", fields);
      else this.#node.logger.warn("link_check_failed", fields);
      this.#node.store.reportDamage(thrown);
    }
  }

  /** True when the other cluster has all that was there when it began. */
  async #check(kind: CheckKind): Promise<boolean> {
    const { store, view, id } = this.#node;
    const cluster = this.#far.greeting?.cluster;
    if (!this.#far.isUp || cluster === undefined || !view.isServing(id)) return false;
    const beganMs = this.#node.nowMs();
    const reached = store.lastSequence;
    await store.whenComplete(reached);
    const since = this.#cursors.at(kind);
    let isWhole = true;
    let after: Uint8Array = EMPTY_BYTES;
    let offered: Offered[] = [];
    const offeredBefore = this.counters.offered;
    do {
      const startMs = this.#node.clock.monoMs();
      const turn = this.#look(kind, since, reached, after, offered);
      after = turn.after;
      const isLast = after.length === 0;
      const workMs = this.#node.clock.monoMs() - startMs;
      if (offered.length > 0 && (isLast || offered.length + TURN_ENTRIES_MAX > STATES_MAX)) {
        isWhole = (await this.#offer(offered)) && isWhole;
        offered = [];
      }
      await this.#node.pace.rest(workMs, turn.bytes);
      if (this.#isStopped) return false;
    } while (after.length > 0);
    if (!isWhole) return false;
    this.counters.checks++;
    this.checkedMs = beganMs;
    this.#stream.checked(beganMs);
    if (kind === "all" && this.#refused.size > 0) return true;
    // Where nothing has changed but entries of the node itself, it costs little to pass them again.
    const isNews = since === 0 || this.counters.offered > offeredBefore;
    if (isNews || reached - since > OWN_ENTRIES_MAX)
      await this.#cursors.move(kind, reached, cluster);
    return true;
  }

  async #offerRefused(): Promise<void> {
    const offered: Offered[] = [];
    for (const [name, key] of this.#refused) {
      const [state] = this.#read([key], 0).states;
      if (state === undefined || this.#isDead(state.record)) this.#refused.delete(name);
      else offered.push(this.#offerOf(key, state.record));
    }
    if (offered.length > 0) await this.#offer(offered);
  }

  #isDead(record: Uint8Array): boolean {
    return deathOf(record) <= this.#node.nowMs();
  }

  /** One turn of the walk. `after` is where the next one begins; empty at the end. */
  #look(
    kind: CheckKind,
    since: number,
    reached: number,
    after: Uint8Array,
    offered: Offered[],
  ): { readonly after: Uint8Array; readonly bytes: number } {
    const { store, buckets } = this.#node;
    const { prefix } = buckets.get(this.#far.bucket);
    using scan = new ChangeScan(store, since, prefix, after);
    let bytes = 0;
    for (let entries = 0; scan.isValid; entries++) {
      if (entries >= TURN_ENTRIES_MAX || bytes >= TURN_BYTES_MAX)
        return { after: scan.passed, bytes };
      bytes += scan.key.length + scan.valueLength;
      // What has come since then is not on disk yet, and the next check finds it.
      const isNew = scan.sequence > since && scan.sequence <= reached;
      if (isNew && this.#isOurs(kind, scan.key))
        offered.push(this.#offerOf(scan.key.slice(internalPrefixBytes(prefix)), scan.value));
      scan.next();
    }
    return { after: EMPTY_BYTES, bytes };
  }

  /** What a stand-in has is not for it to offer. */
  #isOurs(kind: CheckKind, internalKey: Uint8Array): boolean {
    const { view, id, buckets } = this.#node;
    const owners = view.owners(
      partitionIn(internalKey),
      view.copiesOf(buckets.get(this.#far.bucket)),
    );
    if (kind === "all") return owners.includes(id);
    return owners.find((owner) => view.isServing(owner)) === id;
  }

  #offerOf(key: Uint8Array, value: Uint8Array): Offered {
    const newest = this.#isDead(value) ? newestDot(decodeStored(value)) : 0;
    return { key, newest, digest: stateDigest(value).slice() };
  }

  async #offer(offered: readonly Offered[]): Promise<boolean> {
    const { store, config } = this.#node;
    const { linkTimeoutMs } = config;
    this.counters.offered += offered.length;
    const words = await this.#far.offer(offered, linkTimeoutMs);
    const lacking = offered.filter((_, at) => words[at] === "other").map(({ key }) => key);
    if (this.#refused.size > 0)
      for (const [at, { key }] of offered.entries())
        if (words[at] === "same") this.#refused.delete(hex(key));
    let isWhole = !words.includes("later");
    const bucket = this.#node.buckets.get(this.#far.bucket);
    await store.whenAllCached(lacking.map((key) => this.#node.placeOf(bucket, key).internalKey));
    for (let next = 0; next < lacking.length;) {
      const readAtMs = this.#node.nowMs();
      const batch = this.#read(lacking, next);
      next += batch.count;
      if (batch.states.length === 0) continue;
      await store.whenDurable(store.lastSequence);
      const outcomes = await this.#far.store(batch.states, readAtMs, linkTimeoutMs);
      isWhole = this.#count(batch.states, outcomes) && isWhole;
    }
    return isWhole;
  }

  /** States as they are now, as many as go into one message. */
  #read(keys: readonly Uint8Array[], from: number) {
    const { store, buckets } = this.#node;
    const bucket = buckets.get(this.#far.bucket);
    const states: { key: Uint8Array; record: Uint8Array }[] = [];
    let bytes = 0;
    let count = 0;
    while (from + count < keys.length && bytes < BATCH_BYTES_MAX) {
      const key = keys[from + count]!;
      count++;
      const stored = store.get(this.#node.placeOf(bucket, key).internalKey);
      if (stored === undefined) continue;
      states.push({ key, record: stored.value.slice() });
      bytes += stored.value.length;
    }
    return { states, count };
  }

  /** False where a state has to be sent again. A refused key is counted when it is new. */
  #count(states: readonly LinkedState[], outcomes: readonly LinkOutcome[]): boolean {
    let refused = 0;
    for (const [at, { key, record }] of states.entries()) {
      if (outcomes[at] !== "refused") this.counters.sent++;
      else if (!this.#refused.has(hex(key))) {
        refused++;
        if (this.#refused.size < REFUSED_KEYS_MAX && !this.#isDead(record))
          this.#refused.set(hex(key), key);
      }
    }
    this.counters.refused += refused;
    if (refused > 0)
      this.#node.logger.warn("link_states_refused", { bucket: this.#far.bucket, refused });
    return !outcomes.includes("later");
  }
}
