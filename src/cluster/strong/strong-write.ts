/**
 * What a client's write makes of a strong key, at the node that leads it.
 *
 * Conditions are exact: the leader decides on what the key holds, and refuses only on what a majority shows, because
 * its own copy may have a version that nobody will ever be told of. A retry is recognised by the key's record,
 * or by its archive (`retry-archive.ts`), so whichever node leads by then gives the first answer.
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

/** How often a write is decided anew because what refused it was gone a moment later. */
const ROUNDS_MAX = 5;
/** Of writes with an `Idempotency-Key` that this node knows by heart: some ten thousand. */
const FIRSTS_BYTES_MAX = 2 * 1024 * 1024;
/** Of each, without its answer. */
const FIRST_BYTES = 200;

/** With the owners of its key. */
type StrongWrite = PendingWrite & LedKey;

/** What became of one decision. */
type Outcome =
  | { readonly kind: "stored"; readonly stored: Stored; readonly result: Uint8Array }
  /** The first attempt was written. */
  | { readonly kind: "repeated"; readonly stored: Stored; readonly first: Retry }
  /** A command has read, and changes nothing; what it read is made sure of. */
  | { readonly kind: "unchanged"; readonly stored: Stored | undefined; readonly result: Uint8Array }
  | { readonly kind: "refused" };

/** What has to happen before a write can be decided. */
type Obstacle =
  /** A majority has to be asked for its first attempt, once in each term. */
  | { readonly kind: "unknown"; readonly lead: Lead }
  /** The record has no room for another retry. */
  | { readonly kind: "full" }
  /** Other commands have used up this turn of the event loop. */
  | { readonly kind: "busy" };

/** What a majority had archived of a write when `lead` had begun. */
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
  /** Writes that are done, with the long answers for which a record has no room. */
  private readonly firsts = new SecondChanceCache<string, Retry>(FIRSTS_BYTES_MAX);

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

  /** This node leads the key, or takes the lead. */
  async write(write: StrongWrite): Promise<CoordinatedWrite> {
    const { deadlineMonoMs, request, place } = write;
    for (let round = 0; round < ROUNDS_MAX; round++) {
      const outcome = await this.madeSure(write, await this.decide(write));
      if (outcome.kind !== "refused") {
        this.learn(write, outcome);
        this.archiveIfDue(write, outcome.stored);
        return this.answer(write, outcome);
      }
      // A majority may show less than this node has stored in vain: the second look is decided on that, too.
      const certain =
        round === 0
          ? await this.reads.certain(place, deadlineMonoMs)
          : (await this.leader.settle(write))?.single;
      // Whether it has ended is settled, too: our clock has gone on, and others would still see it.
      const shown = this.stateOf(place, certain, 0);
      if (!this.exact.allows(write, shown)) throw preconditionFailed(shown);
      // Throws where the change does not fit what is there for certain, either.
      this.exact.changeOf(write, shown);
    }
    throw new HutchError(
      "unavailable",
      `Cannot decide on the condition: the key changed ${ROUNDS_MAX} times meanwhile`,
      { retry: request.idempotencyKey === "" ? "safe" : "safe-with-idempotency-key" },
    );
  }

  /**
   * A version that too few have taken is still the newest of our own copy. Where the next term finds it there, it is
   * written once more; where it finds something else, nobody knows what became of it.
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
      // None where what is there is of another type, or has no room for it.
      const made = attempt(HutchError, () => this.exact.changeOf(write, current));
      if (made === undefined) return { kind: "refused" };
      const { change, result } = made;
      if (change === undefined && held === undefined)
        return { kind: "unchanged", stored: undefined, result };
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
    this.firsts.set(key, first, FIRST_BYTES + first.answer.length);
  }

  /** In the background. Where it fails, the record keeps its retries and a later write tries again. */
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
    const known = this.firsts.get(hex(idempotencyKeyOf(place.internalKey, idempotencyKey)));
    // We may know an answer for which the key has no room any more.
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

/** The first attempt as it was. What has been replaced since is made anew, without the end that it had. */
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
    `${acks} of ${required} owners have the write for certain, within ${timeoutMs} ms`,
    { data: { required } },
  );
}
