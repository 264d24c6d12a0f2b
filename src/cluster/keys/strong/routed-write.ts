/**
 * A write on its way to the leader of its key. It is offered to the nodes that `leader-route.ts` names, one at a time,
 * until one decides it or its time is over.
 */
import { type Waiter, detour } from "../../../base/concurrency/waiter.ts";
import { expectSmallRewrite } from "../../../quorum/large-rewrite.ts";
import type { Expiring } from "../../peers/pacing/deadlines.ts";
import type { PeerReply } from "../../peers/peer-messages.ts";
import { bodyOf } from "../../peers/topics.ts";
import type { CoordinatedWrite, PendingWrite } from "../request/pending-write.ts";
import {
  LAST_WORD_MS,
  LeaderRoute,
  type RequestSource,
  isOverdue,
  notDecidedInTime,
} from "./leader-route.ts";
import { LeaderWrite } from "./leader-write.ts";
import type { StrongCopy } from "./strong-copy.ts";
import { COORDINATED, STRONG_QUESTION, type StrongQuestion } from "./strong-messages.ts";
import type { StrongWrites } from "./strong-write.ts";
import { pauseForLink } from "../request/forward-write.ts";

export class RoutedWrite implements Waiter<CoordinatedWrite>, Expiring {
  slot = -1;
  /** Requests to other nodes have their own timeouts, but the local disk, on which a leader depends, may hang. */
  readonly deadlineMonoMs: number;
  readonly #writes: StrongWrites;
  readonly #write: PendingWrite;
  readonly #source: RequestSource;
  /** `undefined` once it has been told. */
  #waiter: Waiter<CoordinatedWrite> | undefined;
  /** `undefined` until the promise of the key's group can be read. */
  #route: LeaderRoute | undefined = undefined;

  constructor(
    writes: StrongWrites,
    write: PendingWrite,
    source: RequestSource,
    waiter: Waiter<CoordinatedWrite>,
  ) {
    this.deadlineMonoMs = write.deadlineMonoMs + LAST_WORD_MS;
    this.#writes = writes;
    this.#write = write;
    this.#source = source;
    this.#waiter = waiter;
  }

  /** Does not throw. */
  begin(): void {
    const { copies } = this.#writes;
    copies.node.work.deadlines.add(this);
    try {
      const { place, request } = this.#write;
      if (request.isOnlyForSmall) expectSmallRewrite(copies.node.store.sizeOf(place.internalKey));
      const fetching = copies.whenCached(place);
      if (fetching === undefined) this.#follow();
      else detour(fetching, this, () => this.#follow());
    } catch (thrown) {
      this.reject(thrown);
    }
  }

  #follow(): void {
    const { place, deadlineMonoMs, request } = this.#write;
    const route = new LeaderRoute(
      this.#writes.copies,
      place,
      this.#source,
      deadlineMonoMs,
      request,
    );
    this.#route = route;
    this.#offer(route);
  }

  #offer(route: LeaderRoute): void {
    const { copies } = this.#writes;
    const { id, clock, cluster } = copies.node;
    const { deciding } = copies.node.work;
    const write = this.#write;
    const leader = route.next();
    if (leader === undefined) return this.#giveUp(route);
    if (isOverdue(clock, write)) return this.expire();
    if (leader === id) return deciding.add(new LeaderWrite(this.#writes, write, this));
    const { timeoutMs, isPassedOn } = route;
    const body = STRONG_QUESTION.encode(this.#questionWithin(Math.ceil(timeoutMs), isPassedOn));
    const reply = new LeaderReply(copies, write, this);
    cluster.relay.send(leader, { kind: "strong", body }, timeoutMs, "client", reply);
  }

  #giveUp(route: LeaderRoute): void {
    const { clock } = this.#writes.copies.node;
    const pause = route.lacksLink ? pauseForLink(clock, this.#write) : undefined;
    if (pause === undefined) this.#end()?.reject(route.failure);
    else detour(pause, this, () => this.#follow());
  }

  #questionWithin(timeoutMs: number, isPassedOn: boolean): StrongQuestion {
    const { place, key, savedHlc } = this.#write;
    const request = { ...this.#write.request, timeoutMs };
    const question = {
      kind: "write",
      isPassedOn,
      bucket: place.bucket.name,
      key,
      request,
    } as const;
    return savedHlc === undefined ? question : { ...question, kind: "restore", savedHlc };
  }

  resolve(written: CoordinatedWrite): void {
    this.#end()?.resolve(written);
  }

  /** One node has failed. The route decides whether the next one is asked. */
  reject(thrown: unknown): void {
    const route = this.#route;
    if (route === undefined) return this.#end()?.reject(thrown);
    try {
      route.failed(thrown);
      this.#offer(route);
    } catch (failure) {
      this.#end()?.reject(failure);
    }
  }

  expire(): void {
    this.#end()?.reject(notDecidedInTime());
  }

  /** Returns the waiter the first time. */
  #end(): Waiter<CoordinatedWrite> | undefined {
    const waiter = this.#waiter;
    this.#waiter = undefined;
    this.#writes.copies.node.work.deadlines.remove(this);
    return waiter;
  }
}

/** Builds the result of a write from the reply of its leader. */
class LeaderReply implements Waiter<PeerReply> {
  readonly #copies: StrongCopy;
  readonly #write: PendingWrite;
  readonly #waiter: Waiter<CoordinatedWrite>;

  constructor(copies: StrongCopy, write: PendingWrite, waiter: Waiter<CoordinatedWrite>) {
    this.#copies = copies;
    this.#write = write;
    this.#waiter = waiter;
  }

  resolve(reply: PeerReply): void {
    let written: CoordinatedWrite;
    try {
      written = this.#writtenOf(reply);
    } catch (thrown) {
      return this.reject(thrown);
    }
    this.#waiter.resolve(written);
  }

  #writtenOf(reply: PeerReply): CoordinatedWrite {
    const { place } = this.#write;
    const coordinated = COORDINATED.decode(bodyOf(reply, "strong"));
    const { context, acks, session, isReplay, result, record, nowMs } = coordinated;
    const single = this.#copies.versionIn(place, record);
    const state = this.#copies.node.data.answers.strong(place, single, nowMs);
    return { context, state, acks, session, isReplay, result, record, nowMs };
  }

  reject(thrown: unknown): void {
    this.#waiter.reject(thrown);
  }
}
