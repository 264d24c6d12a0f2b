/**
 * The subscriptions of one client, on the port or over HTTP. A publisher never waits for it:
 * messages queue up in its sink, and a client that does not read them is disconnected.
 */
import { attempt, HutchError } from "../../base/errors.ts";
import { type ChannelScope, expectChannel } from "./channel-commands.ts";
import type { Listener, Publication, SubscriptionKind } from "./channels.ts";
import { fixedPrefixOf } from "../glob.ts";

/** The limits on the messages that wait for one client are those of Redis: a hard one, and a soft one for a time. */
export const PENDING_BYTES_MAX = 32 * 1024 * 1024;
export const SOFT_PENDING_BYTES_MAX = 8 * 1024 * 1024;
export const SOFT_PENDING_MS_MAX = 60_000;
/** Above this sum for all clients of a node, those whose connections are full are disconnected. */
export const NODE_PENDING_BYTES_MAX = 64 * 1024 * 1024;
/** The overhead of a message, in addition to its text. */
const MESSAGE_BYTES = 128;
/** A token that is revoked or has expired receives nothing after this time. */
const RECHECK_MS = 1000;

/** The words of a message or of a confirmation, as RESP has them. */
export type Frame = readonly (string | number | null)[];

export interface MessageSink {
  /** The client is not reading the written data. */
  readonly isFull: boolean;
  /** Calls `Subscriber.sent` with `bytes` once the message has left. */
  push(message: Frame, bytes: number): void;
  /** Ends the connection at once. */
  cutOff(): void;
}

export class Subscriber implements Listener {
  readonly #scope: ChannelScope;
  readonly #sink: MessageSink;
  readonly #names: Readonly<Record<SubscriptionKind, Set<string>>> = {
    channel: new Set(),
    pattern: new Set(),
  };
  #pendingBytes = 0;
  /** When the waiting messages last rose above the soft limit. */
  #aboveSoftMonoMs = 0;
  #checkedMonoMs = 0;
  #isGone = false;

  constructor(scope: ChannelScope, sink: MessageSink) {
    this.#scope = scope;
    this.#sink = sink;
  }

  get count(): number {
    return this.#names.channel.size + this.#names.pattern.size;
  }

  /** One confirmation for each name. @throws CommandError, HutchError, and then nothing is subscribed */
  subscribe(kind: SubscriptionKind, names: readonly string[]): readonly Frame[] {
    const { bucket, world } = this.#scope;
    // Commands that a client has sent are still taken after its connection has closed.
    if (this.#isGone) return [];
    world.channels.expectRoom(kind, bucket, names);
    for (const name of names)
      expectChannel(this.#scope, name, kind === "pattern" ? fixedPrefixOf(name) : name, false);
    return names.map((name) => {
      if (!this.#names[kind].has(name)) world.channels.add(kind, bucket, name, this);
      this.#names[kind].add(name);
      return [kind === "pattern" ? "psubscribe" : "subscribe", name, this.count];
    });
  }

  /** Without names, all of the kind. */
  unsubscribe(kind: SubscriptionKind, given: readonly string[]): readonly Frame[] {
    const { bucket, world } = this.#scope;
    const word = kind === "pattern" ? "punsubscribe" : "unsubscribe";
    const names = given.length > 0 ? given : [...this.#names[kind]];
    if (names.length === 0) return [[word, null, this.count]];
    return names.map((name) => {
      if (this.#names[kind].delete(name)) world.channels.remove(kind, bucket, name, this);
      return [word, name, this.count];
    });
  }

  hear({ channel, text }: Publication, pattern: string | undefined): boolean {
    const { channels, clock } = this.#scope.world;
    if (this.#isBehind() || !this.#mayStillHear(channel)) {
      channels.counters.cutOff++;
      this.cutOff();
      return false;
    }
    const bytes = MESSAGE_BYTES + channel.length + text.length;
    const wasBelowSoft = this.#pendingBytes <= SOFT_PENDING_BYTES_MAX;
    this.#pendingBytes += bytes;
    if (wasBelowSoft && this.#pendingBytes > SOFT_PENDING_BYTES_MAX)
      this.#aboveSoftMonoMs = clock.monoMs();
    channels.pendingBytes += bytes;
    this.#sink.push(
      pattern === undefined ? ["message", channel, text] : ["pmessage", pattern, channel, text],
      bytes,
    );
    return true;
  }

  #isBehind(): boolean {
    const { channels, clock } = this.#scope.world;
    if (this.#sink.isFull && channels.pendingBytes > NODE_PENDING_BYTES_MAX) return true;
    if (this.#pendingBytes <= SOFT_PENDING_BYTES_MAX) return false;
    return (
      this.#pendingBytes > PENDING_BYTES_MAX ||
      clock.monoMs() - this.#aboveSoftMonoMs > SOFT_PENDING_MS_MAX
    );
  }

  #mayStillHear(channel: string): boolean {
    const nowMs = this.#scope.world.clock.monoMs();
    if (nowMs - this.#checkedMonoMs < RECHECK_MS) return true;
    this.#checkedMonoMs = nowMs;
    const check = (): true => {
      expectChannel(this.#scope, channel, channel, false);
      return true;
    };
    return attempt(HutchError, check) ?? false;
  }

  sent(bytes: number): void {
    const released = Math.min(bytes, this.#pendingBytes);
    this.#pendingBytes -= released;
    this.#scope.world.channels.pendingBytes -= released;
  }

  cutOff(): void {
    this.close();
    this.#sink.cutOff();
  }

  /** The connection has closed. */
  end(): void {
    this.#isGone = true;
    this.close();
  }

  /** Ends all subscriptions, and forgets the messages that wait. */
  close(): void {
    this.unsubscribe("channel", []);
    this.unsubscribe("pattern", []);
    this.sent(this.#pendingBytes);
  }
}
