/**
 * A client's read of an ordinary bucket. It is served synchronously from the local replica if that is enough, and
 * otherwise by a quorum read (`coordinate-get.ts`) that begins at the end of the turn.
 *
 * A response is sent only when its state is durable, so no client sees a value that a power loss could undo.
 */
import { CorruptionError, HutchError } from "../../../base/errors.ts";
import type { Stage } from "../../../base/concurrency/stages.ts";
import type { Waiter } from "../../../base/concurrency/waiter.ts";
import type { ReadRequest } from "../../../quorum/operation.ts";
import { ReadQuorum } from "../../../quorum/read-quorum.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import type { KeyAnswer } from "../../local/replica/key-state.ts";
import { readTimeout } from "../../peers/pacing/deadlines.ts";
import { unavailable } from "../request/errors.ts";
import { ReadOperation, type ReadOptions, type ReadOutcome } from "./coordinate-get.ts";
import type { Coordination } from "./coordination.ts";
import { SharedReads, type Reader } from "../request/shared-reads.ts";

type NodeParts = NodeWith<"clock" | "store" | "data" | "work" | "view">;

/** The pause before a read is retried. */
const AGAIN_MS = 100;

export class ClientReads {
  private readonly shared: Coordination;
  private readonly node: NodeParts;
  private readonly reading: Stage<ClientRead>;

  constructor(shared: Coordination) {
    this.shared = shared;
    this.node = shared.node;
    const hot = new SharedReads<ReadOutcome>(shared.node.clock);
    this.reading = shared.node.work.stages.define("read", (reads) => {
      for (const read of reads) hot.run(read);
    });
  }

  read(place: KeyPlace, request: ReadRequest): KeyAnswer | Promise<KeyAnswer> {
    if (!this.isAlone && !this.isEnough(place, request)) return this.readSeveral(place, request);
    const fetching = this.node.store.whenCached(place.internalKey);
    if (fetching === undefined) return this.readCached(place, request);
    return this.readFetched(fetching, place, request);
  }

  private async readFetched(
    fetching: Promise<void>,
    place: KeyPlace,
    request: ReadRequest,
  ): Promise<KeyAnswer> {
    const { clock } = this.node;
    const deadlineMonoMs = clock.monoMs() + request.timeoutMs;
    await this.node.work.inTime(fetching, request.timeoutMs);
    const timeoutMs = Math.max(1, Math.ceil(deadlineMonoMs - clock.monoMs()));
    return this.readCached(place, { ...request, timeoutMs });
  }

  /** Decides again, because the key may have moved to other replicas during a wait. */
  private readCached(place: KeyPlace, request: ReadRequest): KeyAnswer | Promise<KeyAnswer> {
    if (this.isAlone) return this.readHere(place, request, true);
    if (!this.isEnough(place, request)) return this.readSeveral(place, request);
    try {
      return this.readHere(place, request, false);
    } catch (thrown) {
      // If the local replica is damaged, the other replicas serve the read.
      if (!(thrown instanceof CorruptionError)) throw thrown;
      return this.readSeveral(place, request);
    }
  }

  private get isAlone(): boolean {
    const { view } = this.node;
    return view.isWhole && !view.isChanging;
  }

  /**
   * True if one response is enough, this node is a replica in the read layout, and there are no more replicas than the
   * request's `n`. A quorum of one is not enough for a key that is moving, because the read has to write it back.
   */
  private isEnough(place: KeyPlace, { consistency, session }: ReadRequest): boolean {
    const { view } = this.node;
    if (consistency.r !== 1 || session !== "" || !view.isServing(view.self)) return false;
    const isQuorum = consistency.n === 1 && consistency.level !== "ONE";
    if (isQuorum && view.isChanging && view.holdersOf(place).length > 1) return false;
    const owners = view.ownersOf(place);
    return owners.length <= consistency.n && owners.includes(view.self);
  }

  /**
   * Reads the local replica, synchronously if there is nothing to wait for.
   *
   * @param isOnly this node is the only replica, so the result stays valid until the key is written here
   */
  private readHere(
    place: KeyPlace,
    request: ReadRequest,
    isOnly: boolean,
  ): KeyAnswer | Promise<KeyAnswer> {
    const { store } = this.node;
    const { replica, stamps } = this.node.data;
    const stored = replica.read(place);
    if (stored === undefined) return this.answer(place, request, undefined);
    const durable = store.whenDurable(stored.sequence);
    if (durable !== undefined)
      return this.readWhen(durable, place, request, stored.value.slice(), isOnly);
    const answer = this.answer(place, request, stored.value);
    if (isOnly && holdsUntilWritten(answer))
      answer.freshness = stamps.freshnessOf(place.fingerprint);
    return answer;
  }

  /** Waits until `value` is durable, and reads again if the disk rejects it. */
  private async readWhen(
    durable: Promise<void>,
    place: KeyPlace,
    request: ReadRequest,
    value: Uint8Array,
    isOnly: boolean,
  ): Promise<KeyAnswer> {
    const { clock } = this.node;
    const { deadlines } = this.node.work;
    const { timeoutMs, waits } = request;
    const startedMs = clock.monoMs();
    const deadline = startedMs + timeoutMs;
    try {
      await deadlines.within(durable, deadline, () => readTimeout(timeoutMs));
    } catch (thrown) {
      if (!(thrown instanceof HutchError) || thrown.code !== "disk-full") throw thrown;
      return this.readHere(place, request, isOnly);
    } finally {
      waits?.waited("sync", clock.monoMs() - startedMs, "");
    }
    return this.answer(place, request, value);
  }

  private answer(place: KeyPlace, request: ReadRequest, value: Uint8Array | undefined): KeyAnswer {
    const quorum = new ReadQuorum(request.consistency, 1, 0);
    quorum.reply("primary");
    if (quorum.state !== "reached") throw unavailable("read", 1, request.consistency.r);
    const answer = this.node.data.answers.stored(place, value);
    answer.replies = quorum;
    answer.session = this.shared.sessions.afterRead(request.session, place, value);
    return answer;
  }

  private readSeveral(place: KeyPlace, request: ReadRequest): Promise<KeyAnswer> {
    return new Promise((resolve, reject) =>
      this.reading.add(new ClientRead(this.shared, place, request, { resolve, reject })),
    );
  }
}

/** A request that waits for a quorum read. */
class ClientRead implements Reader<ReadOutcome> {
  readonly place: KeyPlace;
  readonly options: ReadOptions;
  readonly #shared: Coordination;
  readonly #session: string;
  readonly #waiter: Waiter<KeyAnswer>;

  constructor(
    shared: Coordination,
    place: KeyPlace,
    request: ReadRequest,
    waiter: Waiter<KeyAnswer>,
  ) {
    const { timeoutMs, trace, waits } = request;
    const { consistency, isSatisfied } = shared.sessions.needs(place, request);
    const deadlineMonoMs = shared.node.clock.monoMs() + timeoutMs;
    this.place = place;
    const isForClient = true;
    this.options = {
      consistency,
      deadlineMonoMs,
      timeoutMs,
      isSatisfied,
      isForClient,
      trace,
      waits,
    };
    this.#shared = shared;
    this.#session = request.session;
    this.#waiter = waiter;
  }

  read(waiter: Waiter<ReadOutcome>): void {
    new RetriedRead(this.#shared, this, waiter).begin();
  }

  resolve({ value, readAtMs, replies, readRepair }: ReadOutcome): void {
    const { node, sessions } = this.#shared;
    let answer: KeyAnswer;
    try {
      answer = node.data.answers.stored(this.place, value, readAtMs);
      answer.session = sessions.afterRead(this.#session, this.place, value);
    } catch (thrown) {
      return this.reject(thrown);
    }
    answer.replies = replies;
    answer.readRepair = readRepair;
    this.#waiter.resolve(answer);
  }

  reject(thrown: unknown): void {
    this.#waiter.reject(thrown);
  }
}

/**
 * Retries a read that got too few responses while time is left. By then, a silent node may be known to be down, so that
 * a fallback node replaces it.
 */
class RetriedRead implements Waiter<ReadOutcome> {
  readonly #shared: Coordination;
  readonly #read: ClientRead;
  readonly #waiter: Waiter<ReadOutcome>;

  constructor(shared: Coordination, read: ClientRead, waiter: Waiter<ReadOutcome>) {
    this.#shared = shared;
    this.#read = read;
    this.#waiter = waiter;
  }

  begin(): void {
    new ReadOperation(this.#shared, this.#read.place, this.#read.options, this).begin();
  }

  resolve(outcome: ReadOutcome): void {
    this.#waiter.resolve(outcome);
  }

  reject(thrown: unknown): void {
    const { clock } = this.#shared.node;
    const isTimeout = thrown instanceof HutchError && thrown.code === "read-timeout";
    if (isTimeout && clock.monoMs() + AGAIN_MS < this.#read.options.deadlineMonoMs)
      clock.after(AGAIN_MS, () => this.begin());
    else this.#waiter.reject(thrown);
  }
}

/** True for one live value without an expiry, whose read result only a write can change. */
function holdsUntilWritten({ siblings, session }: KeyAnswer): boolean {
  const only = siblings.length === 1 ? siblings[0]! : undefined;
  return only !== undefined && !only.isDeleted && only.expiresAtMs === 0 && session === "";
}
