/**
 * Applies a client's write to a strong key, at its leader.
 *
 * Conditional writes are an atomic compare-and-swap. The leader decides on the state of the key, but rejects a write
 * only on a state that a majority holds, because its own replica may have a version that is never committed. A retry is
 * recognised by the key's record or by its archive (`retry-archive.ts`), so any later leader returns the original
 * response.
 */
import { readU32 } from "../../base/byte-reader.ts";
import { EMPTY_BYTES, hex, utf8, utf8Text } from "../../base/bytes.ts";
import { attempt, HutchError, messageOf } from "../../base/errors.ts";
import { SecondChanceCache } from "../../base/second-chance.ts";
import { type Dotted, recordOf } from "../../causality/record.ts";
import { contextOf } from "../../causality/siblings.ts";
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
} from "../../causality/timeline.ts";
import {
  type WriteRequest,
  DEFAULT_BUCKET_PROPERTIES,
  DEFAULT_EXPIRY,
} from "../../quorum/operation.ts";
import type { KeyPlace } from "../buckets/bucket-properties.ts";
import { preconditionFailed } from "../../quorum/failed-condition.ts";
import { bodyDigest, idempotencyKeyOf, otherBody } from "../replica/idempotency.ts";
import type { KeyAnswer } from "../replica/key-state.ts";
import { payloadOf } from "../replica/write-decision.ts";
import type { CoordinatedWrite, PendingWrite } from "../request/pending-write.ts";
import type { Sessions } from "../request/sessions.ts";
import type { LocalNode } from "../node/local-node.ts";
import { ExactWrites, madeBy } from "../request/exact-write.ts";
import type { Lead, Leader, LedKey, Stored } from "./leader.ts";
import type { StrongReads } from "./strong-reads.ts";
import { encodedSingle } from "./strong-copy.ts";
import type { RetryArchive } from "./retry-archive.ts";

/** The maximum number of rounds for a write whose reason for rejection has disappeared a moment later. */
const ROUNDS_MAX = 5;
/** The memory for cached writes with an `Idempotency-Key`, which holds about ten thousand. */
const FIRST_ATTEMPTS_BYTES_MAX = 2 * 1024 * 1024;
/** The size of one cached write, without its response. */
const FIRST_BYTES = 200;

/** A pending write with the replicas of its key. */
type StrongWrite = PendingWrite & LedKey;

/** The outcome of one decision. */
type Outcome =
  | { readonly kind: "stored"; readonly stored: Stored; readonly result: Uint8Array }
  /** The write is a retry, and its first attempt was stored. */
  | { readonly kind: "repeated"; readonly stored: Stored; readonly first: Retry }
  /** A command has only read. The state that it read is confirmed. */
  | { readonly kind: "unchanged"; readonly stored: Stored | undefined; readonly result: Uint8Array }
  | { readonly kind: "refused" };

/** An obstacle that has to be cleared before a write can be decided. */
type Obstacle =
  /** A majority has to be asked for its first attempt, once in each term. */
  | { readonly kind: "unknown"; readonly lead: Lead }
  /** The record cannot hold another retry. */
  | { readonly kind: "full" }
  /** Other commands have used up this turn of the event loop. */
  | { readonly kind: "busy" };

/** The first attempt of a write, as a majority had archived it when `lead` began. */
interface Recalled {
  readonly lead: Lead;
  readonly first: Retry | undefined;
}

export class StrongWrites {
  private readonly node: LocalNode;
  private readonly sessions: Sessions;
  private readonly leader: Leader;
  private readonly reads: StrongReads;
  private readonly archive: RetryArchive;
  private readonly exact: ExactWrites;
  /** Committed writes, including the long responses that do not fit into a record. */
  private readonly firstAttempts = new SecondChanceCache<string, Retry>(FIRST_ATTEMPTS_BYTES_MAX);

  constructor(
    node: LocalNode,
    sessions: Sessions,
    leader: Leader,
    reads: StrongReads,
    archive: RetryArchive,
  ) {
    this.archive = archive;
    this.node = node;
    this.sessions = sessions;
    this.leader = leader;
    this.reads = reads;
    this.exact = new ExactWrites(node);
  }

  /** Runs the write as the leader of the key, and starts a term if necessary. */
  async write(write: StrongWrite): Promise<CoordinatedWrite> {
    const { deadlineMonoMs, request, place } = write;
    for (let round = 0; round < ROUNDS_MAX; round++) {
      const outcome = await this.madeSure(write, await this.decide(write));
      if (outcome.kind !== "refused") {
        this.learn(write, outcome);
        this.archiveIfDue(write, outcome.stored);
        return this.answer(write, outcome);
      }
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
    }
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
  private async madeSure(write: StrongWrite, outcome: Outcome): Promise<Outcome> {
    if (outcome.kind === "refused" || outcome.stored?.isDone !== false) return outcome;
    const { edition } = markOf(outcome.stored.single);
    const settled = await this.leader.settle(write).catch(() => undefined);
    const isOurs = settled !== undefined && markOf(settled.single).edition === edition;
    return isOurs ? { ...outcome, stored: settled } : outcome;
  }

  /** `Leader.lead` ends the loop at the deadline of the write. */
  private async decide(write: StrongWrite): Promise<Outcome> {
    const { archive, leader } = this;
    for (let recalled: Recalled | undefined; ;) {
      const outcome = await this.tryToDecide(write, recalled);
      if (outcome.kind === "full")
        await archive.archive(write, async () => (await leader.settle(write))?.single);
      else if (outcome.kind === "unknown") {
        const first = await archive.elsewhere(write, digestOfKey(write.request.idempotencyKey));
        recalled = { lead: outcome.lead, first };
      } else if (outcome.kind !== "busy") return outcome;
      while (this.node.mustYield(write.request)) await this.node.turnWork.next(write);
    }
  }

  private tryToDecide(
    write: StrongWrite,
    recalled: Recalled | undefined,
  ): Promise<Outcome | Obstacle> {
    const { archive, leader } = this;
    return leader.lead(write, (lead, held): Outcome | Obstacle | Promise<Outcome> => {
      if (this.node.mustYield(write.request)) return { kind: "busy" };
      const retries = held === undefined ? [] : archive.kept(write.place, held);
      if (held !== undefined && write.request.idempotencyKey !== "") {
        const first = this.firstOf(write, held, recalled?.first);
        if (first !== undefined)
          return leader
            .confirm(write, lead, held)
            .then((stored) => ({ kind: "repeated", stored, first }));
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
      if (change === undefined && held === undefined)
        return { kind: "unchanged", stored: undefined, result };
      if (change?.kind === "put") this.node.store.expectRoomFor("put");
      const storing =
        change === undefined
          ? leader.confirm(write, lead, held!)
          : leader.store(write, lead, this.exact.payloadOf(write, change, held), (counter) =>
              markFor(counter, write.request, change, retries),
            );
      return storing.then((stored) => ({
        kind: change === undefined ? "unchanged" : "stored",
        stored,
        result,
      }));
    });
  }

  private learn({ request, place }: PendingWrite, outcome: Outcome): void {
    if (request.idempotencyKey === "" || outcome.kind !== "stored" || !outcome.stored.isDone)
      return;
    const first = markOf(outcome.stored.single).retries.at(-1)!;
    const key = hex(idempotencyKeyOf(place.internalKey, request.idempotencyKey));
    this.firstAttempts.set(key, first, FIRST_BYTES + first.answer.length);
  }

  /** Runs in the background. After a failure the record keeps its retries, and a later write tries again. */
  private archiveIfDue(write: StrongWrite, stored: Stored | undefined): void {
    if (stored?.isDone !== true || !this.archive.isDue(stored.single)) return;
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
    return this.node.answers.strong(place, held, nowMs);
  }

  private answer(
    { request, place, sets }: StrongWrite,
    outcome: Exclude<Outcome, { kind: "refused" }>,
  ): CoordinatedWrite {
    const { stored } = outcome;
    const owners = sets[0]!.length;
    const acks = stored?.acks ?? 0;
    if (stored !== undefined && !stored.isDone) throw indeterminate(acks, owners, request);
    const shown =
      outcome.kind === "repeated"
        ? firstAnswer(stored!.single, outcome.first, request)
        : stored?.single;
    const state = this.stateOf(place, shown);
    const { sessions, node } = this;
    return {
      context: state.context,
      state,
      acks: { n: owners, ok: acks, primary: acks, hinted: 0, durable: acks },
      session: sessions.afterWrite(request.session, place, recordOf(shown)),
      isReplay: outcome.kind === "repeated",
      result: outcome.kind === "repeated" ? EMPTY_BYTES : outcome.result,
      record: shown === undefined ? EMPTY_BYTES : encodedSingle(shown),
      nowMs: node.nowMs(),
    };
  }
}

/** The value that the first attempt wrote. If it has been replaced since, it is reconstructed without its expiry. */
function firstAnswer(held: Dotted, { edition, answer }: Retry, request: WriteRequest): Dotted {
  const isPatch = request.kind === "patch";
  if (markOf(held).edition === edition || (isPatch && answer === "")) return held;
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
