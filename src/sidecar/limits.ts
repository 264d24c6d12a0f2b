/** The limits of a sidecar. Above one of the first three, a further request gets HTTP 503 `overloaded` at once. */

/** Requests that wait for the head of their response. */
export const REQUESTS_MAX: number = 4096;
/** Open watches, and other responses that are being streamed. */
export const STREAMS_MAX: number = 8192;
/** The request bodies that are kept for a retry, together. */
export const KEPT_BYTES_MAX: number = 64 * 1024 * 1024;
/** A longer request body is streamed, and is not sent again once this much of it has gone to a node. */
export const BODY_BYTES_MAX: number = 1024 * 1024;
/** A longer response is streamed, and is not kept as a hot key. */
export const WHOLE_ANSWER_BYTES_MAX: number = 256 * 1024;
/** A hot key is read again after this time, whatever its bound, so that a node checks its token. */
export const HOT_MS_MAX: number = 5000;
/** The mean time between two readings of the ring. */
export const RING_EVERY_MS: number = 10_000;
