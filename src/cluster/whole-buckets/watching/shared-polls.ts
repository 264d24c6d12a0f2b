/**
 * The long polls of all watchers of a bucket, combined into one for each node. The poll asks for the longest prefix
 * that the watchers have in common, and each watcher's own prefix is matched here. A single narrow watcher therefore
 * receives no other keys, and a watcher is not woken by the keys of others.
 *
 * Invariant: a watcher joins only a poll that starts at or before its position and covers its prefix, so the response
 * has every change that its own request would have found. Its position never goes back.
 */
import type { NodeId } from "../../../gossip/member.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { ChangesQuestion, FeedPosition } from "./changes-message.ts";

/** The pause between two polls, which batches changes and lets other work run. */
export const GATHER_MS = 2;
const BUCKET_END = 0;

interface Response {
  readonly reached: FeedPosition;
  readonly after: Uint8Array;
  /** Without the bucket. */
  readonly keys: readonly { readonly key: Uint8Array }[];
}

/** Resolves with `undefined` if the node does not respond. */
type Ask<Told> = (node: NodeId, question: ChangesQuestion) => Promise<Told | undefined>;

interface Waiter<Told> {
  question: ChangesQuestion;
  readonly bucket: string;
  readonly keyPrefix: Uint8Array;
  readonly untilMs: number;
  /** The watcher must not receive changes from before its position. */
  readonly isExact: boolean;
  readonly result: PromiseWithResolvers<Told | undefined>;
}

interface Poll<Told> {
  readonly question: ChangesQuestion;
  readonly waiters: Waiter<Told>[];
}

export interface Watcher {
  readonly bucket: string;
  /** `bucketPrefix` and the key prefix. */
  readonly prefix: Uint8Array;
}

export class SharedPolls<Told extends Response> {
  /** The open watches, which add and remove themselves. The REST API bounds their number. */
  readonly watchers = new Set<Watcher>();
  readonly #clock: Clock;
  readonly #ask: Ask<Told>;
  /** The polls in flight, by node and bucket. Each has at least one waiter. */
  readonly #polls = new Map<string, Set<Poll<Told>>>();

  constructor(clock: Clock, ask: Ask<Told>) {
    this.#clock = clock;
    this.#ask = ask;
  }

  /** Like asking `question`, but the response may take twice its `waitMs`. */
  ask(
    node: NodeId,
    bucket: string,
    question: ChangesQuestion,
    isExact: boolean,
  ): Promise<Told | undefined> {
    const { prefix, waitMs, isFromNow, after } = question;
    if (waitMs === 0 || isFromNow || after.length > 0) return this.#ask(node, question);
    const keyPrefix = prefix.subarray(prefix.indexOf(BUCKET_END) + 1);
    const result = Promise.withResolvers<Told | undefined>();
    const untilMs = this.#clock.monoMs() + waitMs;
    this.#join(node, { question, bucket, keyPrefix, untilMs, isExact, result });
    return result.promise;
  }

  #join(node: NodeId, waiter: Waiter<Told>): void {
    const name = `${node} ${waiter.bucket}`;
    const polls = this.#polls.getOrInsertComputed(name, () => new Set());
    for (const { question, waiters } of polls)
      if (covers(question, waiter.question)) return void waiters.push(waiter);
    const question = { ...waiter.question, prefix: this.#commonPrefix(waiter) };
    const poll = { question, waiters: [waiter] };
    polls.add(poll);
    this.#ask(node, question)
      .finally(() => {
        polls.delete(poll);
        if (polls.size === 0) this.#polls.delete(name);
      })
      .then((told) => this.#distribute(node, poll, told))
      .catch((thrown: unknown) => {
        for (const { result } of poll.waiters) result.reject(thrown);
      });
  }

  #commonPrefix({ bucket, question: { prefix } }: Waiter<Told>): Uint8Array {
    let { length } = prefix;
    for (const other of this.watchers)
      if (other.bucket === bucket) length = Math.min(length, commonLength(prefix, other.prefix));
    return prefix.subarray(0, length);
  }

  #distribute(node: NodeId, poll: Poll<Told>, told: Told | undefined): void {
    const waiting = poll.waiters.filter((waiter) => {
      if (told !== undefined) return !this.#settle(node, waiter, poll.question, told);
      waiter.result.resolve(undefined);
      return false;
    });
    if (waiting.length === 0) return;
    this.#clock.after(GATHER_MS, () => {
      for (const waiter of waiting) this.#join(node, waiter);
    });
  }

  /** Returns false if the response has nothing for the waiter, which then waits for the next one. */
  #settle(node: NodeId, waiter: Waiter<Told>, asked: ChangesQuestion, told: Told): boolean {
    const { question, keyPrefix, result } = waiter;
    const { since } = question;
    const { reached } = told;
    const isSameProcess = reached.generation === since.generation;
    const isEarlier = asked.since.sequence < since.sequence;
    if (isEarlier && isSameProcess && reached.sequence < since.sequence) return false;
    const keys = told.keys.filter(({ key }) => startsWith(key, keyPrefix));
    const isWider = asked.prefix.length < question.prefix.length;
    // A response in several parts can be resumed only by the request that began it.
    const needsOwn =
      told.after.length > 0 ? isEarlier || isWider : isEarlier && waiter.isExact && keys.length > 0;
    const isForOthers = keys.length === 0 && told.keys.length > 0 && told.after.length === 0;
    if (needsOwn) result.resolve(this.#ask(node, { ...question, waitMs: 0 }));
    else if (isForOthers && isSameProcess && this.#clock.monoMs() < waiter.untilMs) {
      waiter.question = { ...question, since: { ...reached, ms: since.ms } };
      return false;
    } else result.resolve({ ...told, keys });
    return true;
  }
}

function covers(poll: ChangesQuestion, { since, prefix }: ChangesQuestion): boolean {
  return (
    poll.since.generation === since.generation &&
    poll.since.sequence <= since.sequence &&
    startsWith(prefix, poll.prefix)
  );
}

function startsWith(bytes: Uint8Array, prefix: Uint8Array): boolean {
  return commonLength(bytes, prefix) === prefix.length;
}

function commonLength(one: Uint8Array, other: Uint8Array): number {
  const most = Math.min(one.length, other.length);
  let length = 0;
  while (length < most && one[length] === other[length]) length++;
  return length;
}
