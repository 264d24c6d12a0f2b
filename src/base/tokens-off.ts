/**
 * The header by which a node says that it checks no tokens, so that all callers have the same rights. A client without
 * a token of its own waits for it before its calls share anything.
 */

export const TOKENS_HEADER = "X-Tokens";
export const TOKENS_OFF = "off";
