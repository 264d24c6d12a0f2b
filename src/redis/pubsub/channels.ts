/**
 * Pub/sub on one node: the subscribers of each channel or pattern. Nothing is stored, and a message
 * arrives at most once. Channels belong to a bucket. In a cluster
 * `cluster/whole-buckets/broadcast/shared-channels.ts` adds the other nodes.
 */
import { defineCounters } from "../../base/telemetry/counters.ts";
import type { Metrics } from "../../base/telemetry/metrics.ts";
import type { Logger } from "../../ports/logger.ts";
import { fixedPrefixOf, matcherOf } from "../glob.ts";
import { CommandError } from "../reply.ts";

/** The limit per node; a further `SUBSCRIBE` or `PSUBSCRIBE` is refused. */
export const SUBSCRIPTIONS_MAX = 100_000;
/**
 * The total size of a node's distinct patterns, after their fixed prefixes. Every message is
 * matched against them.
 */
export const WILDCARD_BYTES_MAX = 8192;
/** In the reply to `PUBSUB CHANNELS`; more are refused. */
export const NAMES_MAX = 10_000;

/** The channels and patterns of the keyspace notifications of Redis. */
const NOTIFICATIONS = /^__key(?:space|event|\*)/;

export type SubscriptionKind = "channel" | "pattern";

export interface ChannelName {
  readonly bucket: string;
  readonly channel: string;
}

export interface Publication extends ChannelName {
  readonly text: string;
}

export interface Listener {
  /**
   * `pattern` is left out for a subscription to the channel itself. False where the listener is
   * disconnected instead.
   */
  hear(publication: Publication, pattern: string | undefined): boolean;
  /** Ends its subscriptions and its connection. */
  cutOff(): void;
}

interface Audience {
  readonly listeners: Set<Listener>;
  readonly matches: (channel: string) => boolean;
}

export class Channels {
  readonly counters = { published: 0, delivered: 0, dropped: 0, cutOff: 0 };
  /** The bytes of messages that wait for a subscriber of this node, counted once for each. */
  pendingBytes = 0;
  #subscriptionCount = 0;
  /** By bucket, then by name. */
  readonly #audiences: Readonly<Record<SubscriptionKind, Map<string, Map<string, Audience>>>> = {
    channel: new Map(),
    pattern: new Map(),
  };
  #wildcardBytes = 0;
  readonly #logger: Logger | undefined;
  #hasWarned = false;

  constructor(logger?: Logger) {
    this.#logger = logger;
  }

  defineMetrics(metrics: Metrics): void {
    defineCounters(metrics, "channels", "Pub/sub", () => this.counters);
  }

  /** Before `add` for each of `names`, so that all or none are subscribed. @throws CommandError */
  expectRoom(kind: SubscriptionKind, bucket: string, names: readonly string[]): void {
    if (this.#subscriptionCount + names.length > SUBSCRIPTIONS_MAX)
      throw new CommandError(
        `ERR Cannot subscribe: a node takes ${SUBSCRIPTIONS_MAX} subscriptions; use another node`,
      );
    if (kind === "channel") return;
    const added = names.filter((name) => this.#audiences.pattern.get(bucket)?.has(name) !== true);
    const bytes = added.reduce((sum, name) => sum + wildcardBytesOf(name), this.#wildcardBytes);
    if (bytes > WILDCARD_BYTES_MAX)
      throw new CommandError(
        `ERR Cannot subscribe: the patterns of a node have ${WILDCARD_BYTES_MAX} bytes behind their prefixes at most`,
      );
  }

  /** The listener must not have this subscription yet. */
  add(kind: SubscriptionKind, bucket: string, name: string, listener: Listener): void {
    const audiences = this.#audiences[kind].get(bucket) ?? new Map<string, Audience>();
    this.#audiences[kind].set(bucket, audiences);
    let audience = audiences.get(name);
    if (audience === undefined) {
      audience = {
        listeners: new Set(),
        matches: kind === "pattern" ? prefixMatcherOf(name) : ALWAYS,
      };
      audiences.set(name, audience);
      if (kind === "pattern") this.#wildcardBytes += wildcardBytesOf(name);
    }
    audience.listeners.add(listener);
    this.#subscriptionCount++;
    if (NOTIFICATIONS.test(name)) this.#warnOfNotifications(bucket);
  }

  /** Redis confirms such a subscription even when notifications are off, so clients expect no error. */
  #warnOfNotifications(bucket: string): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    this.#logger?.warn("keyspace_notifications_unsupported", {
      bucket,
      advice: "a client has subscribed to keyspace notifications, which never arrive; use a watch",
    });
  }

  remove(kind: SubscriptionKind, bucket: string, name: string, listener: Listener): void {
    const audiences = this.#audiences[kind].get(bucket);
    const listeners = audiences?.get(name)?.listeners;
    if (audiences === undefined || listeners?.delete(listener) !== true) return;
    this.#subscriptionCount--;
    if (listeners.size > 0) return;
    audiences.delete(name);
    if (kind === "pattern") this.#wildcardBytes -= wildcardBytesOf(name);
    if (audiences.size === 0) this.#audiences[kind].delete(bucket);
  }

  /** The number of subscriptions that got it. Messages arrive in the order of these calls. */
  async publish(publication: Publication): Promise<number> {
    this.counters.published++;
    return this.deliver(publication);
  }

  /** Delivers to the subscribers of this node. */
  protected deliver(publication: Publication): number {
    const { bucket, channel } = publication;
    let count = 0;
    for (const listener of this.#audiences.channel.get(bucket)?.get(channel)?.listeners ?? [])
      if (listener.hear(publication, undefined)) count++;
    for (const [pattern, { matches, listeners }] of this.#audiences.pattern.get(bucket) ?? [])
      if (matches(channel))
        for (const listener of listeners) if (listener.hear(publication, pattern)) count++;
    this.counters.delivered += count;
    return count;
  }

  /** The subscribers of each channel, without those of patterns. */
  async count(bucket: string, channels: readonly string[]): Promise<readonly number[]> {
    const audiences = this.#audiences.channel.get(bucket);
    return channels.map((channel) => audiences?.get(channel)?.listeners.size ?? 0);
  }

  /** The channels or patterns with subscribers that begin with `prefix`; at most one more than `NAMES_MAX`. */
  async names(kind: SubscriptionKind, bucket: string, prefix: string): Promise<readonly string[]> {
    const names = this.#audiences[kind].get(bucket)?.keys() ?? [].values();
    return names
      .filter((name) => name.startsWith(prefix))
      .take(NAMES_MAX + 1)
      .toArray();
  }

  /** Subscribers connect again, to another node. */
  stop(): void {
    this.disconnect();
  }

  /** Disconnects the subscribers of these channels, or of all, and returns their number. */
  protected disconnect(names?: readonly ChannelName[]): number {
    let count = 0;
    for (const { listeners } of names === undefined
      ? this.#allAudiences()
      : this.#audiencesOf(names))
      for (const listener of listeners) {
        listener.cutOff();
        count++;
      }
    return count;
  }

  *#allAudiences(): Generator<Audience> {
    for (const buckets of Object.values(this.#audiences))
      for (const audiences of buckets.values()) yield* audiences.values();
  }

  *#audiencesOf(names: readonly ChannelName[]): Generator<Audience> {
    for (const { bucket, channel } of names) {
      const exact = this.#audiences.channel.get(bucket)?.get(channel);
      if (exact !== undefined) yield exact;
      for (const audience of this.#audiences.pattern.get(bucket)?.values() ?? [])
        if (audience.matches(channel)) yield audience;
    }
  }
}

const ALWAYS = (): boolean => true;

const wildcardBytesOf = (pattern: string): number =>
  Math.max(1, pattern.length - fixedPrefixOf(pattern).length);

function prefixMatcherOf(pattern: string): (channel: string) => boolean {
  const prefix = fixedPrefixOf(pattern);
  const matchesRest = matcherOf(pattern.slice(prefix.length));
  return (channel) => channel.startsWith(prefix) && matchesRest(channel.slice(prefix.length));
}
