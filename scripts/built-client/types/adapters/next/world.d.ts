/** The process that Next.js runs in. The only file of `hutch/next` that names it; tests have a world of their own. */
import type { Send } from "../../client/index.js";
import type { GetContext, PageEntry, ServerContext } from "./page-types.js";
export interface World {
	/** Since 1970, by the clock that Next.js stamps its entries with. */
	nowMs(): number;
	/** Returns an environment variable; "" if it is not set. */
	variable(name: string): string;
	warn(line: string): void;
	/** In hexadecimal. */
	sha256(bytes: Uint8Array): Promise<string>;
	/**
	* Runs `work` outside of the calling render. Inside of one Next.js has its own `fetch`, which
	* would look into this cache, and time and randomness make a page dynamic.
	*/
	outside<Result>(work: () => Result): Result;
	/** Reads a page from the files of the build; `null` if it has none. */
	builtPage(server: ServerContext, key: string, context: GetContext): Promise<PageEntry | null>;
	/** Default: that of the client. */
	readonly send?: Send;
}
export declare const nextProcess: World;
