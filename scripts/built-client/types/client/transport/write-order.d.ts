import type { Platform } from "../platform/platform.js";
/** A write that is called during a callback may be awaited by it, so the callback gives up its turn after this time. */
export declare const CALLBACK_MS_MAX: number;
/** Writes that may run at the same time. */
interface Group {
	readonly commutes: boolean;
	readonly turns: Set<Turn>;
	next?: Group;
}
interface Line {
	first: Group;
	last: Group;
	/** The number of turns that have joined it, and of those that have left it. */
	joinedCount: number;
	leftCount: number;
	/** The time of the last progress of one of its writes. */
	movedMs: number;
}
export declare class WriteOrder {
	readonly platform: Platform;
	/** The runtime may drop a call without ending it, as Workers do. */
	readonly mayDrop: boolean;
	/** Only keys with a pending write have a line. */
	readonly lines: Map<string, Line>;
	constructor(platform: Platform, mayDrop: boolean);
	/** @param commutes the write need not wait for other writes that commute */
	run<Result>(places: Iterable<string>, commutes: boolean, write: (turn: Turn) => Promise<Result>): Promise<Result>;
	removeDropped(line: Line | undefined, silentMs: number): void;
}
export declare class Turn {
	#private;
	/** The part of the call's timeout that the wait has used. */
	spentMs: number;
	beatMs: number;
	constructor(order: WriteOrder, places: Iterable<string>, commutes: boolean);
	get isBehind(): boolean;
	/** Yields this turn of one key, and those behind it. */
	line(): Generator<Turn, void, undefined>;
	/** Notes progress, which restarts the timeouts of the writes behind this one. */
	moved(atMs?: number): void;
	/** Resolves when the write may be sent. It fails if the writes ahead make no progress for `timeoutMs`. */
	reached(timeoutMs: number, signal: AbortSignal | undefined): Promise<void>;
	/**
	* Runs a function of the application. It may await a write that waits for this turn, so a slow one lets the writes
	* behind it pass. The turn then goes to the end of its line, and has to be `reached` again.
	*/
	calling<Result>(callback: () => Result | Promise<Result>): Promise<Result>;
	/** @param isDropped its timer belongs to another request of a Worker */
	leave(isDropped?: boolean): void;
}
export {};
