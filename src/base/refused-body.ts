/** This much of a refused body is read and discarded, so that the client gets to read the error. */
export const DROPPED_BYTES_MAX = 64 * 1024 * 1024;
