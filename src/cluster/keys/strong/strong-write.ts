/**
 * The rules by which a leader applies a client's write to a strong key. `leader-write.ts` takes a write through them.
 *
 * Conditional writes are an atomic compare-and-swap. The leader decides on the state of the key, but rejects a write
 * only on a state that a majority holds, because its own replica may have a version that is never committed. A retry is
 * recognised by the key's record or by its archive (`retry-archive.ts`), so any later leader returns the original
 * response.
 */
import { readU32 } from "../../../base/encoding/byte-reader.ts";
import { EMPTY_BYTES, hex, utf8, utf8Text } from "../../../base/bytes.ts";
import { attempt, HutchError, messageOf } from "../../../base/errors.ts";
import { SecondChanceCache } from "../../../base/collections/second-chance.ts";
import { type Dotted, recordOf } from "../../../causality/record.ts";
import { contextOf } from "../../../causality/siblings.ts";
import {
  type Mark,
  LONG_ANSWERS_BYTES_MAX,
  NOTHING_LEFT,
  RETRIES_MAX,
  RETRIES_MIN,
  type Retry,
  digestOfKey,
  markOf,
  withRetry,
} from "../../../causality/timeline.ts";
import {
  type WriteRequest,
  DEFAULT_BUCKET_PROPERTIES,
  DEFAULT_EXPIRY,
  ttlOfTouch,
} from "../../../quorum/operation.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import { preconditionFailed } from "../../../quorum/failed-condition.ts";
import { bodyDigest, idempotencyKeyOf, otherBody } from "../../local/replica/idempotency.ts";
import type { KeyAnswer } from "../../local/replica/key-state.ts";
import { payloadOf } from "../../local/replica/write-decision.ts";
import type { CoordinatedWrite, PendingWrite } from "../request/pending-write.ts";
import type { Sessions } from "../request/sessions.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { expectRestorable } from "../../local/replica/record-room.ts";
import { ExactWrites, madeBy } from "../request/exact-write.ts";
import type { Basis, Lead, Leader, LedKey, Proposal, Stored } from "./leader.ts";
import { isOverdue, notDecidedInTime } from "./leader-route.ts";
import type { StrongOwners } from "./owners.ts";
import type { StrongReads } from "./strong-reads.ts";
import { type StrongCopy, encodedSingle } from "./strong-copy.ts";
import type { RetryArchive } from "./retry-archive.ts";

type NodeParts = NodeWith<"clock" | "logger" | "store" | "data" | "work" | "ports" | "nowMs">;

/** The maximum number of rounds for a write whose reason for rejection has disappeared a moment later. */
const ROUNDS_MAX = 5;
/** The memory for cached writes with an `Idempotency-Key`, which holds about ten thousand. */
const FIRST_ATTEMPTS_BYTES_MAX = 2 * 1024 * 1024;
/** The size of one cached write, without its response. */
const FIRST_BYTES = 200;

/** A pending write with the replicas of its key. */
export type StrongWrite = PendingWrite & LedKey;

/** A decision on which the response rests, once its proposal is committed. */
export type Decided =
  | { readonly kind: "stored"; readonly proposal: Proposal; readonly result: Uint8Array }
  /** The write is a retry, and its first attempt was stored. */
  | { readonly kind: "repeated"; readonly proposal: Proposal; readonly first: Retry }
  /** A command has only read, or a touch has extended the expiry. The value is confirmed with its edition. */
  | {
      readonly kind: "unchanged";
      readonly proposal: Proposal | undefined;
      readonly result: Uint8Array;
    };

/** An obstacle that has to be cleared before a write can be decided. */
export type Obstacle =
  /** The leader's state does not allow the write, but that state may never be committed. */
  | { readonly kind: "refused" }
  /** A majority has to be asked for its first attempt, once in each term. */
  | { readonly kind: "unknown"; readonly lead: Lead }
  /** The record cannot hold another retry. */
  | { readonly kind: "full" }
  /** Other commands have used up this turn of the event loop. */
  | { readonly kind: "busy" };

/** The first attempt of a write, as a majority had archived it when `lead` began. */
export interface Recalled {
  readonly lead: Lead;
  readonly first: Retry | undefined;
}

export class StrongWrites {
  readonly copies: StrongCopy;
  readonly owners: StrongOwners;
  readonly leader: Leader;
  private readonly node: NodeParts;
  private readonly sessions: Sessions;
  private readonly reads: StrongReads;
  private readonly archive: RetryArchive;
  private readonly exact: ExactWrites;
  /** Committed writes, including the long responses that do not fit into a record. */
  private readonly firstAttempts = new SecondChanceCache<string, Retry>(FIRST_ATTEMPTS_BYTES_MAX);

  constructor(
    copies: StrongCopy,
    owners: StrongOwners,
    sessions: Sessions,
    leader: Leader,
    reads: StrongReads,
    archive: RetryArchive,
  ) {
    this.archive = archive;
    this.copies = copies;
    this.owners = owners;
    this.node = copies.node;
    this.sessions = sessions;
    this.leader = leader;
    this.reads = reads;
    this.exact = new ExactWrites(copies.node);
  }

  /** The record determines which archive entries a write looks up. */
  whenRetriesCached(
    { place, request }: PendingWrite,
    held: Dotted | undefined,
  ): Promise<void> | undefined {
    const digest = request.idempotencyKey === "" ? undefined : digestOfKey(request.idempotencyKey);
    return held && this.archive.whenCached(place, held, digest);
  }

  /** Evaluates the write, and proposes the version that it makes or confirms. */
  decide(write: StrongWrite, basis: Basis, recalled: Recalled | undefined): Decided | Obstacle {
    const { archive, leader } = this;
    const { lead, held } = basis;
    if (isOverdue(this.node.clock, write)) throw notDecidedInTime();
    if (this.node.work.mustYield(write.request)) return { kind: "busy" };
    if (write.request.kind === "touch")
      return {
        kind: "unchanged",
        proposal: held && leader.confirm(basis, held, ttlOfTouch(write.request)),
        result: EMPTY_BYTES,
      };
    const retries = held === undefined ? [] : archive.kept(write.place, held);
    if (held !== undefined && write.request.idempotencyKey !== "") {
      const first = this.firstOf(write, held, recalled?.first);
      if (first !== undefined)
        return { kind: "repeated", proposal: leader.confirm(basis, held), first };
      if (recalled?.lead !== lead && archive.mayLack(write, lead, held))
        return { kind: "unknown", lead };
      if (retries.length >= RETRIES_MAX) return { kind: "full" };
    }
    const current = this.stateOf(write.place, held);
    if (!this.exact.allows(write, current)) return { kind: "refused" };
    // `undefined` if the stored value has another type, or the result would be too large.
    const made = attempt(HutchError, () => this.exact.changeOf(write, current));
    if (made === undefined) return { kind: "refused" };
    const { change, result } = made;
    if (change === undefined)
      return { kind: "unchanged", proposal: held && leader.confirm(basis, held), result };
    if (change.kind === "put") this.node.store.expectRoomFor("put");
    // A restore has shown that its value fits.
    if (write.savedHlc === undefined && change.value.length > (held?.payload.value.length ?? 0))
      expectRestorable(this.node.ports.memory, change.value.length, 1);
    const proposal = leader.propose(basis, this.exact.payloadOf(write, change, held), (counter) =>
      markFor(counter, write.request, change, retries),
    );
    return { kind: "stored", proposal, result };
  }

  /** Clears the obstacle `full`. */
  makeRoomForRetry(write: StrongWrite): Promise<void> {
    return this.archive.archive(write, async () => (await this.leader.settle(write))?.single);
  }

  /** Clears the obstacle `unknown`. */
  async recall(write: StrongWrite, lead: Lead): Promise<Recalled> {
    const first = await this.archive.elsewhere(write, digestOfKey(write.request.idempotencyKey));
    return { lead, first };
  }

  /**
   * Clears the obstacle `refused`, or throws the reason why the committed state refuses the write too.
   *
   * @param round the number of earlier refusals of this write
   */
  async expectAllowed(write: StrongWrite, round: number): Promise<void> {
    const { deadlineMonoMs, request, place } = write;
    // This node may hold an uncommitted version that a majority lacks, so later rounds commit that version first.
    const certain =
      round === 0
        ? await this.reads.certain(place, deadlineMonoMs)
        : (await this.leader.settle(write))?.single;
    // Expiry is already decided. It is not evaluated again, because other nodes would still see the value.
    const shown = this.stateOf(place, certain, 0);
    if (!this.exact.allows(write, shown)) throw preconditionFailed(shown);
    // Throws if the change does not fit the committed state either.
    this.exact.changeOf(write, shown);
    if (round + 1 < ROUNDS_MAX) return;
    throw new HutchError(
      "unavailable",
      `Cannot decide on the condition: the key changed ${ROUNDS_MAX} times meanwhile`,
      { retry: request.idempotencyKey === "" ? "safe" : "safe-with-idempotency-key" },
    );
  }

  /**
   * An uncommitted version is still the newest one at this replica. If the next term finds it, it is written again. If
   * that term finds another version, the outcome of the write is unknown.
   */
  async madeSure(write: StrongWrite, stored: Stored): Promise<Stored> {
    const { edition } = markOf(stored.single);
    const settled = await this.leader.settle(write).catch(() => undefined);
    // The same edition with an earlier expiry has not got the touch.
    const isOurs =
      settled !== undefined &&
      markOf(settled.single).edition === edition &&
      settled.single.payload.expiresAtMs >= stored.single.payload.expiresAtMs;
    return isOurs ? settled : stored;
  }

  /** Returns the response. Throws `write-indeterminate` unless `stored` is committed. */
  finish(write: StrongWrite, decided: Decided, stored: Stored | undefined): CoordinatedWrite {
    if (stored !== undefined) {
      if (!stored.isDone) throw indeterminate(stored.acks, write.sets[0]!.length, write.request);
      if (decided.kind === "stored") this.learn(write, stored);
      this.archiveIfDue(write, stored);
    }
    return this.answer(write, decided, stored);
  }

  private learn({ request, place }: PendingWrite, { single }: Stored): void {
    if (request.idempotencyKey === "") return;
    const first = markOf(single).retries.at(-1)!;
    const key = hex(idempotencyKeyOf(place.internalKey, request.idempotencyKey));
    this.firstAttempts.set(key, first, FIRST_BYTES + first.answer.length);
  }

  /** Runs in the background. After a failure the record keeps its retries, and a later write tries again. */
  private archiveIfDue(write: StrongWrite, stored: Stored): void {
    if (!this.archive.isDue(stored.single)) return;
    const { logger } = this.node;
    this.archive
      .archive(write, async () => stored.single)
      .catch((thrown: unknown) =>
        logger.debug("retries_not_archived", { reason: messageOf(thrown) }),
      );
  }

  private firstOf(
    { request, place }: PendingWrite,
    held: Dotted,
    recalled: Retry | undefined,
  ): Retry | undefined {
    const { idempotencyKey } = request;
    const key = digestOfKey(idempotencyKey);
    const { retries } = markOf(held);
    const kept =
      retries.find((retry) => retry.key === key) ??
      recalled ??
      (retries.length < RETRIES_MIN ? undefined : this.archive.here(place, key));
    const known = this.firstAttempts.get(hex(idempotencyKeyOf(place.internalKey, idempotencyKey)));
    // The cache may still have a response that no longer fits into the record.
    const first = kept === undefined || kept.edition === known?.edition ? known : kept;
    if (first === undefined || first.body === digestOfBody(request)) return first;
    throw otherBody();
  }

  /** The key as a client sees it, by this node's clock unless `nowMs` says otherwise. */
  private stateOf(place: KeyPlace, held: Dotted | undefined, nowMs = this.node.nowMs()): KeyAnswer {
    return this.node.data.answers.strong(place, held, nowMs);
  }

  private answer(
    { request, place, sets }: StrongWrite,
    decided: Decided,
    stored: Stored | undefined,
  ): CoordinatedWrite {
    const owners = sets[0]!.length;
    const acks = stored?.acks ?? 0;
    const isReplay = decided.kind === "repeated";
    const shown = isReplay ? firstAnswer(stored!.single, decided.first, request) : stored?.single;
    const state = this.stateOf(place, shown);
    const record = isReplay ? encodedSingle(shown!) : (stored?.record ?? EMPTY_BYTES);
    const { sessions, node } = this;
    return {
      context: state.context,
      state,
      acks: { n: owners, ok: acks, primary: acks, hinted: 0, durable: acks },
      session: sessions.afterWrite(request.session, place, recordOf(shown)),
      isReplay,
      result: isReplay ? EMPTY_BYTES : decided.result,
      // The sender of a command needs its result, and not the whole value.
      record: request.condition.kind === "command" ? EMPTY_BYTES : record,
      nowMs: node.nowMs(),
    };
  }
}

/** The value that the first attempt wrote. If it has been replaced or has expired, it is rebuilt without its expiry. */
function firstAnswer(held: Dotted, { edition, answer }: Retry, request: WriteRequest): Dotted {
  const isPatch = request.kind === "patch";
  const isHeld = markOf(held).edition === edition && !held.payload.isTombstone;
  if (isHeld || (isPatch && answer === "")) return held;
  const value = answer === NOTHING_LEFT ? undefined : utf8(answer);
  const made = { ...(isPatch ? madeBy(request, value) : request), expiry: DEFAULT_EXPIRY };
  const { actor, payload } = held;
  const before = { properties: DEFAULT_BUCKET_PROPERTIES, nowMs: 0 };
  const told = payloadOf([], contextOf([]), made, before, payload.hlc);
  return { actor, counter: edition, payload: told };
}

const digestOfBody = (request: WriteRequest): number => readU32(bodyDigest(request), 0);

function markFor(
  counter: number,
  request: WriteRequest,
  change: WriteRequest,
  retries: readonly Retry[],
): Mark {
  if (request.idempotencyKey === "") return { edition: counter, retries };
  const key = digestOfKey(request.idempotencyKey);
  const answer = request.kind === "patch" ? answerOf(change) : "";
  const retry = { key, body: digestOfBody(request), edition: counter, answer };
  return { edition: counter, retries: withRetry(retries, retry) };
}

function answerOf({ kind, value }: WriteRequest): string {
  if (kind === "delete") return NOTHING_LEFT;
  return value.length <= LONG_ANSWERS_BYTES_MAX ? (utf8Text(value) ?? "") : "";
}

function indeterminate(acks: number, owners: number, { timeoutMs }: WriteRequest): HutchError {
  const required = (owners >> 1) + 1;
  return new HutchError(
    "write-indeterminate",
    `${acks} of ${required} replicas acknowledged the write within ${timeoutMs} ms`,
    { data: { required } },
  );
}
