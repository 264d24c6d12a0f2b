/**
 * The state that all requests share: the node and its limits, and the REST API's own counters,
 * caches and limits.
 */
import { clusterTagOf } from "../../base/cluster-tag.ts";
import type { LastMinute } from "../../base/telemetry/last-minute.ts";
import type { Metrics } from "../../base/telemetry/metrics.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Logger } from "../../ports/logger.ts";
import type { MemoryPressure } from "../../ports/memory.ts";
import type { ProcessMeter } from "../../ports/process-meter.ts";
import type { Random } from "../../ports/random.ts";
import type { Tracer } from "../../ports/tracer.ts";
import type { ReadGuard } from "../../redis/limits/paced-reads.ts";
import { KeyCursors } from "../../redis/key-cursors.ts";
import { NumberedCursors, type ScanCursors } from "../../redis/scan-cursors.ts";
import { Scripts } from "../../redis/scripts.ts";
import type { AdminApi, LinkApi, OtherNodesApi, SelfApi } from "../api/admin-api.ts";
import type { KvApi } from "../api/kv-api.ts";
import type { Access } from "../gate/access.ts";
import { Audit, type AuditSink } from "../gate/audit.ts";
import { HotAnswers } from "../gate/hot-answers.ts";
import { CommandMonitor } from "../gate/command-monitor.ts";
import { HotKeys } from "../observe/hot-keys.ts";
import { LISTENERS_MAX, LiveFeed } from "../observe/live-feed.ts";
import { RateHistory } from "../observe/rate-history.ts";
import { SlowRequests } from "../observe/slow-requests.ts";
import { AnswerPlaces } from "../request/answer-places.ts";
import { BodyReader } from "../request/body-reader.ts";
import { BodyRoom } from "../request/body-room.ts";
import { HttpCounters } from "../request/http-counters.ts";
import { LargeAnswers } from "../request/large-answers.ts";
import { DEFAULT_HTTP_LIMITS, type HttpLimits } from "../request/limits.ts";
import { RequestIds } from "../request/request-context.ts";
import { Turns } from "../../base/concurrency/turns.ts";
import { Channels } from "../../redis/pubsub/channels.ts";
import { Admission } from "../gate/admission.ts";
import { WatchStreams, watchLimit } from "./watch-streams.ts";

export interface AppOptions {
  readonly kv: KvApi;
  readonly admin: AdminApi;
  /** Without it, there are no findings. */
  readonly self?: SelfApi;
  /** Without it, no bucket can be linked. */
  readonly links?: LinkApi;
  /** Without it, there are no other nodes. */
  readonly others?: OtherNodesApi | undefined;
  /** The names of the other nodes that serve the same address; none by default. */
  readonly neighbours?: () => readonly string[];
  /** Redis scripts by their SHA-1. By default only those that this node has received. */
  readonly scripts?: Scripts;
  readonly channels?: Channels;
  /** The positions of `SCAN`s. By default only those that this node has given out. */
  readonly cursors?: ScanCursors;
  readonly random: Random;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Requests with a body get 503 `overloaded` while it says so. */
  readonly memory?: MemoryPressure;
  /** Without it, the samples of the dashboard have no memory and no pauses. */
  readonly meter?: ProcessMeter;
  /** Those that differ from `DEFAULT_HTTP_LIMITS`. */
  readonly limits?: Partial<HttpLimits>;
  /** Host names without port that requests may come under, besides loopback: the bound host and configured names. */
  readonly hosts?: readonly string[];
  /** Origins whose pages may change things, besides the node's own. */
  readonly origins?: readonly string[];
  /** The registry for the metrics of the REST API; `admin.metrics()` is expected to print it. */
  readonly metrics?: Metrics;
  /** Where admission control counts its refusals for the list of nodes. */
  readonly refusals?: LastMinute;
  /** The accepted tokens. Without it, access is unrestricted. */
  readonly access?: Access;
  /** Milliseconds from which on a single-key operation is logged; 0 or left out: none is. */
  readonly slowRequestMs?: number;
  /** Replaces a key in logs and traces. By default, keys are indistinguishable there. */
  readonly keyHash?: (bucket: string, key: Uint8Array) => string;
  /** Where it is left out nothing is traced. */
  readonly tracer?: Tracer;
  /** Stores the actions of administrators and the refused requests, in addition to the log. */
  readonly auditSink?: AuditSink;
}

/** Subscriptions over HTTP, and live feeds of other nodes. */
export const SUBSCRIBERS_MAX = 256;
/** The limit on downloads of large values, each with some MiB in memory. An upload counts as four. */
export const TRANSFERS_MAX = 64;

export type HttpServices = ReturnType<typeof httpServices>;

export function httpServices(options: AppOptions) {
  const { kv, admin, random, clock, logger, access, metrics, memory } = options;
  const { slowRequestMs = 0, keyHash = () => "" } = options;
  const limits: HttpLimits = { ...DEFAULT_HTTP_LIMITS, ...options.limits };
  const counters = new HttpCounters(metrics);
  const requestIds = new RequestIds(random);
  const watches = watchesOf(options, limits);
  const hotKeys = new HotKeys(clock);
  const slow = new SlowRequests(slowRequestMs, keyHash, clock, logger);
  const audit = new Audit(logger, clock, options.auditSink);
  const [room, turns] = [new BodyRoom(clock, memory), Turns.of(clock)];
  metrics?.count(
    "hutch_slow_requests",
    "Single-key operations that took longer than slow-request",
    () => slow.count,
  );
  metrics?.count(
    "hutch_replaced_unread",
    "PUTs coordinated by this node that replaced a value without a causal context",
    () => kv.keys.counters.replacedUnread,
  );
  let clusterTag: string | undefined;
  return {
    ...options,
    keyHash,
    /** The report walks the whole ring, and the id of an open node never changes. */
    clusterTag: (): string => (clusterTag ??= clusterTagOf(admin.report.cluster().id)),
    limits,
    bodies: new BodyReader(clock, limits, counters),
    room,
    largeAnswers: new LargeAnswers(clock, limits, memory),
    admission: new Admission(clock, metrics, options.refusals),
    counters,
    requestIds,
    hotAnswers: new HotAnswers(kv, counters, requestIds, access, memory),
    hotKeys,
    live: new LiveFeed(kv, admin, counters, hotKeys, watches, clock, logger, options.meter),
    history: new RateHistory(counters, clock, options.meter),
    /** For listeners to the live feed. */
    listeners: new AnswerPlaces(undefined, LISTENERS_MAX),
    /** For streaming responses. */
    streams: new AnswerPlaces(memory),
    watches,
    subscribers: new AnswerPlaces(memory, SUBSCRIBERS_MAX),
    /** For values that are held until a response with them is sent. */
    values: new AnswerPlaces(memory),
    /** For transfers of large values. */
    transfers: new AnswerPlaces(memory, TRANSFERS_MAX),
    turns,
    readGuard: readGuardOf(room, turns, clock),
    slow,
    /** Each route and option that the log has named as ignored. */
    loggedOptions: new Set<string>(),
    audit,
    commands: new CommandMonitor(counters, audit, options),
    cursors: new KeyCursors(options.cursors ?? new NumberedCursors(options)),
    scripts: options.scripts ?? new Scripts(),
    channels: options.channels ?? new Channels(),
  } as const;
}

function watchesOf(
  { kv, clock, memory, meter, metrics }: AppOptions,
  limits: HttpLimits,
): WatchStreams {
  const limit =
    limits.watchesMax || watchLimit(memory?.limitBytes, meter?.openFileUsage?.()?.limit);
  const watches = new WatchStreams(clock, memory, limit);
  metrics?.gauge("hutch_watches_open", "Open watches", () => watches.openCount);
  metrics?.gauge("hutch_watches_limit", "The most watches that this node takes", () => limit);
  metrics?.gauge(
    "hutch_watches_late",
    "Watches that receive their initial copy, catch up from a marker, or wait for a stalled client",
    () => kv.listings.lateWatchCount,
  );
  return watches;
}

function readGuardOf(room: BodyRoom, turns: Turns, clock: Clock): ReadGuard {
  return {
    expectRoomFor: (bytes) => room.expectRoomFor(bytes),
    noteGarbage: (bytes) => room.noteGarbage(bytes),
    nextTurn: () => turns.next(),
    monoMs: () => clock.monoMs(),
  };
}
