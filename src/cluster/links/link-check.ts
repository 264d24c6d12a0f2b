/**
 * Anti-entropy between clusters: finds the states of a bucket that another cluster lacks, and sends them. The same
 * check makes the initial copy, recovers from a network partition, and repairs the writes that the stream has dropped.
 *
 *   1. Scan the changes in the local store since the cursor.
 *   2. Offer keys with the digests of their states, a page at a time. The other cluster says which ones it lacks.
 *   3. Send the current states of those keys.
 *   4. When the other cluster has all of them, move the cursor to the sequence that was on disk when the check began.
 *      The cursor stays if the check is interrupted, or if a state could not be stored now. The next attempt
 *      continues with the pages that are left (`check-progress.ts`).
 *
 * Each node frequently checks the keys for which it is the first replica, so that a change is offered once. It rarely
 * checks all keys that it replicates, because a first replica may be lost or replaced before it has offered a change.
 * That full check runs beside the frequent ones, and waits during a layout change.
 *
 * A key that the other cluster refuses does not block other keys. It is offered again at every check, and the cursor of
 * the full check stays before it, so that the node finds it again after a restart.
 *
 * The frequent check runs every `link-check`, and every 60th starts a full one. The initial copy covers the whole
 * bucket, and so does one full check every 14 to 18 days, as an audit. The cursor never passes the sequence that was on
 * disk, because a full disk rolls later ones back, and they are reused.
 */
import { EMPTY_BYTES, compareBytes, hex } from "../../base/bytes.ts";
import { DecodeError } from "../../base/encoding/byte-reader.ts";
import { messageOf } from "../../base/errors.ts";
import { newestDot } from "../../causality/provenance.ts";
import { deathOf } from "../../causality/retention.ts";
import { stateDigest } from "../../kernels/kernels.ts";
import type { Timer } from "../../ports/clock.ts";
import { internalPrefixBytes, partitionIn } from "../../ring/partition.ts";
import { decodeStored } from "../local/keyspace/replica-store.ts";
import type { LocalNode } from "../local/node/local-node.ts";
import { ChangeScan } from "../whole-buckets/watching/change-scan.ts";
import { CheckProgress, type CheckRange } from "./check-progress.ts";
import { type FarCluster, FarFailure } from "./far-cluster.ts";
import type { CheckKind, LinkCursors } from "./link-cursors.ts";
import { type LinkOutcome, type LinkedState, type Offered } from "./link-messages.ts";
import type { LinkStream } from "./link-stream.ts";

/** The number of frequent checks for each full check. */
const CHECKS_PER_WHOLE = 60;
/** The limit for the bytes that are scanned in one turn. */
const TURN_BYTES_MAX = 512 * 1024;
/** The pause after a failed check. It doubles with each further failure. */
const AGAIN_MS = 1000;
/** The attempts at the full check that one frequent check starts. */
const FULL_ATTEMPTS_MAX = 5;
/** The cursor moves after this many entries, even if none of them is a key of the bucket. */
const OWN_ENTRIES_MAX = 4096;

export class LinkCheck {
  readonly counters = { offered: 0, sent: 0, refused: 0, checks: 0, failed: 0 };
  /** The start of the last completed check, in Unix ms; 0 for none. */
  checkedMs = 0;
  readonly #node: LocalNode;
  readonly #far: FarCluster;
  readonly #cursors: LinkCursors;
  readonly #stream: LinkStream;
  readonly #refused = new Map<string, Uint8Array>();
  readonly #unfinished = new Map<CheckKind, CheckProgress>();
  #isCheckingAll = false;
  #timer: Timer | undefined;
  #running: Promise<void> | undefined;
  /** The number of consecutive incomplete frequent checks; Infinity if the last one completed. */
  #failures = Infinity;
  /** The number of checks until the next full check. */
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

  /** Runs a check now, and then periodically. */
  run(): Promise<void> {
    this.#timer?.cancel();
    this.#running ??= this.#checkFirst().finally(() => {
      this.#running = undefined;
      if (this.#isStopped) return;
      this.#timer = this.#node.clock.after(this.#pauseMs, () => void this.run());
    });
    return this.#running;
  }

  /** A failed request or store mostly succeeds a moment later, so the first retries are quick. */
  get #pauseMs(): number {
    return Math.min(this.#node.config.linkCheckMs, AGAIN_MS * 2 ** this.#failures);
  }

  async #checkFirst(): Promise<void> {
    if (this.#failures === Infinity) this.#failures = 0;
    else this.#failures++;
    try {
      const hadRefused = this.#refused.size > 0;
      const interrupted = this.#unfinished.get("first");
      const done = await this.#check("first");
      if (done === undefined) return;
      // A continued check has not seen the writes during its interruption.
      if (done === interrupted && (await this.#check("first")) === undefined) return;
      this.#failures = Infinity;
      if (hadRefused) await this.#offerRefused();
      if (hadRefused && this.#refused.size === 0) this.#checksLeft = 0;
      if (--this.#checksLeft <= 0 && !this.#isCheckingAll) void this.#checkAll();
    } catch (thrown) {
      this.#report(thrown);
    }
  }

  /** Never rejects. After `FULL_ATTEMPTS_MAX`, the next frequent check continues it. */
  async #checkAll(): Promise<void> {
    this.#isCheckingAll = true;
    for (let attempt = 0; attempt < FULL_ATTEMPTS_MAX && this.#checksLeft <= 0; attempt++) {
      if (attempt > 0) await this.#node.clock.sleep(AGAIN_MS * attempt);
      // Data that arrives before this node is its replica would be skipped permanently, and its old replicas are gone
      // by then.
      if (this.#isStopped || this.#node.view.isChanging) break;
      try {
        const done = await this.#check("all");
        if (done === undefined) continue;
        // The refused keys were accepted meanwhile, but there may be more than were remembered.
        if (done.hasMetRefusal && this.#refused.size === 0) break;
        this.#checksLeft = CHECKS_PER_WHOLE;
      } catch (thrown) {
        this.#report(thrown);
      }
    }
    this.#isCheckingAll = false;
  }

  #report(thrown: unknown): void {
    this.counters.failed++;
    const isExpected = thrown instanceof FarFailure || thrown instanceof DecodeError;
    const fields = { bucket: this.#far.bucket, reason: messageOf(thrown) };
    if (isExpected || this.#isStopped) this.#node.logger.debug("link_check_ended", fields);
    else this.#node.warnings.warn("link_check_failed", fields);
    this.#node.store.reportDamage(thrown);
  }

  /** Returns the check if it is complete: the other cluster has everything that existed when it began. */
  async #check(kind: CheckKind): Promise<CheckProgress | undefined> {
    const { view, id } = this.#node;
    const cluster = this.#far.greeting?.cluster;
    if (!this.#far.isUp || cluster === undefined || !view.isServing(id)) return undefined;
    const progress = this.#continued(kind) ?? (await this.#begin(kind));
    for (let { range } = progress; range !== undefined; { range } = progress) {
      await this.#checkPage(kind, progress, range);
      if (this.#isStopped) return undefined;
    }
    if (!progress.endAttempt()) return undefined;
    this.#unfinished.delete(kind);
    const { since, reached, beganMs } = progress;
    this.counters.checks++;
    this.checkedMs = Math.max(this.checkedMs, beganMs);
    this.#stream.checked(beganMs);
    if (kind === "all" && progress.hasMetRefusal) return progress;
    // If only internal entries of the node have changed, scanning them again is cheap.
    const isNews = since === 0 || progress.hasOffered;
    if (isNews || reached - since > OWN_ENTRIES_MAX)
      await this.#cursors.move(kind, since, reached, cluster);
    return progress;
  }

  #continued(kind: CheckKind): CheckProgress | undefined {
    const { store, clock, config } = this.#node;
    const progress = this.#unfinished.get(kind);
    // An audit may have become due, and after damage the store may have restarted its sequence numbers.
    if (progress?.since !== this.#cursors.at(kind) || progress.reached > store.lastSequence)
      return undefined;
    const everyMs = config.linkCheckMs * (kind === "all" ? CHECKS_PER_WHOLE : 1);
    return progress.isWorthContinuing(clock.monoMs(), everyMs) ? progress : undefined;
  }

  async #begin(kind: CheckKind): Promise<CheckProgress> {
    const { store } = this.#node;
    const beganMs = this.#node.nowMs();
    const reached = store.lastSequence;
    await store.whenComplete(reached);
    const progress = new CheckProgress(this.#cursors.at(kind), reached, beganMs);
    this.#unfinished.set(kind, progress);
    return progress;
  }

  /** Scans until it has enough keys for an offer, and offers them. */
  async #checkPage(kind: CheckKind, progress: CheckProgress, range: CheckRange): Promise<void> {
    const { clock, work, parameters } = this.#node;
    const pageStartMs = clock.monoMs();
    const offered: Offered[] = [];
    let { after } = range;
    do {
      const startMs = clock.monoMs();
      const turn = await this.#look(kind, progress, { after, last: range.last }, offered);
      after = turn.after;
      await work.pace.rest(clock.monoMs() - startMs, turn.bytes);
      if (this.#isStopped) return;
    } while (after.length > 0 && offered.length <= parameters.linkTurnEntries);
    progress.hasOffered ||= offered.length > 0;
    const isDone = offered.length === 0 || (await this.#offer(offered));
    progress.hasMetRefusal ||= this.#refused.size > 0;
    if (isDone) progress.finishPage(after, pageStartMs, clock.monoMs());
    else progress.postponePage(after);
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

  /** One turn of the scan. `after` is the start of the next turn, and is empty at the end of the range. */
  async #look(
    kind: CheckKind,
    { since, reached }: CheckProgress,
    { after, last }: CheckRange,
    offered: Offered[],
  ): Promise<{ readonly after: Uint8Array; readonly bytes: number }> {
    const { store, buckets, parameters } = this.#node;
    const { prefix } = buckets.get(this.#far.bucket);
    using scan = new ChangeScan(store, since, prefix, after);
    let bytes = 0;
    for (let entries = 0; await scan.hasEntry(); entries++) {
      if (last.length > 0 && compareBytes(scan.key, last) > 0) break;
      if (entries >= parameters.linkTurnEntries || bytes >= TURN_BYTES_MAX)
        return { after: scan.passed, bytes };
      bytes += scan.key.length + scan.valueLength;
      // Later entries may not be on disk yet, and the next check finds them.
      const isNew = scan.sequence > since && scan.sequence <= reached;
      if (isNew && this.#isOurs(kind, scan.key))
        offered.push(this.#offerOf(scan.key.slice(internalPrefixBytes(prefix)), scan.value));
      scan.next();
    }
    return { after: EMPTY_BYTES, bytes };
  }

  /** A fallback node does not offer the keys that it holds. */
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
    await store.whenAllCached(
      lacking.map((key) => this.#node.buckets.placeOf(bucket, key).internalKey),
    );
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

  /** Reads the current states, as many as fit into one message. */
  #read(keys: readonly Uint8Array[], from: number) {
    const { store, buckets, parameters } = this.#node;
    const bucket = buckets.get(this.#far.bucket);
    const states: { key: Uint8Array; record: Uint8Array }[] = [];
    let bytes = 0;
    let count = 0;
    while (from + count < keys.length && bytes < parameters.linkBatchBytes) {
      const key = keys[from + count]!;
      count++;
      const stored = store.get(this.#node.buckets.placeOf(bucket, key).internalKey);
      if (stored === undefined) continue;
      states.push({ key, record: stored.value.slice() });
      bytes += stored.value.length;
    }
    return { states, count };
  }

  /** Returns false if a state has to be sent again. A refused key is counted only once. */
  #count(states: readonly LinkedState[], outcomes: readonly LinkOutcome[]): boolean {
    let refused = 0;
    for (const [at, { key, record }] of states.entries()) {
      if (outcomes[at] !== "refused") this.counters.sent++;
      else if (!this.#refused.has(hex(key))) {
        refused++;
        if (this.#refused.size < this.#node.parameters.linkRefusedKeys && !this.#isDead(record))
          this.#refused.set(hex(key), key);
      }
    }
    this.counters.refused += refused;
    if (refused > 0)
      this.#node.warnings.warn("link_states_refused", { bucket: this.#far.bucket, refused });
    return !outcomes.includes("later");
  }
}
