/** A variable that is not set is `null` there. */
type Variable = string | null | undefined;
export interface KvServiceEnvironment {
	/** Addresses of nodes, separated by commas. */
	readonly HUTCH_URL?: Variable;
	readonly HUTCH_TOKEN?: Variable;
	/** Default: `kv`. */
	readonly HUTCH_BUCKET?: Variable;
}
export declare const kvService: {
	fetch: (request: Request, environment: KvServiceEnvironment) => Promise<Response>;
};
export {};
