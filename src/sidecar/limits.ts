/** The limits of a sidecar. Above one of the first four, a further request gets HTTP 503 `overloaded` at once. */

/** Requests that wait for the head of their response. */
export const REQUESTS_MAX: number = 4096;
/** Watches and subscriptions. */
export const WATCHES_MAX: number = 8192;
/** Other responses that are being streamed; at most half as many as watches. An unread one takes about 1 MiB. */
export const STREAMS_MAX: number = 256;
/** The request bodies that are kept for a retry, together. */
export const KEPT_BYTES_MAX: number = 64 * 1024 * 1024;
/** Beyond each of those limits, this share of it is left to the tokens that hold less than `QUIET_SHARE` of it. */
export const RESERVE_SHARE: number = 1 / 4;
export const QUIET_SHARE: number = 1 / 32;
/** A watch takes two file descriptors. This leaves half of them to other requests. */
export const DESCRIPTORS_PER_WATCH: number = 4;
/** The requests of a token that wait after a node has refused it with HTTP 429. A further one gets that too. */
export const LIMITED_REQUESTS_MAX: number = 32;
/** The memory for the state of tokens. Beyond it, unused ones are forgotten. */
export const TENANTS_BYTES_MAX: number = 4 * 1024 * 1024;
/** The deletions by prefix that are told apart in one bucket. A further one drops all its hot keys. */
export const PREFIXES_MAX: number = 16;
/** A longer request body is streamed, and is not sent again once this much of it has gone to a node. */
export const BODY_BYTES_MAX: number = 1024 * 1024;
/** A longer response is not kept as a hot key. It is streamed unless it is that of a read, and has a length. */
export const WHOLE_ANSWER_BYTES_MAX: number = 256 * 1024;
/** The longer responses that are read whole, together. A further one is streamed, and so loses its length. */
export const LONG_ANSWERS_BYTES_MAX: number = 64 * 1024 * 1024;
/** A hot key is read again after this time, whatever its bound, so that a node checks its token. */
export const HOT_MS_MAX: number = 5000;
/** The mean time between two readings of the ring. */
export const RING_EVERY_MS: number = 10_000;
/** As at a node, a longer gap between two turns of the event loop is a stall. */
export const STALL_MS: number = 250;
/** The requests that have queued up in a stall are read within as long again, and at the latest within this time. */
export const AFTER_STALL_MS_MAX: number = 1000;
/** A write outlives its caller until it is this old. That is less than a stall, so a stalled node sees the close. */
export const GRACE_MS: number = 200;
