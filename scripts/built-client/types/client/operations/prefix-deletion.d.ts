/** A deletion by prefix, which runs as a job on a node: the requests that begin, follow and cancel it. */
import { HutchError } from "../../base/errors.js";
import type { Calls } from "./calls.js";
import type { CallOptions } from "../values/types.js";
/** A key that is not UTF-8 comes as base64url. */
export interface NamedKey {
	readonly key?: string;
	readonly keyB64?: string;
}
export interface DeletionPreview {
	readonly count: number;
	/** If false, there may be more keys than `count`. */
	readonly exact: boolean;
	readonly sample: readonly NamedKey[];
}
export interface DeletionStatus {
	readonly id: string;
	/** A `waiting` job has deleted the keys that it could list, and passes again by itself. */
	readonly state: "running" | "waiting" | "done" | "failed" | "cancelled";
	/** The members that a waiting job has to hear from, because they may hold hints for its keys. */
	readonly waitingFor?: readonly string[];
	readonly deleted: number;
	/** Keys that were written after the start. */
	readonly kept: number;
	readonly failed: number;
	/** The first keys that could not be deleted. */
	readonly failedKeys: readonly NamedKey[];
	readonly problem: string;
}
export interface DeletePrefixOptions extends Pick<CallOptions, "signal" | "timeoutMs"> {
	/** Has to be true for the empty prefix, which deletes all keys. */
	readonly all?: boolean | undefined;
}
export declare class PrefixDeletion {
	#private;
	readonly id: string;
	constructor(calls: Calls, bucket: string, id: string);
	status(options?: CallOptions): Promise<DeletionStatus>;
	/** Resolves when the job deletes no more. Deleted keys stay deleted. */
	cancel(options?: CallOptions): Promise<DeletionStatus>;
	/**
	* Waits for the job's first pass. The job goes on if `signal` aborts or a request fails, and this
	* method may then be called again.
	*
	* @throws HutchError `unavailable` if the job has failed, was cancelled, or is `waiting`
	*/
	done(options?: CallOptions): Promise<DeletionStatus>;
}
export declare function deleteByPrefix(calls: Calls, bucket: string, prefix: string, options: DeletePrefixOptions & {
	readonly dryRun?: boolean | undefined;
}): Promise<PrefixDeletion | DeletionPreview>;
/** The error for a job that may have left keys. */
export declare function unfinished(status: DeletionStatus): HutchError;
