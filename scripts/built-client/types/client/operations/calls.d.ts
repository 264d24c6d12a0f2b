/**
* How a handle's requests reach the cluster: consistency level, replicas and session are added, the
* transport does the rest.
*/
import type { RecentReads } from "../../base/collections/recent-reads.js";
import { type WatchLine } from "./watching.js";
import { type Turn, WriteOrder } from "../transport/write-order.js";
import { type Incoming } from "./download.js";
import type { RingView } from "../transport/ring-view.js";
import type { CallKind, TransportCall } from "../transport/running-call.js";
import type { Session } from "../transport/session.js";
import type { Transport } from "../transport/transport.js";
import type { CallOptions, ConsistencyLevel, DownloadOptions, WatchOptions } from "../values/types.js";
import { type Platform } from "../platform/platform.js";
import { type RawEntry } from "../wire/readings.js";
import { type WireRequest } from "../wire/wire.js";
/** A key that the client has not written since its running calls of `getOrSet` began. */
export interface Unwritten {
	/** The number of those calls and of their computations. */
	userCount: number;
	round?: Round;
}
/** The calls of `getOrSet` that share one computation. */
export interface Round {
	/** It takes further calls until then. */
	untilMs: number;
	/** The signal and the token are those of the call which computes. */
	signal?: AbortSignal | undefined;
	token?: string | undefined;
	computed?: Promise<Computed>;
}
export interface Computed {
	readonly encoded?: Uint8Array | string;
	/** Another write came first, so the value was not stored. */
	readonly isOvertaken?: boolean;
}
export interface CallsOptions {
	readonly transport: Transport;
	/** Without it, requests go to any node. */
	readonly ring?: RingView | undefined;
	readonly session?: Session | undefined;
	readonly consistency?: ConsistencyLevel | undefined;
	/** The results of reads with a staleness bound. Without it, a bound has no effect. */
	readonly recent?: RecentReads<RawEntry> | undefined;
	readonly kind?: CallKind | undefined;
	/** Calls wait for a node until their deadline. */
	readonly awaitsNode?: boolean;
	/** The application's `fetch` may give each call other rights, so no call gets the result of another. */
	readonly areApart?: boolean;
}
export interface WatchedLines extends Omit<WatchOptions, "prefix" | "onReady" | "onMarker"> {
	readonly prefix?: string | Uint8Array | undefined;
	readonly withValues?: boolean | undefined;
}
export type Read<Answer> = (response: Response) => Promise<Answer>;
export declare class Calls {
	#private;
	readonly order: WriteOrder;
	/** By `bucket/key`. A write removes its key. */
	readonly unwritten: Map<string, Unwritten>;
	/** @param origin whose state this copy shares */
	constructor(options: CallsOptions, origin?: Calls);
	/** Returns a copy with the same nodes, and with these options overridden. */
	with(others: Partial<CallsOptions>): Calls;
	get sessionToken(): string;
	get areApart(): boolean;
	get transport(): Transport;
	get platform(): Platform;
	/** The number of writes of one key that may travel together. Each may be sent twice, so the bucket has to know it. */
	chainLengthMax(bucket: string): number;
	/**
	* Every write has an idempotency key, even if it is sent once, because runtimes and proxies may
	* retry PUT and DELETE by themselves.
	*/
	idempotencyKey(given?: string): string;
	/** Returns a streaming download of the key's value, or another kind of response. */
	download(bucket: string, key: string | Uint8Array, options: DownloadOptions): Promise<Incoming | Response>;
	/** The lines of a watch, from whatever node has them. */
	watch(bucket: string, { prefix, since, withValues, signal }: WatchedLines): AsyncGenerator<WatchLine, void, undefined>;
	/** Only a node can tell whether a result has all that a session has seen, so a session ignores a staleness bound. */
	get allowsStaleness(): boolean;
	/** Resolves when the earlier writes of the turn's keys have ended. */
	reached(turn: Turn, { timeoutMs, signal }: CallOptions): Promise<void>;
	/**
	* Extends the life of a key. A second touch changes nothing more, so it is retried and hedged like a read.
	*
	* @param ttl `undefined` for that of the bucket
	*/
	touch<Answer>(bucket: string, key: string, ttl: number | string | undefined, options: CallOptions, read: Read<Answer>): Promise<Answer>;
	/** Reads a key. The result may be shared with other reads, and must not be changed. */
	read(bucket: string, key: string, options: CallOptions, maxStalenessMs: number | undefined, turn?: Turn): RawEntry | Promise<RawEntry>;
	/** Drops the cached results of a key, or of all keys, after a write has ended. */
	written(place?: string): void;
	/** A request for one key. */
	key<Answer>(bucket: string, key: string, request: WireRequest, options: CallOptions & Pick<TransportCall, "hasFallback">, read: Read<Answer>, turn?: Turn): Promise<Answer>;
	/** The replicas of all keys with the prefix, if these are of one group. */
	ownersOfPrefix(bucket: string, prefix?: string): readonly string[] | undefined;
	/** A request that is not about one key. */
	any<Answer>(request: WireRequest, isWrite: boolean, options: CallOptions, read: Read<Answer>, turn?: Turn, owners?: readonly string[]): Promise<Answer>;
}
