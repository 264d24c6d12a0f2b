/**
 * Runs one pass of a deletion by prefix, from its cursor on: the first of a `running` job, or the late one of a
 * `waiting` job.
 *
 *   list a page of keys -> for each key: read at a quorum, delete what was read -> save the cursor -> next page
 *
 * Most keys share their messages with others (`paged-deletes.ts`), at the pace of the replicas. The rest take the
 * requests of a client, at a limited rate.
 *
 * Invariants:
 * - The cursor passes a key only when a quorum has acknowledged its deletion, or it is counted as kept or failed.
 * - A key with a value that is newer than the job is kept. The deletion carries the context and the ETag of the read,
 *   so it does not replace a write that comes between the two.
 * - Pages include deleted keys. A deletion that a crash has interrupted may have reached one replica only, and the
 *   read after the restart completes it by read repair.
 * - A job is `done` only if every page was complete, no key has failed, and no hint could hide a key.
 * - A pass never outlasts a read-only period of its bucket, in which an operator may restore the keys.
 * - The late pass deletes no key that was written, imported or restored after the job began (`late-pass.ts`).
 */
import { assert } from "../../../base/assert.ts";
import { EMPTY_BYTES, concatBytes } from "../../../base/bytes.ts";
import { HutchError, messageOf } from "../../../base/errors.ts";
import { Semaphore } from "../../../base/concurrency/semaphore.ts";
import { wallMsOfHlc } from "../../../causality/hlc.ts";
import { isLive } from "../../../causality/restore-plan.ts";
import type { Consistency } from "../../../quorum/consistency.ts";
import { type ReadResult, type Sibling, emptyWrite } from "../../../quorum/operation.ts";
import { strictDefault } from "../../../quorum/parse-consistency.ts";
import {
  DELETED_KEYS_PER_SECOND,
  DELETION_ATTEMPTS_MAX,
  DELETION_FAILED_KEYS_MAX,
  DELETION_HINT_CHECKS_MAX,
  DELETION_SAMPLE_KEYS,
  type PrefixDeletion,
} from "../../../administration/prefix-deletion.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { newestTick } from "../../local/replica/replica-rules.ts";
import { forEachConcurrently } from "../../peers/pacing/for-each-concurrently.ts";
import type { Pace } from "../../peers/pacing/pace.ts";
import { isExpected } from "../../peers/topics.ts";
import type { KeyOperations } from "./key-operations.ts";
import {
  type DeletionTable,
  KEYS_MAY_REMAIN,
  LOST_STATE,
  PROBLEM_CHARACTERS_MAX,
} from "./deletion-table.ts";
import type { PagedDeletes } from "./paged-deletes.ts";
import { LatePass } from "./late-pass.ts";
import { type HintHolder, hintHolders } from "./undelivered-hints.ts";
import { Turns } from "../../../base/concurrency/turns.ts";
import type { BucketExchange } from "../../local/node/bucket-exchange.ts";
import type { ImportMarks } from "../../local/node/import-marks.ts";

const SINGLE_KEYS_IN_FLIGHT_MAX = 32;
const KEY_TIMEOUT_MS = 2000;
/** The pauses between all attempts add up to a minute and a half, which outlasts the restart of a replica. */
const PAUSE_MS_MIN = 250;
const PAUSE_MS_MAX = 30_000;
const ZERO = new Uint8Array([0]);

/** What the runs of one node share. */
export interface RunParts {
  readonly node: LocalNode;
  readonly requests: KeyOperations;
  readonly paged: PagedDeletes;
  readonly table: DeletionTable;
  readonly pace: Pace;
  readonly exchange: BucketExchange;
  readonly marks: ImportMarks;
}

const OLD_KEYS = "Keys that are older than the deletion have appeared since its first pass";

/** The effect of each interruption on the job. `stop` leaves it to the next start of the node. */
const ENDINGS = {
  stop: {},
  cancel: { state: "cancelled" },
  "lost-state": { state: "failed", problem: LOST_STATE },
  "read-only": {
    state: "failed",
    problem: `The bucket was made read-only, which ends a deletion; ${KEYS_MAY_REMAIN}`,
  },
  "maybe-read-only": {
    state: "failed",
    problem: `The bucket may have been read-only while the node of this deletion was away; ${KEYS_MAY_REMAIN}`,
  },
  "maybe-imported": {
    state: "failed",
    problem: `${OLD_KEYS}, and an import or a restore may have written them; ${KEYS_MAY_REMAIN}`,
  },
  "bucket-changed": {
    state: "failed",
    problem: `${OLD_KEYS}, in a bucket that is linked or whose properties have changed; ${KEYS_MAY_REMAIN}`,
  },
  "too-few-witnesses": {
    state: "failed",
    problem: `${OLD_KEYS}, and too few members remember whether they were imported; ${KEYS_MAY_REMAIN}`,
  },
} as const satisfies Record<string, Partial<PrefixDeletion>>;

type Interruption = keyof typeof ENDINGS;

export class DeletionRun {
  readonly #parts: RunParts;
  readonly #job: { -readonly [Member in keyof PrefixDeletion]: PrefixDeletion[Member] };
  readonly #singles = new Semaphore(SINGLE_KEYS_IN_FLIGHT_MAX);
  readonly #isResumed: boolean;
  /** `undefined` in the first pass. */
  readonly #late: LatePass | undefined;
  /** The node was down, or has had a failure that a network partition could explain. */
  #wasAway: boolean;
  /** Settles when the bucket's properties have been fetched since the last failure. */
  #caughtUp: Promise<unknown> | undefined;
  #interruption: Interruption | undefined;
  #wake: (() => void) | undefined;
  #lastProblem = "";

  constructor(parts: RunParts, job: PrefixDeletion, isResumed: boolean) {
    this.#isResumed = this.#wasAway = isResumed;
    this.#parts = parts;
    this.#job = { ...job };
    if (job.state !== "waiting") return;
    assert(job.wait?.awaited.length === 0, "the late pass follows the last hint");
    this.#late = new LatePass(parts, job, job.wait);
    // It finds the kept keys of the first pass again.
    if (job.cursor.length === 0) this.#job.keptCount = 0;
  }

  interrupt(how: Interruption): void {
    this.#interruption ??= how;
    this.#wake?.();
  }

  /** A node that was away sees only the last change of the properties, which may have admitted the writers again. */
  endIfReadOnly(): void {
    const entry = this.#parts.node.buckets.entryOf(this.#job.bucket);
    if (entry?.explicit.readOnly === undefined) return;
    if (entry.explicit.readOnly) this.interrupt("read-only");
    else if (this.#wasAway && entry.hlc > this.#job.startHlc) this.interrupt("maybe-read-only");
  }

  /** Rejects if the job's state cannot be saved. */
  async run(delayMs: number): Promise<void> {
    const job = this.#job;
    if (delayMs > 0) await this.#pause(delayMs);
    this.endIfReadOnly();
    if (this.#isResumed) await this.#untilServing();
    if (this.#late === undefined) await this.#waitForHints();
    const { state } = job;
    while (job.state === state) {
      const keptBefore = job.keptCount;
      await this.#deletePage();
      if (this.#interruption !== undefined) Object.assign(job, ENDINGS[this.#interruption]);
      // The next process finds the kept keys of this page again.
      if (this.#interruption === "stop") job.keptCount = keptBefore;
      await this.#parts.table.save({ ...job });
      if (this.#interruption === "stop") return;
    }
  }

  /** Only the other nodes can tell that this disk was rolled back, and they do so before the node serves. */
  async #untilServing(): Promise<void> {
    const { state } = this.#parts.node.data;
    do await this.#pause(PAUSE_MS_MIN);
    while (state.phase !== "serving" && this.#interruption === undefined);
  }

  async #deletePage(): Promise<void> {
    const job = this.#job;
    const { deletionPageKeys } = this.#parts.node.parameters;
    let page: readonly Uint8Array[] = [];
    let ordered: readonly Uint8Array[] = [];
    const unlisted = await this.#withRetries([job.cursor], async (cursor) => {
      const listed = await this.#parts.requests.listings.storedKeys(
        job.bucket,
        job.prefix,
        cursor,
        deletionPageKeys,
      );
      ordered = await this.#byPartition(listed);
      page = listed;
    });
    const failed = await this.#withRetries(ordered, (key) => this.#deleteKey(key));
    if (this.#interruption !== undefined) return;
    job.failedCount += failed.length;
    job.failedSample = [...job.failedSample, ...failed].slice(0, DELETION_SAMPLE_KEYS);
    if (unlisted.length + failed.length > 0)
      job.problem = this.#lastProblem.slice(0, PROBLEM_CHARACTERS_MAX);
    if (page.length > 0) job.cursor = concatBytes(page.at(-1)!, ZERO);
    if (unlisted.length > 0 || job.failedCount >= DELETION_FAILED_KEYS_MAX) job.state = "failed";
    else if (page.length < deletionPageKeys) this.#endPass();
  }

  #endPass(): void {
    const job = this.#job;
    if (job.failedCount > 0 || job.problem !== "") job.state = "failed";
    else if (job.wait === undefined || job.wait.awaited.length === 0) job.state = "done";
    else Object.assign(job, { state: "waiting", cursor: EMPTY_BYTES });
  }

  /** This is the order of the store, in which neighbours share their blocks and their replicas. */
  async #byPartition(keys: readonly Uint8Array[]): Promise<readonly Uint8Array[]> {
    const { buckets, clock, parameters } = this.#parts.node;
    const bucket = buckets.served(this.#job.bucket);
    const groups = new Map<number, Uint8Array[]>();
    for (const [index, key] of keys.entries()) {
      groups.getOrInsertComputed(buckets.placeOf(bucket, key).partition, () => []).push(key);
      if ((index + 1) % parameters.deletionSliceKeys === 0) await Turns.of(clock).next();
    }
    return [...groups.values()].flat();
  }

  /**
   * Hints may still be waiting afterwards. The job then deletes the keys that it can list, and waits for their holders
   * or fails. A job that waits for a member that is down gains nothing from further checks.
   */
  async #waitForHints(): Promise<void> {
    const { node } = this.#parts;
    const job = this.#job;
    const { wait } = job;
    let holders: readonly HintHolder[] = [];
    const check = async (): Promise<void> => {
      holders = [];
      const bucket = node.buckets.served(job.bucket);
      holders = await hintHolders(node, bucket, job.prefix, wallMsOfHlc(job.startHlc));
      if (wait !== undefined && holders.some(({ id }) => !node.view.isUp(id))) return;
      if (holders.length > 0) throw new HutchError("unavailable", holders[0]!.problem);
    };
    const left = await this.#withRetries([job.cursor], check, DELETION_HINT_CHECKS_MAX);
    if (wait !== undefined && holders.length > 0) {
      const added = holders
        .filter(({ id }) => !wait.awaited.some((known) => known.id === id))
        .map(({ id }) => ({ id, name: node.view.nameOf(id) }));
      job.wait = { ...wait, awaited: [...wait.awaited, ...added] };
    } else if (left.length > 0 && this.#interruption === undefined)
      job.problem = this.#lastProblem.slice(0, PROBLEM_CHARACTERS_MAX);
  }

  /** Returns the keys for which every attempt has failed. The result means nothing after an interruption. */
  async #withRetries(
    keys: readonly Uint8Array[],
    work: (key: Uint8Array) => Promise<void>,
    attemptsMax = DELETION_ATTEMPTS_MAX,
  ): Promise<readonly Uint8Array[]> {
    const { deletionSliceKeys } = this.#parts.node.parameters;
    let left = keys;
    for (let attempt = 0; attempt < attemptsMax && left.length > 0; attempt++) {
      if (attempt > 0) await this.#pause(Math.min(PAUSE_MS_MIN * 2 ** (attempt - 1), PAUSE_MS_MAX));
      const failed: Uint8Array[] = [];
      await forEachConcurrently(deletionSliceKeys, left, async (key) => {
        if (this.#interruption !== undefined) return;
        try {
          await work(key);
        } catch (thrown) {
          if (!isExpected(thrown)) throw thrown;
          this.#lastProblem = messageOf(thrown);
          this.#wasAway = true;
          this.#caughtUp = undefined;
          failed.push(key);
        }
      });
      left = failed;
    }
    return left;
  }

  async #pause(durationMs: number): Promise<void> {
    if (this.#interruption !== undefined) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = this.#parts.node.clock.after(durationMs, resolve);
    this.#wake = resolve;
    await promise;
    timer.cancel();
  }

  /** Follows a read that has succeeded, so the other nodes can be reached again. */
  async #catchUp(): Promise<void> {
    await (this.#caughtUp ??= this.#parts.exchange.learnFromAll());
    this.endIfReadOnly();
  }

  async #deleteKey(key: Uint8Array): Promise<void> {
    const { node, paged } = this.#parts;
    const job = this.#job;
    const held = await paged.read(job.bucket, key);
    if (held !== undefined && this.#wasAway) await this.#catchUp();
    if (this.#interruption !== undefined) return;
    if (held !== undefined && !isLive(held, node.nowMs())) return;
    const isOld = held !== undefined && newestTick(held) <= job.startHlc;
    if (isOld && !(await this.#mayDelete())) return;
    if (isOld && (await paged.delete(job.bucket, key, held))) job.deletedCount++;
    else await this.#singles.run(() => this.#deleteSingle(key));
  }

  async #deleteSingle(key: Uint8Array): Promise<void> {
    if (this.#interruption !== undefined) return;
    const { node, requests, pace } = this.#parts;
    const job = this.#job;
    // Even a wait of 0 yields the turn, so that client requests come between the keys.
    await node.clock.sleep(pace.spend(1, DELETED_KEYS_PER_SECOND, node.clock.monoMs()));
    const consistency = this.#consistency();
    const read = { consistency, timeoutMs: KEY_TIMEOUT_MS, session: "", isValueUnused: true };
    const found = await requests.keys.read(job.bucket, key, read);
    if (this.#wasAway) await this.#catchUp();
    // The job may have been cancelled in a state that its node has lost since the key's turn began.
    if (this.#interruption !== undefined) return;
    const live = found.siblings.filter(({ isDeleted }) => !isDeleted);
    if (live.length === 0) return expectRepaired(found);
    if (live.map((value) => this.#writtenHlc(value)).some((hlc) => hlc > job.startHlc)) {
      job.keptCount++;
      return;
    }
    if (!(await this.#mayDelete())) return;
    const deletion = emptyWrite("delete", consistency, KEY_TIMEOUT_MS);
    deletion.context = found.context;
    deletion.condition = { kind: "if-match", etags: [found.etag] };
    deletion.isContextUnused = true;
    await requests.keys.write(job.bucket, key, deletion);
    job.deletedCount++;
  }

  /** Follows the read of an old key, and ends a late pass in doubt. */
  async #mayDelete(): Promise<boolean> {
    const doubt = await this.#late?.doubt();
    if (doubt !== undefined) this.interrupt(doubt);
    return this.#interruption === undefined;
  }

  /**
   * A slow command dates its value back by the wall clock (`replica/command-write.ts`), so only its dot is certain to
   * follow the job's start. A strong value or a CRDT can get a new dot without a write.
   */
  #writtenHlc({ hlc, dot, isMerged }: Sibling): number {
    const { kind } = this.#parts.node.buckets.served(this.#job.bucket);
    const [, counter] = dot.split(".");
    return kind.name !== "replicated" || isMerged === true ? hlc : Math.max(hlc, Number(counter));
  }

  /** A strict quorum whatever the bucket's default is: each read then sees every write that a quorum has taken. */
  #consistency(): Consistency {
    const { node, requests } = this.#parts;
    const { kind, name } = node.buckets.served(this.#job.bucket);
    return strictDefault(kind, requests.keys.effectiveN(name));
  }
}

function expectRepaired({ readRepair }: ReadResult): void {
  if (readRepair !== "incomplete") return;
  throw new HutchError("unavailable", "Cannot delete the key: its tombstone has reached no quorum");
}
