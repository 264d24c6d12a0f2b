/**
 * Cache-aside in one call: read the key, and on a miss compute its value and store it.
 *
 * Simultaneous calls of a key share one computation. A call joins the key's round before it reads, so it also shares a
 * computation that ends during its read. A round takes no more calls once its computation has ended, the client has
 * written the key, or it is `ROUND_MS_MAX` old. A call that may have other rights than the one that computes only waits
 * for that computation, and then reads the value itself.
 *
 * Invariant: a computed value replaces no write. Its condition protects the values of all clients. A delete leaves the
 * key absent, so the value is also dropped if its own client has written the key by the time of its turn.
 *
 * A condition needs a quorum. If there is none, and the call's level needs none, a second read takes its place. The
 * write of another client can then be replaced, as by any `put` at that level.
 */

import { withoutAdvice } from "../../base/text/repeat-advice.ts";
import { ifVersion } from "../wire/etags.ts";
import { utf8 } from "../../base/bytes.ts";
import { unlessAborted } from "../platform/platform.ts";
import { attempt, messageOf } from "../../base/errors.ts";
import { IS_WORKERD } from "../platform/web-platform.ts";
import { WAITING_CALLS_MAX } from "../transport/call-queue.ts";
import { outagesOf } from "../transport/outages.ts";
import { probeHealth } from "../transport/probe.ts";
import { sentKey } from "../values/arguments.ts";
import { type Codec, encodedBy } from "../values/codecs.ts";
import { encodeContent } from "../values/content-encoding.ts";
import { RequestError, isRefused } from "../values/errors.ts";
import { RECENT_COUNT_MAX } from "../values/recent-map.ts";
import type { Entry, GetOrSetOptions, WriteOptions, Written } from "../values/types.ts";
import { type RawEntry, factsOf, hasVersion } from "../wire/readings.ts";
import type { Calls, Computed, Round, Unwritten } from "./calls.ts";
import type { KeyWrites } from "./key-writes.ts";

/** A computation that hangs holds up only the calls of this time. */
const ROUND_MS_MAX = 10_000;
/** After so many computations that their callers have aborted, a call computes alone. */
const TAKEOVERS_MAX = 3;
/** While all nodes hang, a read gets this long to show that one is back. */
const HUNG_READ_MS_MAX = 50;
/** Beyond this, the oldest key is not stored. Workers drop calls without ending them, whose keys would stay. */
const KEYS_MAX = IS_WORKERD ? RECENT_COUNT_MAX : WAITING_CALLS_MAX;

type Compute<Input> = () => Input | undefined | Promise<Input | undefined>;

/** One key of a handle. */
export interface CachedKey<Value, Input> {
  readonly bucket: string;
  readonly key: string;
  readonly codec: Codec<Value, Input>;
  readonly writes: KeyWrites;
  read(options: GetOrSetOptions): RawEntry | Promise<RawEntry>;
  entryOf(raw: RawEntry): Promise<Entry<Value>>;
}

/** One call. Each decodes a value of its own, so a miss returns the same as a hit would. */
export class GetOrSet<Value, Input> {
  readonly #calls: Calls;
  readonly #target: CachedKey<Value, Input>;
  readonly #options: GetOrSetOptions;
  readonly #place: string;
  readonly #unwritten: Unwritten;
  /** `undefined` if the client's function for it has failed. */
  readonly #token: string | undefined;
  /** The response without a usable value. It is `undefined` if the store has failed, which is then not tried again. */
  #miss: RawEntry | undefined;

  constructor(calls: Calls, target: CachedKey<Value, Input>, options: GetOrSetOptions) {
    const { unwritten } = calls;
    this.#calls = calls;
    this.#target = target;
    this.#options = options;
    this.#token = attempt(RequestError, () => calls.transport.attempts.token);
    this.#place = `${target.bucket}/${target.key}`;
    this.#unwritten = unwritten.get(this.#place) ?? { userCount: 0 };
    unwritten.set(this.#place, this.#unwritten);
    if (unwritten.size > KEYS_MAX) unwritten.delete(unwritten.keys().next().value!);
  }

  run(compute: Compute<Input>): Promise<Value | undefined> {
    return this.#using(async () => {
      const round = this.#openRound();
      const hit = await this.#read(this.#options);
      if (hit) return hit.value;
      const isAlone = this.#hasBadKey || (this.#isApartFrom(round) && !this.#miss);
      let computed = await (isAlone ? this.#lead(compute) : this.#share(round, compute));
      if (!computed) {
        const stored = await this.#readAgain();
        if (stored) return stored.value;
        computed = await this.#lead(compute);
      }
      const { encoded, isOvertaken } = computed;
      const winner = isOvertaken && (await this.#readAgain());
      if (winner) return winner.value;
      if (encoded === undefined) return undefined;
      return this.#target.codec.decode(
        typeof encoded === "string" ? utf8(encoded) : encoded.slice(),
      );
    });
  }

  #isApartFrom({ computed, token }: Round): boolean {
    const { areApart, transport } = this.#calls;
    const hasOtherToken = computed !== undefined && token !== this.#token;
    return areApart || hasOtherToken || !transport.attempts.mayShare(this.#token);
  }

  /** Two such keys may have the same text, and so the same round. */
  get #hasBadKey(): boolean {
    return attempt(RequestError, () => sentKey(this.#target.key)) === undefined;
  }

  get #isUnwritten(): boolean {
    return this.#calls.unwritten.get(this.#place) === this.#unwritten;
  }

  async #using<Result>(work: () => Promise<Result>): Promise<Result> {
    this.#unwritten.userCount++;
    try {
      return await work();
    } finally {
      if (--this.#unwritten.userCount === 0 && this.#isUnwritten)
        this.#calls.unwritten.delete(this.#place);
    }
  }

  #openRound(): Round {
    const [{ round }, nowMs] = [this.#unwritten, this.#calls.platform.nowMs()];
    // A Worker's request must not wait for another one.
    const isOpen = !IS_WORKERD && round && !round.signal?.aborted && nowMs < round.untilMs;
    return isOpen ? round : (this.#unwritten.round = { untilMs: nowMs + ROUND_MS_MAX });
  }

  /** Of siblings that nothing resolves, the newest value counts. */
  async #read(
    options: GetOrSetOptions,
  ): Promise<{ readonly value: Value | undefined } | undefined> {
    try {
      this.#miss = await (this.#areAllHung()
        ? this.#readBriefly(options)
        : this.#target.read(options));
      const entry = await this.#target.entryOf(this.#miss);
      if (entry.kind === "siblings") return entry.siblings.find(({ value }) => value !== undefined);
      return entry.kind === "value" ? entry : undefined;
    } catch (thrown) {
      options.signal?.throwIfAborted();
      this.#report(thrown);
      if (thrown instanceof RequestError) this.#miss = undefined;
      return undefined;
    }
  }

  #readAgain(): Promise<{ readonly value: Value | undefined } | undefined> {
    return this.#read({ ...this.#options, maxStalenessMs: 0 });
  }

  /** A node that refuses connections may be restarting, and calls wait for that. */
  #areAllHung(): boolean {
    const { pool, platform } = this.#calls.transport.options;
    if (pool.hasFresh([])) return false;
    // Workers have no background for a probe.
    if (IS_WORKERD && pool.size > 1) return false;
    const node = pool.pick([], [], platform.nowMs());
    if (node.health.state !== "down" || outagesOf(platform).get(node.url)) return false;
    if (!node.health.takeTrial(platform.nowMs())) return true;
    if (!IS_WORKERD) void probeHealth(platform, pool, node);
    return !IS_WORKERD;
  }

  /** The read is aborted, because a timeout would count against a distant node that has just recovered. */
  async #readBriefly(options: GetOrSetOptions): Promise<RawEntry> {
    const controller = new AbortController();
    const detail = `Cannot read "${this.#target.key}": no node has responded since an earlier call failed`;
    const cancel = this.#calls.platform.alarm(HUNG_READ_MS_MAX, () =>
      controller.abort(new RequestError("node-unreachable", detail, { retry: "safe" })),
    );
    try {
      options.signal?.throwIfAborted();
      return await this.#target.read({ ...options, signal: controller.signal });
    } finally {
      cancel();
    }
  }

  /**
   * A computation may use the signal of its caller, whose abort must not fail the other calls. Returns `undefined` if
   * this call may not see the outcome of another one.
   *
   * An `AbortError` may come from a signal that the caller has not passed, or from the loader's own timeout. So the
   * first one is taken for an abort, and the second for the loader's failure.
   */
  async #share(
    round: Round,
    compute: Compute<Input>,
    takeoverCount: number = 0,
    hasPresumedAbort: boolean = false,
  ): Promise<Computed | undefined> {
    if (!round.computed) return this.#lead(compute, round);
    const [{ signal }, areApart] = [this.#options, this.#isApartFrom(round)];
    try {
      const computed = await unlessAborted(round.computed, signal);
      return areApart ? undefined : computed;
    } catch (thrown) {
      signal?.throwIfAborted();
      const isUnsignalled = !round.signal?.aborted;
      if (
        isUnsignalled &&
        (hasPresumedAbort || (thrown as Error | undefined)?.name !== "AbortError")
      ) {
        if (areApart) return undefined;
        throw thrown;
      }
      if (takeoverCount === TAKEOVERS_MAX) return this.#lead(compute);
      return this.#share(
        this.#openRound(),
        compute,
        takeoverCount + 1,
        hasPresumedAbort || isUnsignalled,
      );
    }
  }

  /** Computes for a round, by default one that no other call can join. */
  #lead(compute: Compute<Input>, round: Round = { untilMs: -Infinity }): Promise<Computed> {
    round.signal = this.#options.signal;
    round.token = this.#token;
    round.computed = this.#using(() => this.#compute(compute)).finally(
      () => (round.untilMs = -Infinity),
    );
    return unlessAborted(round.computed, round.signal);
  }

  async #compute(compute: Compute<Input>): Promise<Computed> {
    const value = await compute();
    if (value === undefined) return {};
    const encoded = await encodedBy(this.#target.codec, value);
    try {
      return { encoded, isOvertaken: !!this.#miss && !(await this.#store(encoded, this.#miss)) };
    } catch (thrown) {
      if (!isRefused(thrown)) this.#report(thrown);
      return { encoded, isOvertaken: isRefused(thrown) };
    }
  }

  /** Returns false if the key has been written since the miss. */
  #store(encoded: Uint8Array | string, miss: RawEntry): Promise<boolean> {
    const { key, writes } = this.#target;
    // Other callers wait for this write, so no signal ends it. With a context, it could be a sibling of a delete.
    const write = { ...this.#options, context: "", signal: undefined };
    return this.#calls.order.run([this.#place], false, async (turn) => {
      const body = await encodeContent(encoded, write.contentEncoding);
      await this.#calls.reached(turn, write);
      if (!this.#isUnwritten) return false;
      const send = (more: WriteOptions): Promise<Written> =>
        writes.send(key, { ...write, ...more }, body, turn);
      const [{ etag }, context] = [factsOf(miss.headers), replacedBy(miss)];
      // A value that cannot be decoded is replaced.
      const condition =
        miss.kind === "value"
          ? ifVersion({ key, etag, context }, miss.headers.has("X-Fencing-Token"))
          : { ifNoneMatch: "*" };
      const conditional = { ...condition, hasFallback: isOfMinority(miss) };
      let written: Written;
      try {
        written = await send(conditional);
      } catch (thrown) {
        const lacksQuorum = thrown instanceof RequestError && thrown.code === "unavailable";
        if (!conditional.hasFallback || !lacksQuorum) throw thrown;
        const current = await this.#target.read({ ...write, maxStalenessMs: 0 });
        const isSame = etag !== "" && factsOf(current.headers).etag === etag;
        if (current.kind !== "absent" && !isSame) return false;
        await send({ context: replacedBy(current) });
        return true;
      }
      // With `blindPut: "sibling"`, only a context replaces the tombstone that was read.
      if (written.siblingCount > 1 && context !== "")
        await send({ context, ...ifVersion(written) });
      return true;
    });
  }

  #report(error: unknown): void {
    const { onError } = this.#options;
    if (onError) return onError(withoutAdvice(error));
    const reason = error instanceof RequestError ? error.code : messageOf(error);
    this.#calls.platform.warn?.(
      `getOrSet in bucket "${this.#target.bucket}" went on without the store: ${reason}`,
    );
  }
}

/** The context of a read that has found a version. Any other would keep a concurrent fill as a sibling. */
function replacedBy(raw: RawEntry): string {
  return hasVersion(raw) ? factsOf(raw.headers).context : "";
}

/** Whether the level of a read has let a minority of the replicas respond. That level may be the bucket's default. */
function isOfMinority({ headers }: RawEntry): boolean {
  const [, n, ok] = /n=(\d+), ok=(\d+)/.exec(headers.get("X-Replies") ?? "") ?? [];
  // The leader of a strong key may respond alone.
  return 2 * Number(ok) <= Number(n) && !headers.has("X-Fencing-Token");
}
