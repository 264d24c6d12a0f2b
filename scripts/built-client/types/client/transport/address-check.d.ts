import type { Platform } from "../platform/platform.js";
export declare class AddressCheck {
	#private;
	constructor(platform: Platform, urls: readonly string[]);
	runIfDue(nowMs: number): void;
}
