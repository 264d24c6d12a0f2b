/**
 * The keys as Redis clients see them. They differ from `KeyRequests` in three ways:
 *
 *   - A write first has the kind of its bucket decided (`bucket-changes/automatic-kind.ts`).
 *   - A command that meets a change of kind waits for it, because Redis clients do not retry.
 *   - A write may carry the commands of several clients, and looks for each after a stall (`redis/attendance.ts`).
 */
import { assert } from "../../../base/assert.ts";
import type {
  ListPage,
  ListRequest,
  ReadRequest,
  ReadResult,
  WriteRequest,
  WriteResult,
} from "../../../quorum/operation.ts";
import { strictDefault } from "../../../quorum/parse-consistency.ts";
import { Attendance } from "../../../redis/attendance.ts";
import type { CommandStore } from "../../../redis/bucket-commands.ts";
import { refuseImpossibleWrite } from "../../keys/request/impossible-write.ts";
import { isKindChanging, kindIsChanging } from "../../local/buckets/bucket-fences.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { runCommand } from "../../local/replica/command-write.ts";
import { KeyAnswer } from "../../local/replica/key-state.ts";
import type { AutomaticKind } from "../../whole-buckets/bucket-changes/automatic-kind.ts";
import type { BucketRequests } from "./bucket-requests.ts";
import type { KeyRequests } from "./key-requests.ts";
import type { LateWrites } from "./late-writes.ts";
import type { ListingRequests } from "./listing-requests.ts";
import { type MissingBuckets, NO_ACKS } from "./missing-buckets.ts";

/** The pauses of a command that waits for a change of kind. Each is twice the one before. */
const PAUSE_MS = { first: 2, longest: 64 };

interface Parts {
  readonly keys: KeyRequests;
  readonly listings: ListingRequests;
  readonly buckets: BucketRequests;
  readonly missing: MissingBuckets;
  readonly automaticKind: AutomaticKind;
  readonly lateWrites: LateWrites;
}

export class RedisDatabases implements CommandStore {
  readonly keys: CommandStore["keys"] = this;
  readonly listings: CommandStore["listings"] = this;
  readonly buckets: BucketRequests;
  readonly lateWrites: LateWrites;
  readonly #automatic: AutomaticKind;
  readonly #missing: MissingBuckets;
  readonly #node: LocalNode;
  readonly #keys: KeyRequests;
  readonly #listings: ListingRequests;

  constructor(node: LocalNode, parts: Parts) {
    const { keys, listings, buckets, missing, automaticKind, lateWrites } = parts;
    this.#missing = missing;
    this.#node = node;
    this.#keys = keys;
    this.#listings = listings;
    this.buckets = buckets;
    this.lateWrites = lateWrites;
    this.#automatic = automaticKind;
  }

  effectiveN(bucket: string): number {
    return this.#keys.effectiveN(bucket);
  }

  storedBytes(bucket: string, key: Uint8Array): number {
    return this.#keys.storedBytes(bucket, key);
  }

  needsNoDelete(bucket: string, key: Uint8Array): boolean {
    return this.#keys.needsNoDelete(bucket, key);
  }

  list(bucket: string, request: ListRequest): Promise<ListPage> {
    const { requestTimeoutMs } = this.#node.config;
    return this.#pastChange(bucket, requestTimeoutMs, () => this.#listings.list(bucket, request));
  }

  read(bucket: string, key: Uint8Array, request: ReadRequest): ReadResult | Promise<ReadResult> {
    const { buckets } = this.#node;
    if (!buckets.fences.has(bucket) && this.#automatic.isDecided(bucket))
      return this.#keys.read(bucket, key, request);
    return this.#pastChange(bucket, request.timeoutMs, () =>
      this.#readOfOneKind(bucket, key, request),
    );
  }

  /** An ordinary read that overlaps the change could show a strong write that is not committed. */
  async #readOfOneKind(name: string, key: Uint8Array, request: ReadRequest): Promise<ReadResult> {
    const { buckets } = this.#node;
    const { kind } = buckets.served(name);
    const result = await this.#keys.read(name, key, this.#forKind(name, request));
    buckets.fences.expectReadable(name);
    if (buckets.served(name).kind !== kind) throw kindIsChanging(name);
    return result;
  }

  write(
    bucket: string,
    key: Uint8Array,
    request: WriteRequest,
    senders: readonly Attendance[] = [],
  ): Promise<WriteResult> {
    const patiently = (): Promise<WriteResult> =>
      this.#pastChange(bucket, request.timeoutMs, (deadlineMonoMs) =>
        this.#writeOnceDecided(bucket, key, request, senders, deadlineMonoMs),
      );
    if (!this.#isReady(bucket, request)) return patiently();
    const write = (): Promise<WriteResult> =>
      new Promise((resolve, reject) =>
        this.#keys.writes.write(bucket, key, request, {
          resolve,
          reject: (thrown) => (isKindChanging(thrown) ? resolve(patiently()) : reject(thrown)),
        }),
      );
    return Attendance.write(this.lateWrites, senders, write);
  }

  #isReady(bucket: string, { needsBucket }: WriteRequest): boolean {
    if (needsBucket === true && !this.#missing.existsHere(bucket)) return false;
    return this.#automatic.isDecided(bucket);
  }

  async #writeOnceDecided(
    bucket: string,
    key: Uint8Array,
    request: WriteRequest,
    senders: readonly Attendance[],
    deadlineMonoMs: number,
  ): Promise<WriteResult> {
    if (!this.#isReady(bucket, request)) {
      const unchanged = await this.#tryOut(bucket, key, this.#forKind(bucket, request));
      if (unchanged !== undefined) return unchanged;
      if (request.needsBucket === true) await this.#missing.expect(bucket);
      await this.#automatic.decide(bucket, deadlineMonoMs);
    }
    return Attendance.write(this.lateWrites, senders, () =>
      this.#keys.write(bucket, key, this.#forKind(bucket, request)),
    );
  }

  /**
   * A command that is refused or stores nothing needs no bucket, and changes no kind. So it runs on a read of its key
   * first, and if it leaves that as it is, the read is all that it needs.
   */
  async #tryOut(
    bucket: string,
    key: Uint8Array,
    request: WriteRequest,
  ): Promise<WriteResult | undefined> {
    const node = this.#node;
    const { properties } = node.buckets.served(bucket);
    refuseImpossibleWrite(properties, request, node.config.isDurable);
    if (request.condition.kind !== "command") return undefined;
    const state = await this.#readOfOneKind(bucket, key, request);
    assert(state instanceof KeyAnswer, "a read of an ordinary bucket gives the state of its key");
    while (node.work.mustYield(request)) await node.work.turnWork.next(request);
    const [nowMs, seed] = [node.nowMs(), `${node.tick()}`];
    const { change, result } = runCommand(
      request,
      state,
      properties,
      nowMs,
      seed,
      node.work.turnWork,
    );
    if (change !== undefined) return undefined;
    return { context: state.context, state, acks: NO_ACKS, session: "", isReplay: false, result };
  }

  #forKind<Request extends ReadRequest>(bucket: string, request: Request): Request {
    const { kind } = this.#node.buckets.served(bucket);
    return { ...request, consistency: strictDefault(kind, this.effectiveN(bucket)) };
  }

  /** Repeats `attempt` while a change of kind refuses it, on this node or on one that learns the outcome later. */
  async #pastChange<Result>(
    bucket: string,
    timeoutMs: number,
    attempt: (deadlineMonoMs: number) => Promise<Result>,
  ): Promise<Result> {
    const { clock, buckets } = this.#node;
    const deadlineMonoMs = clock.monoMs() + timeoutMs;
    for (let pauseMs = PAUSE_MS.first; ; pauseMs = Math.min(2 * pauseMs, PAUSE_MS.longest)) {
      try {
        return await attempt(deadlineMonoMs);
      } catch (thrown) {
        const isOver =
          clock.monoMs() + pauseMs >= deadlineMonoMs || buckets.fences.isInDoubt(bucket);
        if (!isKindChanging(thrown) || isOver) throw thrown;
      }
      await clock.sleep(pauseMs);
    }
  }
}
